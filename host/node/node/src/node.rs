//! A node: what its modules see, and how it ends.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_api_types::meters::ClusterMeters;
use numax_config::{CopiesShort, CopyCount, NodeConfig, follow};
use numax_crdt::{Dot, Key, NodeId};
use numax_expiry::{ClusterTime, Trust};
use numax_jobs::JobName;
use numax_jobs_driver::Jobs;
use numax_locks_driver::{ClaimService, ConflictWatch, HeldLock, LockStatus};
use numax_os::files::Space;
use numax_os::ports::{OwnPort, Protocol};
use numax_peer_reports::{Inspector, KnownNodes, Names, Throughput};
use numax_replica::{Health, OpenError, Replica};
use numax_runtime::{
    Backend, Bus, ClusterHold, CopiesConfig, Deterministic, LockRefusal, LockRequest, PeerView,
};
use numax_snapshots::Manifest;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::NodeError;
use crate::background::expiry::Expiry;
use crate::background::leftovers::{LeftoverTask, remove_leftovers};
use crate::background::log_age::LogAgeTask;
use crate::background::store_sizes::StoreSizes;
use crate::background::telemetry::Mean;
use crate::backups::archiver::Archiver;
use crate::backups::snapshots::Snapshots;
use crate::cluster::{ClusterAddress, ClusterHandle};
use crate::datastore::Datastore;
use crate::network::added_peers::AddedPeers;
use crate::views::operations::Tap;
use crate::views::values::Explorer;

/// The longest time that a stopping node waits for peers to have its writes. A peer that missed a push fetches it within
/// about a second, and one that is not connected dials about every 3 s.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(3);

/// How long an empty node waits for its first peer before it says so. A node dials its peers about every 3 s.
const FIRST_PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// For this long after the start of an empty node, requests wait for its data. Later they are refused. It is a little more than the
/// 10 s for which a node that only uses discovery looks for a peer.
const FIRST_DATA_TIMEOUT: Duration = Duration::from_secs(12);

/// A running node. Clones are the same node.
#[derive(Clone)]
pub struct Node {
    pub(crate) datastore: Arc<Datastore>,
    cluster: Option<Arc<ClusterHandle>>,
    claims: Arc<ClaimService>,
    jobs: Arc<Jobs>,
    /// Present if the node is in a cluster.
    pub(crate) added_peers: Option<Arc<AddedPeers>>,
    snapshots: Arc<Snapshots>,
    archiver: Arc<Archiver>,
    /// Absent in a deterministic run, whose batches must not depend on real time.
    expiry: Option<Arc<Expiry>>,
    leftovers: Option<Arc<LeftoverTask>>,
    log_age: Option<Arc<LogAgeTask>>,
    pub(crate) sizes: StoreSizes,
    pub(crate) imported_files: numax_store_tools::import::OpenFiles,
    pub(crate) exported_files: numax_store_tools::listing::ExportedFiles,
    /// Held by the undo that writes.
    pub(crate) undo_lock: Arc<tokio::sync::Mutex<()>>,
    /// The task that cleans up the notes of undos. It is absent in the task's own clone, which would keep it alive.
    undo_notes: Option<Arc<AbortOnDropHandle<()>>>,
    /// Held while a running voter is retired through this node.
    pub(crate) retire_lock: Arc<tokio::sync::Mutex<()>>,
    /// Absent in a deterministic run.
    pub(crate) claim_conflicts: Option<Arc<ConflictWatch>>,
    /// Connected peers, sampled only while telemetry is enabled.
    pub(crate) mean_peers: Arc<Mean>,
    pub(crate) throughput: Arc<Throughput>,
    pub(crate) tap: Arc<Tap>,
    pub(crate) explorer: Arc<Explorer>,
    pub(crate) past: Arc<crate::past::PastState>,
    bus: Bus,
    settings: watch::Receiver<NodeConfig>,
    _cluster_ports: Option<Arc<[OwnPort; 2]>>,
}

