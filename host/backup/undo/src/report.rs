//! Describes entries for the operator.

use numax_api_types::{UndoEntry, UndoOutcome, format::clip};
use numax_crdt::{Key, Kind};
use numax_text::escape::escape;

/// Characters of a value or a field that a report shows.
const SHOWN_CHARS: usize = 120;

/// Bytes as text that is safe to print, shortened.
pub(crate) fn shown(bytes: &[u8]) -> String {
    // A character has at most four bytes.
    let enough = bytes.get(..4 * (SHOWN_CHARS + 1)).unwrap_or(bytes);
    clip(&escape(enough), SHOWN_CHARS)
}

/// The report for a whole value that is restored.
pub(crate) fn entry(kind: Kind, key: &Key, current: Option<String>, earlier: Option<String>) -> UndoEntry {
    UndoEntry {
        family: kind.to_string(),
        key: escape(key.as_bytes()),
        entry: None,
        outcome: UndoOutcome::Restored,
        current,
        earlier,
        reason: None,
    }
}

pub(crate) fn not_restored(entry: UndoEntry, reason: impl Into<String>) -> UndoEntry {
    UndoEntry { outcome: UndoOutcome::NotRestored, reason: Some(reason.into()), ..entry }
}
