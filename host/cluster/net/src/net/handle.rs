//! Starting a node's network, and what can be asked of it.

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Instant, SystemTime},
};

use bytes::Bytes;
use numax_crdt::NodeId;
use rand::{TryRng, rngs::SysRng};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{
    NetConfig, NetError, NetEvents, OwnRevocation, SendError, Troubles, accept, dial, events, shared::Shared,
    upkeep,
};
use crate::{
    ClusterName, PeerAddr,
    close::{CloseCode, Closed},
    discovery::PeerDiscovery,
    tls::TlsConfig,
    transport::{Protocol, Race},
    trust::{LiveTrust, Reloader, Trust},
};

/// The network of a node.
#[derive(Debug)]
pub struct Net;

impl Net {
    /// Starts listening, if it is asked to; must be called inside a tokio runtime, whose tasks it becomes.
    ///
    /// The network runs until [`NetHandle::shutdown`]; dropping handles does not end it.
    ///
    /// # Errors
    /// The address cannot be listened on, or the credentials do not allow it.
    pub fn start(config: NetConfig) -> Result<(NetHandle, NetEvents), NetError> {
        tokio::runtime::Handle::try_current().map_err(|_| NetError::NoRuntime)?;
        let allowed = config.allowed.as_ref().map(|nodes| Arc::new(nodes.iter().copied().collect()));
        let trust = LiveTrust::new(Trust {
            credentials: config.credentials.clone(),
            allowed,
            revoked: Arc::default(),
            has_revocation_notice: false,
        });
        let mut reloader = Reloader::new(&trust);
        reloader.as_mut().map(Reloader::start).transpose()?;
        let tls = TlsConfig::new(trust.clone());
        let transport = Arc::new(Race::new(&tls, config.listen, &config.transport, config.timing.handshake)?);
        let stopping = CancellationToken::new();
        let over = CancellationToken::new();
        let (sender, receiver) = events::channel(config.receive_queue_bytes, stopping.clone(), over.clone());
        // Without randomness the time still differs from that of the process before.
        let instance = SysRng.try_next_u64().unwrap_or_else(|_| {
            let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
            u64::try_from(now.as_nanos()).unwrap_or_default()
        });
        let shared = Arc::new(Shared::new(config, trust, transport, sender, (stopping, over), instance));
        shared.tasks.spawn(accept::run(Arc::clone(&shared)));
        if let Some(reloader) = reloader {
            shared.tasks.spawn(upkeep::files(Arc::clone(&shared), reloader));
        }
        shared.spawn(upkeep::certificates(Arc::clone(&shared)));
        shared.spawn(upkeep::address(Arc::clone(&shared), shared.reached_at()));
        Ok((NetHandle { shared }, receiver))
    }
}

/// What can be asked of a running network. Clones are the same network.
#[derive(Clone)]
pub struct NetHandle {
    pub(super) shared: Arc<Shared>,
}

/// A link, for those who look.
#[derive(Debug, Clone)]
pub struct LinkInfo {
    /// Its number.
    pub link: u64,
    /// Who is at the other end.
    pub peer: NodeId,
    /// Where.
    pub addr: SocketAddr,
    /// Whether we dialled.
    pub dialed: bool,
    /// What carries it.
    pub protocol: Protocol,
    /// When the peer's certificate ends.
    pub certificate_ends: Option<SystemTime>,
    /// How many bytes wait to be sent on it, for each class.
    pub queued_bytes: Vec<usize>,
}

impl NetHandle {
    /// This node.
    pub fn node_id(&self) -> NodeId {
        self.shared.own
    }

    /// This cluster: see [`crate::ClusterName::id_under`].
    pub fn cluster_id(&self) -> [u8; 32] {
        self.shared.cluster_id()
    }

    /// The hash of the authority's public key. Unlike the cluster's id, discovery does not announce it.
    pub fn authority_id(&self) -> [u8; 32] {
        self.shared.config.credentials.authority_id()
    }

    /// Where it listens, with the port that was taken.
    pub fn local_addr(&self) -> Option<SocketAddr> {
        self.shared.transport.local_addr()
    }

    /// Queues a frame (1 byte to 8 MiB, without its length) for a link, never waiting.
    ///
    /// # Errors
    /// [`SendError::Full`]: the peer is slower than its queue is long; the frame was not taken, others are not held up.
    /// [`SendError::NoLink`]: the link is gone.
    pub fn send(&self, link: u64, class: u8, frame: Bytes) -> Result<(), SendError> {
        self.shared.link(link).ok_or(SendError::NoLink)?.outbox.push(class, frame)
    }