impl Node {
    /// Starts a node: its cluster if the configuration asks for one, else nothing yet.
    ///
    /// # Errors
    /// A datastore that cannot be opened, a place of snapshots that cannot be one, certificates that are missing or do
    /// not fit, an address that cannot be listened on.
    pub async fn start(config: &NodeConfig) -> Result<Self, NodeError> {
        refuse_prerelease(config)?;
        let copies = copies_config(config)?;
        crate::locks::check_voters(config)?;
        let datastore = Datastore::new(config, None);
        let snapshots = Snapshots::start(config, datastore.clone())?;
        let archiver = Archiver::start(config, datastore.clone())?;
        let bus = Bus::default();
        let settings = follow(config);
        bus.copies().configure(copies);
        let throughput = Arc::<Throughput>::default();
        let claims = crate::locks::service(config, datastore.clone(), false)?;
        let jobs = Arc::new(Jobs::new(&bus, datastore.path()));
        let cluster = match config.clustered() {
            true => Some(Arc::new(
                ClusterHandle::start(settings.clone(), &datastore, &bus, throughput.clone(), &claims).await?,
            )),
            false => {
                if !config.voters.value.is_empty() {
                    let replica = datastore.open().await?.replica.clone();
                    claims.start(replica, None).await?;
                }
                None
            }
        };
        crate::jobs::start(&jobs, config, &datastore, cluster.as_ref(), &claims);
        let mut added_peers = None;
        if let Some(cluster) = &cluster {
            let added = AddedPeers::load(datastore.path())?;
            cluster.net.discover(added.discovery());
            added_peers = Some(Arc::new(added));
            archiver.follow_retirements(&cluster.inspector);
            cluster.net.spawn(claims.clone().await_members());
        }
        let weak = cluster.as_ref().map(Arc::downgrade).unwrap_or_default();
        snapshots.schedule_unless(move || {
            weak.upgrade().is_some_and(|cluster| !cluster.is_caught_up() || cluster.is_behind_after_restart())
        });
        let expiry =
            Expiry::start(datastore.clone(), cluster.as_ref().map(|cluster| cluster.inspector.clone()));
        let leftovers =
            LeftoverTask::start(datastore.clone(), cluster.as_ref().map(|it| it.inspector.clone()));
        let log_age = LogAgeTask::start(config, datastore.clone(), &archiver);
        let bound = cluster.as_ref().and_then(|cluster| cluster.address().listen);
        let own = |bound| Arc::new([Protocol::Udp, Protocol::Tcp].map(|spoken| OwnPort::new(spoken, bound)));
        let node = Self {
            claim_conflicts: Some(claims.watch_conflicts()),
            undo_notes: None,
            retire_lock: Arc::default(),
            datastore,
            cluster,
            claims,
            jobs,
            added_peers,
            expiry: Some(expiry),
            imported_files: Default::default(),
            exported_files: Default::default(),
            undo_lock: Arc::default(),
            leftovers: Some(leftovers),
            log_age,
            archiver,
            snapshots,
            sizes: StoreSizes::default(),
            throughput,
            tap: Arc::default(),
            explorer: Arc::default(),
            past: Arc::default(),
            bus,
            settings,
            mean_peers: Arc::default(),
            _cluster_ports: bound.map(own),
        };
        Ok(Self { undo_notes: Some(Arc::new(crate::background::undo_notes::start(node.clone()))), ..node })
    }

