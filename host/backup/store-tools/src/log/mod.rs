//! A log as lines of JSON: `numax log export`, and the way back.
//!
//! # Format, version 1
//! The first line is `{"numax_log": 1, "complete": BOOL}`; it is complete when it leads to the whole state: nothing was left out,
//! and the log reaches back to the beginning. An export that only ends early has `"prefix": true` instead, and leads to an
//! earlier state. Each other line is one record:
//!
//! ```text
//! {"end": position behind it, "remote": bool, "dot": ORIGIN#SEQ, "hlc": "MS.COUNTER", "time": …, "heads": [DOT], "ops": [OP],
//!  "local": [{"key", "value" or null}]}
//! OP = {"family": name or number, "key", "row": its name, or null for that of the origin, "takes": [DOT],
//!       "put": {"hlc", "value"} or null}
//! ```
//! Keys, rows and values are in the form of [`escape`](numax_text::escape). The binary form of a batch is a function of its content,
//! so the lines lead back to the very bytes. `end`, `remote` and `time` are for people and not read.

mod later;
mod read;
mod write;

pub use read::Lines;
pub(crate) use write::segments;
pub use write::{Exported, Filter, export};

/// The version of the lines.
const VERSION: u64 = 1;
