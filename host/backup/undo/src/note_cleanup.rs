//! Replaces the keys in older notes by hashes, and removes the notes that no undo can need any more.

use numax_crdt::{Kind, Range};
use numax_replica::{Draft, Replica};
use tokio::runtime::Handle;

use crate::{
    UndoError,
    notes::{self, Field},
    writer::OPERATOR,
};

/// The notes that one batch changes.
const PAGE: usize = 128;

/// The notes that remain after a clean-up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct KeptNotes {
    /// When the oldest was written, in Unix milliseconds. `None` if there are no notes.
    pub oldest_ms: Option<u64>,
    /// Whether any of them still holds a key.
    pub has_keys: bool,
}

/// Cleans up the notes of a datastore. No undo may write there meanwhile.
///
/// `history_start_ms` is the earliest time that any node of the cluster can read. It is `None` if that is unknown.
/// The notes of counters then stay as they are.
///
/// # Errors
/// The notes cannot be read or written.
pub fn clean_up_notes(replica: &Replica, history_start_ms: Option<u64>) -> Result<KeptNotes, UndoError> {
    let map = notes::map()?;
    let mut kept = KeptNotes::default();
    let mut rest = Some(Range::default());
    while let Some(range) = rest {
        let mut draft = Draft::new(replica.reader(), OPERATOR);
        draft.load_inline(true);
        let page = draft.as_system(|draft| draft.map_entries(&map, &range, PAGE))?;
        for (name, _) in &page.items {
            let Some(field) = Field::parse(name) else { continue };
            let writes = draft.as_system(|draft| draft.committed_writes(Kind::Map, &map, name))?;
            let Some(time_ms) = writes.iter().map(|write| field.source(write).1).max() else { continue };
            // A note describes changes before its own time, and an undo needs the state before those changes.
            if history_start_ms.is_some_and(|start_ms| time_ms < start_ms) {
                draft.as_system(|draft| draft.map_remove(&map, name))?;
                continue;
            }
            kept.oldest_ms = Some(kept.oldest_ms.map_or(time_ms, |ms| ms.min(time_ms)));
            match field.plain_family() {
                Some(Kind::PnCounter) if history_start_ms.is_none() => kept.has_keys = true,
                Some(_) => {
                    for write in &writes {
                        draft.as_system(|draft| {
                            draft.map_set(&map, &field.converted(write), write.value.clone())
                        })?;
                    }
                    draft.as_system(|draft| draft.map_remove(&map, name))?;
                }
                None => {}
            }
        }
        let batch = draft.take();
        if !batch.is_empty() {
            Handle::current().block_on(replica.commit(batch))?;
        }
        rest = page.next.map(|last| range.behind(&last));
    }
    Ok(kept)
}
