//! Remembers which client id this process uses in each document, also after the document has left the cache.

use std::collections::BTreeMap;

use numax_crdt::text::Author;

/// Documents in one generation. Both generations together take about 10 MB at most. Forgetting an author is safe: its next
/// insertion takes a new client id, which adds a few bytes to the document.
const GENERATION: usize = 50_000;

/// The authors of the most recently edited documents, by seed.
#[derive(Debug, Default)]
pub(super) struct Authors {
    recent: BTreeMap<u64, Author>,
    older: BTreeMap<u64, Author>,
}

impl Authors {
    /// The author as of its last committed edit, or `new` if none is remembered.
    pub(super) fn get(&self, new: Author) -> Author {
        self.recent.get(&new.seed()).or_else(|| self.older.get(&new.seed())).copied().unwrap_or(new)
    }

    pub(super) fn put(&mut self, author: Author) {
        self.recent.insert(author.seed(), author);
        if self.recent.len() >= GENERATION {
            self.older = std::mem::take(&mut self.recent);
        }
    }
}
