//! The core with threads around it.
//!
//! Four plain threads, because storage calls block and must not run on an async worker: the *committer* takes
//! everything that was submitted meanwhile as one group (no window: the write is the window); the *syncer* syncs the
//! log at the interval, or under `fsync` without a pause; the *flusher* moves rows to the engine; one more folds texts.
//! When, and what may leave then, says the [`Machine`] around the core. They share it under a mutex that nobody holds over a sync,
//! except at a new segment of the log and when a state transfer ends.

mod age;
mod committer;
pub(crate) mod files;
mod follow;
mod handover;
mod heads;
mod hold;
mod keeper;
mod meters;
mod monitor;
mod queue;
mod recent;
mod state;

use parking_lot::Mutex;
use std::{
    fs::File,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{Sender, channel},
    },
    thread::JoinHandle,
    time::Instant,
};

use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, NodeId, Origin, VersionVector};
use numax_store::{Disk, Engine, Generations};
use tokio::sync::{broadcast, watch};

use crate::{
    applied::Applied,
    config::ReplicaConfig,
    core::{
        self, Ask, Clocks, CommitTicket, Core, Health, Ingested, LogPage, Request, Response, Told, Trouble,
        machine::{Event, Machine, Task},
    },
    draft::{LocalBatch, WriterId},
    error::{CommitError, LogError, OpenError},
    log::LogStats,
    reader::Reader,
};
pub use files::{DirLock, engine_of, lock};
pub use follow::{Moment, Paused};
pub use meters::{AppliedMeters, Meters};
use monitor::Monitor;
use queue::Queue;

/// How much is committed at the configured durability.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Durable {
    /// All batches up to this log position. Only grows.
    pub position: u64,
    /// Why it will not grow any more, if so: what waits for a later position waits in vain.
    pub failed: Option<String>,
}

/// The open datastore of a node. Clones are the same datastore.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Inner>,
    /// Closes the datastore with the last clone.
    _closer: Arc<Closer>,
}

struct Inner {
    /// Notified when a task has begun or ended.
    machine: Monitor<Machine>,
    started: Instant,
    /// The times of the tasks, for their threads.
    syncs: Sender<Option<u64>>,
    flushes: Sender<Option<u64>>,
    folds: Sender<Option<u64>>,
    reader: Reader,
    config: ReplicaConfig,
    queue: Arc<Queue>,
    meters: Meters,
    disk: Arc<dyn Disk>,
    /// Apart from the machine, whose lock is held for as long as a write takes.
    trouble: Mutex<Option<Trouble>>,
    /// A copy of the core's count, for the same reason.
    refusals_for_space: AtomicU64,
    /// Copies of the core's wrong clocks and latest time, for the same reason.
    clocks: Mutex<(Clocks, u64)>,
    durable: watch::Sender<Durable>,
    applied: broadcast::Sender<Arc<Applied>>,
    syncing: watch::Sender<Vec<Arc<Applied>>>,
    recent: Arc<recent::RecentChanges>,
    /// The threads that make a checkpoint or reclaim disk space, now and then.
    long_jobs: Mutex<Vec<JoinHandle<()>>>,
    /// See [`Replica::session`].
    session: Mutex<Option<Origin>>,
    /// The outcome of the orderly end, once it is through.
    closed: watch::Sender<Option<Result<(), String>>>,
}

struct Closer(Arc<Inner>);

impl Drop for Closer {
    fn drop(&mut self) {
        self.0.queue.close();
    }
}

impl Replica {
    /// Opens a datastore, or makes it. Blocks: not for an async worker.
    ///
    /// Rows that are lost or damaged are rebuilt from the last checkpoint and the log.
    ///
    /// # Errors
    /// When another process has it open, when it is another node's or another schema's, when the system refuses, and
    /// when what is damaged cannot be rebuilt.
    pub fn open(mut config: ReplicaConfig) -> Result<Self, OpenError> {
        if config.given.is_some() {
            config.core.op_log_budget = u64::MAX;
        }
        let files::Held { disk, generations, lock } =
            files::hold(&config.dir, config.engine, config.reserve)?;
        let mut core = Core::recover(&config.core, &disk, &generations, config.now_ms())?;
        let mut session = None;
        if config.given.is_some() {
            core.make_deterministic();
        } else if let Some((last, left)) = handover::take(config.core.node, &config.core.random)
            && core.go_on_as(last)
        {
            session = left;
        }
        let replica = Self::start(config, core, Some(lock))?;
        replica.set_session(session);
        Ok(replica)
    }

