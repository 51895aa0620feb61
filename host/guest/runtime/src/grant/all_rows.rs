//! About how many bytes the rows of all modules have. To count millions takes seconds, which a module with few must not wait for.

use numax_replica::Reader;
use parking_lot::Mutex;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

/// Rows and files are not counted again for so many times as long as that took.
pub(crate) const REST: u32 = 10;

/// A count that takes no longer is waited for, and needs no rest.
const QUICK: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(crate) struct AllRows {
    known: Mutex<Known>,
    /// Held during a count: when the last one began, and what it found.
    last: Mutex<Option<(Instant, u64)>>,
}

#[derive(Debug, Default)]
struct Known {
    counted: Option<u64>,
    /// What modules have found added to their own rows, less what was removed.
    added: i64,
    /// The part of `added` that the last count has found too.
    included: i64,
    counting: bool,
    rests_until: Option<Instant>,
}

impl AllRows {
    /// A module has counted its own rows, which were so many bytes `before`.
    pub(super) fn changed(&self, before: u64, now: u64) {
        let mut known = self.known.lock();
        known.added = known.added.saturating_add_unsigned(now).saturating_sub_unsigned(before);
    }

    /// The last count with what was added since; `enough` before the first. Another begins in the background if it is due. Blocking.
    pub(super) fn estimate(self: &Arc<Self>, reader: &Reader, enough: u64) -> u64 {
        let mut known = self.known.lock();
        if !known.counting && known.rests_until.is_none_or(|until| until <= Instant::now()) {
            known.counting = true;
            drop(known);
            let all = self.clone();
            let reader = reader.clone();
            let (counting, done) = mpsc::channel::<()>();
            numax_tasks::spawn_blocking(move || {
                // Storage that cannot be read fails the module's own count too.
                let _ = all.count(&reader, enough);
                all.known.lock().counting = false;
                drop(counting);
            });
            // Nothing is sent: it ends with the count, or with the time.
            let _ = done.recv_timeout(QUICK);
            known = self.known.lock();
        }
        known.counted.map_or(enough, |counted| {
            counted.saturating_add_signed(known.added.saturating_sub(known.included))
        })
    }

    /// Counts until it has found `enough`. All who ask during one count share the next. Blocking.
    pub(super) fn count(&self, reader: &Reader, enough: u64) -> Result<u64, String> {
        self.count_with(|| reader.stored_in_all(enough).map_err(|error| error.to_string()))
    }

    fn count_with(&self, count: impl FnOnce() -> Result<u64, String>) -> Result<u64, String> {
        let asked = Instant::now();
        let mut last = self.last.lock();
        if let Some((_, counted)) = last.filter(|(began, _)| *began > asked) {
            return Ok(counted);
        }
        let began = Instant::now();
        let before = self.known.lock().added;
        let counted = count()?;
        *last = Some((began, counted));
        let mut known = self.known.lock();
        (known.counted, known.included) = (Some(counted), before);
        known.rests_until = (began.elapsed() > QUICK).then(|| Instant::now() + REST * began.elapsed());
        Ok(counted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicU64, Ordering};

    #[test]
    fn modules_that_ask_at_once_share_a_count_and_a_later_one_gets_its_own() {
        let all = AllRows::default();
        let counts = AtomicU64::new(0);
        let ready = Barrier::new(10);
        let count = || {
            std::thread::sleep(QUICK);
            Ok(counts.fetch_add(1, Ordering::Relaxed) + 1)
        };
        std::thread::scope(|scope| {
            for _ in 0..10 {
                scope.spawn(|| (ready.wait(), all.count_with(count).unwrap()));
            }
        });
        let shared = counts.load(Ordering::Relaxed);
        assert!(shared < 10);
        assert_eq!(all.count_with(count), Ok(shared + 1));
    }
}
