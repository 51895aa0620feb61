//! Which values an open turn has written.

use numax_crdt::{Key, Kind};

use super::Draft;

impl Draft {
    /// The replicated values that this draft has written to or removed from, except documents.
    pub fn written(&self) -> impl Iterator<Item = (Kind, &Key)> {
        self.counters.keys().chain(self.values.keys()).map(|(kind, key)| (*kind, key))
    }
}
