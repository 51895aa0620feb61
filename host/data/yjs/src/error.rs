//! Why an update is refused, or a document cannot be read.

use numax_crdt::text::{EditError, UpdateError};

use crate::{MAX_DOCUMENT, MAX_EDIT, MAX_TYPE_DEPTH, MAX_VALUE_DEPTH};

/// The document is unchanged after any of these.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The bytes are not an update.
    #[error(transparent)]
    Update(#[from] UpdateError),
    /// An error that plain documents have too.
    #[error(transparent)]
    Edit(#[from] EditError),
    /// The value at this byte has too many levels.
    #[error(
        "the value at byte {0} of the update is nested more than {MAX_VALUE_DEPTH} levels deep; flatten it"
    )]
    DeepValue(usize),
    /// Shared types have too many levels.
    #[error("shared types are nested more than {MAX_TYPE_DEPTH} levels deep; flatten the document")]
    DeepTypes,
    /// Items depend on each other.
    #[error("the parents or neighbours of the update's items form a cycle; no Yjs editor writes that")]
    Cycle,
    /// An item's parent cannot have children.
    #[error("an item's parent is not a shared type; no Yjs editor writes that")]
    InvalidParent,
    /// The document would have this many bytes.
    #[error("document too large: {0} bytes, the limit is {MAX_DOCUMENT}; delete content or use a new key")]
    LargeDocument(usize),
    /// One turn's edits would have this many bytes.
    #[error(
        "edits too large: {0} bytes in one turn, the limit is {MAX_EDIT}; write the rest in another turn"
    )]
    LargeEdit(usize),
    /// One value has this many bytes.
    #[error("value too large: {0} bytes, the limit is {MAX_EDIT}; store it outside the document")]
    LargeValue(usize),
    /// A text function was called on this part.
    #[error("the part {0:?} is not a text; read it with `json` and edit it with `apply-update`")]
    NotText(String),
    /// Yrs cannot put the document together, for this reason.
    #[error("the node cannot read this document's content: {0}; editors and `diff` still get all of it")]
    Unreadable(String),
}
