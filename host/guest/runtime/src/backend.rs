//! What the runtime needs of the node around it.

use crate::bus::{Bus, PeerView};
use numax_crdt::{Dot, Key, NodeId, Origin};
use numax_expiry::ClusterTime;
use numax_jobs::JobName;
use numax_os::files::Space;
use numax_replica::Replica;
use rustls::pki_types::CertificateDer;
use std::net::{IpAddr, ToSocketAddrs};
use std::pin::Pin;
use std::time::{Instant, SystemTime};

/// A turn's wish for a cluster lock.
#[derive(Debug)]
pub struct LockRequest {
    /// `__nx/locks/MODULE/NAME`.
    pub key: Key,
    /// When the turn gives up.
    pub deadline: Instant,
    /// Whether it waits for a holder that is known to be down.
    pub awaits_takeover: bool,
}

/// Why a turn does not get a cluster lock.
#[derive(Debug, PartialEq, Eq)]
pub enum LockRefusal {
    /// The name needs a takeover first, and the request does not wait for that.
    HolderDown,
    /// The reason, in words for the guest's developer.
    Unavailable(String),
}

impl From<String> for LockRefusal {
    fn from(why: String) -> Self {
        Self::Unavailable(why)
    }
}

/// Why a turn under a cluster lock is not confirmed, in words for the operator.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unconfirmed {
    /// Its batch may or may not be published later.
    #[error("{0}")]
    Unknown(String),
    /// Its batch is never published.
    #[error("{0}")]
    Void(String),
}

/// Ends when a turn is confirmed, and this node has published its batch and all that it has read. It gives the number of nodes that
/// store the batch. It has a timeout of its own, and dropping it is safe.
pub type Confirmation = Pin<Box<dyn Future<Output = Result<usize, Unconfirmed>> + Send>>;

/// One turn's share of the node's hold on a name. Dropping it ends the share of a turn that has proposed nothing.
///
/// A share can be finished or dropped on the committer's thread, so neither may block or need a tokio runtime.
pub trait ClusterHold: Send + Sync {
    /// The [session](numax_replica::Draft::set_session) in which the turn must read and write.
    fn session(&self) -> Origin;

    /// Ends the share with the batch that the turn has proposed, or with none if the turn wrote nothing. The batch is decided also
    /// if the result is never polled.
    fn finish(self: Box<Self>, proposed: Option<Dot>) -> Confirmation;
}

/// The node, as modules see it. Implemented by the node; tests have a small one of their own.
#[async_trait::async_trait]
pub trait Backend: Send + Sync + 'static {
    /// The replica, opened when it is first asked for. Later calls are cheap.
    ///
    /// # Errors
    /// Why there is no datastore, in words for the guest's developer.
    async fn replica(&self) -> Result<Replica, String>;

    /// While an empty node has not fetched its peers' data: the time until which a request may wait for that.
    fn first_data_deadline(&self) -> Option<Instant> {
        None
    }

    /// This node's id. It needs the identity that lives beside the datastore, so it may open that.
    ///
    /// # Errors
    /// As for [`Backend::replica`].
    async fn node_id(&self) -> Result<NodeId, String>;

    /// Claims a key through the vote. Returns the batch that marks the claim as won, or none if the key has another owner.
    ///
    /// # Errors
    /// Why there is no result, in words for the guest's developer.
    async fn claim(&self, _key: Key, _owner: String, _ttl_ms: Option<u64>) -> Result<Option<Dot>, String> {
        Err("this host has no voters".to_owned())
    }

    /// Gives a turn a share of the node's hold on a lock. The node has then applied all that
    /// earlier holders on other nodes wrote. Returns none outside a cluster. The future may be dropped at any time.
    ///
    /// # Errors
    /// Why the node has no hold by the deadline.
    async fn lock(&self, _request: LockRequest) -> Result<Option<Box<dyn ClusterHold>>, LockRefusal> {
        Ok(None)
    }

    /// Returns when a turn that waits for a lock or a document must give up. It is polled only while another turn holds that.
    async fn lock_timeout(&self, deadline: Instant) {
        tokio::time::sleep_until(deadline.into()).await;
    }

    /// The time by which this node sets and judges deadlines. It is virtual in a deterministic run.
    ///
    /// # Errors
    /// As for [`Backend::replica`].
    async fn cluster_time(&self) -> Result<ClusterTime, String> {
        Ok(ClusterTime::alone(self.replica().await?.now_ms()))
    }

    /// How far [`Backend::cluster_time`] is ahead of this machine's clock. It is asked whenever a guest reads the wall clock, so it
    /// must not wait.
    fn clock_correction_ms(&self) -> i64 {
        0
    }

    /// Waits until the node has stored the [scope](numax_jobs::Scope) of new jobs, or has found that it may not.
    async fn prepare_job_scope(&self) {}

    /// The first home of a new job that has a key. None is this node.
    fn job_home(&self, _job: &JobName) -> Option<NodeId> {
        None
    }

    /// How many jobs a module has stored. It is asked at each `enqueue`, and waits only while a node that starts counts them.
    async fn stored_jobs(&self, _module: &str) -> u64 {
        0
    }

    /// The disk that the datastore is on, or will be, if that is known. Blocking.
    fn disk(&self) -> Option<Space> {
        None
    }

    /// The folder for the modules' SQL databases. Without one, they are kept in a temporary folder.
    fn tables_folder(&self) -> Option<std::path::PathBuf> {
        None
    }

    /// Bytes that the datastore takes of that disk. Blocking.
    fn stored(&self) -> u64 {
        0
    }

    /// The addresses of a name that a guest asks for: what the system's resolver says. Blocking.
    ///
    /// # Errors
    /// If there are none.
    fn resolve(&self, name: &str) -> std::io::Result<Vec<IpAddr>> {
        Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
    }

    /// The authorities that vouch for the servers which guests call: the system's. Blocking.
    fn authorities(&self) -> Vec<CertificateDer<'static>> {
        rustls_native_certs::load_native_certs().certs
    }

    /// Where its modules meet each other and the cluster.
    fn bus(&self) -> &Bus;

    /// The wall clock by which timers go off.
    fn now(&self) -> SystemTime {
        SystemTime::now()
    }

    /// The members of the cluster that this node knows, itself left out.
    fn peers(&self) -> Vec<PeerView> {
        self.bus().peers()
    }

    /// The node's number, if one process creates and numbers all nodes. Such a node needs no majority to get a slot for ids.
    fn ordinal(&self) -> Option<u8> {
        None
    }
}

/// Waits until the replica has a batch. It polls, with pauses up to `max_pause`: a notice would wake every waiting client at every commit.
pub(crate) async fn arrival(replica: &Replica, batch: Dot, max_pause: std::time::Duration) {
    // Readers see what was written here before other nodes are told of it.
    let is_own = replica.origin() == Some(batch.origin);
    let mut pause = std::time::Duration::from_millis(1);
    while !is_own && !replica.reader().has(batch) {
        tokio::time::sleep(pause).await;
        pause = max_pause.min(pause * 2);
    }
}
