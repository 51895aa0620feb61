//! A node of one: the real replica on a disk in memory, the runtime over it, and the batches that come of it.

use crate::cluster::Cluster;
use crate::guests::Guest;
use crate::held::{Held, Hold};
use crate::{logs, wasi3};
use bytes::Bytes;
use numax_crdt::{Batch, Key, Kind, NodeId, Op, Origin, RowName, codec::Reader};
use numax_expiry::ClusterTime;
use numax_os::files::Space;
use numax_policy::Policy;
use numax_replica::{Applied, Core, CoreConfig, Draft, Replica, ReplicaConfig, Request};
use numax_runtime::{
    Backend, Bus, ClusterHold, Engine, EngineConfig, LockRefusal, LockRequest, Module, ModuleOptions,
    PeerState, PeerView,
};
use numax_store::{Disk, Faults, MemDisk, MemGenerations};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::broadcast::Receiver;

pub use numax_fixture::key;

/// A policy that grants what most guests here need.
pub const OPEN: &str = r#"
version = 1
[capabilities]
counters = ["*"]
pn-counters = ["*"]
registers = ["*"]
maps = ["*"]
sets = ["*"]
local = ["db", "local*", "absent", "trapped"]
time = true
network.serve = true
"#;

/// A test that waits this long for something waits for what will never come.
const PATIENCE: Duration = Duration::from_secs(60);

/// What a future comes to, unless it never does.
pub async fn soon<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(PATIENCE, future).await {
        Ok(value) => value,
        Err(_) => panic!("{what} did not come"),
    }
}

/// A policy from its text.
pub fn policy(text: &str) -> Policy {
    Policy::parse(text, "test.policy.toml").unwrap()
}

/// The engine of all tests that need no special one. Compiled code is kept from one run to the next.
pub fn engine() -> Engine {
    static ENGINE: OnceLock<Engine> = OnceLock::new();
    ENGINE.get_or_init(|| new_engine(1000)).clone()
}

/// An engine with few instances.
pub fn new_engine(max_instances: u32) -> Engine {
    engine_with(|config| config.max_instances = max_instances)
}

/// An engine with settings changed.
pub fn engine_with(change: impl FnOnce(&mut EngineConfig)) -> Engine {
    let cache_dir = Some(numax_testing::code_cache());
    // However full the disk of this machine is.
    let mut config = EngineConfig { cache_dir, disk_reserve: Some(0), ..EngineConfig::default() };
    change(&mut config);
    Engine::new(config).unwrap()
}

/// A guest as a module with this name and policy.
pub fn load(guest: Guest, name: &str, policy_text: &str) -> Module {
    load_with(&engine(), guest, name, policy_text, ModuleOptions::default())
}

/// The same, with everything that can be chosen.
pub fn load_with(
    engine: &Engine,
    guest: Guest,
    name: &str,
    policy_text: &str,
    options: ModuleOptions,
) -> Module {
    logs::start();
    let options = ModuleOptions { name: logs::module_name(name), ..options };
    if logs::IS_WASI_03.get() {
        return wasi3::substitute(engine, guest, policy_text, options);
    }
    Module::load(engine, guest.path(), policy(policy_text), options).unwrap()
}

/// The replica and what the runtime is told of the node.
pub struct Node {
    pub replica: Replica,
    /// What its hardware does wrong.
    pub faults: Faults,
    pub bus: Bus,
    /// The size of its disk.
    pub disk: Arc<AtomicU64>,
    cluster: Option<Cluster>,
    feed: Receiver<Arc<Applied>>,
    /// What counters had reached, to show increments and not totals.
    totals: BTreeMap<(Origin, Key, bool), u64>,
    fences: u64,
}

/// What the runtime sees of a node.
struct TestBackend(Replica, Bus, Arc<AtomicU64>, Option<NodeId>, Option<Cluster>);

#[async_trait::async_trait]
impl Backend for TestBackend {
    async fn replica(&self) -> Result<Replica, String> {
        Ok(self.0.clone())
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        self.3.ok_or_else(|| "the node's key cannot be read".to_owned())
    }

    async fn claim(
        &self,
        key: Key,
        owner: String,
        ttl_ms: Option<u64>,
    ) -> Result<Option<numax_crdt::Dot>, String> {
        crate::sole_voter::claim(&self.0, key, owner, ttl_ms).await
    }

    async fn lock(&self, request: LockRequest) -> Result<Option<Box<dyn ClusterHold>>, LockRefusal> {
        let Some(cluster) = &self.4 else { return Ok(None) };
        cluster.lock(request, self.0.clone()).await.map(Some)
    }

