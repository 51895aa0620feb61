//! One simulated machine: its disk, its clock, and the process that may run on it.

use crate::plan::{Crash, NodePlan, Part};
use crate::trace::stream;
use crate::what::What;
use bytes::Bytes;
use numax_cluster::{Cluster, Config, Identity};
use numax_crdt::{Dot, NodeId, Origin, VersionVector};
use numax_replica::core::machine::{Job, Machine};
use numax_replica::{Core, CoreConfig, OpenError, Random, Request};
use numax_store::generations::mem::MemGenerations;
use numax_store::{
    ALL_KEYS, Disk, FaultPlan, Faults, Generations, KvBackend, KvRead, MemDisk, Survives, Table, WriteBatch,
};
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{Rng, SeedableRng};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// What is on a machine's disk.
pub struct Storage {
    disk: MemDisk,
    rows: MemGenerations,
    /// Of disk and rows together; the fault plan is set here.
    pub faults: Faults,
    /// Something of it decayed.
    pub damaged: bool,
    /// Rows are gone, and reading them does not tell.
    pub rotten: bool,
    /// The rows were made anew since.
    rebuilt: bool,
    /// The turns with node-local writes that were committed on this disk, in order.
    pub locals: Vec<(Dot, u64)>,
}

impl Storage {
    /// An empty disk.
    pub fn new() -> Self {
        let faults = Faults::default();
        Self {
            disk: MemDisk::with_faults(faults.clone()),
            rows: MemGenerations::with_faults(faults.clone()),
            faults,
            damaged: false,
            rotten: false,
            rebuilt: false,
            locals: Vec::new(),
        }
    }

    /// What is found after a crash.
    pub fn crash(&self, how: Crash) -> Self {
        let survives = match how {
            Crash::Process => Survives::Everything,
            Crash::Power(choice) if choice % 4 == 0 => Survives::SyncedOnly,
            Crash::Power(choice) => Survives::Chosen(choice),
        };
        self.with(self.disk.crash(survives), self.rows.crash(survives))
    }

    /// A copy of everything as it stands.
    pub fn copy(&self) -> Self {
        self.with(self.disk.snapshot(), self.rows.snapshot())
    }

    /// The batches that a process would find after a crash now; none if the datastore would not open.
    pub fn after_crash(&self, how: Crash, config: &CoreConfig, unix_ms: u64) -> VersionVector {
        self.open_after_crash(how, config, unix_ms).map(|core| core.rows_vector().clone()).unwrap_or_default()
    }

    /// Opens a copy, as a process would after a crash now.
    pub fn open_after_crash(&self, how: Crash, config: &CoreConfig, unix_ms: u64) -> Option<Core> {
        let Self { disk, rows, .. } = self.copy().crash(how);
        Core::recover(config, &(Arc::new(disk) as _), &(Arc::new(rows) as _), unix_ms).ok()
    }

    /// The same with other contents, with the faults of one machine.
    fn with(&self, disk: MemDisk, rows: MemGenerations) -> Self {
        let faults = disk.faults().clone();
        let rows = rows.sharing(faults.clone());
        Self { disk, rows, faults, locals: self.locals.clone(), ..*self }
    }

    /// The bytes of all log segments but the newest.
    pub fn closed_segment_bytes(&self) -> u64 {
        let size = |name: &String| self.disk.open_append(&format!("log/{name}")).ok()?.len().ok();
        // A segment is named after its position, so the newest is listed last.
        self.disk.list("log").unwrap_or_default().iter().rev().skip(1).filter_map(size).sum()
    }

    /// Flips a bit of the log.
    pub fn flip(&mut self, choice: u64) {
        self.damaged |= self.disk.flip_bit("log/", choice).is_some();
    }

    /// Damages the engine's files.
    pub fn damage_rows(&mut self, choice: u64) {
        self.damaged |= self.rows.engine().damage(choice).is_some();
        self.rebuilt = false;
    }

    /// Loses a row, and says nothing.
    pub fn lose_row(&mut self, choice: u64) {
        let engine = self.rows.engine();
        let rows = engine.scan(Table::Rows, ALL_KEYS, false, usize::MAX).unwrap_or_default();
        let Some((key, _)) = rows.get(usize::try_from(choice % rows.len().max(1) as u64).unwrap_or(0)) else {
            return;
        };
        let mut batch = WriteBatch::new();
        batch.delete(Table::Rows, key.clone());
        let lost = engine.commit(batch).is_ok();
        // It is gone also if this is the sync that is to fail.
        let _ = engine.sync();
        self.rotten |= lost;
        self.rebuilt &= !lost;
    }