    /// A node for a run that repeats: alone, with the identity, clock and ids of a seed. Of the configuration only the
    /// datastore and its storage count.
    ///
    /// # Errors
    /// A place of snapshots that cannot be one.
    pub fn deterministic(config: &NodeConfig, world: Arc<Deterministic>) -> Result<Self, NodeError> {
        refuse_prerelease(config)?;
        let datastore = Datastore::new(config, Some(world));
        let snapshots = Snapshots::start(config, datastore.clone())?;
        snapshots.schedule_unless(|| false);
        let (_, settings) = watch::channel(config.clone());
        Ok(Self {
            claims: crate::locks::service(config, datastore.clone(), true)?,
            // It is never started, because a deterministic run has a scheduler on its own clock.
            jobs: Arc::new(Jobs::new(&Bus::default(), datastore.path())),
            archiver: Archiver::off(datastore.clone()),
            datastore,
            cluster: None,
            added_peers: None,
            expiry: None,
            imported_files: Default::default(),
            exported_files: Default::default(),
            undo_lock: Arc::default(),
            undo_notes: None,
            retire_lock: Arc::default(),
            claim_conflicts: None,
            leftovers: None,
            log_age: None,
            snapshots,
            sizes: StoreSizes::default(),
            throughput: Arc::default(),
            tap: Arc::default(),
            explorer: Arc::default(),
            past: Arc::default(),
            bus: Bus::default(),
            settings,
            mean_peers: Arc::default(),
            _cluster_ports: None,
        })
    }

    /// Opens the datastore now, for who cannot do without it.
    ///
    /// # Errors
    /// Why it cannot be opened.
    pub async fn open(&self) -> Result<Replica, NodeError> {
        Ok(self.datastore.open().await?.replica.clone())
    }

    /// Opens the datastore for a read whose result would be wrong before an empty node has fetched its peers' data.
    pub(crate) async fn open_with_data(&self) -> Result<Replica, NodeError> {
        if let Some((cluster, deadline)) = self.cluster.as_ref().zip(self.first_data_deadline()) {
            let fetched = tokio::time::timeout_at(deadline.into(), cluster.caught_up()).await;
            fetched.map_err(|_| {
                if self.waits_for_first_peer() { NodeError::NoPeer } else { NodeError::NoData }
            })?;
        }
        self.open().await
    }

    /// The settings in force, of which the live ones follow their file.
    #[must_use]
    pub fn settings(&self) -> watch::Receiver<NodeConfig> {
        self.settings.clone()
    }

    /// The datastore's folder.
    #[must_use]
    pub fn datastore(&self) -> &Path {
        self.datastore.path()
    }

    /// Waits until somebody has opened the datastore.
    pub async fn opened(&self) {
        self.datastore.wait().await;
    }

    /// Whether modules may start: a node that begins empty fetches what its peers have before.
    pub(crate) fn is_caught_up(&self) -> bool {
        self.cluster.as_ref().is_none_or(|cluster| cluster.is_caught_up())
    }

    /// Waits until a node that began empty has fetched what its peers have.
    ///
    /// # Errors
    /// No peer has responded for 10 s. The node itself keeps waiting.
    pub async fn wait_for_data(&self) -> Result<(), NodeError> {
        match &self.cluster {
            Some(cluster) if !cluster.catches_up_within(FIRST_PEER_TIMEOUT).await => Err(NodeError::NoPeer),
            _ => Ok(()),
        }
    }

