//! Types shared by the datastore and the protocol between nodes, which do not know each other.

use bytes::Bytes;

use crate::vector::VersionVector;

/// What the protocol asks of the datastore's committer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ask {
    /// Apply batches of a peer, encoded: each once, in causal order. Answered by [`Told::Ingested`], the others by
    /// [`Told::Progress`].
    Ingest(Vec<Bytes>),
    /// Merge a page of a peer's state, encoded. A first page restarts the transfer.
    TakePage(Bytes),
    /// Merge the next part of what was received.
    FinishTransfer,
    /// Discard what was received.
    AbandonTransfer,
    /// Begin a state transfer that keeps what either side has, unless one is under way.
    Unite,
}

/// What the protocol reads. Reads run beside the committer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Read {
    /// A page of the log; answered by [`Told::Log`].
    Log {
        /// Leave out what this covers.
        after: VersionVector,
        /// Where to begin; none for the first batch that `after` lacks.
        cursor: Option<u64>,
        /// About how many bytes of batches to read; at least one batch.
        max_bytes: usize,
    },
    /// A page of this node's state; answered by [`Told::State`].
    State(PageRequest),
    /// A digest of all rows, which reads them all; answered by [`Told::Digest`].
    Digest,
    /// How far the datastore is; answered by [`Told::Progress`].
    Progress,
    /// Which batches would survive a crash; answered by [`Told::Stored`].
    Stored {
        /// The origins to report on. Their numbers are ignored.
        origins: VersionVector,
        /// Whether the batches must also survive a power failure.
        synced: bool,
    },
}

/// What the datastore answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Told {
    /// What became of batches.
    Ingested(Ingested),
    /// A page; none when the log does not reach back to all that was asked for.
    Log(Option<LogPage>),
    /// A page, encoded.
    State(Bytes),
    /// The last stored batch of each origin; none if the datastore is full, read-only or damaged.
    Stored(Option<VersionVector>),
    /// What all rows come to.
    Digest {
        /// The batches that are in them.
        vector: VersionVector,
        /// Equal where the replicated rows are.
        rows: [u8; 32],
        /// About how much was read for it.
        bytes: u64,
    },
    /// How far the datastore is.
    Progress {
        /// What it has, or will have when the transfer ends.
        vector: VersionVector,
        /// The state transfer that it receives.
        transfer: Option<TransferState>,
    },
}

/// What was done with batches from a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ingested {
    /// Applied now, including some that had waited.
    pub applied: usize,
    /// Known already.
    pub duplicates: usize,
    /// Waiting in memory for the batches that they depend on.
    pub pending: usize,
    /// Not taken: malformed, oversized, without room to wait, or on a row that cannot be read.
    pub rejected: usize,
    /// How many of the rejected ones are malformed: the sender's fault.
    pub malformed: usize,
    /// How many of them change more rows here than fit into memory at once. A state transfer merges those step by step.
    pub oversized: usize,
}

impl std::ops::AddAssign for Ingested {
    fn add_assign(&mut self, more: Self) {
        self.applied += more.applied;
        self.duplicates += more.duplicates;
        self.pending += more.pending;
        self.rejected += more.rejected;
        self.malformed += more.malformed;
        self.oversized += more.oversized;
    }
}

/// Batches of a node's log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogPage {
    /// Encoded, in an order in which they can be applied.
    pub batches: Vec<Bytes>,
    /// The log position where the next page begins; none at the end.
    pub next: Option<u64>,
}

/// Which page of a node's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageRequest {
    /// Where the page begins; empty for the beginning.
    pub from: Bytes,
    /// The batches that the receiver covers: their values can be left out.
    pub knows: VersionVector,
    /// What the pages before covered: so must this one.
    pub needs: VersionVector,
    /// Whether a hash may stand for the rows that the receiver covers.
    pub abridged: bool,
    /// About how many bytes; at least one row.
    pub max_bytes: usize,
}

/// The progress of a state transfer that a node receives.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransferState {
    /// Where the next page begins; empty before the first.
    pub from: Bytes,
    /// The batches whose values senders may leave out.
    pub knows: VersionVector,
    /// What senders must cover, because it is not in the log here.
    pub needs: VersionVector,
    /// Whether the next page may be [abridged](PageRequest::abridged).
    pub abridged: bool,
    /// A page is being merged, or all have been received.
    pub finishing: bool,
    /// The page that is being merged covers batches that this node lacks: they have to come first.
    pub waits: bool,
}
