//! About how many bytes the rows of all modules have. To count millions takes seconds, which a module with few must not wait for.

use numax_replica::Reader;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// Rows and files are not counted again for so many times as long as that took.
pub(crate) const REST: u32 = 10;

#[derive(Debug, Default)]
pub(crate) struct AllRows(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    counted: u64,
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

    /// The last count with what was added since. Another begins in the background if it is due, and ends when it has found `enough`.
    pub(super) fn estimate(self: &Arc<Self>, reader: &Reader, enough: u64) -> u64 {
        let mut known = self.known();
        if !known.counting && known.rests_until.is_none_or(|until| until <= Instant::now()) {
            known.counting = true;
            let (all, reader) = (self.clone(), reader.clone());
            tokio::task::spawn_blocking(move || {
                // Storage that cannot be read fails the module's own count too.
                let _ = all.count(&reader, enough);
                all.known().counting = false;
            });
        }
        known.counted.saturating_add_signed(known.added.saturating_sub(known.included))
    }

    /// Counts until it has found `enough`. Blocking.
    pub(super) fn count(&self, reader: &Reader, enough: u64) -> Result<u64, String> {
        let (began, before) = (Instant::now(), self.known().added);
        let counted = reader.stored_in_all(enough).map_err(|error| error.to_string())?;
        let mut known = self.known();
        (known.counted, known.included) = (counted, before);
        known.rests_until = Some(Instant::now() + REST * began.elapsed());
        Ok(counted)
    }
}