    pub(crate) fn waits_for_first_peer(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.waits_for_first_peer())
    }

    /// Waits until the log has failed and a restart can bring it back.
    pub async fn needs_restart(&self) {
        self.datastore.needs_restart().await;
    }

    /// Checks that the log has not failed.
    ///
    /// # Errors
    /// The log has failed, so the datastore refuses writes until the node is restarted.
    pub fn check_log(&self) -> Result<(), NodeError> {
        match self.opened_replica().map(Replica::health) {
            Some(Health::ReadOnly(reason)) => Err(NodeError::LogFailed(reason)),
            Some(Health::Ok) | None => Ok(()),
        }
    }

    /// Whether claims and cluster locks fail on this node, because it has no voter list.
    pub(crate) fn lacks_voters(&self) -> bool {
        self.claims.lacks_voters()
    }

    /// Whether a restarted node still waits for what its peers wrote meanwhile. Its modules run, but it is not ready.
    pub(crate) fn is_behind_after_restart(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.is_behind_after_restart())
    }

    pub(crate) fn is_revoked(&self) -> bool {
        self.net().is_some_and(|net| net.own_revocation().is_revoked())
    }

    /// Makes a snapshot of the datastore where they are configured to go. The node goes on meanwhile.
    ///
    /// # Errors
    /// Why there is none.
    pub async fn snapshot(&self) -> Result<Manifest, NodeError> {
        self.snapshots.create().await
    }

    /// Removes the rows of interrupted uploads now, as the node does every ten minutes. Returns the number of uploads removed.
    /// `settle` is the pause between the two catch-ups with the other nodes.
    ///
    /// # Errors
    /// Why some rows have to stay, such as a node that does not respond.
    pub async fn remove_leftovers(&self, settle: Duration) -> Result<usize, String> {
        remove_leftovers(&self.datastore, self.inspector().map(|inspector| &**inspector), settle).await
    }

    /// Claims a key through the vote. Returns false if it has another owner.
    ///
    /// # Errors
    /// An argument is out of range, or there is no majority.
    pub async fn claim(&self, key: Key, owner: String, ttl_ms: Option<u64>) -> Result<bool, String> {
        Ok(self.claims.claim(key, owner, ttl_ms).await?.is_some())
    }

    /// Removes an owner's unmarked attempts on a key and, unless `attempts_only`, its won claim. Returns whether a won claim was
    /// removed, and the number of attempts.
    ///
    /// # Errors
    /// The datastore cannot be written, or there is an attempt and no majority to confirm that it was not won.
    pub async fn release_claim(
        &self,
        key: Key,
        owner: &str,
        attempts_only: bool,
    ) -> Result<(bool, u64), String> {
        self.claims.release(key, owner, attempts_only).await
    }

    /// The voters on claims, as this node sees them now.
    #[must_use]
    pub fn voters(&self) -> numax_claims::Status {
        self.claims.status()
    }

    /// How many of this node's claims were won, were taken, and were unavailable.
    #[must_use]
    pub fn claim_results(&self) -> [u64; 3] {
        self.claims.results()
    }

    /// The cluster locks that are held or being claimed, as this node's rows have them now. Empty outside a cluster.
    ///
    /// # Errors
    /// The datastore cannot be read.
    pub async fn locks(&self) -> Result<Vec<HeldLock>, String> {
        self.claims.read_locks().await
    }

    /// What the node last knew about the cluster locks. It reads no rows.
    #[must_use]
    pub fn lock_status(&self) -> LockStatus {
        self.claims.lock_status()
    }

    /// Frees a name that [`locks`](Self::locks) has listed, whatever its state.
    ///
    /// # Errors
    /// The datastore cannot be written, or the takeover does not end in time.
    pub async fn release_lock(&self, lock: &HeldLock) -> Result<(), String> {
        self.claims.force_release(lock).await
    }

    /// The jobs of this node.
    #[must_use]
    pub fn jobs(&self) -> &Jobs {
        &self.jobs
    }

    /// The snapshots of this node.
    #[must_use]
    pub fn snapshots(&self) -> &Arc<Snapshots> {
        &self.snapshots
    }

    /// The log archive of this node.
    #[must_use]
    pub fn archiver(&self) -> &Arc<Archiver> {
        &self.archiver
    }

    /// Where the cluster listens, if there is one.
    #[must_use]
    pub fn cluster_address(&self) -> Option<ClusterAddress> {
        self.cluster.as_ref().map(|cluster| cluster.address())
    }

    /// The cluster's network, if there is one.
    pub(crate) fn net(&self) -> Option<&numax_net::NetHandle> {
        self.cluster.as_ref().map(|cluster| &cluster.net)
    }

    /// The meters of replication; all zero without a cluster.
    pub(crate) fn cluster_meters(&self) -> ClusterMeters {
        let meters =
            self.cluster.as_ref().map_or_else(crate::cluster::meters::zero, |cluster| ClusterMeters {
                differing_values: cluster.inspector.differing_values(),
                ..cluster.meters.borrow().clone()
            });
        ClusterMeters { copy_results: self.bus.copies().results().into(), ..meters }
    }

    pub(crate) fn inspector(&self) -> Option<&Arc<Inspector>> {
        self.cluster.as_ref().map(|cluster| &cluster.inspector)
    }

    pub(crate) fn known_nodes(&self) -> Option<&Arc<KnownNodes>> {
        self.inspector().map(|inspector| inspector.known_nodes())
    }

    /// The other members, including those that are down. Empty outside a cluster.
    pub(crate) fn members(&self) -> Vec<PeerView> {
        self.inspector().map(|inspector| inspector.members()).unwrap_or_default()
    }

    /// The replica, if the datastore is open.
    pub(crate) fn opened_replica(&self) -> Option<&Replica> {
        self.datastore.opened().map(|open| &open.replica)
    }

    /// A function that returns the current names of all nodes. It does not keep the datastore open.
    pub(crate) fn names(&self) -> impl Fn() -> Names + Send + use<> {
        let own = self.opened_replica().map(Replica::node).unwrap_or_default();
        let name = self.settings.borrow().node_name.value.clone().unwrap_or_default();
        let bus = self.bus.clone();
        let known = self.known_nodes().cloned();
        move || Names::new(own, &name, &bus).with_former(known.as_deref())
    }

    /// Whether this node has had peers, and all of them are retired. Being alone is then not a problem.
    pub(crate) fn has_only_retired_peers(&self) -> bool {
        self.net().zip(self.known_nodes()).is_some_and(|(net, known)| known.are_all_retired(net))
    }

    pub(crate) fn is_retiring(&self) -> bool {
        self.inspector().is_some_and(|inspector| inspector.is_retiring())
    }

    /// Whether a peer should have this node's writes before it stops, and may lack them.
    fn needs_hand_over(&self) -> bool {
        let has_handed_over =
            self.is_retiring() && self.net().is_some_and(|net| net.is_retired(net.node_id()));
        !has_handed_over && !self.has_only_retired_peers()
    }

    /// Waits briefly until peers have this node's writes, and warns if none does.
    async fn hand_over(&self, cluster: &ClusterHandle) {
        let Some(replica) = self.opened_replica().filter(|replica| !replica.is_closed()) else { return };
        let had_peers = crate::cluster::had_peers(cluster.inspector.known_nodes(), replica);
        // Closing the links and the datastore must fit into the same timeout.
        let limit = HANDOVER_TIMEOUT.min(self.settings.borrow().shutdown_timeout.value / 3);
        if self.needs_hand_over() && had_peers && !cluster.hand_over(replica, limit).await {
            let next = match self.is_revoked() {
                true => "the node is revoked, so `numax export` is the way to recover them",
                false => "before you delete it, start the node again while a peer is running",
            };
            tracing::warn!(
                "no peer has confirmed this node's latest writes, so {} may hold their only copy; {next}",
                self.datastore().display()
            );
        }
    }

    /// Ends the node: hands its writes to the peers, ends the links, then closes the datastore with everything
    /// on the disk. Modules must have ended before.
    pub async fn shutdown(&self) {
        self.snapshots.stop();
        // The hand-over and the archiver take up to a third of the timeout each.
        let limit = self.settings.borrow().shutdown_timeout.value / 6;
        tokio::join!(
            self.jobs.shutdown(limit),
            self.claims.release_locks("the node is shutting down", limit)
        );
        self.claims.stop();
        if let Some(task) = &self.undo_notes {
            task.abort();
        }
        if let Some(leftovers) = &self.leftovers {
            leftovers.stop();
        }
        if let Some(log_age) = &self.log_age {
            log_age.stop();
        }
        self.exported_files.clear();
        if let Some(expiry) = &self.expiry {
            expiry.stop();
        }
        if let Some(cluster) = &self.cluster {
            self.hand_over(cluster).await;
            cluster.shutdown().await;
        }
        let limit = self.settings.borrow().shutdown_timeout.value / 3;
        self.archiver.stop(limit).await;
        if let Some(open) = self.datastore.opened()
            && let Err(error) = open.replica.shutdown().await
        {
            tracing::error!(
                "the datastore did not close cleanly; it will recover from its log at the next start: {error}"
            );
        }
    }
}

