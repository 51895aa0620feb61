//! The settings of the protocol.

use numax_crdt::Origin;

/// A planted bug, by which the simulator shows that it finds bugs. It has an effect only with the feature `planted-bugs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// The voters confirm a proposal without syncing it.
    UnsyncedConfirmation,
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
