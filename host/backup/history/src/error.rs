//! Why the past cannot be read.

use numax_crdt::names::time;
use numax_crdt::{ApplyError, CodecError};
use numax_replica::{LogError, OpenError};
use numax_store::KvError;
use numax_store_tools::DatastoreError;

/// Why the past cannot be read. Nothing was changed. Times are Unix milliseconds.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The time has not come yet.
    #[error("{} is in the future; the time here is {}", time(*.at_ms), time(*.now_ms))]
    Future {
        /// The time that was asked for.
        at_ms: u64,
        /// The wall clock.
        now_ms: u64,
    },
    /// No base is old enough.
    #[error(
        "{} is before the history, which starts at {}; choose a later time or ask another node. `[storage] history` keeps \
         a longer history",
        time(*.at_ms), time(*.start_ms)
    )]
    BeforeHistory {
        /// The time that was asked for.
        at_ms: u64,
        /// The time of the oldest base.
        start_ms: u64,
    },
    /// There is no base at all.
    #[error(
        "there is no history: no checkpoint or snapshot precedes the log; ask another node, or set `[storage] history`"
    )]
    NoHistory,
    /// Batches before the time are in no log here.
    #[error(
        "{} is in a gap of the history, {}: the log here lacks writes of that period, as after a state transfer; choose \
         another time or ask another node",
        time(*.at_ms), period(*.from_ms, *.to_ms)
    )]
    Gap {
        /// The time that was asked for.
        at_ms: u64,
        /// The last time before the gap that can be read.
        from_ms: u64,
        /// The time of the next base, if there is one.
        to_ms: Option<u64>,
    },
    /// Every base before the time holds a write that is dated after it.
    #[error(
        "cannot read the state at {}: the checkpoint or snapshot before it holds a write that is dated {}, so a node's \
         clock was ahead; choose a time after that",
        time(*.at_ms), time(*.written_ms)
    )]
    ClockAhead {
        /// The time that was asked for.
        at_ms: u64,
        /// The time of that write.
        written_ms: u64,
    },
    /// The caller no longer wants the result.
    #[error("reading the history was cancelled")]
    Cancelled,
    /// An archive, a snapshot or a caller's function failed. The text is a whole message.
    #[error("{0}")]
    Source(String),
    /// The log, the rows or the scratch directory cannot be used.
    #[error("cannot read the history: {0}")]
    Storage(String),
}

/// Describes a period whose end may be open.
pub(crate) fn period(from_ms: u64, to_ms: Option<u64>) -> String {
    match to_ms {
        Some(to_ms) => format!("between {} and {}", time(from_ms), time(to_ms)),
        None => format!("after {}", time(from_ms)),
    }
}

macro_rules! storage_errors {
    ($($error:ty),*) => {$(
        impl From<$error> for HistoryError {
            fn from(error: $error) -> Self {
                Self::Storage(error.to_string())
            }
        }
    )*};
}

storage_errors!(ApplyError, CodecError, KvError, LogError, OpenError, DatastoreError);