/// The datastore opens lazily, but modules write to its folder before that.
fn refuse_prerelease(config: &NodeConfig) -> Result<(), NodeError> {
    let path = &config.datastore.value;
    match numax_replica::check_dir(path) {
        Err(source @ OpenError::Prerelease) => Err(NodeError::Datastore { path: path.clone(), source }),
        _ => Ok(()),
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node").field("datastore", self.datastore.path()).finish_non_exhaustive()
    }
}

#[async_trait::async_trait]
impl Backend for Node {
    async fn replica(&self) -> Result<Replica, String> {
        if let Some(cluster) = &self.cluster {
            cluster.caught_up().await;
        }
        self.datastore.open_for_module().await.map(|open| open.replica.clone())
    }

    fn first_data_deadline(&self) -> Option<Instant> {
        let fetching = self.cluster.as_ref().filter(|cluster| !cluster.is_caught_up())?;
        Some(fetching.started + FIRST_DATA_TIMEOUT)
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        self.datastore.open_for_module().await.map(|open| open.node)
    }

    async fn claim(&self, key: Key, owner: String, ttl_ms: Option<u64>) -> Result<Option<Dot>, String> {
        self.claims.claim(key, owner, ttl_ms).await
    }

    async fn lock(&self, request: LockRequest) -> Result<Option<Box<dyn ClusterHold>>, LockRefusal> {
        self.claims.lock(request).await
    }

