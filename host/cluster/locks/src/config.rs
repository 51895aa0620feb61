//! The settings of the protocol.

/// For how many milliseconds after a won claim the node still grants the lock to waiting turns. A hand-over takes about five
/// syncs, so a shorter time lowers the rate of turns. A longer one makes the other nodes wait.
pub const HOLD_MS: u64 = 50;

/// A planted bug, by which the simulator shows that it finds bugs. It has an effect only with the feature `planted-bugs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// The release is written when the last turn starts, so it does not depend on that turn's batch.
    ReleaseBeforeBatch,
    /// A turn's batch is replicated before it is synced. See [`Locks::syncs_before_replication`](crate::Locks::syncs_before_replication).
    ReplicateBeforeSync,
    /// A restored datastore takes the claims of its earlier lineage for its own.
    RestoreKeepsLineage,
    /// A lock is recovered after catching up with only a majority of the members.
    RecoverWithMajority,
    /// A turn that only read is confirmed at once.
    ReadsSkipConfirmation,
    /// A lock is freed when membership no longer reports its holder as alive.
    FreeWhenDead,
    /// The voters confirm a turn's batch without syncing it.
    UnsyncedConfirmation,
}

/// The settings of one run of one node.
#[derive(Clone, Debug)]
pub struct Config {
    /// The settings of the vote.
    pub claims: numax_claims::Config,
    /// The datastore's lineage: a random number that changes whenever the datastore may have lost synced writes. It must be on disk
    /// before the first [`Event::Lock`](crate::Event::Lock).
    pub lineage: u64,
    /// See [`Planted`].
    pub planted: Option<Planted>,
}

impl Config {
    /// The settings without a planted bug.
    #[must_use]
    pub fn new(claims: numax_claims::Config, lineage: u64) -> Self {
        Self { claims, lineage, planted: None }
    }

    pub(crate) fn has_bug(&self, bug: Planted) -> bool {
        cfg!(feature = "planted-bugs") && self.planted == Some(bug)
    }
}
