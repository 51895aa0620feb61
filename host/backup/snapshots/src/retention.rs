//! The rule that keeps pruning from deleting the last copy of a write.

use numax_crdt::VersionVector;

/// Finds the backups that have writes which neither the node nor a newer backup has.
#[derive(Debug, Clone)]
pub struct LastCopies(VersionVector);

impl LastCopies {
    /// Begins with the batches that are safe without any of the backups.
    #[must_use]
    pub fn beyond(safe: VersionVector) -> Self {
        Self(safe)
    }

    /// Whether the next backup must be kept. Pass the backups from the newest to the oldest.
    pub fn includes(&mut self, writes: &VersionVector) -> bool {
        let has_more = !self.0.covers_vector(writes);
        self.0.merge(writes);
        has_more
    }
}
