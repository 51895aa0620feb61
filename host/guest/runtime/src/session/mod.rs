//! The session of an instance: all that a guest may do. [`ModuleGrant::authorise`] decides whether it may.
//!
//! Every ABI is a thin layer over it. A session has its own batch (the draft): what other instances have open it cannot
//! see, what they have committed it can. The draft is committed at commit points, and only there; what a call waits
//! for in here (a row that is not in memory, a quota) is never one, so how much memory the node has does not change
//! what ends up in one batch.

mod accounting;
pub(crate) mod blobs;
pub(crate) mod claims;
mod cluster_locks;
mod commit;
mod confirmation;
pub(crate) mod database;
pub(crate) mod followed_query;
mod guards;
mod holding;
mod jobs;
pub(crate) mod live;
mod loads;
mod locked_section;
mod memory;
mod native;
mod node_state;
mod outbox;
pub(crate) mod reads;
mod registrations;
mod sql;
pub(crate) mod stretch;

pub(crate) use crate::grant::{Cost, ModuleGrant, Quota, SessionError, fits};
pub(crate) use accounting::{CallMemory, no_memory};
pub(crate) use memory::{DEFAULT_MEMORY, MemoryLimit};
pub(crate) use node_state::NodeState;
pub(crate) use outbox::topics;
pub use registrations::{Registrations, Timer, Watch, When};

use crate::backend::Backend;
use crate::bus::Message;
use crate::error::RunError;
use crate::gate::Gate;
use crate::grant::CallCounts;
use crate::grant::deadlocks::Exclusive;
use numax_crdt::limits::RESERVED_PREFIX;
use numax_crdt::{Key, Kind};
use numax_expiry::TurnIncrements;
use numax_limits::{CpuMeter, Reservation, Role, Size};
use numax_os::process::thread_time;
use numax_policy::{Capability, KeyPattern, Subject, Values};
use numax_replica::{Draft, DraftError, Mark, Reader, Replica, WriterId};
use reads::Names;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

/// Bytes of rows that a turn keeps of those that were loaded for it, between two calls.
const KEPT_PAGES: usize = 256 << 10;

/// Why what a turn had written is gone.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
enum Lost {
    #[error("a document operation failed because of a bug in numax; the turn is rolled back")]
    Fault,
    #[error("the turn could not be committed before a claim")]
    Commit,
    #[error("the module had no memory left for a document that it edited; the turn is rolled back")]
    NoMemory,
    #[error("a commit point would have released a lock; the turn is rolled back")]
    Lock,
    #[error("the turn ended inside a database transaction, and is rolled back")]
    Transaction,
}

