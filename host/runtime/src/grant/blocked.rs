//! The guests of a module's requests that wait for a lock or a document.
//!
//! They keep their memory meanwhile. If the holder lacked that, it would fail, and so would each next one for as long as new ones came.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// A queue that has not been empty for so long is not that of one burst.
const STANDING: Duration = Duration::from_secs(5);

/// For so long after that was cleared, new ones are too: the requests that have waited for an instance come next. Those do not prolong it,
/// or frequent bursts would for good.
const AFTERMATH: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct Blocked(Mutex<Queue>);

#[derive(Debug, Default)]
struct Queue {
    /// By arrival. Each waits until its sender is dropped.
    all: BTreeMap<u64, oneshot::Sender<()>>,
    arrivals: u64,
    /// When it was last found empty by one that arrived, and last cleared because it stood.
    began: Option<Instant>,
    cleared: Option<Instant>,
}

struct Entry<'a>(&'a Blocked, u64);

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        self.0.queue().all.remove(&self.1);
    }
}

impl Blocked {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn count(&self) -> u64 {
        self.queue().all.len() as u64
    }

    /// Is one of them while it is awaited. Returns when it has to give up.
    pub(crate) async fn until_turned_away(&self) {
        let (sender, dropped) = oneshot::channel();
        let _entry = {
            let Queue { all, arrivals, began, .. } = &mut *self.queue();
            if all.is_empty() {
                *began = Some(Instant::now());
            }
            *arrivals += 1;
            all.insert(*arrivals, sender);
            Entry(self, *arrivals)
        };
        // Nothing is sent.
        let _ = dropped.await;
    }

    /// Makes all give up if they are at least so many, and their queue stands: holders that each wait a little for its memory are too
    /// slow to ever work it off.
    pub(crate) fn clear_if_standing(&self, least: u64, now: Instant) -> bool {
        let Queue { all, began, cleared, .. } = &mut *self.queue();
        let stands = !all.is_empty() && began.is_some_and(|at| at + STANDING <= now);
        let clears = (stands || cleared.is_some_and(|at| now < at + AFTERMATH)) && all.len() as u64 >= least;
        if clears {
            all.clear();
            *cleared = stands.then_some(now).or(*cleared);
        }
        clears
    }

    /// Makes so many of the youngest give up, and an eighth of the rest, since guests grow in steps. False if there are not so many.
    pub(crate) fn turn_away(&self, count: u64) -> bool {
        let all = &mut self.queue().all;
        let Some(rest) = (all.len() as u64).checked_sub(count) else { return false };
        (0..count + rest / 8).for_each(|_| drop(all.pop_last()));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Waker};

    #[test]
    fn only_a_standing_queue_that_has_what_lacks_is_cleared() {
        let (blocked, before) = (Blocked::default(), Instant::now());
        let mut all = [(); 3].map(|()| Box::pin(blocked.until_turned_away()));
        let mut gone =
            || all.each_mut().map(|it| it.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready());
        assert_eq!(gone(), [false; 3]);
        let later = Instant::now() + STANDING;
        assert!(!blocked.clear_if_standing(1, before) && !blocked.clear_if_standing(4, later));
        assert!(blocked.clear_if_standing(1, later));
        assert_eq!(gone(), [true; 3]);
        assert!(blocked.clear_if_standing(0, later + AFTERMATH / 2));
        assert!(!blocked.clear_if_standing(0, later + AFTERMATH));
    }
}