    /// The same on a given disk and engines, for tests with simulated hardware and its faults: `config.dir` and
    /// `config.engine` are not looked at, and nothing keeps another one from opening the same at once. Blocks.
    ///
    /// # Errors
    /// When the datastore is damaged, another node's or another schema's, or when disk or engine refuse.
    pub fn open_on(
        config: ReplicaConfig,
        disk: Arc<dyn Disk>,
        generations: Arc<dyn Generations>,
    ) -> Result<Self, OpenError> {
        let core = Core::recover(&config.core, &disk, &generations, config.now_ms())?;
        Self::start(config, core, None)
    }

    fn start(config: ReplicaConfig, core: Core, lock: Option<File>) -> Result<Self, OpenError> {
        // Opening syncs what it finds.
        let durable = Durable { position: core.position(), failed: None };
        let (syncs, sync) = channel();
        let (flushes, flush) = channel();
        let (folds, fold) = channel();
        let inner = Arc::new(Inner {
            reader: core.reader(),
            queue: Arc::new(Queue::new(config.queue_bytes)),
            meters: Meters::default(),
            disk: core.disk(),
            trouble: Mutex::default(),
            refusals_for_space: AtomicU64::new(0),
            clocks: Mutex::default(),
            started: Instant::now(),
            syncs,
            flushes,
            folds,
            durable: watch::Sender::new(durable),
            applied: broadcast::Sender::new(config.notice_capacity.max(1)),
            syncing: watch::Sender::default(),
            recent: Arc::new(recent::RecentChanges::new()),
            long_jobs: Mutex::default(),
            session: Mutex::default(),
            closed: watch::Sender::new(None),
            machine: Monitor::new(Machine::new(core)),
            config,
        });
        // With a long log the machine is full from the start, and no request would bring its first step.
        inner.step(Event::Begin(Task::Flush));
        committer::start(
            inner.clone(),
            [(Task::Sync, sync), (Task::Flush, flush), (Task::Fold, fold)],
            lock,
        )?;
        Ok(Self { _closer: Arc::new(Closer(inner.clone())), inner })
    }

    /// Committed rows, for drafts to read.
    pub fn reader(&self) -> Reader {
        self.inner.reader.clone()
    }

    /// The node whose datastore it is.
    pub fn node(&self) -> NodeId {
        self.inner.reader.node()
    }

    /// The origin under which this process writes; none before it has written.
    pub fn origin(&self) -> Option<Origin> {
        self.inner.reader.origin()
    }

    /// The session that this process may continue. After an orderly stop without undecided proposals, it is that of the last process.
    pub fn session(&self) -> Option<Origin> {
        *self.inner.session.lock()
    }

    /// Notes the session that this process now uses.
    pub fn set_session(&self, session: Option<Origin>) {
        *self.inner.session.lock() = session;
    }

    /// The engine that holds the rows.
    pub fn engine(&self) -> Engine {
        self.inner.config.engine
    }

    /// What this node shows others of what it has. Readers may see a little more, and during a state transfer less.
    pub fn vector(&self) -> VersionVector {
        self.inner.reader.vector()
    }

    /// Whether the datastore was closed.
    pub fn is_closed(&self) -> bool {
        self.inner.closed.borrow().is_some()
    }

    /// How the datastore is.
    pub fn health(&self) -> Health {
        self.inner.durable.borrow().failed.clone().map_or(Health::Ok, Health::ReadOnly)
    }

    /// What else is wrong with it, if anything.
    pub fn trouble(&self) -> Option<Trouble> {
        // Rows in memory do not count: writers wait for their flush, and are refused only if it fails.
        let unwritten = self.inner.reader.shared.engine().unwritten_bytes();
        let full = self.inner.disk.check_room(unwritten).err().map(|_| Trouble::DiskFull);
        full.or(*self.inner.trouble.lock())
    }