    /// Makes the rows anew; `false` if that was done already.
    pub fn make_rows_anew(&mut self) -> bool {
        if std::mem::replace(&mut self.rebuilt, true) {
            return false;
        }
        if self.rows.start_over().is_err() {
            self.rows = MemGenerations::with_faults(self.faults.clone());
        }
        self.rotten = false;
        true
    }

    /// All of it was looked at and is good.
    pub fn sound(&mut self) {
        (self.damaged, self.rotten, self.rebuilt) = (false, false, false);
    }
}

impl Default for Storage {
    fn default() -> Self {
        Self::new()
    }
}

/// Who waits for the committer.
pub enum Asker {
    /// The guest of a turn.
    Turn(u64),
    /// The claims protocol, under this number.
    Claims(u64),
    /// A turn that holds cluster locks.
    LockedTurn(u64),
    /// The same turn, for the chunk of its file.
    Upload(u64),
    /// The removal of unused uploads.
    Sweep,
    /// The locks, for an edit under this number, and whether they need the heads after it.
    LockEdit(u64, bool),
    /// The locks, for a publication under this number.
    Publication(u64),
    /// A turn that concerns jobs, or their scheduler, under this number.
    Jobs(u64),
    /// The protocol, under this number.
    Protocol(u64),
    /// The same, for the rest of batches of which earlier groups have done so much.
    Rest(u64, numax_crdt::Ingested),
}

/// A job of a datastore.
pub struct Running {
    /// The job.
    pub job: Job,
    /// The protocol's number for what it reads, and whether that is the log of a sound disk, which must not fail.
    pub read: Option<(u64, bool)>,
    /// The batches that were there when it began.
    pub began: VersionVector,
}

/// A running process.
pub struct Life {
    /// Tells it from those before.
    pub number: u64,
    /// The datastore.
    pub store: Machine,
    /// The protocol.
    pub cluster: Cluster,
    /// What waits for the committer.
    pub queue: Vec<(Asker, Request)>,
    /// Whether the committer will look at the queue.
    pub awake: bool,
    /// Jobs of the datastore that run, by number.
    pub jobs: BTreeMap<u64, Running>,
    /// Answers to turns that wait until these are committed: the log position, and the dot if there is one.
    pub waiting: VecDeque<(u64, Option<Dot>)>,
    /// It will be told how much waits to be sent.
    pub backlog_due: bool,
    /// When the protocol is woken next.
    pub timer: u64,
    /// The sum that a reader saw of each counter that only grows.
    pub seen: BTreeMap<Bytes, u64>,
    /// What it has to write under, or has.
    pub origin: Option<Origin>,
    /// Since when its log has been over its budget.
    pub over_budget_since: Option<u64>,
}

/// A machine.
pub struct Node {
    /// Its name everywhere. A clone has another's.
    pub id: NodeId,
    /// Where it listens: its index, as text.
    address: String,
    /// Its disk.
    pub storage: Storage,
    /// Its process, if one runs.
    pub life: Option<Life>,
    /// How many processes have run.
    pub lives: u64,
    /// How its process will end at the storage operation that is planned, and for how long it stays down.
    pub doom: Option<(Crash, u64)>,
    /// It left, or never comes.
    pub gone: bool,
    /// Its disk may fail.
    pub bad_disk: bool,
    /// How the engine's files decay when it ends.
    pub decay: Vec<(Part, u64)>,
    /// Its operator saw that something is damaged: rows are made anew before it starts again.
    pub must_repair: bool,
    /// How much longer its syncs take, and until when.
    pub slow_sync: (u64, u64),
    /// Its process stands still, and what waits for it.
    pub paused: Option<Vec<What>>,
    /// Wall clock against the true time, in milliseconds.
    pub skew: i64,
    /// The protocol that it speaks beyond this build's.
    newer: u32,
    /// Its choices.
    pub rng: ChaCha8Rng,
    /// An old copy of the disk and what was promised then.
    pub copy: Option<(Storage, VersionVector)>,
    /// The right to go on under an origin, which a process leaves in the machine's memory when it ends in order.
    pub right: Option<Dot>,
}

