//! Texts that are being edited: who may edit which, and documents kept in memory.
//!
//! One batch at a time edits a text: from its first edit in a turn until the turn's batch is committed or given up.
//! Others wait in order of arrival. So what a turn saw of a text is still so when it commits, and a client id never
//! writes one clock twice.

mod authors;
mod holds;
mod kept;
mod table;

pub(crate) use holds::Holds;
pub(crate) use table::{Acquired, Hold, Open, Texts};
pub use table::{Busy, Permit};
