//! Documents that stay in memory while nobody edits them.
//!
//! A text has as many as were in use at once. With only one, a reader would load it anew during each edit, and the next editor wait for that.

use std::collections::BTreeMap;

use numax_crdt::Key;

use super::Open;

/// Bytes that one counts at least, for its name and its empty tables.
const LEAST: usize = 16 << 10;

#[derive(Debug, Default)]
pub(super) struct Kept {
    /// By their text and the number of their last use.
    documents: BTreeMap<(Key, u64), Open>,
    by_use: BTreeMap<u64, Key>,
    bytes: usize,
}

fn bytes(open: &Open) -> usize {
    open.memory().max(LEAST)
}

impl Kept {
    /// The one that lacks least of a text; of equals the last used, so that others grow old and go.
    fn newest(&self, key: &Key) -> Option<(u64, &Open)> {
        let all = self.documents.range((key.clone(), 0)..=(key.clone(), u64::MAX));
        all.map(|((_, used), open)| (*used, open)).max_by_key(|(_, open)| (open.generation, open.version))
    }

    pub(super) fn get(&self, key: &Key) -> Option<&Open> {
        self.newest(key).map(|(_, open)| open)
    }

    pub(super) fn take(&mut self, key: &Key) -> Option<Open> {
        self.remove(self.newest(key)?.0)
    }

    fn remove(&mut self, used: u64) -> Option<Open> {
        let open = self.documents.remove(&(self.by_use.remove(&used)?, used))?;
        self.bytes -= bytes(&open);
        Some(open)
    }

    /// Keeps a document. Gives those that have to go for all to fit into so many bytes.
    pub(super) fn put(&mut self, key: &Key, open: Open, most: usize) -> Vec<Open> {
        let mut gone = Vec::new();
        while self.bytes + bytes(&open) > most
            && let Some((oldest, _)) = self.by_use.first_key_value()
        {
            gone.extend(self.remove(*oldest));
        }
        let used = self.by_use.last_key_value().map_or(0, |(last, _)| last + 1);
        self.bytes += bytes(&open);
        self.by_use.insert(used, key.clone());
        self.documents.insert((key.clone(), used), open);
        gone
    }
}
