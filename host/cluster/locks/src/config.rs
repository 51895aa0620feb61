//! The settings of the protocol.

use numax_crdt::Origin;

/// A planted bug, by which the simulator shows that it finds bugs. It has an effect only with the feature `planted-bugs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// The voters confirm a proposal without syncing it.
    UnsyncedConfirmation,
    /// A holder takes a sealed session's ballot for a confirmation.
    IgnoresSeal,
    /// A name is released as soon as its turn has made a proposal.
    ReleasesAfterProposing,
    /// A name is released when its turn stops waiting for the decision.
    ReleasesAtTimeout,
    /// A holder also publishes the proposals that it made after the ballot began.
    PublishesLaterProposals,
    /// A turn that wrote nothing is confirmed although its session has ended.
    SealedReaderResponds,
    /// A turn that wrote nothing joins a ballot that began before it ended.
    JoinsOpenBallot,
    /// A ballot does not ask the voters for the proposals.
    BallotOmitsProposals,
    /// A takeover writes no seal.
    TakeoverWithoutSeal,
    /// A takeover reads the last proposal without the batches of a majority.
    TakeoverWithoutHeads,
    /// A takeover does not claim the session's end.
    TakeoverWithoutClaim,
    /// A takeover also publishes the proposals that have arrived since the end was decided.
    PublishesPastEnd,
    /// A takeover frees the names without publishing.
    FreesBeforePublishing,
    /// Only a node that waits for one of a session's names takes it over.
    TakeoverNeedsWaiter,
    /// A node counts the time in which it was cut off itself against a holder.
    SuspectsWithoutMajority,
}

/// The settings of one run of one node.
#[derive(Clone, Debug)]
pub struct Config {
    /// The settings of the vote.
    pub claims: numax_claims::Config,
    /// A session to continue: see [`Replica::session`](numax_replica::Replica::session).
    pub session: Option<Origin>,
    /// See [`Planted`].
    pub planted: Option<Planted>,
}

impl Config {
    /// The settings without a planted bug.
    #[must_use]
    pub fn new(claims: numax_claims::Config, session: Option<Origin>) -> Self {
        Self { claims, session, planted: None }
    }

    pub(crate) fn has_bug(&self, bug: Planted) -> bool {
        cfg!(feature = "planted-bugs") && self.planted == Some(bug)
    }
}
