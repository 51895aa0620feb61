//! What can be set, and who we are.

use crate::Planted;
use numax_crdt::NodeId;
use numax_swim::ReconnectDelays;
use numax_wire::{ProtocolRange, SUPPORTED};

/// Who this node is.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Hash of the node's public key.
    pub node: NodeId,
    /// Hash of the authority's public key and the cluster's name.
    pub cluster_id: [u8; 32],
    /// A name for people.
    pub name: String,
    /// Where others can dial this node, if anywhere.
    pub addresses: Vec<String>,
    /// When its process began, in milliseconds since 1970.
    pub began: u64,
}

/// Settings. The defaults are right for a LAN and for a WAN; tests change them.
#[derive(Clone, Debug)]
pub struct Config {
    /// Protocol versions to offer.
    pub protocol: ProtocolRange,
    /// The mean time between two anti-entropy rounds in milliseconds; each is up to a fifth shorter or longer, so that
    /// nodes do not fall into step.
    pub sync_interval_ms: u64,
    /// After a round has sent a digest, the rounds within this many milliseconds send none.
    pub digest_pause_ms: u64,
    /// The delays between attempts to reach a dead or unreached peer. `None` lets membership choose them.
    pub reconnect: Option<ReconnectDelays>,
    /// How long nothing must be written before nodes compare their rows, in milliseconds.
    pub compare_after_ms: u64,
    /// How long a new link may take to say hello, in milliseconds.
    pub hello_timeout_ms: u64,
    /// How long a page of batches may make no progress before another peer is asked too, in milliseconds. Late answers
    /// are still used.
    pub pull_patience_ms: u64,
    /// After how long without a piece of it an answer is taken for lost, in milliseconds. Together with `piece_bytes` this
    /// says how slow a line may be: some 500 bytes a second.
    pub silence_ms: u64,
    /// Bytes of batches or rows in a page, unless a single one is larger. Small enough that a page does not hold up the
    /// receiver for long, large enough that a round trip for each does not matter.
    pub page_bytes: usize,
    /// Bytes of an answer that go in one message.
    pub piece_bytes: usize,
    /// Pages being read at once, over all links.
    pub reads_at_once: usize,
    /// Bytes of pushed batches from one link that may be on their way into the log; more are dropped.
    pub ingest_bytes: usize,
    /// Bytes that may wait in the transport of one link before pushes to it are dropped. Answers are sent while less
    /// than an eighth of that waits.
    pub backlog_bytes: u64,
    /// How long a state transfer waits for a peer that can continue it before it starts over, in milliseconds: one
    /// may be away, or still catching up.
    pub transfer_patience_ms: u64,
    /// How long a node that began empty waits for a first peer, in milliseconds.
    pub join_patience_ms: u64,
    /// To how many peers that listen a batch is pushed at most. None: max(3, ceil(log2 N) + 1) for N members.
    pub fanout: Option<usize>,
    /// A link is congested when more bytes than this are queued on it. It is probed when more are pushed on it in one
    /// round. With `u64::MAX`, the fanout does not adapt.
    pub congestion_bytes: u64,
    /// How many links a node tries in each tree even if they are congested. Fewer leave more peers without a parent.
    pub congested_fanout: usize,
    /// Whether writers are to hear of a peer that lags.
    pub flow_control: bool,
    /// Whether a peer counts as a copy only after it has synced the batches to disk.
    pub synced_copies: bool,
    /// A planted bug.
    #[cfg(feature = "planted-bugs")]
    pub planted: Option<Planted>,
}

impl Config {
    pub(crate) fn has_bug(&self, bug: Planted) -> bool {
        #[cfg(feature = "planted-bugs")]
        return self.planted == Some(bug);
        #[cfg(not(feature = "planted-bugs"))]
        {
            let _ = bug;
            false
        }
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            protocol: SUPPORTED,
            sync_interval_ms: 1_000,
            digest_pause_ms: 0,
            reconnect: None,
            compare_after_ms: 10_000,
            hello_timeout_ms: 20_000,
            pull_patience_ms: 5_000,
            silence_ms: 30_000,
            page_bytes: 256 * 1024,
            piece_bytes: 16 * 1024,
            reads_at_once: 3,
            ingest_bytes: 16 * 1024 * 1024,
            backlog_bytes: 8 * 1024 * 1024,
            transfer_patience_ms: 60_000,
            join_patience_ms: 10_000,
            fanout: None,
            congestion_bytes: 16 * 1024,
            congested_fanout: 4,
            flow_control: true,
            synced_copies: false,
            #[cfg(feature = "planted-bugs")]
            planted: None,
        }
    }
}