    async fn cluster_time(&self) -> Result<ClusterTime, String> {
        let offset_ms = self.4.as_ref().map_or(0, |cluster| cluster.get(|state| state.peer_clock_offset_ms));
        Ok(ClusterTime::from_offsets(Backend::replica(self).await?.now_ms(), &[offset_ms], &[], 60_000))
    }

    fn job_home(&self, _job: &numax_jobs::JobName) -> Option<NodeId> {
        self.4.as_ref()?.get(|state| state.job_home)
    }

    async fn stored_jobs(&self, _module: &str) -> u64 {
        self.4.as_ref().map_or(0, |cluster| cluster.get(|state| state.stored_jobs))
    }

    fn disk(&self) -> Option<Space> {
        Some(Space { total: self.2.load(Ordering::Relaxed), free: 0, device: 0 })
    }

    fn resolve(&self, name: &str) -> std::io::Result<Vec<std::net::IpAddr>> {
        crate::internet::resolve(name)
    }

    fn authorities(&self) -> Vec<rustls::pki_types::CertificateDer<'static>> {
        vec![crate::internet::CERTIFICATE.cert.der().clone()]
    }

    fn bus(&self) -> &Bus {
        &self.1
    }
}

/// The counter by which a test sees that nothing more is on its way.
const FENCE: &str = "test:fence";

impl Node {
    pub fn new() -> Node {
        Node::with(|_| {})
    }

    /// A node without neighbours.
    pub fn alone() -> Node {
        Node { bus: Bus::default(), ..Node::new() }
    }

    /// A node whose cluster locks the test controls.
    pub fn clustered() -> (Node, Cluster) {
        Node::new().in_cluster()
    }

    /// The same for this node.
    pub fn in_cluster(self) -> (Node, Cluster) {
        let cluster = Cluster::default();
        (Node { cluster: Some(cluster.clone()), ..self }, cluster)
    }

    /// A node with settings changed.
    pub fn with(change: impl FnOnce(&mut ReplicaConfig)) -> Node {
        Node::failing(change).0
    }

    /// A node of another name.
    pub fn elsewhere() -> Node {
        Node::failing_as(2, |_| {}).0
    }

    /// The same with the faults of its hardware: it fails as it is told to.
    pub fn failing(change: impl FnOnce(&mut ReplicaConfig)) -> (Node, Faults) {
        Node::failing_as(1, change)
    }

    fn failing_as(id: u8, change: impl FnOnce(&mut ReplicaConfig)) -> (Node, Faults) {
        logs::start();
        let mut config = ReplicaConfig::new("", NodeId([id; 32]));
        change(&mut config);
        let faults = Faults::default();
        let disk = Arc::new(MemDisk::with_faults(faults.clone()));
        (Node::on(config, disk, &faults), faults)
    }

