//! Lets responses wait until their writes are stored on several nodes. The cluster's task collects the receipts.

use crate::error::TooFewCopies;
use numax_crdt::{CopyCount, VersionVector};
use numax_policy::Policy;
use numax_replica::Seldom;
use numax_traces::Span;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, mpsc, oneshot, watch};

/// How long the first requests that need copies wait for the peers' first responses, before they are refused.
const FIRST_PROBE: Duration = Duration::from_secs(1);

/// The longest wait with [`CopyCount::Auto`]. It covers a round trip and two syncs on a satellite link, and clients still
/// accept it as one pause when a link fails.
const AUTO_TIMEOUT: Duration = Duration::from_secs(2);

/// The node's settings for copies.
#[derive(Clone, Copy, Debug)]
pub struct CopiesConfig {
    /// Nodes that must store a write, unless the module's policy says otherwise.
    pub copies: CopyCount,
    /// Whether it is an error if a write has fewer copies than a number asks for.
    pub refuse: bool,
    /// How long a write waits for its copies.
    pub timeout: Duration,
}

/// A wait for copies, on its way to the cluster's task.
#[derive(Debug)]
pub struct CopyWait {
    /// The batches. This node counts as a copy, so the caller must also wait until they are durable here.
    pub batches: VersionVector,
    /// Nodes that must store them.
    pub copies: CopyCount,
    /// When to give up.
    pub timeout: Duration,
    /// Takes the number of nodes that store them.
    pub reply: oneshot::Sender<usize>,
}

/// The copies of one node. Without [`configure`](Self::configure), as in a deterministic run, nothing waits for peers.
#[derive(Debug, Default)]
pub struct Copies {
    config: OnceLock<CopiesConfig>,
    /// Unbounded, because each wait belongs to an admitted request or connection.
    cluster: OnceLock<mpsc::UnboundedSender<CopyWait>>,
    available_peers: watch::Sender<usize>,
    /// The peers that a write with [`CopyCount::Auto`] waits for.
    auto_peers: AtomicUsize,
    enabled_at: OnceLock<Instant>,
    enabled: Notify,
    /// A wait has timed out, and no peer has become available since.
    is_degraded: AtomicBool,
    confirmed: AtomicU64,
    unconfirmed: AtomicU64,
    refused: AtomicU64,
    warnings: Seldom,
}

impl Copies {
    /// Sets the node's settings. Only the first call counts.
    pub fn configure(&self, config: CopiesConfig) {
        if self.config.get_or_init(|| config).copies != CopyCount::ONE {
            self.enable();
        }
    }

    /// The copies that a module's writes need. A module that cannot write replicated data needs one.
    /// The first result above 1 starts the probes of the peers.
    pub fn wanted(&self, policy: &Policy) -> CopyCount {
        match self.config.get().map(|config| policy.copies().unwrap_or(config.copies)) {
            Some(copies) if copies != CopyCount::ONE && policy.writes_replicated() => {
                self.enable();
                copies
            }
            _ => CopyCount::ONE,
        }
    }

    fn enable(&self) -> Instant {
        *self.enabled_at.get_or_init(|| {
            self.enabled.notify_one();
            Instant::now()
        })
    }

    /// Returns once, when something first needs more than one copy. Peers must be probed from then on.
    pub async fn enabled(&self) {
        self.enabled.notified().await;
    }

