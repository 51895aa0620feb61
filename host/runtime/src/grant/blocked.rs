//! The guests of a module's requests that wait for a lock or a document.
//!
//! They keep their memory meanwhile. If the holder lacked that, it would fail, and so would each next one for as long as new ones came.

use crate::fair::ClientId;
use std::collections::{BTreeMap, HashMap};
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

/// One of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockedGuest {
    pub(crate) client: ClientId,
    /// Bytes of its instance.
    pub(crate) memory: u64,
}

#[derive(Debug, Default)]
struct Queue {
    /// By arrival. Each waits until its sender is dropped.
    all: BTreeMap<u64, (BlockedGuest, oneshot::Sender<()>)>,
    arrivals: u64,
    /// When it was last found empty by one that arrived, and last cleared because it stood.
    began: Option<Instant>,
    cleared: Option<Instant>,
}

impl Queue {
    fn memory_by_client(&self) -> HashMap<ClientId, u64> {
        let mut all = HashMap::new();
        self.all.values().for_each(|(guest, _)| *all.entry(guest.client).or_default() += guest.memory);
        all
    }

    /// Those whose clients each have `least` bytes here or more, if they have so many bytes together: the youngest first, and each with its memory.
    fn donors(&self, bytes: u64, least: u64) -> Option<Vec<(u64, u64)>> {
        let has = self.memory_by_client();
        let some = self.all.iter().rev().filter(|(_, (guest, _))| has.get(&guest.client) >= Some(&least));
        let some = Vec::from_iter(some.map(|(arrival, (guest, _))| (*arrival, guest.memory)));
        (some.iter().map(|(_, memory)| memory).sum::<u64>() >= bytes.max(1)).then_some(some)
    }

    fn remove(&mut self, donors: &[(u64, u64)]) {
        donors.iter().for_each(|(arrival, _)| drop(self.all.remove(arrival)));
    }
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

    pub(crate) fn memory_of(&self, client: ClientId) -> u64 {
        self.queue()
            .all
            .values()
            .filter(|(guest, _)| guest.client == client)
            .map(|(guest, _)| guest.memory)
            .sum()
    }

    /// Is one of them while it is awaited. Returns when it has to give up.
    pub(crate) async fn until_turned_away(&self, guest: BlockedGuest) {
        let (sender, dropped) = oneshot::channel();
        let _entry = {
            let Queue { all, arrivals, began, .. } = &mut *self.queue();
            if all.is_empty() {
                *began = Some(Instant::now());
            }
            *arrivals += 1;
            all.insert(*arrivals, (guest, sender));
            Entry(self, *arrivals)
        };
        // Nothing is sent.
        let _ = dropped.await;
    }

    /// Makes all [donors](Queue::donors) give up if the queue stands: holders that each wait a little for its memory are too slow to
    /// ever work it off.
    pub(crate) fn clear_if_standing(&self, bytes: u64, least: u64, now: Instant) -> bool {
        let mut queue = self.queue();
        let stands = queue.began.is_some_and(|at| at + STANDING <= now);
        let is_due = stands || queue.cleared.is_some_and(|at| now < at + AFTERMATH);
        let Some(donors) = is_due.then(|| queue.donors(bytes, least)).flatten() else { return false };
        queue.remove(&donors);
        if stands {
            queue.cleared = Some(now);
        }
        true
    }

    /// Makes enough of them give up, and an eighth of the rest, since guests grow in steps. False if there are none.
    pub(crate) fn turn_away(&self, bytes: u64, least: u64) -> bool {
        let mut queue = self.queue();
        let Some(donors) = queue.donors(bytes, least) else { return false };
        let mut freed = 0;
        let too_few = donors.iter().take_while(|(_, memory)| {
            freed += memory;
            freed < bytes
        });
        let enough = too_few.count() + 1;
        queue.remove(&donors[..enough + (donors.len() - enough) / 8]);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Waker};

    /// Which of three guests, of ten bytes each and the first two of one client, give up for an `act`.
    fn gone(blocked: &Blocked, act: impl FnOnce() -> bool) -> [bool; 3] {
        let guest = |number| BlockedGuest { client: ClientId(number), memory: 10 };
        let mut all = [1, 1, 2].map(|number| Box::pin(blocked.until_turned_away(guest(number))));
        let mut gone =
            || all.each_mut().map(|it| it.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready());
        assert_eq!(gone(), [false; 3]);
        let (acted, gone) = (act(), gone());
        assert_eq!(acted, gone.contains(&true));
        gone
    }

    #[test]
    fn the_youngest_give_way_but_no_small_client_and_nobody_in_vain() {
        let blocked = Blocked::default();
        assert_eq!(
            [(10, 11), (11, 0), (31, 0)]
                .map(|(bytes, least)| gone(&blocked, || blocked.turn_away(bytes, least))),
            [[false, true, false], [false, true, true], [false; 3]]
        );
    }

    #[test]
    fn only_a_standing_queue_is_cleared_and_those_right_after_it() {
        let (blocked, start) = (Blocked::default(), Instant::now());
        for (began, now, is_cleared) in [(0, 4, false), (0, 5, true), (8, 8, true), (11, 11, false)] {
            let clear = || {
                blocked.queue().began = Some(start + Duration::from_secs(began));
                blocked.clear_if_standing(1, 0, start + Duration::from_secs(now))
            };
            assert_eq!(gone(&blocked, clear), [is_cleared; 3], "{now}");
        }
    }
}