    /// How often a write was refused for lack of disk space. A large one is refused before there is [`Trouble::DiskFull`].
    pub fn refusals_for_space(&self) -> u64 {
        self.inner.refusals_for_space.load(Ordering::Relaxed)
    }

    /// The datastore's wall clock in Unix milliseconds. A deterministic run has a virtual one.
    pub fn now_ms(&self) -> u64 {
        self.inner.config.now_ms()
    }

    /// Which clocks are known to be wrong, and by how much.
    pub fn clocks(&self) -> Clocks {
        self.inner.clocks.lock().0.clone()
    }

    /// Milliseconds by which the next write would be dated ahead of the wall clock. It exceeds the allowed skew only
    /// after the wall clock was set back.
    pub fn clock_lead_ms(&self) -> u64 {
        let latest_ms = self.inner.clocks.lock().1;
        latest_ms.saturating_sub(self.inner.config.now_ms())
    }

    /// Adds a guard that is asked before each replicated commit of this node. While it gives a reason, those commits are
    /// refused. Node-local writes and the batches of peers are not affected. Blocks for a moment.
    ///
    /// The committer asks the guard under its lock, so a later call of [`heads`](Self::heads) covers every commit that passed.
    pub fn guard_replicated_writes(&self, guard: impl Fn() -> Option<&'static str> + Send + Sync + 'static) {
        self.inner.machine.lock().core.write_guards.push(Box::new(guard));
    }

    /// Commits a turn's batch. Returns when it has its place in the log and readers see it; what leaves the node
    /// waits until [`durable`](Self::durable) has reached the ticket's position. If it never does, the batch is
    /// rolled back. A future that is dropped after the batch was submitted does not take it back.
    ///
    /// # Errors
    /// See [`CommitError`]; nothing of the batch is visible then.
    pub async fn commit(&self, batch: LocalBatch) -> Result<CommitTicket, CommitError> {
        self.commit_then(batch, |_| ()).await
    }

    /// The same; the committer calls `committed` when readers see the batch, and drops it if they never will; also if nobody waits
    /// for that any more. It must not block.
    ///
    /// # Errors
    /// As there.
    pub async fn commit_then(
        &self,
        mut batch: LocalBatch,
        committed: impl FnOnce(&CommitTicket) + Send + 'static,
    ) -> Result<CommitTicket, CommitError> {
        if batch.is_empty() {
            return Ok(CommitTicket::nothing(self.inner.durable.borrow().position));
        }
        let bytes = batch.bytes();
        let mut local = (!batch.local.is_empty()).then(|| {
            let keys: Arc<[Bytes]> = batch.local.iter().map(|(key, _)| key.clone()).collect();
            (self.inner.recent.clone(), keys)
        });
        if let Some((recent, keys)) = local.take_if(|_| batch.session.is_some()) {
            let rest = std::mem::take(&mut batch.on_published);
            batch.on_published(move || {
                recent.announce_local(keys);
                rest.call();
            });
        }
        let committed = move |ticket: &CommitTicket| {
            if let Some((recent, keys)) = local {
                recent.announce_local(keys);
            }
            committed(ticket);
        };
        match self.submit_local(Request::Commit(batch), bytes, committed).await? {
            Response::Committed(ticket) => Ok(ticket),
            other => Err(unexpected(&other)),
        }
    }

    /// Writes a register, or a map's field, if it is what is expected; compares inside the committer, so it is atomic
    /// on this node. What is written because there was nothing gives way to any other write. Returns whether it did,
    /// and a ticket; that and `committed` are as in [`commit_then`](Self::commit_then).
    ///
    /// # Errors
    /// See [`CommitError`].
    pub async fn compare_and_set(
        &self,
        (kind, key, field): (Kind, Key, Bytes),
        expected: Option<Bytes>,
        value: Bytes,
        writer: WriterId,
        session: Option<Origin>,
        committed: impl FnOnce(&CommitTicket) + Send + 'static,
    ) -> Result<(bool, CommitTicket), CommitError> {
        let bytes = value.len();
        let request = Request::CompareAndSet { kind, key, field, expected, value, writer, session };
        match self.submit_local(request, bytes, committed).await? {
            Response::Compared(written, ticket) => Ok((written, ticket)),
            other => Err(unexpected(&other)),
        }
    }

