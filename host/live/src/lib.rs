//! The y-websocket and hocuspocus protocols without I/O: messages, receipts, and the cursors of a document's editors.

#![forbid(unsafe_code)]

mod frame;
pub mod hocuspocus;
mod presence;
mod receipts;

pub use frame::{Cursor, Frame};
pub use presence::Presence;
pub use receipts::Receipts;