    /// The waits from now on, for the cluster's task. Only the first caller gets any.
    pub fn waits(&self) -> mpsc::UnboundedReceiver<CopyWait> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.cluster.get_or_init(|| sender);
        receiver
    }

    /// Records how many nodes can store a write, including this one.
    pub fn set_available(&self, nodes: usize) {
        let peers = nodes.saturating_sub(1);
        if self.available_peers.send_replace(peers) < peers {
            self.is_degraded.store(false, Relaxed);
        }
    }

    /// How many nodes can store a write, including this one. Peers count only once something needs them.
    pub fn available(&self) -> usize {
        1 + *self.available_peers.borrow()
    }

    /// Records how many nodes a write with [`CopyCount::Auto`] can count on, including this one.
    pub fn set_available_auto(&self, nodes: usize) {
        self.auto_peers.store(nodes.saturating_sub(1), Relaxed);
    }

    /// How many nodes a write with [`CopyCount::Auto`] can count on, including this one.
    pub fn available_auto(&self) -> usize {
        1 + self.auto_peers.load(Relaxed)
    }

    /// Like [`available`](Self::available), but at first it gives the peers time to respond.
    async fn probe(&self, wanted: usize) -> usize {
        let left = FIRST_PROBE.saturating_sub(self.enable().elapsed());
        if !left.is_zero() && self.cluster.get().is_some() {
            let mut peers = self.available_peers.subscribe();
            let _ = tokio::time::timeout(left, peers.wait_for(|peers| peers + 1 >= wanted)).await;
        }
        self.available()
    }

    fn refuses(&self) -> bool {
        self.config.get().is_none_or(|config| config.refuse)
    }

    /// How many copies a write would get now.
    pub(crate) fn expected(&self, wanted: CopyCount) -> usize {
        match wanted {
            CopyCount::Auto => self.available_auto().min(wanted.enough()),
            CopyCount::Nodes(nodes) => self.available().min(nodes),
        }
    }

    /// Whether a write would fail now, for want of copies.
    pub(crate) fn would_refuse(&self, wanted: CopyCount) -> bool {
        matches!(wanted, CopyCount::Nodes(nodes) if nodes > self.available()) && self.refuses()
    }

    /// Checks that a write may begin.
    ///
    /// # Errors
    /// Too few nodes are available, and the node is set to refuse.
    pub async fn admit(&self, wanted: CopyCount) -> Result<(), TooFewCopies> {
        let CopyCount::Nodes(wanted) = wanted else { return Ok(()) };
        if wanted <= self.available() || !self.refuses() {
            return Ok(());
        }
        let available = self.probe(wanted).await;
        if available < wanted {
            self.refused.fetch_add(1, Relaxed);
            return Err(TooFewCopies::Refused { wanted, available });
        }
        Ok(())
    }

    /// Waits for the copies of batches that this node has. Returns how many nodes store them, up to `wanted`.
    ///
    /// # Errors
    /// Too few nodes have confirmed them in time, and the node is set to refuse.
    pub async fn confirm(&self, batches: VersionVector, wanted: CopyCount) -> Result<usize, TooFewCopies> {
        match wanted {
            CopyCount::Auto => Ok(self.confirm_auto(batches).await),
            CopyCount::Nodes(nodes) => self.confirm_nodes(batches, nodes).await,
        }
    }

    async fn confirm_auto(&self, batches: VersionVector) -> usize {
        let enough = CopyCount::Auto.enough();
        let mut stored = 1;
        if self.available_auto() > 1 {
            let mut span = Span::child("copies");
            stored = self.wait(batches, CopyCount::Auto).await.min(enough);
            span.set("numax.copies.wanted", enough);
            span.set("numax.copies.stored", stored);
        }
        if self.cluster.get().is_some() {
            let result = if stored == enough { &self.confirmed } else { &self.unconfirmed };
            result.fetch_add(1, Relaxed);
        }
        stored
    }

    async fn confirm_nodes(&self, batches: VersionVector, wanted: usize) -> Result<usize, TooFewCopies> {
        // Otherwise every response would take the whole timeout while a node is down.
        let skips_absent = !self.refuses() && self.is_degraded.load(Relaxed);
        let awaited = if skips_absent { wanted.min(self.available()) } else { wanted };
        let mut span = Span::child("copies");
        let stored = self.wait(batches, CopyCount::Nodes(awaited)).await;
        span.set("numax.copies.wanted", wanted);
        span.set("numax.copies.stored", stored);
        if stored >= wanted {
            self.confirmed.fetch_add(1, Relaxed);
            return Ok(wanted);
        }
        span.fail("unconfirmed");
        self.unconfirmed.fetch_add(1, Relaxed);
        self.is_degraded.store(true, Relaxed);
        self.warn(wanted);
        if self.refuses() { Err(TooFewCopies::Unconfirmed { wanted, stored }) } else { Ok(stored) }
    }

    /// Logs that writes stay unconfirmed, at most every ten seconds.
    pub(crate) fn warn(&self, wanted: usize) {
        if self.warnings.due(Instant::now()).is_some() {
            tracing::warn!(
                wanted,
                available = self.available(),
                "writes are not confirmed by enough nodes; check the peers, or lower `copies` in the settings or the policy"
            );
        }
    }

    /// Waits until `copies` nodes store the batches, or until the timeout. Returns how many do.
    pub(crate) async fn wait(&self, batches: VersionVector, copies: CopyCount) -> usize {
        if batches.is_empty() || copies == CopyCount::ONE {
            return copies.enough();
        }
        let (Some(cluster), Some(config)) = (self.cluster.get(), self.config.get()) else { return 1 };
        let timeout = match copies {
            CopyCount::Auto => config.timeout.min(AUTO_TIMEOUT),
            CopyCount::Nodes(_) => config.timeout,
        };
        let (reply, stored) = oneshot::channel();
        // If the cluster's task has ended, the reply is dropped.
        let _ = cluster.send(CopyWait { batches, copies, timeout, reply });
        stored.await.unwrap_or(1)
    }

    /// How many writes that needed more than one copy have had each result.
    pub fn results(&self) -> [(&'static str, u64); 3] {
        [("confirmed", &self.confirmed), ("unconfirmed", &self.unconfirmed), ("refused", &self.refused)]
            .map(|(result, count)| (result, count.load(Relaxed)))
    }
}
