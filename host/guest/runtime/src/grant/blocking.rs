//! A module's permits for blocking work. The threads that do it are shared by all modules.

use numax_limits::{Permits, Quickness};

/// A few rows come from the system's cache in a tenth of this time, and from a disk in no less.
const SLOW_LOAD_MICROS: i32 = 100;

#[derive(Debug)]
pub(crate) struct BlockingPermits {
    /// A DNS lookup holds a thread for as long as the name server takes.
    pub(crate) lookups: Permits,
    /// Loading rows takes a thread, and memory that is counted only afterwards.
    pub(crate) loads: Permits,
    /// Quick loads of a few rows need no thread.
    pub(crate) load_speed: Quickness<SLOW_LOAD_MICROS>,
    pub(crate) file_calls: Permits,
    /// Syncing and closing can take seconds, so other file calls do not queue behind them.
    pub(crate) syncs: Permits,
    pub(crate) closes: Permits,
}

impl Default for BlockingPermits {
    fn default() -> BlockingPermits {
        BlockingPermits {
            lookups: Permits::new(4),
            loads: Permits::new(8),
            load_speed: Quickness::default(),
            file_calls: Permits::new(8),
            syncs: Permits::new(4),
            closes: Permits::new(2),
        }
    }
}
