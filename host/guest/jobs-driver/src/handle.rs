//! The node's handle: its start and end, and the answers to guests and operators.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use numax_crdt::NodeId;
use numax_jobs::{Event, JobId, JobName, QueueName, Scheduler, State, Status};
use numax_runtime::Bus;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::host::Host;
use crate::module::ModuleJobs;
use crate::shared::{Call, Shared};
use crate::{effects, restore, scope, task};

/// How often [`Jobs::status`] looks for stored jobs on a node without queues.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// The longest wait of [`Jobs::load`]. The first scan of many jobs takes longer, and the status then says so.
const LOAD_TIMEOUT: Duration = Duration::from_secs(3);

/// The longest wait of [`Jobs::stored_jobs`]. A scan takes that long only if rows cannot be read.
const COUNT_TIMEOUT: Duration = Duration::from_secs(60);

/// The jobs of one node. Dropping it ends its tasks.
pub struct Jobs {
    shared: Arc<Shared>,
    /// Lets any thread start a probe.
    runtime: OnceLock<Handle>,
    probed: Mutex<Option<Instant>>,
}

impl Jobs {
    /// Announces whether the datastore was restored, so call it before the node connects. Nothing runs until [`start`](Self::start).
    #[must_use]
    pub fn new(bus: &Bus, datastore: &Path) -> Self {
        let shared = Arc::new(Shared {
            bus: bus.clone(),
            datastore: datastore.to_owned(),
            host: OnceLock::new(),
            active: OnceLock::new(),
            is_scope_checked: OnceLock::new(),
            announcing: Mutex::new(()),
            is_restored: AtomicBool::new(restore::is_paused(datastore)),
            is_new: AtomicBool::new(restore::is_new(datastore)),
            is_joining: AtomicBool::new(true),
            versions: Mutex::default(),
            without_jobs: Mutex::default(),
            interrupt: CancellationToken::new(),
            stop: CancellationToken::new(),
        });
        shared.announce_flags();
        Self { shared, runtime: OnceLock::new(), probed: Mutex::default() }
    }

    /// Lets modules run jobs. `began_empty` says whether the node had no batch when it joined its cluster. Needs a tokio runtime.
    pub fn start(&self, host: Arc<dyn Host>, began_empty: bool) {
        let shared = &self.shared;
        self.runtime.get_or_init(Handle::current);
        shared.host.get_or_init(|| host.clone());
        shared.is_joining.store(began_empty, SeqCst);
        shared.announce_flags();
        if host.is_clustered() && (began_empty || shared.is_restored.load(SeqCst)) {
            shared.spawn(restore::follow_peers(shared.clone(), host));
        }
    }

    /// A handle for one module. It costs nothing while the module has no queue.
    #[must_use]
    pub fn for_module(&self) -> ModuleJobs {
        ModuleJobs::new(self.shared.clone())
    }

    fn ask<T>(&self, ask: impl FnOnce(&Scheduler) -> T) -> Option<T> {
        self.shared.active.get().map(|active| ask(&active.scheduler.lock()))
    }

    /// Waits until the node has stored the [scope](numax_jobs::Scope) of new jobs, or has found that it may not. The datastore must be open.
    pub async fn prepare_scope(&self) {
        scope::start(&self.shared);
        scope::checked(&self.shared).await;
    }

    /// The first home of a new job with a key. `None` is this node.
    #[must_use]
    pub fn first_home(&self, job: &JobName) -> Option<NodeId> {
        self.ask(|scheduler| scheduler.first_home(job))
    }

    /// How many jobs a module has stored. After a start, it waits until the scheduler has read them all.
    pub async fn stored_jobs(&self, module: &str) -> u64 {
        if self.ask(Scheduler::is_loaded) == Some(false) {
            self.wait_for(Call::Load, COUNT_TIMEOUT).await;
        }
        self.ask(|scheduler| scheduler.stored_jobs(module)).unwrap_or(0)
    }

    /// The ids of a queue's jobs after a given one, in order and from memory. With a state, only the jobs in it count.
    #[must_use]
    pub fn ids(
        &self,
        queue: &QueueName,
        state: Option<State>,
        after: Option<JobId>,
        limit: usize,
    ) -> Vec<JobId> {
        self.ask(|scheduler| scheduler.ids(queue, state, after, limit)).unwrap_or_default()
    }

    /// The jobs of the whole cluster, from memory. A node without queues looks for stored jobs in the background, and a later
    /// call shows them.
    #[must_use]
    pub fn status(&self) -> Status {
        let status = self.ask(Scheduler::status).unwrap_or_else(|| {
            let mut probed = self.probed.lock();
            if let Some(runtime) =
                self.runtime.get().filter(|_| probed.is_none_or(|at| at.elapsed() >= PROBE_INTERVAL))
            {
                let _entered = runtime.enter();
                *probed = Some(Instant::now());
                self.shared.spawn(probe(self.shared.clone()));
            }
            Status::default()
        });
        // The scheduler's facts can be half a second old.
        let lacks_majority = self.shared.host.get().is_some_and(|host| host.majority() == Some(false));
        Status { is_restored: self.shared.is_restored.load(SeqCst), lacks_majority, ..status }
    }

    /// Waits until [`status`](Self::status) and [`ids`](Self::ids) include all durable batches, for at most 3 s.
    pub async fn load(&self) {
        probe(self.shared.clone()).await;
        self.wait_for(Call::Load, LOAD_TIMEOUT).await;
    }

    async fn wait_for(&self, call: fn(oneshot::Sender<()>) -> Call, limit: Duration) {
        let (reply, done) = oneshot::channel();
        self.shared.call(call(reply));
        // Without a task, the reply is dropped at once.
        let _ = tokio::time::timeout(limit, done).await;
    }

    /// Ends the pause after a restore, for good. Paused peers then catch up with this node, and resume too.
    /// Returns false if the node was not paused.
    ///
    /// # Errors
    /// The file that marks the pause cannot be removed.
    pub async fn resume_after_restore(&self) -> Result<bool, String> {
        restore::resume(&self.shared).await
    }

    /// Interrupts the attempts that still run, waits up to `limit` until that is stored, and ends the tasks.
    pub async fn shutdown(&self, limit: Duration) {
        let versions = std::mem::take(&mut *self.shared.versions.lock());
        for module in versions.into_keys() {
            self.shared.call(Call::Event(Event::Stopped(module)));
        }
        self.shared.interrupt.cancel();
        self.wait_for(Call::Settle, limit).await;
        self.shared.stop.cancel();
    }
}

impl Drop for Jobs {
    fn drop(&mut self) {
        self.shared.interrupt.cancel();
        self.shared.stop.cancel();
    }
}

/// Starts the scheduler if jobs are stored.
async fn probe(shared: Arc<Shared>) {
    let Some(host) = shared.host.get().filter(|_| shared.active.get().is_none()) else { return };
    if effects::has_rows(&**host).await == Some(true) {
        task::start(&shared);
    }
}
