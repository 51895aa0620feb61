//! The imports and policy keys of the pre-release commit 57b55d5.

mod events;
mod imports;

pub(crate) use events::read;
pub use events::watched_kinds;
pub use imports::{DEPRECATED, replacements};
pub(crate) use imports::{is_import, is_type};
