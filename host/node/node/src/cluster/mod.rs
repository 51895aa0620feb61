//! The cluster's protocol, carried out.
//!
//! One task owns the sans-IO [`numax_cluster::Cluster`]. Everything that happens — links and
//! frames from the network, batches applied by the replica, answers of work it started, time —
//! comes to it as an event, and it carries out the effects. It never waits for a disk or a peer:
//! log reads and ingests run beside it and come back as events.

mod copies;
mod driver;
mod handover;
mod members;
pub(crate) mod meters;
mod net;
mod traces;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};

use numax_api_types::meters::ClusterMeters;
use numax_cluster::{Cluster, Config, Identity};
use numax_config::{Durability, NodeConfig};
use numax_crdt::NodeId;
use numax_locks_driver::{ClaimService, Network};
use numax_net::{NetHandle, OwnRevocation};
use numax_peer_reports::{Inspector, KnownNodes, Sources, Throughput};
use numax_replica::Replica;
use numax_runtime::Bus;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::NodeError;
use crate::datastore::Datastore;
use crate::network::membership::Membership;
use driver::{Driver, Progress};

/// Where other nodes reach this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterAddress {
    /// None for a node that only dials.
    pub listen: Option<SocketAddr>,
    /// This node.
    pub node: NodeId,
}

/// A running cluster.
pub(crate) struct ClusterHandle {
    address: ClusterAddress,
    pub(crate) net: NetHandle,
    pub(crate) meters: watch::Receiver<ClusterMeters>,
    pub(crate) inspector: Arc<Inspector>,
    /// Whether the datastore had no batch when the node started.
    pub(crate) began_empty: bool,
    pub(crate) started: Instant,
    /// See [`Membership::expects_peer`].
    expects_peer: bool,
    is_behind: Arc<AtomicBool>,
    caught_up: watch::Receiver<bool>,
    handover: mpsc::Sender<handover::Query>,
    stop: Mutex<Option<oneshot::Sender<()>>>,
    task: tokio::sync::Mutex<Option<JoinHandle<()>>>,
}

impl ClusterHandle {
    /// Opens the datastore and the sockets and starts the task.
    pub(crate) async fn start(
        settings: watch::Receiver<NodeConfig>,
        datastore: &Arc<Datastore>,
        bus: &Bus,
        throughput: Arc<Throughput>,
        claims: &Arc<ClaimService>,
    ) -> Result<Self, NodeError> {
        let config = settings.borrow().clone();
        // First: a start that fails must not leave a datastore which `numax join` takes for one in use.
        crate::identity::is_certified(&config, datastore.path())?;
        let membership = Membership::read(&config)?;
        membership.check_way_back(&config)?;
        let expects_peer = membership.expects_peer(&config);
        let has_peers = expects_peer || config.seeks_peers();
        let open = datastore.open().await?.clone();
        let began_empty = open.replica.vector().is_empty();
        let (net, events) = crate::network::start(settings, membership.addresses(&config)).await?;
        refuse_writes_if_revoked(&open.replica, net.own_revocation());
        bus.set_cluster_secret(net.authority_id());
        let (votes, claims_end) = Network::pair();
        claims.start(open.replica.clone(), Some(claims_end)).await?;
        let cluster_id = net.cluster_id();
        let listen = net.local_addr();
        let name = config.node_name.value.clone().unwrap_or_default();
        let addresses = net.reached_at().iter().map(ToString::to_string).collect();
        let began = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let began = u64::try_from(began.as_millis()).unwrap_or_default();
        let identity = Identity { node: open.node, cluster_id, name: name.clone(), addresses, began };
        let mut limits = config.cluster_limits();
        if expects_peer {
            limits.join_patience_ms = u64::MAX;
        }
        let cluster = Cluster::new(
            Config {
                fanout: config.fanout.value,
                flow_control: config.flow_control.value,
                synced_copies: config.durability.value == Durability::Fsync,
                ..limits
            },
            identity,
            rand::random(),
        );
        let known_nodes = KnownNodes::load(datastore.path());
        known_nodes.note(open.node, &name, &[], false);
        net.spawn(known_nodes.clone().keep_saved());
        let (stop, stopped) = oneshot::channel();
        let (joined, caught_up) = watch::channel(false);
        // An empty node that looks for peers waits for `joined` instead.
        let may_be_behind =
            had_peers(&known_nodes, &open.replica) || (has_peers && !open.replica.vector().is_empty());
        let is_behind = Arc::new(AtomicBool::new(may_be_behind && !known_nodes.are_all_retired(&net)));
        let progress = Progress { joined, is_behind: is_behind.clone() };
        let (handover, handover_queries) = mpsc::channel(1);
        let is_monitored = config.observability_listen.value.or(config.api_listen.value).is_some();
        let (recorder, meters) = meters::Recorder::new(is_monitored);
        let (inspector, inspections) = Inspector::new(Sources {
            name,
            is_server: config.is_server,
            lacks_voters: claims.lacks_voters(),
            replica: open.replica.clone(),
            net: net.clone(),
            bus: bus.clone(),
            throughput,
            known_nodes,
            meters: meters.clone(),
        });
        net.spawn(Inspector::keep_learning_finished_commands(Arc::downgrade(&inspector)));
        crate::locks::follow_members(claims, &inspector, bus);
        let driver = Driver::new(
            cluster,
            bus.clone(),
            (open.replica, net.clone()),
            progress,
            recorder,
            inspector.clone(),
            votes,
        );
        let task = numax_tasks::spawn(driver.run(has_peers, events, inspections, handover_queries, stopped));
        Ok(Self {
            address: ClusterAddress { listen, node: open.node },
            net,
            meters,
            inspector,
            began_empty,
            started: Instant::now(),
            expects_peer,
            is_behind,
            caught_up,
            handover,
            stop: Mutex::new(Some(stop)),
            task: tokio::sync::Mutex::new(Some(task)),
        })
    }

