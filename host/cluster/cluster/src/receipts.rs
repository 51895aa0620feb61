//! The state of one link's receipts, in both directions.

use crate::event::Millis;
use numax_crdt::VersionVector;

/// What this node has asked a peer to confirm, and what the peer has confirmed.
#[derive(Debug, Default)]
pub(crate) struct PeerCopy {
    pub(crate) requested: VersionVector,
    pub(crate) stored: VersionVector,
    /// Until when the peer is expected to confirm new batches. None before its first receipt.
    pub(crate) available_until: Option<Millis>,
    pub(crate) overdue: Option<Overdue>,
}

impl PeerCopy {
    /// Whether the peer has recently said that it can store batches.
    pub(crate) fn is_available(&self, now: Millis) -> bool {
        self.available_until.is_some_and(|until| until > now)
    }
}

/// What a peer must confirm after it has missed a deadline.
#[derive(Debug)]
pub(crate) struct Overdue {
    pub(crate) batches: VersionVector,
    /// When the peer was first asked for these batches.
    pub(crate) asked: Millis,
    /// The timeout that it has missed.
    pub(crate) timeout_ms: u64,
}

/// What a peer has asked this node to confirm.
#[derive(Debug, Default)]
pub(crate) struct OwedReceipt {
    pub(crate) wanted: VersionVector,
    pub(crate) synced: bool,
    /// The last receipt.
    pub(crate) sent: VersionVector,
    /// The datastore must be asked again.
    pub(crate) is_due: bool,
    /// The number of the running datastore read. A link has at most one, so a busy node sends fewer receipts.
    pub(crate) reading: Option<u64>,
}

impl OwedReceipt {
    /// Whether a node with these batches can confirm more of what the peer waits for.
    pub(crate) fn has_progress(&self, own: &VersionVector) -> bool {
        self.wanted.iter().any(|(origin, seq)| self.sent.get(origin) < seq.min(own.get(origin)))
    }
}
