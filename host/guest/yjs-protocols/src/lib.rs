//! The y-websocket and hocuspocus protocols without I/O: messages, receipts, and the cursors of a document's editors.

#![forbid(unsafe_code)]

mod cursor;
mod frame;
pub mod hocuspocus;
mod peer;
mod presence;
mod receipts;
mod table;

pub use cursor::{Cursor, Dropped, MAX_STATE, RawCursor};
pub use frame::Frame;
pub use peer::Sender;
pub use presence::Presence;
pub use receipts::Receipts;
pub use table::Reserve;
