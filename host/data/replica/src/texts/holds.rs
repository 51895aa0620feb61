//! The texts that a batch on its way to the log holds.

use parking_lot::Mutex;
use std::sync::Arc;

use numax_crdt::{
    Kind,
    family::text::{self, Version},
};

use super::table::{Hold, Open};
use crate::rows::{
    shared::Shared,
    staging::{StagedRows, Staging},
};

/// Texts that a batch has edited, each with the document that has the edits. They are released when the batch is
/// published, or with its last clone, and then without the edited documents.
#[derive(Debug, Clone, Default)]
pub(crate) struct Holds(Vec<Arc<Mutex<Option<Held>>>>);

#[derive(Debug)]
struct Held {
    hold: Hold,
    open: Open,
    /// Whether the batch was the next edit after the document's version when it was last staged.
    is_next: bool,
}

impl Holds {
    pub(crate) fn push(&mut self, hold: Hold, open: Open) {
        self.0.push(Arc::new(Mutex::new(Some(Held { hold, open, is_next: false }))));
    }

    /// Records that the batch was staged as the last one. A proposal is staged again if its group fails.
    pub(crate) fn staged(&self, shared: &Shared, staging: &mut Staging) {
        for held in &self.0 {
            if let Some(held) = &mut *held.lock() {
                let rows = StagedRows::new(shared, staging, Kind::Doc, held.hold.key());
                // If nothing came in between, the document is up to date; otherwise it will read on from where it
                // was, its own edits included.
                let next = Version(held.open.version.0 + 1);
                held.is_next =
                    text::version(&rows) == Ok(next) && held.open.generation == shared.generation();
            }
        }
    }

    /// The batch is visible: the documents are good for others.
    pub(crate) fn publish(self) {
        for held in self.0 {
            if let Some(Held { hold, mut open, is_next }) = held.lock().take() {
                open.version.0 += u64::from(is_next);
                hold.keep_edited(open);
            }
        }
    }
}
