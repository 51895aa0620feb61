//! Folds texts beside the core, one after the other: those that peers edit, and those that their writers have left.
//!
//! A fold is not in the log. It changes how a text is stored and not what it is, so replay gives the same with it and without.

use std::{ops::Bound, sync::Arc};

use numax_crdt::{Key, Kind, family::text::Fold};

use super::Core;
use crate::rows::{
    shared::Shared,
    staging::StagedRows,
    view::{Access, Supplied, View},
};

/// The fold of one text.
pub struct FoldJob {
    shared: Arc<Shared>,
    key: Key,
}

impl FoldJob {
    /// Runs it; blocks. None if somebody else has folded the text, or it cannot be read: its next edit makes it due again.
    pub fn run(self) -> Option<(Key, Fold)> {
        let supplied = Supplied::default();
        let access = Access::new(&self.shared, &supplied, true);
        let fold = Fold::of(&View::new(&access, Kind::Doc, &self.key), &self.key, None).ok()??;
        Some((self.key, fold))
    }
}

impl Core {
    /// Whether a text waits for a fold. Not in a deterministic run, whose limits would depend on when that ends.
    pub(super) fn wants_fold(&self) -> bool {
        !self.now.staging.folds.due.is_empty() && !self.is_deterministic()
    }

    /// Begins the next one. Texts take turns, so that one which is always due keeps no other waiting.
    pub fn begin_fold(&mut self) -> Option<FoldJob> {
        let due = &mut self.now.staging.folds.due;
        let behind = due.range::<Key, _>((Bound::Excluded(&self.folded_last), Bound::Unbounded)).next();
        self.folded_last = behind.or(due.first())?.clone();
        due.take(&self.folded_last).map(|key| FoldJob { shared: self.now.shared.clone(), key })
    }

    /// Writes a fold, if its text has not been folded or replaced meanwhile, and there is room for it.
    pub fn finish_fold(&mut self, key: &Key, fold: &Fold) {
        if self.writable().is_err() {
            return;
        }
        let written =
            fold.write(&mut StagedRows::new(&self.now.shared, &mut self.now.staging, Kind::Doc, key));
        let bytes = self.unwritten_bytes() + self.now.staging.written_bytes();
        if written.is_ok() && self.disk.check_room(bytes).is_ok() {
            self.now.publish(self.now.shared.visible());
        } else {
            self.now.abandon();
        }
    }
}
