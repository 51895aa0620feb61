//! Why an edit is refused.

use super::UpdateError;

/// Why an edit was refused. The document is as before.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// The range is not in the text.
    #[error("there is no unit {index} in a text of {size} UTF-16 units")]
    OutOfRange {
        /// The end of what was asked for.
        index: u64,
        /// The size of the text.
        size: u32,
    },
    /// The index cuts a character.
    #[error("unit {index} is the second half of a character (of a surrogate pair); edit before or after it")]
    InCharacter {
        /// The index.
        index: u32,
    },
    /// This client has inserted as much as can be numbered.
    #[error("the text has reached this node's limit on edits; copy it to a new key")]
    WornOut,
    /// An update of others needs what is not here.
    #[error("the update builds on edits that this text does not have; send an update that includes them")]
    Missing,
    /// An update of others has units in this node's name which it never wrote.
    #[error("the update holds edits in this node's name that it did not make")]
    Forged,
    /// An update of others tells something else of units that are stored and not shown; merged, it might not be shown either.
    #[error("the text holds other edits under the ids of this update; open it anew in the editor")]
    Contested,
    /// An update of others has an item between units that cannot have stood side by side.
    #[error(
        "the update inserts between characters that were never adjacent; Yjs editors do not produce such updates"
    )]
    NoNeighbours,
    /// An update is none.
    #[error(transparent)]
    Update(#[from] UpdateError),
}
