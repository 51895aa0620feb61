//! Finds the keys that have more than one owner.
//!
//! The vote never causes that. It happens when datastores that have voted apart are merged, such as a restored copy and its original.
//! The finder reads every key once, and then only the keys that applied batches change.

use std::collections::BTreeSet;

use numax_crdt::{Key, Kind, Range};
use numax_replica::{Applied, Draft, DraftError};

use crate::rows;

/// The number of keys that one step reads.
const STEP_KEYS: usize = 500;

/// The most changed keys that wait for a step, and the most conflicts that are counted. Both bound the memory.
const MAX_KEYS: usize = 10_000;

/// Two won claims have an attempt and a mark each.
const MIN_ROWS: u64 = 4;

/// The keys of one datastore that have more than one owner.
#[derive(Debug)]
pub struct Conflicts {
    found: BTreeSet<Key>,
    /// Whether a conflict did not fit into `found`.
    has_more: bool,
    changed: BTreeSet<Key>,
    /// The keys that the running scan has yet to read.
    scan: Option<Range>,
    needs_scan: bool,
}

impl Default for Conflicts {
    fn default() -> Self {
        let (found, changed) = Default::default();
        Self { found, has_more: false, changed, scan: None, needs_scan: true }
    }
}

impl Conflicts {
    /// The keys, up to 10,000.
    #[must_use]
    pub fn keys(&self) -> &BTreeSet<Key> {
        &self.found
    }

    /// Remembers the keys that a batch has changed.
    pub fn note(&mut self, applied: &Applied) {
        // A state transfer does not list every change.
        self.needs_scan |= applied.dot.is_none();
        for change in
            applied.changes.iter().filter(|change| change.kind == Kind::CLAIMS && !change.key.is_reserved())
        {
            match self.changed.len() < MAX_KEYS {
                true => _ = self.changed.insert(change.key.clone()),
                false => self.needs_scan = true,
            }
        }
    }

    /// Call it after missing applied batches, and after a step has failed.
    pub fn request_scan(&mut self) {
        self.needs_scan = true;
    }

    /// Starts a scan of all keys if one is needed. The caller decides how often that may happen.
    pub fn start_scan_if_needed(&mut self) {
        if self.scan.is_none() && std::mem::take(&mut self.needs_scan) {
            // A scan does not list a key whose rows are all gone.
            self.changed.extend(self.found.iter().cloned());
            (self.scan, self.has_more) = (Some(Range::default()), false);
        }
    }

    /// Whether a scan has started and not ended.
    #[must_use]
    pub fn is_scanning(&self) -> bool {
        self.scan.is_some()
    }

    /// Whether a [`step`](Self::step) has something to do.
    #[must_use]
    pub fn has_work(&self) -> bool {
        self.is_scanning() || !self.changed.is_empty()
    }

    /// Reads some keys. The draft must load rows inline.
    ///
    /// # Errors
    /// Rows cannot be read.
    pub fn step(&mut self, draft: &mut Draft) -> Result<(), DraftError> {
        let mut keys = Vec::from_iter(std::iter::from_fn(|| self.changed.pop_first()).take(STEP_KEYS));
        if let Some(rest) = self.scan.take() {
            let page = draft.keys(Kind::CLAIMS, &rest, STEP_KEYS)?;
            keys.extend(page.items.into_iter().filter_map(|key| Key::new(key).ok()));
            self.scan = page.next.map(|last| rest.behind(&last));
        }
        for key in keys.into_iter().filter(|key| !key.is_reserved()) {
            if draft.named_count(Kind::CLAIMS, &key)? < MIN_ROWS
                || rows::owners(&rows::read(draft, &key)?).len() < 2
            {
                self.needs_scan |= self.found.remove(&key) && self.has_more;
            } else if self.found.len() < MAX_KEYS {
                self.found.insert(key);
            } else {
                self.has_more |= !self.found.contains(&key);
            }
        }
        Ok(())
    }
}
