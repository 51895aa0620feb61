//! Collaborative text: Yjs documents with one plain text, as data and as something to edit.
//!
//! The state of a text is a set: what is known of each inserted UTF-16 unit (what it was inserted between, and what it
//! is), and which units are deleted. Updates are parts of that set, and merging is their union ([`State`]), so it needs
//! no order and no document in memory, cannot fail, and comes to the same bytes on every replica. Where the units
//! stand in the text is a function of the set, whatever its writers claim, and for honest ones the same as in Yjs
//! ([`Document`]).
//!
//! - [`read`], [`write`](mod@write): the Yjs update format, version 1, as far as plain text goes;
//! - [`state`], [`merge`], [`ranges`]: the set and its normal form;
//! - [`ready`]: which items have their neighbours;
//! - [`tree`]: where they stand; [`order`]: finding a place among them;
//! - [`placed`]: keeping that order up to date; [`document`], [`splice`]: editing;
//! - [`author`]: the client id of new edits.
//!
//! The format and the merge algorithm behind it: Nicolaescu et al., *Near Real-Time Peer-to-Peer Shared Editing on
//! Extensible Data Types* (YATA), GROUP 2016, and the documentation of Yjs.

mod author;
mod document;
mod error;
mod item;
mod merge;
mod order;
mod placed;
mod ranges;
mod read;
mod ready;
mod splice;
mod state;
mod tree;
mod write;

pub use author::Author;
pub use document::Document;
pub use error::EditError;
pub use item::{Item, ItemId};
pub use ranges::{Deletes, Ranges};
pub use read::{UpdateError, check_update, read_state_vector};
pub use ready::Ready;
pub use splice::Splice;
pub use state::State;
pub use write::write_state_vector;

use std::collections::BTreeMap;

/// The name of the root type that holds the text: `doc.getText("text")` in Yjs.
pub const ROOT: &str = "text";

/// How many units each client has inserted, without gaps: what Yjs calls a state vector.
pub type Clocks = BTreeMap<u64, u32>;
