//! What a module does on threads that all modules share, and on their line. It has a few places for each, at which its clients take turns.

use crate::fair::FairQueue;

/// Names that are looked up for one module at a time. Each holds a thread for as long as its name server likes.
const LOOKUPS: usize = 4;

/// Loads of rows for one module at a time. Each takes a thread, and memory that is counted only afterwards.
const LOADS: usize = 8;

/// Calls of one module on its files at a time, and reads of those that are served for it. Each holds a thread until the disk is done, and those serve all modules.
const FILE_CALLS: usize = 8;

#[derive(Debug)]
pub(crate) struct Queues {
    pub(crate) lookups: FairQueue,
    pub(crate) loads: FairQueue,
    pub(crate) file_calls: FairQueue,
    pub(crate) syncs: FairQueue,
    pub(crate) closes: FairQueue,
    pub(crate) served_reads: FairQueue,
    pub(crate) uploads: FairQueue,
}

impl Queues {
    /// Connections that send as fast as they can at a time. A visitor's gets as much of the line as each of them.
    pub(crate) const UPLOADS: usize = 4;
}

impl Default for Queues {
    fn default() -> Queues {
        Queues {
            lookups: FairQueue::new(LOOKUPS),
            loads: FairQueue::new(LOADS),
            file_calls: FairQueue::new(FILE_CALLS),
            syncs: FairQueue::new(FILE_CALLS / 2),
            closes: FairQueue::new(FILE_CALLS / 4),
            served_reads: FairQueue::new(FILE_CALLS),
            uploads: FairQueue::new(Queues::UPLOADS),
        }
    }
}
