//! Documents that stay in memory while nobody edits them.

use std::collections::BTreeMap;

use numax_crdt::Key;

use super::Open;

/// Bytes that one counts at least, for its name and its empty tables.
const LEAST: usize = 16 << 10;

#[derive(Debug, Default)]
pub(super) struct Kept {
    /// Each with the number of its last use.
    documents: BTreeMap<Key, (u64, Open)>,
    by_use: BTreeMap<u64, Key>,
    bytes: usize,
}

fn bytes(open: &Open) -> usize {
    open.document.memory().max(LEAST)
}

impl Kept {
    pub(super) fn get(&self, key: &Key) -> Option<&Open> {
        self.documents.get(key).map(|(_, open)| open)
    }

    pub(super) fn take(&mut self, key: &Key) -> Option<Open> {
        let (used, open) = self.documents.remove(key)?;
        self.by_use.remove(&used);
        self.bytes -= bytes(&open);
        Some(open)
    }

    /// Keeps a document, unless a newer one of that text is there. Gives those that have to go for all to fit into so many bytes.
    pub(super) fn put(&mut self, key: &Key, mut open: Open, most: usize) -> Vec<Open> {
        let mut gone = Vec::from_iter(self.take(key));
        if let Some(old) =
            gone.first_mut().filter(|old| (old.generation, old.version) > (open.generation, open.version))
        {
            std::mem::swap(old, &mut open);
        }
        while self.bytes + bytes(&open) > most
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            gone.extend(self.take(&oldest));
        }
        let used = self.by_use.last_key_value().map_or(0, |(last, _)| last + 1);
        self.bytes += bytes(&open);
        self.by_use.insert(used, key.clone());
        self.documents.insert(key.clone(), (used, open));
        gone
    }
}
