//! Planted bugs, by which the simulator shows that it finds them. They need the feature `planted-bugs`.

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// A receipt includes batches that still wait for their dependencies.
    PendingReceipt,
    /// Receipts still count after their link has ended, when the peer may have lost its disk.
    StaleReceipt,
    /// Two links with one node count as two copies.
    CountedTwice,
    /// A receipt for an earlier request counts for the latest one.
    WrongRequest,
}