    /// Queues a frame as soon as there is room for it. For one who serves this peer alone.
    ///
    /// # Errors
    /// The link is gone, or went while waiting.
    pub async fn send_when_room(&self, link: u64, class: u8, frame: Bytes) -> Result<(), SendError> {
        self.shared.link(link).ok_or(SendError::NoLink)?.outbox.push_when_room(class, frame).await
    }

    /// Ends a link: what is queued is delivered first, within the time for that.
    pub fn close(&self, link: u64, code: CloseCode, reason: &str) {
        if let Some(link) = self.shared.link(link) {
            link.end(Closed::here(code, reason));
        }
    }

    /// Ends a link, and refuses further connections of the peer's process. The peer may connect again after a restart.
    pub fn refuse_process(&self, link: u64, reason: &str) {
        if let Some(link) = self.shared.link(link) {
            self.shared.refuse_process(&link, reason);
        }
    }

    /// Follows a source of addresses from now on: see [`super::NetEvent::Contacts`].
    pub fn discover(&self, source: Box<dyn PeerDiscovery>) {
        self.shared.spawn(upkeep::follow(Arc::clone(&self.shared), source));
    }

    /// Tries once to get a link with whoever is at an address, unless there is one; who of the cluster is there. Refusals are
    /// reported, silence only at addresses that discovery gave.
    pub async fn dial(&self, peer: &PeerAddr) -> Option<NodeId> {
        self.shared.stopping.run_until_cancelled(dial::once(&self.shared, peer)).await?
    }

    /// [`Self::dial`] at the addresses of one peer, without waiting for it. Each has a head start on the next, which
    /// costs no handshake if there is a link by then.
    pub fn try_peer(&self, addresses: impl IntoIterator<Item = PeerAddr>) {
        for (turn, address) in (0..).zip(addresses) {
            let net = self.clone();
            self.shared.spawn(async move {
                sleep(net.shared.config.transport.head_start * turn).await;
                net.dial(&address).await
            });
        }
    }

    /// Where others reach this node: what it advertises, or where it listens, or for an address that stands for all of this
    /// machine's those by which it reaches others. [`super::NetEvent::Moved`] tells of a change.
    pub fn reached_at(&self) -> Vec<PeerAddr> {
        self.shared.reached_at()
    }

    /// Runs a task until the network shuts down.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.shared.spawn(task);
    }

    /// Lets in only these nodes from now on; links with others end.
    pub fn allow_only(&self, nodes: &[NodeId]) {
        self.shared
            .trust
            .send_modify(|trust| trust.allowed = Some(Arc::new(nodes.iter().copied().collect())));
    }

    /// Whether this node has heard that a node is revoked.
    pub fn is_revoked(&self, node: NodeId) -> bool {
        self.shared.trust.borrow().revoked.contains(node)
    }

    /// Follows whether this node itself is revoked.
    pub fn own_revocation(&self) -> OwnRevocation {
        OwnRevocation(self.shared.trust.subscribe())
    }

    /// When the certificate ends that this node shows now.
    pub fn certificate_ends(&self) -> SystemTime {
        self.shared.trust.borrow().credentials.expires()
    }

    /// What somebody should look at.
    pub fn troubles(&self) -> Troubles {
        let alone = self.shared.links().is_empty();
        self.shared.lately().troubles(alone, Instant::now())
    }

    /// The name of its cluster.
    pub fn cluster(&self) -> &ClusterName {
        &self.shared.config.cluster
    }

    /// A peer does not answer. If its link is of QUIC and TCP gets through to it, the link ends, so that the next one is of TCP.
    pub fn doubt(&self, peer: NodeId) {
        self.shared.spawn(dial::past_a_firewall(Arc::clone(&self.shared), peer));
    }

    /// The links there are.
    pub fn links(&self) -> Vec<LinkInfo> {
        let info = |link: &Arc<super::link::Link>| LinkInfo {
            link: link.id,
            peer: link.peer,
            addr: link.addr,
            dialed: link.dialed,
            protocol: link.protocol,
            certificate_ends: *link.valid_until.borrow(),
            queued_bytes: link.outbox.queued(),
        };
        self.shared.links().iter().map(info).collect()
    }

    /// Ends everything in order: nobody is let in or dialled any more, what is queued is delivered, peers are told, sockets
    /// are closed. Takes at most a little longer than the time to drain. A second call waits for the first.
    pub async fn shutdown(&self) {
        let shared = &self.shared;
        shared.stopping.cancel();
        for link in shared.links() {
            link.end(Closed::here(CloseCode::SHUTDOWN, "shutting down"));
        }
        shared.tasks.close();
        let _ = timeout(shared.config.timing.drain * 2, shared.tasks.wait()).await;
        shared.transport.close().await;
        shared.over.cancel();
    }
}

impl std::fmt::Debug for NetHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NetHandle")
            .field("node", &self.node_id())
            .field("links", &self.links().len())
            .finish()
    }
}
