//! Folds of texts, made by their writer before the commit: one can take half a second, and all writers would wait for it.
//!
//! Nothing depends on them. Where rows cannot be read here, or are others by then, the committer folds by itself.

use bytes::Bytes;
use numax_crdt::{Key, Kind, family::text};

use super::{LocalBatch, What, text::UNFOLDED};
use crate::{
    Reader,
    rows::view::{Access, Supplied, View},
};

impl LocalBatch {
    /// Bytes of memory that the folds of its commit can take; none if it has none, as most. Blocks.
    pub fn fold_weight(&self, reader: &Reader) -> Option<u64> {
        let supplied = Supplied::default();
        let due = self.due(&Access::new(&reader.shared, &supplied, true));
        due.iter().map(|(.., bytes)| bytes.saturating_mul(UNFOLDED)).reduce(u64::saturating_add)
    }

    /// Makes those folds. Blocks.
    #[must_use]
    pub fn with_folds(mut self, reader: &Reader) -> Self {
        let supplied = Supplied::default();
        let access = Access::new(&reader.shared, &supplied, true);
        for (key, update, _) in self.due(&access) {
            if let Ok(fold) = text::fold_ahead(&View::new(&access, Kind::Doc, &key), update) {
                self.folds.insert(key, fold);
            }
        }
        self
    }

    /// The texts that it makes due, each with its update and its bytes.
    fn due(&self, access: &Access<'_>) -> Vec<(Key, Bytes, u64)> {
        let (mut due, mut folded) = (Vec::new(), 0);
        for op in &self.ops {
            if let What::Text { update, .. } = &op.what
                && let Ok(Some(bytes)) =
                    text::due(&View::new(access, Kind::Doc, &op.key), &op.key, update, folded)
            {
                folded += bytes;
                due.push((op.key.clone(), update.clone(), bytes));
            }
        }
        due
    }
}
