//! Folds of texts, made by their writer before the commit. So a module pays for them, and makes texts due no faster than it folds.
//!
//! Nothing depends on them. Where rows cannot be read here, or are others by then, the text is folded in the background.

use bytes::Bytes;
use numax_crdt::{Key, Kind, family::text};

use super::{LocalBatch, What};
use crate::{
    Reader,
    rows::view::{Access, Supplied, View},
};

impl LocalBatch {
    /// Whether its commit folds a text, as few do. Blocks.
    pub fn has_folds(&self, reader: &Reader) -> bool {
        !self.due(&Access::new(&reader.shared, &Supplied::default(), true)).is_empty()
    }

    /// Makes those folds. Blocks.
    #[must_use]
    pub fn with_folds(mut self, reader: &Reader) -> Self {
        let supplied = Supplied::default();
        let access = Access::new(&reader.shared, &supplied, true);
        for (key, update) in self.due(&access) {
            if let Ok(Some(fold)) = text::Fold::of(&View::new(&access, Kind::Doc, &key), &key, Some(update)) {
                self.folds.insert(key, fold);
            }
        }
        self
    }

    /// The texts that it makes due, each with its update.
    fn due(&self, access: &Access<'_>) -> Vec<(Key, Bytes)> {
        let mut due = Vec::new();
        let mut folded = 0;
        for op in &self.ops {
            if let What::Text { update, .. } = &op.what
                && let Ok(Some(bytes)) =
                    text::due(&View::new(access, Kind::Doc, &op.key), &op.key, update, folded)
            {
                folded += bytes;
                due.push((op.key.clone(), update.clone()));
            }
        }
        due
    }
}
