//! The y-websocket protocol without I/O: its messages, and the cursors of a document's editors.

#![forbid(unsafe_code)]

mod frame;
mod presence;

pub use frame::{Cursor, Frame};
pub use presence::Presence;