    async fn prepare_job_scope(&self) {
        self.jobs.prepare_scope().await;
    }

    fn job_home(&self, job: &JobName) -> Option<NodeId> {
        self.jobs.first_home(job)
    }

    async fn stored_jobs(&self, module: &str) -> u64 {
        self.jobs.stored_jobs(module).await
    }

    fn disk(&self) -> Option<Space> {
        Path::new(".").join(self.datastore()).ancestors().find_map(|path| Space::of(path).ok())
    }

    async fn cluster_time(&self) -> Result<ClusterTime, String> {
        let replica = Backend::replica(self).await?;
        let mut time = match self.inspector() {
            Some(inspector) => inspector.cluster_time().await,
            None => ClusterTime::alone(replica.now_ms()),
        };
        if self.cluster.is_none() || time.trust == Trust::Unconfirmed {
            time.timer_start = self.expiry.as_ref().map(|expiry| expiry.uptime());
        }
        Ok(time)
    }

    fn clock_correction_ms(&self) -> i64 {
        self.inspector().map_or(0, |inspector| inspector.clock_correction_ms())
    }

    fn tables_folder(&self) -> Option<std::path::PathBuf> {
        Some(self.datastore().join("tables"))
    }

    fn stored(&self) -> u64 {
        // Not all of its folder, in which the operator may keep anything.
        let parts = ["log", "rows"].map(|part| numax_os::usage::of_folder(&self.datastore().join(part)));
        parts.iter().flatten().map(|usage| usage.bytes).sum()
    }

    fn bus(&self) -> &Bus {
        &self.bus
    }
}

fn copies_config(config: &NodeConfig) -> Result<CopiesConfig, NodeError> {
    let copies = config.copies.value;
    if matches!(copies, CopyCount::Nodes(2..)) && !config.clustered() {
        return Err(NodeError::Setting(format!(
            "{}: {copies} copies need {copies} nodes, but this node is not in a cluster; add --listen or --peer, or set `copies` to \"auto\"",
            config.copies.source
        )));
    }
    let refuse = config.copies_short.value == CopiesShort::Refuse;
    Ok(CopiesConfig { copies, refuse, timeout: config.copies_wait.value.0 })
}
