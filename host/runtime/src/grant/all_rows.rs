//! About how many bytes the rows of all modules have. To count millions takes seconds, which a module with few must not wait for.

use numax_replica::Reader;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

/// Rows and files are not counted again for so many times as long as that took.
pub(crate) const REST: u32 = 10;

/// A count that takes no longer is waited for, and needs no rest.
const QUICK: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(crate) struct AllRows(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    counted: Option<u64>,
    /// What modules have found added to their own rows, less what was removed.
    added: i64,
    /// The last count has begun when that was so much.
    included: i64,
    counting: bool,
    rests_until: Option<Instant>,
}

impl AllRows {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A module has counted its own rows, which were so many bytes `before`.
    pub(super) fn changed(&self, before: u64, now: u64) {
        let mut known = self.known();
        known.added = known.added.saturating_add_unsigned(now).saturating_sub_unsigned(before);
    }

    /// The last count with what was added since; `enough` before the first. Another begins in the background if it is due. Blocking.
    pub(super) fn estimate(self: &Arc<Self>, reader: &Reader, enough: u64) -> u64 {
        let mut known = self.known();
        if !known.counting && known.rests_until.is_none_or(|until| until <= Instant::now()) {
            known.counting = true;
            drop(known);
            let (all, reader, (counting, done)) = (self.clone(), reader.clone(), mpsc::channel::<()>());
            tokio::task::spawn_blocking(move || {
                // Storage that cannot be read fails the module's own count too.
                let _ = all.count(&reader, enough);
                all.known().counting = false;
                drop(counting);
            });
            // Nothing is sent: it ends with the count, or with the time.
            let _ = done.recv_timeout(QUICK);
            known = self.known();
        }
        known.counted.map_or(enough, |counted| {
            counted.saturating_add_signed(known.added.saturating_sub(known.included))
        })
    }

    /// Counts until it has found `enough`. Blocking.
    pub(super) fn count(&self, reader: &Reader, enough: u64) -> Result<u64, String> {
        let (began, before) = (Instant::now(), self.known().added);
        let counted = reader.stored_in_all(enough).map_err(|error| error.to_string())?;
        let mut known = self.known();
        (known.counted, known.included) = (Some(counted), before);
        known.rests_until = (began.elapsed() > QUICK).then(|| Instant::now() + REST * began.elapsed());
        Ok(counted)
    }
}