    /// The same with a hold on its syncs.
    pub fn held(change: impl FnOnce(&mut ReplicaConfig)) -> (Node, Faults, Arc<Hold>) {
        logs::start();
        let mut config = ReplicaConfig::new("", NodeId([1; 32]));
        change(&mut config);
        let faults = Faults::default();
        let hold = Arc::<Hold>::default();
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::with_faults(faults.clone()));
        (Node::on(config, Arc::new(Held(disk, hold.clone())), &faults), faults, hold)
    }

    fn on(config: ReplicaConfig, disk: Arc<dyn Disk>, faults: &Faults) -> Node {
        let rows = Arc::new(MemGenerations::with_faults(faults.clone()));
        let replica = Replica::open_on(config, disk, rows).unwrap();
        let neighbour = PeerView {
            id: NodeId([9; 32]),
            name: "neighbour".to_owned(),
            addresses: vec!["10.0.0.9:1".to_owned()],
            facts: Bytes::new(),
            state: PeerState::Suspect,
            rtt: None,
        };
        let feed = replica.applied();
        let bus = Bus::default();
        bus.set_peer(neighbour);
        let disk = Arc::new(AtomicU64::new(1 << 40));
        Node {
            feed,
            replica,
            faults: faults.clone(),
            bus,
            disk,
            cluster: None,
            totals: BTreeMap::new(),
            fences: 0,
        }
    }

    pub fn backend(&self) -> Arc<dyn Backend> {
        Arc::new(TestBackend(
            self.replica.clone(),
            self.bus.clone(),
            self.disk.clone(),
            Some(self.replica.node()),
            self.cluster.clone(),
        ))
    }

    /// A backend on which `info.node` is unavailable.
    pub fn backend_without_id(&self) -> Arc<dyn Backend> {
        Arc::new(TestBackend(self.replica.clone(), self.bus.clone(), self.disk.clone(), None, None))
    }

    /// A draft of the test's own, to read and to write with.
    pub fn draft(&self) -> Draft {
        numax_fixture::draft(&self.replica, u64::MAX)
    }

    /// A counter's committed value.
    pub fn counter(&self, key: &str) -> u64 {
        self.draft().counter_value(&self::key(key)).unwrap()
    }

    /// Commits a write of the test's own.
    pub async fn write(&self, write: impl FnOnce(&mut Draft)) {
        let mut draft = self.draft();
        write(&mut draft);
        let batch = draft.take();
        self.replica.commit(batch).await.unwrap();
    }

    /// The next batch that is applied, with its bytes.
    pub async fn applied(&mut self) -> Arc<Applied> {
        soon("a batch", self.feed.recv()).await.unwrap()
    }

    /// The next batch, one string an operation. It skips those that store and remove proposals.
    pub async fn next_batch(&mut self) -> Vec<String> {
        loop {
            let applied = self.applied().await;
            if !applied.changes.iter().any(|change| change.key.as_bytes().starts_with(b"__nx/proposals/")) {
                return self.show(&applied.bytes);
            }
        }
    }

    /// Waits for so many batches, and makes sure that there are no more.
    pub async fn batches(&mut self, count: usize) -> Vec<Vec<String>> {
        let mut batches = Vec::new();
        for _ in 0..count {
            batches.push(self.next_batch().await);
        }
        let more = self.pending().await;
        assert!(more.is_empty(), "after {batches:?} came {more:?}");
        batches
    }

    /// The batches that are committed by now and have not been looked at.
    pub async fn pending(&mut self) -> Vec<Vec<String>> {
        self.fences += 1;
        self.write(|draft| draft.counter_increment(&key(FENCE), 1).unwrap()).await;
        let mut batches = Vec::new();
        loop {
            let batch = self.next_batch().await;
            if batch == [format!("{FENCE}+1")] {
                return batches;
            }
            batches.push(batch);
        }
    }

    fn show(&mut self, bytes: &Bytes) -> Vec<String> {
        let batch = Batch::decode(bytes.clone()).unwrap();
        batch.ops.iter().map(|op| self.show_op(batch.origin, op)).collect()
    }

    fn show_op(&mut self, origin: Origin, op: &Op) -> String {
        let value = op.put.as_ref().map(|put| &put.value);
        let mut totals = Reader::new(value.cloned().unwrap_or_default());
        let mut gained = |up: bool| {
            let total = totals.varint("total").unwrap_or(0);
            total - self.totals.insert((origin, op.key.clone(), up), total).unwrap_or(0)
        };
        let key = text(op.key.as_bytes());
        let name = if let RowName::Named(name) = &op.row { text(name) } else { String::new() };
        match op.kind {
            Kind::Counter => format!("{key}+{}", gained(true)),
            Kind::PnCounter => format!("{key}+{}-{}", gained(true), gained(false)),
            Kind::Register => format!("{key}={}", shown(value)),
            Kind::Map => format!("{key}[{name}]={}", shown(value)),
            Kind::Set => format!("{key}{}{name}", if value.is_some() { '+' } else { '-' }),
            Kind::List => value.map_or_else(|| format!("{key}-"), |value| format!("{key}+{}", text(value))),
            _ => format!("{key}~"),
        }
    }
}

/// Another node, all in memory: for batches that come from elsewhere.
pub struct Elsewhere(Core);

impl Elsewhere {
    pub fn new() -> Elsewhere {
        let disk = Arc::new(MemDisk::new());
        let rows = Arc::new(MemGenerations::new());
        Elsewhere(Core::open(CoreConfig::new(NodeId([2; 32])), disk, rows, 1_700_000_000_000).unwrap())
    }

    /// Writes there and brings the batch to a node.
    pub async fn write(&mut self, to: &Node, write: impl FnOnce(&mut Draft)) {
        let mut draft = Draft::new(self.0.reader(), 1);
        draft.load_inline(true);
        write(&mut draft);
        let group = self.0.run_group(vec![Request::Commit(draft.take())], 1_700_000_000_000);
        let batches: Vec<_> = group.applied.iter().map(|applied| applied.bytes.clone()).collect();
        let ingested = to.replica.ingest(batches).await.unwrap();
        assert_eq!(ingested.applied, 1, "{ingested:?}");
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn shown(value: Option<&Bytes>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |value| text(value))
}
