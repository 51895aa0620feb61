//! Rich documents: Yjs documents with any content.
//!
//! A document is stored as the union of its updates. Storing and serving it needs only the ids of its structs, so their
//! content is copied as bytes. Yrs puts a document together when somebody asks what it says.
//!
//! | Module | Job |
//! |---|---|
//! | `input`, `structs` | Find and check the structs of an update |
//! | `update`, `builder` | Updates as sets: union, difference, and dropping deleted content |
//! | `outline` | Causal order and nesting depth |
//! | `garbage`, `map_entries` | The items of deleted types, and overwritten map entries |
//! | `segment` | The stored format |
//! | `document`, `sweep`, `compaction` | A document's segments, when to search them for garbage, and which of them to merge |
//! | `upload` | Updates that take several batches |
//! | `restore` | Replacing the content by a copy under new ids |
//! | `clients` | Which client ids are in use |
//! | `content`, `adapt`, `json` | Reading and editing with Yrs |
//!
//! Nothing here performs I/O or reads a clock.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod adapt;
mod builder;
mod clients;
mod compaction;
mod content;
mod document;
mod error;
mod garbage;
mod input;
mod json;
mod map_entries;
mod outline;
mod restore;
mod segment;
mod structs;
mod sweep;
#[cfg(test)]
mod tests;
mod update;
mod upload;

pub use compaction::Budget;
pub use content::{Content, ReadLimits};
pub use document::{RichDocument, RowChange};
pub use error::Error;
pub use segment::{is_rich, stored_bytes, update_in};
pub use update::Update;
pub use upload::{Piece, Upload};

/// Bytes of a document, encoded as one update. A larger one refuses local insertions, but still merges those of peers.
pub const MAX_DOCUMENT: usize = 32 << 20;

/// Bytes that one turn may add to a document, and so of one value or embedded object. They must fit in a batch.
pub const MAX_EDIT: usize = 3 << 20;

/// Bytes of the pieces into which a large update is [split](RichDocument::split).
pub const PIECE: usize = 512 << 10;

/// Levels of shared types within each other. Yjs and Yrs delete and read them recursively.
const MAX_TYPE_DEPTH: u16 = 256;

/// Levels of arrays and objects within one value. Yjs and Yrs decode them recursively.
const MAX_VALUE_DEPTH: usize = 100;
