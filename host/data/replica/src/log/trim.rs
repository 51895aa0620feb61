//! Removing segments from the front of the log.

use numax_crdt::VersionVector;

use super::{DIR, writer::Log};
use crate::error::LogError;

impl Log {
    /// The first position that is still there.
    pub(crate) fn first(&self) -> u64 {
        self.reader.first().map_or(self.start, |first| first.start)
    }

    /// What was known before the first record that is still there.
    pub(crate) fn first_vector(&self) -> VersionVector {
        self.reader.first().map(|first| first.vector.clone()).unwrap_or_default()
    }

    /// Bytes of the log.
    pub(crate) fn bytes(&self) -> u64 {
        self.end.saturating_sub(self.first())
    }

    /// Removes segments from the front, as long as the next one begins at or before `until` and the log has more than
    /// `budget` bytes. Returns how many went. `bare` forgets what they had.
    ///
    /// Each removal is made durable before the next: after a crash the log begins with some segment and has no gap.
    pub(crate) fn trim(&mut self, until: u64, budget: u64, bare: bool) -> Result<usize, LogError> {
        let mut removed = 0;
        while let Some((first, next)) = self.reader.first_two() {
            if next.start > until || self.end.saturating_sub(first.start) <= budget {
                break;
            }
            if removed == 0 {
                // One that was removed before may not be gone for certain.
                self.disk.sync_dir(DIR)?;
            }
            // Readers first, so that none of them finds a segment without its file.
            self.reader.drop_first(first.start, bare);
            self.disk.remove(&first.file())?;
            self.disk.sync_dir(DIR)?;
            removed += 1;
        }
        Ok(removed)
    }
}