impl Node {
    /// A machine that was never started.
    #[must_use]
    pub fn new(index: usize, plan: &NodePlan, seed: u64) -> Self {
        // Two bytes again and again: names in reports are short.
        let [.., high, low] = (index + 1).to_be_bytes();
        let id = std::array::from_fn(|at| if at % 2 == 0 { high } else { low });
        Self {
            id: NodeId(id),
            address: index.to_string(),
            storage: Storage::new(),
            life: None,
            lives: 0,
            doom: None,
            gone: plan.start.is_none(),
            bad_disk: false,
            decay: Vec::new(),
            must_repair: false,
            slow_sync: (0, 0),
            paused: None,
            skew: plan.skew,
            newer: plan.newer,
            rng: stream(seed, 0, index as u64),
            copy: None,
            right: None,
        }
    }

    /// How much longer a sync takes at a time.
    #[must_use]
    pub fn sync_delay(&self, now: u64) -> u64 {
        if now < self.slow_sync.1 { self.slow_sync.0 } else { 0 }
    }

    /// What the machine's wall clock says at a time of the simulation.
    pub fn wall(&self, now: u64) -> u64 {
        // Some day in 2026.
        const START: u64 = 1_780_000_000_000;
        (START + now).saturating_add_signed(self.skew)
    }

    /// Ends the process, if one runs.
    pub fn crash(&mut self, how: Crash) {
        if matches!(how, Crash::Power(_)) {
            self.right = None;
        }
        self.life = None;
        self.doom = None;
        self.bad_disk = false;
        self.paused = None;
        self.storage = self.storage.crash(how);
        for (part, choice) in std::mem::take(&mut self.decay) {
            match part {
                Part::Row => self.storage.lose_row(choice),
                _ => self.storage.damage_rows(choice),
            }
        }
    }

    /// Starts a process. `right` is the last batch of the one before, if this one may go on from there.
    ///
    /// # Errors
    /// When the datastore cannot be opened.
    pub fn start(
        &mut self,
        config: CoreConfig,
        mut protocol: Config,
        now: u64,
        right: Option<Dot>,
    ) -> Result<(), OpenError> {
        let seed = self.rng.next_u64();
        let random = Mutex::new(ChaCha8Rng::seed_from_u64(self.rng.next_u64()));
        let draw = move || random.lock().next_u64();
        let config = CoreConfig { random: Random::new(draw), ..config };
        let disk = Arc::new(self.storage.disk.clone());
        let rows = Arc::new(self.storage.rows.clone());
        let mut core = Core::recover(&config, &(disk as _), &(rows as _), self.wall(now))?;
        let origin = right.filter(|last| core.go_on_as(*last)).map(|last| last.origin);
        self.lives += 1;
        protocol.protocol.max += self.newer;
        let identity = Identity {
            node: self.id,
            cluster_id: [7; 32],
            name: format!("node {}", self.id.short()),
            addresses: vec![self.address.clone()],
            began: self.wall(now),
        };
        self.life = Some(Life {
            number: self.lives,
            store: Machine::new(core),
            cluster: Cluster::new(protocol, identity, seed),
            queue: Vec::new(),
            awake: false,
            jobs: BTreeMap::new(),
            waiting: VecDeque::new(),
            backlog_due: false,
            timer: u64::MAX,
            seen: BTreeMap::new(),
            origin,
            over_budget_since: None,
        });
        Ok(())
    }

    /// Plans the process's end at its n-th storage operation from now.
    pub fn plan_crash(&mut self, how: Crash, after: u64, down: u64) {
        let at = self.storage.faults.operations() + after;
        self.storage.faults.set_plan(FaultPlan { crash_at: Some(at), ..FaultPlan::default() });
        self.doom = Some((how, down));
    }

    /// Puts another disk into the machine. Nothing on it tells that it is another one.
    pub fn replace_disk(&mut self, disk: Storage) {
        self.storage = disk;
        self.decay.clear();
        self.must_repair = false;
    }
}

/// Batches that a writer may be ahead of a healthy peer. A real node counts bytes.
const FLOW_WINDOW: u64 = 2;

/// Whether the protocol tells a node's modules to slow down.
pub(crate) fn is_held_back(life: &Life) -> bool {
    let written = life.store.core.last_written().map_or(0, |batch| batch.seq);
    let allowances = life.cluster.slowest_peer().map(|peer| peer.allowances).unwrap_or_default();
    allowances
        .iter()
        .any(|(acknowledged, allowance)| *allowance == 0 && acknowledged + FLOW_WINDOW <= written)
        || life.cluster.lagging_peer().is_some()
        || !life.cluster.backed_up_modules().is_empty()
}