/// A fresh writer id for each session of this process: it is how an instance's own changes are told from others'.
fn next_writer() -> WriterId {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// One instance's way to everything that numax offers.
pub struct Session {
    grant: Arc<ModuleGrant>,
    backend: Arc<dyn Backend>,
    node: Arc<NodeState>,
    gate: Arc<Gate>,
    writer: WriterId,
    /// The replica and the batch; there from the first call that needs them.
    open: Option<Open>,
    /// That of its instance.
    pub(crate) memory: MemoryLimit,
    /// The batch counts as the module's memory.
    turn_memory: Reservation,
    /// So does the last [answer](Session::hold_answer).
    answer: CallMemory,
    /// What the turn has published.
    outbox: Vec<Message>,
    jobs: jobs::TurnJobs,
    database: database::Call,
    cpu: Arc<CpuMeter>,
    /// Those of its locks that hold in the whole cluster. Declared first, so that they are given up first.
    cluster_locks: Option<Box<cluster_locks::ClusterLocks>>,
    /// What the turn has locked.
    locks: BTreeMap<Exclusive, Arc<Option<OwnedSemaphorePermit>>>,
    /// Gets a message when its last proposal is published, and closes if that is void.
    decision: Option<oneshot::Receiver<()>>,
    locked_section: Option<locked_section::LockedSection>,
    /// There while `lifecycle.init` runs.
    registrations: Option<Registrations>,
    /// The `live` calls of the current request.
    pub(crate) live: live::PlanSlot,
    /// Set in a request with [`live::DiscardWrites`].
    pub(crate) discards_writes: bool,
    pub(crate) blobs: blobs::Blobs,
    /// The client of the current request.
    pub(crate) client: Option<IpAddr>,
    /// Set in a request of a module that may claim keys.
    pub(crate) first_claim: Option<claims::FirstClaim>,
    /// A call has answered `unavailable`: what the guest does now is not its fault.
    was_unavailable: bool,
    lost: Option<Lost>,
    /// Stops the guest in place of the error that the current call returns.
    fatal: Option<Box<RunError>>,
    /// Bytes that the turn's writes have been charged. What they take in the log is known only at its commit.
    charged: AtomicUsize,
    /// How many writes those are.
    writes: AtomicUsize,
    /// Host calls since the last commit point.
    calls: CallCounts,
}

struct Open {
    replica: Replica,
    reader: Reader,
    draft: Draft,
    /// What the draft adds to expiring counters. Other turns see it before the commit.
    increments: TurnIncrements,
}

impl Session {
    /// A session that has not done anything yet.
    pub(crate) fn new(
        grant: Arc<ModuleGrant>,
        backend: Arc<dyn Backend>,
        node: Arc<NodeState>,
        cpu: Arc<CpuMeter>,
        role: Role,
    ) -> Session {
        grant.log_room().on(&backend);
        let gate = Gate::for_module(backend.bus(), grant.policy());
        let writer = next_writer();
        let turn_memory = Reservation::new(node.pools.clone(), grant.account().clone());
        Session {
            memory: MemoryLimit::new(node.pools.clone(), grant.clone(), role),
            node,
            answer: CallMemory(turn_memory.another()),
            turn_memory,
            grant,
            backend,
            cpu,
            gate,
            writer,
            open: None,
            outbox: Vec::new(),
            jobs: jobs::TurnJobs::default(),
            database: database::Call::default(),
            cluster_locks: None,
            locks: BTreeMap::new(),
            decision: None,
            locked_section: None,
            registrations: None,
            live: live::PlanSlot::default(),
            discards_writes: false,
            blobs: blobs::Blobs::default(),
            client: None,
            first_claim: None,
            was_unavailable: false,
            lost: None,
            fatal: None,
            charged: 0.into(),
            writes: 0.into(),
            calls: CallCounts::default(),
        }
    }

    /// What this session's module is granted.
    pub fn grant(&self) -> &Arc<ModuleGrant> {
        &self.grant
    }

    /// The gate that this session's output passes.
    pub fn gate(&self) -> &Arc<Gate> {
        &self.gate
    }

    /// The mark that this session's batches carry.
    pub fn writer(&self) -> WriterId {
        self.writer
    }

    /// The meter that its calls are charged to.
    pub fn cpu(&self) -> &Arc<CpuMeter> {
        &self.cpu
    }

    pub(crate) fn backend(&self) -> &Arc<dyn Backend> {
        &self.backend
    }

    /// Forgets what the turn has written. It goes on, with its locks.
    pub fn rollback(&mut self) {
        self.leave_locked_section();
        self.outbox.clear();
        self.roll_back_jobs();
        self.database.roll_back_turn();
        self.refund();
        // The guest has given up what was lost.
        self.lost.take_if(|why| *why == Lost::NoMemory);
        if let Some(open) = &mut self.open {
            open.draft.rollback();
            open.increments.rollback();
        }
    }

    fn refund(&mut self) {
        if let writes @ 1.. = *self.writes.get_mut() {
            let bytes = self.settle();
            self.grant.refund(writes, bytes);
        }
    }

    /// Whether what the turn had written is gone.
    pub(crate) fn is_lost(&self) -> bool {
        self.lost.is_some()
    }

    /// The guest gets this error, and nothing of what its call has collected.
    pub(crate) fn note(&mut self, error: &SessionError) {
        self.answer.0.resize(0);
        self.was_unavailable |= matches!(error, SessionError::Unavailable(_));
    }

    /// Why the guest must be stopped, if the call that has just failed says so.
    pub(crate) fn take_fatal(&mut self) -> Option<RunError> {
        self.fatal.take().map(|error| *error)
    }

    /// Whether the node has failed a call since this was last asked.
    pub(crate) fn take_unavailable(&mut self) -> bool {
        std::mem::take(&mut self.was_unavailable)
    }

    async fn open(&mut self) -> Result<&mut Open, SessionError> {
        if self.open.is_none() {
            let replica = match self.backend.replica().await {
                Ok(replica) => replica,
                Err(e) => {
                    self.was_unavailable = true;
                    return Err(SessionError::Unavailable(e));
                }
            };
            self.gate.follow(replica.durable());
            let reader = replica.reader();
            let draft = Draft::new(reader.clone(), self.writer);
            let increments = TurnIncrements::new(self.node.increments.clone());
            self.open = Some(Open { replica, reader, draft, increments });
        }
        self.open.as_mut().ok_or_else(|| SessionError::Unavailable("no datastore".to_owned()))
    }

    /// The same for a call that reads or writes. Only a turn with a cluster lock may see undecided batches.
    async fn open_turn(&mut self) -> Result<&mut Open, SessionError> {
        let session = self.lock_session();
        let open = self.open().await?;
        open.draft.set_session(session);
        Ok(open)
    }

    /// The key of a value, if a guest may name it.
    ///
    /// # Errors
    /// A key that is too long or reserved.
    pub fn key(name: &str) -> Result<Key, SessionError> {
        if name.starts_with(RESERVED_PREFIX) {
            let what = format!("keys that begin with {RESERVED_PREFIX} are reserved");
            return Err(SessionError::Invalid(what));
        }
        Key::new(name.to_owned()).map_err(|e| SessionError::Invalid(e.to_string()))
    }

    /// See [`Draft::is_nearly_full`]; the same of its messages.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.open.as_ref().is_some_and(|open| open.draft.is_nearly_full()) || self.is_outbox_full()
    }

    /// How much the turn has used of the limit that it is closest to, in percent.
    pub(crate) fn percent_used(&self) -> u8 {
        let batch = self.open.as_ref().map_or(0, |open| open.draft.percent_used());
        batch.max(self.percent_of_locks()).max(self.percent_of_outbox()).min(100) as u8
    }

    /// Authorises a listing: the module may read some of the keys with this prefix. The caller leaves out the others.
    pub(crate) fn listable(&self, values: Values, prefix: &str) -> Result<(), SessionError> {
        self.authorise(Capability::Read(values), Subject::Keys(&KeyPattern::below(prefix)), Cost::Free)?;
        self.live.record(|reads| reads.add(values, Names::below(prefix), Names::ALL));
        Ok(())
    }

    /// The key of a value that the module may read. A live connection of this request depends on the value.
    ///
    /// # Errors
    /// As [`Session::key`]; denied.
    pub fn readable(&self, values: impl Into<Values>, name: &str) -> Result<Key, SessionError> {
        self.readable_entries(values, name, Names::ALL)
    }

    /// The same for a call that reads only these entries of the value.
    pub(crate) fn readable_entries(
        &self,
        values: impl Into<Values>,
        name: &str,
        entries: Names<&[u8]>,
    ) -> Result<Key, SessionError> {
        let values = values.into();
        let key = self.authorise_read(values, name)?;
        self.live.record(|reads| reads.add(values, Names::one(name), entries));
        Ok(key)
    }

    /// The same for a call on which no live connection depends.
    pub(crate) fn authorise_read(&self, values: impl Into<Values>, name: &str) -> Result<Key, SessionError> {
        let key = Self::key(name)?;
        self.authorise(Capability::Read(values.into()), name, Cost::Free)?;
        Ok(key)
    }

    /// The key of a value that the module may write; charges its quotas with that many bytes beside the key.
    ///
    /// # Errors
    /// As [`Session::key`]; denied; over quota.
    pub fn writable(&self, values: impl Into<Values>, name: &str, bytes: usize) -> Result<Key, SessionError> {
        let key = Self::key(name)?;
        let values = values.into();
        if values == Values::Of(Kind::Map) && self.grant.policy().database().is_some_and(|it| it.owns(name)) {
            return Err(SessionError::Invalid(format!(
                "the map {name:?} belongs to the database; change it with SQL"
            )));
        }
        self.authorise(Capability::Write(values), name, Cost::Write(name.len() + bytes))?;
        Ok(key)
    }

    /// Reads a value.
    ///
    /// # Errors
    /// As [`Session::readable`], and what the step says.
    pub async fn read<R>(
        &mut self,
        values: impl Into<Values>,
        name: &str,
        mut step: impl FnMut(&mut Draft, &Key) -> Result<R, DraftError>,
    ) -> Result<R, SessionError> {
        let key = self.readable(values, name)?;
        self.step(|draft| step(draft, &key)).await
    }

    /// Writes a value.
    ///
    /// # Errors
    /// As [`Session::writable`], and what the step says.
    pub async fn write<R>(
        &mut self,
        values: impl Into<Values>,
        name: &str,
        bytes: usize,
        mut step: impl FnMut(&mut Draft, &Key) -> Result<R, DraftError>,
    ) -> Result<R, SessionError> {
        let key = self.writable(values, name, bytes)?;
        let _held = self.hold_bytes(bytes)?;
        self.step(|draft| step(draft, &key)).await
    }

    /// Runs a step on the draft. Rows that are not in memory are loaded and the step is repeated,
    /// so a step must change nothing before its last read; that is the draft's own promise.
    pub(crate) fn step<R>(
        &mut self,
        mut step: impl FnMut(&mut Draft) -> Result<R, DraftError>,
    ) -> impl Future<Output = Result<R, SessionError>> {
        self.step_with_increments(move |draft, _| step(draft))
    }

    /// The same for a step on an expiring counter.
    pub(crate) async fn step_with_increments<R>(
        &mut self,
        mut step: impl FnMut(&mut Draft, &mut TurnIncrements) -> Result<R, DraftError>,
    ) -> Result<R, SessionError> {
        let mark = self.begin_step().await?;
        let result = async {
            loop {
                let open = self.open().await?;
                match step(&mut open.draft, &mut open.increments) {
                    Ok(done) => return Ok(done),
                    Err(error) => self.prepare_retry(error).await?,
                }
            }
        };
        let result = result.await;
        self.end_step(mark, result)
    }

    /// The same on another thread, for a step on a document that brings so many bytes of `input`. That cannot be interrupted, and
    /// one that loads a document or merges into it may have to order all of its items.
    pub(crate) async fn step_apart<R: Send + 'static>(
        &mut self,
        key: Key,
        input: usize,
        mut step: impl FnMut(&mut Draft, &Key) -> Result<R, DraftError> + Send + 'static,
    ) -> Result<R, SessionError> {
        let mark = self.begin_step().await?;
        let result = async {
            loop {
                let size = match self.open().await?.draft.text_weight(&key, input) {
                    Ok(weight) => Size::of_document(weight),
                    Err(error) => {
                        self.prepare_retry(error).await?;
                        continue;
                    }
                };
                let key = key.clone();
                let caller = Arc::new(());
                let (done, loading);
                let waits = Arc::downgrade(&caller);
                let work = move |draft: &mut Draft| {
                    // Rows that were loaded before the wait for this thread would be stale after it.
                    draft.load_inline(true);
                    let loading = load_text(draft, &key);
                    // An edit for a caller that has left would spoil what was loaded, and the next in the queue is about to leave too.
                    let done = match waits.upgrade() {
                        Some(_) => step(draft, &key),
                        None => Err(DraftError::Unavailable("the request was cancelled".to_owned())),
                    };
                    draft.load_inline(false);
                    (done, loading, step)
                };
                (done, loading, step) = self.apart(size, work).await?;
                self.cpu.excuse(loading);
                match done {
                    Ok(done) => return Ok(done),
                    Err(error) => self.prepare_retry(error).await?,
                }
            }
        };
        let result = result.await;
        self.end_step(mark, result)
    }

    /// Lends the draft to another thread. The running call pays for what is done there.
    async fn apart<R: Send + 'static>(
        &mut self,
        size: Size,
        work: impl FnOnce(&mut Draft) -> R + Send + 'static,
    ) -> Result<R, SessionError> {
        let cpu = self.cpu.clone();
        let writer = self.writer;
        let open = self.open().await?;
        let mut draft = std::mem::replace(&mut open.draft, Draft::new(open.reader.clone(), writer));
        let Ok((done, draft)) = cpu.offload(size, move || (work(&mut draft), draft)).await else {
            // The turn must not commit what it writes from here on without what it had written.
            self.lost = Some(Lost::Fault);
            return Err(SessionError::Unavailable(Lost::Fault.to_string()));
        };
        open.draft = draft;
        Ok(done)
    }

    async fn begin_step(&mut self) -> Result<Mark, SessionError> {
        // One call may take many steps. A guest that is refused here ends at its next function or call.
        self.preempt().await.map_err(|error| SessionError::Quota(error.to_string()))?;
        // Before the step, which cannot be taken back alone: so the count lags by one write.
        self.wait_for_memory().await?;
        let stored = self.open.as_ref().map_or(0, |open| open.draft.stored() as u64);
        let full = self.grant.storage().is_some_and(|storage| !storage.has_allowance(stored));
        let open = self.open_turn().await?;
        open.draft.set_full(full);
        Ok(open.reader.mark())
    }

    fn end_step<R>(&mut self, mark: Mark, result: Result<R, SessionError>) -> Result<R, SessionError> {
        if let Some(open) = &mut self.open {
            open.draft.keep_pages_below(KEPT_PAGES);
            // Other sessions' rows are visible before they are safe.
            self.gate.reach(open.reader.seen(mark));
        }
        result.inspect_err(|error| self.note(error))
    }

    /// Lets others go first if the guest has let a tick pass.
    ///
    /// # Errors
    /// If it has used up its CPU quota.
    pub(crate) async fn preempt(&mut self) -> Result<(), RunError> {
        if self.cpu.is_overdue() { self.next_slice().await } else { Ok(()) }
    }

    /// The same in any case.
    pub(crate) async fn next_slice(&mut self) -> Result<(), RunError> {
        self.cpu.tick().map_err(|quota| self.out_of_cpu(quota))?.await;
        Ok(())
    }

    pub(crate) fn out_of_cpu(&self, quota: Duration) -> RunError {
        self.grant.exceeded(Quota::Cpu);
        // The stack is known only when the trap has left the guest.
        RunError::CpuQuota { quota, stack: String::new() }
    }

    /// Finds out whether the turn may add to a batch of so many bytes.
    async fn may_add_to(&mut self, stored: usize) -> Result<(), SessionError> {
        let lacking = self.grant.storage().filter(|storage| !storage.has_allowance(stored as u64));
        let Some(storage) = lacking.cloned() else { return Ok(()) };
        storage.set_table_bytes(self.grant.table_bytes());
        let reader = self.open().await?.reader.clone();
        let backend = self.backend.clone();
        let folders = self.grant.folder_disks().clone();
        let disk = move || Some(folders.left_for_rows(backend.disk()?));
        let allowed = storage.renew(reader, self.node.rows.clone(), disk, stored as u64).await;
        if let Err(SessionError::Quota(_)) = allowed {
            self.grant.exceeded(Quota::Storage);
        }
        allowed
    }

    /// Gets what a step has lacked, or gives its error.
    async fn prepare_retry(&mut self, error: DraftError) -> Result<(), SessionError> {
        if matches!(error, DraftError::Miss(_)) {
            // A step can miss thousands of times, and begins again after each.
            self.preempt().await.map_err(|error| SessionError::Quota(error.to_string()))?;
        }
        let held =
            self.hold_bytes(if let DraftError::Miss(miss) = &error { miss.further_bytes() } else { 0 })?;
        let draft = &mut self.open().await?.draft;
        match error {
            DraftError::Full => {
                draft.set_full(false);
                let stored = draft.stored();
                // Boxed, since every call holds this future and few come here.
                Box::pin(self.may_add_to(stored)).await?;
            }
            DraftError::Miss(miss) => {
                let loaded = self.load(miss, held).await?;
                self.open().await?.draft.supply(loaded);
                self.wait_for_memory().await?;
            }
            DraftError::Busy(busy) => Box::pin(self.wait_for_document(busy)).await?,
            error => return Err(error.into()),
        }
        Ok(())
    }

    /// [`ModuleGrant::authorise`] for a call of this session's guest.
    pub(crate) fn authorise<'a>(
        &self,
        capability: Capability,
        subject: impl Into<Subject<'a>>,
        cost: Cost,
    ) -> Result<(), SessionError> {
        tracing::trace!(needs = ?capability, "guest call");
        self.calls.count(capability);
        self.grant.authorise(capability, subject, cost)?;
        if let Cost::Write(bytes) = cost
            && capability != Capability::Publish
        {
            self.charged.fetch_add(bytes, Ordering::Relaxed);
            self.writes.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The error for a call that stops its guest instead of returning.
    fn stop_with(&mut self, error: RunError) -> SessionError {
        let returned = SessionError::Unavailable(error.to_string());
        self.fatal = Some(Box::new(error));
        returned
    }

    /// [`Session::authorise`] for a function that has no error to answer with: a denial ends the guest.
    pub(crate) fn require(&self, capability: Capability) -> Result<(), RunError> {
        self.grant.authorise(capability, "", Cost::Free).map_err(|error| match error {
            SessionError::Denied(line) => RunError::Denied(line),
            other => RunError::Unavailable(other.to_string()),
        })
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.grant.flush_calls(&mut self.calls);
        self.refund();
    }
}

/// Brings a document to memory if it is not there, and says how much processor time that took. An error is left to the step that needs it.
fn load_text(draft: &Draft, key: &Key) -> Duration {
    let began = draft.text_is_cold(key).then(thread_time).filter(|_| draft.text_load(key).is_ok());
    began.map_or(Duration::ZERO, |began| thread_time().saturating_sub(began))
}