    /// See [`Request::Publish`] and [`Response::Published`].
    ///
    /// # Errors
    /// See [`CommitError`]. Some batches may have been published.
    pub async fn publish(&self, last: Dot) -> Result<u64, CommitError> {
        match self.inner.queue.submit(Request::Publish(last), 0, |_| ()).await? {
            Response::Published(number) => Ok(number),
            other => Err(unexpected(&other)),
        }
    }

    async fn submit_local(
        &self,
        request: Request,
        bytes: usize,
        committed: impl FnOnce(&CommitTicket) + Send + 'static,
    ) -> Result<Response, CommitError> {
        let began = Instant::now();
        let response = self.inner.queue.submit(request, bytes, committed).await?;
        self.inner.meters.commit.record(began.elapsed());
        Ok(response)
    }

    /// Counts and durations for metrics.
    pub fn meters(&self) -> &Meters {
        &self.inner.meters
    }

    /// How much is committed at the configured durability.
    pub fn durable(&self) -> watch::Receiver<Durable> {
        self.inner.durable.subscribe()
    }

    /// Applies encoded batches that came from a peer: each exactly once, in causal order.
    ///
    /// # Errors
    /// See [`CommitError`]; some may have been applied.
    pub async fn ingest(&self, batches: Vec<Bytes>) -> Result<Ingested, CommitError> {
        match self.ask(Ask::Ingest(batches)).await? {
            Told::Ingested(ingested) => Ok(ingested),
            other => Err(unexpected(&Response::Told(other))),
        }
    }

    /// Batches that `vector` lacks, in the order in which they were applied here, about `max_bytes` of them at once.
    /// A page may be empty and still have a next one. Blocks: not for an async worker.
    ///
    /// # Errors
    /// [`LogError::Behind`] when the log no longer reaches back that far.
    pub fn batches_after(
        &self,
        vector: &VersionVector,
        cursor: Option<u64>,
        max_bytes: usize,
    ) -> Result<LogPage, LogError> {
        self.inner.machine.lock().core.batches_after(vector, cursor, max_bytes)
    }

    /// What is applied from now on, in the order of the log, each when it may leave this node.
    /// A receiver that falls too far behind is told how many notices it lost.
    pub fn applied(&self) -> broadcast::Receiver<Arc<Applied>> {
        self.inner.applied.subscribe()
    }

    /// The batches that may be pushed to peers while their sync runs. [`Replica::applied`] has sent all that come before them.
    pub fn syncing(&self) -> watch::Receiver<Vec<Arc<Applied>>> {
        self.inner.syncing.subscribe()
    }

    /// Waits until [`Replica::applied`] has sent the notices of all batches that [`Replica::durable`] has reported. Blocks.
    pub fn wait_for_notices(&self) {
        // Both are sent under this lock.
        drop(self.inner.machine.lock());
    }

    /// What was written to the log since the datastore was opened. Blocks.
    pub fn log_stats(&self) -> LogStats {
        self.inner.machine.lock().core.log_stats()
    }

    /// A digest of the replicated state: equal for replicas that have applied the same batches. Reads everything and
    /// blocks.
    ///
    /// # Errors
    /// When rows cannot be read.
    pub fn state_hash(&self) -> Result<[u8; 32], crate::DraftError> {
        core::state_hash(&self.inner.reader.shared)
    }

    /// The orderly end: what was submitted is committed, the log synced, rows moved to the engine, the lock released.
    /// Later calls return the same.
    ///
    /// # Errors
    /// What could not be written. The next open then goes on from the log.
    pub async fn shutdown(&self) -> Result<(), String> {
        self.inner.queue.close();
        let mut closed = self.inner.closed.subscribe();
        match closed.wait_for(Option::is_some).await {
            Ok(result) => result.clone().unwrap_or(Ok(())),
            Err(_) => Err("the committer has stopped".to_string()),
        }
    }
}

impl std::fmt::Debug for Replica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replica").field("dir", &self.inner.config.dir).finish_non_exhaustive()
    }
}

fn unexpected(response: &Response) -> CommitError {
    CommitError::Unavailable(format!(
        "the committer sent an unexpected response ({response:?}); this is a bug in numax"
    ))
}