    pub(crate) fn address(&self) -> ClusterAddress {
        self.address
    }

    /// Waits until modules may start: at once, unless the datastore began empty and is to have peers. Then what its first
    /// peer has is fetched before.
    pub(crate) fn caught_up(&self) -> impl Future<Output = ()> + use<> {
        let mut caught_up = self.caught_up.clone();
        // A task that has ended fetches nothing more.
        async move { _ = caught_up.wait_for(|done| *done).await }
    }

    pub(crate) fn is_caught_up(&self) -> bool {
        *self.caught_up.borrow()
    }

    /// Whether the node is empty, has no link, and will not start its modules without one.
    pub(crate) fn waits_for_first_peer(&self) -> bool {
        self.expects_peer && !self.is_caught_up() && self.net.links().is_empty()
    }

    /// Like [`caught_up`](Self::caught_up), but returns false once the node has waited for its first peer for `limit`.
    pub(crate) async fn catches_up_within(&self, limit: Duration) -> bool {
        while tokio::time::timeout(limit, self.caught_up()).await.is_err() {
            if self.waits_for_first_peer() {
                return false;
            }
        }
        true
    }

    pub(crate) fn is_behind_after_restart(&self) -> bool {
        self.is_behind.load(Ordering::Relaxed)
    }

    /// Waits until the connected peers have this node's writes, at most for `limit`. Returns whether any peer has them.
    pub(crate) async fn hand_over(&self, replica: &Replica, limit: Duration) -> bool {
        handover::wait(&self.handover, replica, limit).await
    }

    /// Says goodbye to the peers and ends the task. Later calls wait for the first.
    pub(crate) async fn shutdown(&self) {
        let stop = self.stop.lock().take();
        if let Some(stop) = stop {
            // A task that has ended by itself needs no word.
            let _ = stop.send(());
        }
        if let Some(task) = self.task.lock().await.take()
            && let Err(error) = task.await
        {
            tracing::error!(%error, "the cluster task did not stop cleanly");
        }
    }
}

/// Whether a datastore has ever had a peer. The settings do not tell, because a node that only listens names none.
pub(crate) fn had_peers(known: &KnownNodes, replica: &Replica) -> bool {
    let own = replica.node();
    // Older releases did not record the nodes that they saw.
    known.all().keys().any(|node| *node != own)
        || replica.vector().iter().any(|(origin, _)| origin.node != own)
}

/// Makes a replica refuse replicated writes for as long as its node is revoked.
pub(crate) fn refuse_writes_if_revoked(replica: &Replica, revocation: OwnRevocation) {
    let reason = "this node is revoked, so the write would never reach the cluster; send it to another node";
    replica.guard_replicated_writes(move || revocation.is_revoked().then_some(reason));
}
