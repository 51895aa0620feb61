//! Taking back what changed in a period: the request, and the events that the node reports while it works.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What to take back.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UndoRequest {
    /// The first moment of the period: RFC 3339, or a form such as `10m ago`. A time without a zone is refused.
    pub from: String,
    /// The last moment of the period. The default is now.
    pub to: Option<String>,
    /// Only keys that start with this. It must not be empty. It is required unless `prefixes` is given.
    pub prefix: Option<String>,
    /// Further prefixes. A key that several of them cover counts once.
    #[serde(default)]
    pub prefixes: Vec<String>,
    /// Writes the changes. Without it, the response is a preview.
    #[serde(default)]
    pub write: bool,
    /// Takes counters back even if a node cannot be reached. They count twice if that node has run the same undo.
    #[serde(default)]
    pub ignore_unreachable: bool,
}

/// One line of the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum UndoEvent {
    /// The first event. Use these times to repeat the request.
    Started {
        /// The first moment of the period, in RFC 3339.
        from: String,
        /// The last moment of the period.
        to: String,
    },
    /// What the node is doing. It is sent at most once a second.
    Progress {
        /// A phrase for people.
        activity: String,
    },
    /// A warning about the times or the history.
    Note {
        /// The warning.
        text: String,
    },
    /// A node whose latest writes the undo has not seen.
    Unreachable {
        /// Its name.
        node: String,
        /// Why the node could not catch up with it.
        reason: String,
    },
    /// An entry that changed in the period.
    Entry(UndoEntry),
    /// The last event after a success.
    Finished(UndoSummary),
    /// The last event after a failure. Entries that were restored stay restored, and the request can be repeated.
    Failed {
        /// The HTTP status of the error.
        status: u16,
        /// What is wrong, and what to do.
        detail: String,
    },
}

/// A register, a map field, an element of a set or list, a counter, a document, a claim or a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UndoEntry {
    /// The key's family.
    pub family: String,
    /// The key.
    pub key: String,
    /// The field, the element or the list id, shortened. Null if the entry is the whole value.
    pub entry: Option<String>,
    /// What the undo does with it.
    pub outcome: UndoOutcome,
    /// The value before the undo, shortened. Null if the entry is absent.
    pub current: Option<String>,
    /// The value without the period's changes, shortened. Null if the entry is absent.
    pub earlier: Option<String>,
    /// Why the outcome is `not_restored`.
    pub reason: Option<String>,
}

/// What an undo does with an entry. A preview reports what it would do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UndoOutcome {
    /// The entry gets its earlier value.
    Restored,
    /// The period's change was taken back before.
    AlreadyRestored,
    /// The entry was changed again after the period, and is left alone.
    ChangedAgain,
    /// The change cannot be taken back.
    NotRestored,
}

/// The number of entries with each outcome.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UndoSummary {
    /// Entries that got their earlier value, or would get it.
    pub restored: u64,
    /// Entries that needed no write.
    pub already_restored: u64,
    /// Entries that were changed again after the period.
    pub changed_again: u64,
    /// Entries whose change cannot be taken back.
    pub not_restored: u64,
    /// When the undo began to write, in RFC 3339. Null if it wrote nothing.
    pub written_from: Option<String>,
    /// When it had written everything. Undoing this period takes the undo back.
    pub written_to: Option<String>,
}

impl UndoSummary {
    /// Counts one entry.
    pub fn count(&mut self, outcome: UndoOutcome) {
        *match outcome {
            UndoOutcome::Restored => &mut self.restored,
            UndoOutcome::AlreadyRestored => &mut self.already_restored,
            UndoOutcome::ChangedAgain => &mut self.changed_again,
            UndoOutcome::NotRestored => &mut self.not_restored,
        } += 1;
    }
}
