//! Snapshots of a running node: on demand, and at an interval.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use numax_api_types::Trouble;
use numax_api_types::format::ago;
use numax_config::NodeConfig;
use numax_replica::at_rest::now_ms;
use numax_snapshots::{
    CreateOptions, Found, Inventory, Manifest, Repository, Snapshot, SnapshotError, quiet,
};
use numax_store::Engine;
use parking_lot::Mutex;

use crate::NodeError;
use crate::backups::configured::ConfiguredDatastore;
use crate::datastore::{Datastore, Open};

/// How often the node checks that its snapshots are still there. A check lists the location, and reads only new manifests.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The shortest time between two checks that `numax status` causes, and how long it waits for one.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
const REFRESH_TIMEOUT: Duration = Duration::from_millis(500);

/// Creates and lists the snapshots of a running node.
pub struct Snapshots {
    datastore: Arc<Datastore>,
    repository: Repository,
    config: NodeConfig,
    /// Whether the node may lack writes that its peers have. Set once the cluster has started.
    is_catching_up: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    inventory: Mutex<Inventory>,
    /// When [`refresh`](Self::refresh) last began a check.
    checked: Mutex<Option<Instant>>,
    /// Serialises creating and pruning.
    writing: tokio::sync::Mutex<()>,
    stats: Mutex<SnapshotStats>,
    /// Why the schedule's last run failed.
    schedule_failure: Mutex<Option<Trouble>>,
    /// The background task: it checks the snapshots and runs the schedule.
    task: OnceLock<tokio::task::AbortHandle>,
}

/// The outcome of a node's snapshots, for monitoring. Times are Unix milliseconds, and 0 means never.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SnapshotStats {
    /// When this node's newest complete snapshot began. After a restart it is read from the folder or bucket, once the
    /// datastore is open.
    pub last_success_ms: u64,
    /// When a snapshot last failed in this process.
    pub last_failure_ms: u64,
    /// How many snapshots have failed in this process.
    pub failures: u64,
}

impl Snapshots {
    /// Starts the background task. Needs a tokio runtime.
    ///
    /// # Errors
    /// The snapshot location is invalid. An unreachable one is reported by the first snapshot.
    pub(crate) fn start(config: &NodeConfig, datastore: Arc<Datastore>) -> Result<Arc<Self>, SnapshotError> {
        let this = Arc::new(Self {
            datastore,
            repository: config.snapshots()?,
            config: config.clone(),
            is_catching_up: OnceLock::new(),
            inventory: Mutex::default(),
            checked: Mutex::default(),
            writing: tokio::sync::Mutex::default(),
            stats: Mutex::default(),
            schedule_failure: Mutex::default(),
            task: OnceLock::new(),
        });
        let background = this.clone();
        let interval = config.snapshot_interval.value;
        let task = numax_tasks::spawn(async move {
            tokio::join!(background.keep_checking(interval), background.run_schedule(interval));
        });
        let _ = this.task.set(task.abort_handle());
        Ok(this)
    }

    /// Starts the scheduled snapshots, which are skipped while the function returns true.
    pub(crate) fn schedule_unless(&self, is_catching_up: impl Fn() -> bool + Send + Sync + 'static) {
        let _ = self.is_catching_up.set(Box::new(is_catching_up));
    }

    /// Creates a snapshot in the datastore's own engine and returns its manifest.
    ///
    /// # Errors
    /// See [`create_with`](Self::create_with).
    pub async fn create(self: &Arc<Self>) -> Result<Manifest, NodeError> {
        Ok(self.create_with(None).await?.manifest().clone())
    }

    /// Creates a snapshot, after any that is in progress. It completes even if the caller stops waiting.
    ///
    /// # Errors
    /// The datastore cannot be read, or the folder or bucket cannot be written.
    pub async fn create_with(self: &Arc<Self>, engine: Option<Engine>) -> Result<Snapshot, NodeError> {
        let this = self.clone();
        let task = numax_tasks::spawn_with_result(async move {
            let result = this.write(engine).await;
            let mut stats = this.stats.lock();
            match &result {
                Ok(snapshot) => stats.last_success_ms = snapshot.manifest().created_ms,
                Err(_) => {
                    stats.last_failure_ms = now_ms();
                    stats.failures += 1;
                }
            }
            result
        });
        task.await.map_err(interrupted)?
    }

    /// Lists the snapshots in the node's folder or bucket, oldest first. Those of other nodes are included.
    ///
    /// # Errors
    /// The folder or bucket cannot be read.
    pub async fn list(&self) -> Result<Vec<Found>, NodeError> {
        self.blocking(Repository::list).await
    }

    /// The folder or the bucket's URL.
    #[must_use]
    pub fn location(&self) -> String {
        self.repository.to_string()
    }

    /// The time of the last snapshot, and the failures.
    #[must_use]
    pub fn stats(&self) -> SnapshotStats {
        *self.stats.lock()
    }

    /// Stops the schedule. A snapshot that is still reading rows fails when the datastore closes.
    pub(crate) fn stop(&self) {
        if let Some(task) = self.task.get() {
            task.abort();
        }
    }

    /// What an operator should know about the snapshots that are there, and those that are not.
    pub(crate) fn troubles(&self) -> Vec<Trouble> {
        let stats = self.stats();
        let failed = (stats.last_failure_ms > stats.last_success_ms).then(|| Trouble {
            what: format!("its last snapshot failed {} ago", ago(stats.last_failure_ms)),
            next: "run `numax snapshot create` to try again and see the error".to_owned(),
        });
        let Some(open) = self.datastore.opened() else { return failed.into_iter().collect() };
        let inventory = self.inventory.lock();
        let lost = inventory.lost().map(|place| Trouble {
            what: format!("its newest snapshot, {place}, is missing or incomplete"),
            next: "find out what deletes the files, and run `numax snapshot create`".to_owned(),
        });
        let is_scheduled = self.config.snapshot_interval.value.is_some();
        let kept = is_scheduled.then(|| inventory.last_copy(self.keep(), open.replica.vector())).flatten();
        let kept = kept.map(|snapshot| Trouble {
            what: format!(
                "its snapshot {} has writes that this node lacks, so it is not pruned",
                snapshot.place()
            ),
            next: "let the node catch up, or restore that snapshot; delete it if those writes are not wanted"
                .to_owned(),
        });
        failed.into_iter().chain(lost).chain(kept).chain(self.schedule_failure.lock().clone()).collect()
    }

    /// Checks the snapshots now, for an operator who asks. It gives up on a slow location, and while a snapshot is being written.
    pub(crate) async fn refresh(self: &Arc<Self>) {
        let is_due = self.checked.lock().is_none_or(|at| at.elapsed() >= REFRESH_INTERVAL);
        if is_due && self.datastore.opened().is_some() && self.writing.try_lock().is_ok() {
            *self.checked.lock() = Some(Instant::now());
            let this = self.clone();
            let check = numax_tasks::spawn_with_result(async move { this.maintain(None).await });
            let _ = tokio::time::timeout(REFRESH_TIMEOUT, check).await;
        }
    }

    fn keep(&self) -> usize {
        self.config.snapshot_keep.value.max(1)
    }

    async fn keep_checking(self: &Arc<Self>, interval: Option<Duration>) {
        self.datastore.wait().await;
        loop {
            // A location that cannot be read is reported by the next snapshot.
            let _ = self.maintain(None).await;
            tokio::time::sleep(
                interval.unwrap_or(CHECK_INTERVAL).clamp(Duration::from_secs(1), CHECK_INTERVAL),
            )
            .await;
        }
    }

    /// Brings the inventory up to date. With `keep`, it then prunes this node's snapshots, but not those of others in the location.
    async fn maintain(self: &Arc<Self>, keep: Option<usize>) -> Result<(), NodeError> {
        let _writing = self.writing.lock().await;
        let this = self.clone();
        let replica = self.datastore.open().await?.replica.clone();
        self.blocking(move |repository| {
            let mut inventory = this.inventory.lock().clone();
            let mut result = inventory.refresh(repository, replica.node());
            if let (Ok(()), Some(keep)) = (&result, keep) {
                result = inventory.prune(repository, keep, replica.vector(), &this.config.snapshot_scratch());
            }
            if result.is_ok() {
                this.stats.lock().last_success_ms = inventory.newest_ms();
            }
            *this.inventory.lock() = inventory;
            result
        })
        .await
    }

    async fn run_schedule(self: &Arc<Self>, interval: Option<Duration>) {
        let Some(interval) = interval else { return };
        let mut ticks = tokio::time::interval(interval.max(Duration::from_secs(1)));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        // The first tick is immediate.
        ticks.tick().await;
        loop {
            ticks.tick().await;
            // A datastore that was never opened has no new data. One that is catching up would push better snapshots out.
            let is_current = |open: &Open| open.replica.transfer_state().is_none();
            if !self.datastore.opened().is_some_and(is_current)
                || self.is_catching_up.get().is_none_or(|is| is())
            {
                continue;
            }
            let failure = self.create_and_prune().await.err();
            *self.schedule_failure.lock() = failure;
        }
    }

    async fn create_and_prune(self: &Arc<Self>) -> Result<(), Trouble> {
        self.create().await.map_err(|error| {
            tracing::error!("cannot create the scheduled snapshot: {error}");
            Trouble {
                what: format!("its last scheduled snapshot failed: {error}"),
                next: "fix the cause; the node tries again at the next interval".to_owned(),
            }
        })?;
        self.maintain(Some(self.keep())).await.map_err(|error| {
            tracing::warn!("old snapshots cannot be removed: {error}");
            Trouble {
                what: format!("it cannot prune its old snapshots: {error}"),
                next: "fix the cause; until then, old snapshots keep deleted data and take space".to_owned(),
            }
        })
    }

    async fn write(&self, engine: Option<Engine>) -> Result<Snapshot, NodeError> {
        let _writing = self.writing.lock().await;
        let replica = self.datastore.open().await?.replica.clone();
        let config = self.config.clone();
        let creating = self.blocking(move |repository| {
            let options = CreateOptions { engine, ..config.snapshot_options(replica.node())? };
            let snapshot = repository.create(&replica, &options, &quiet)?;
            Ok((snapshot.contents()?, snapshot))
        });
        let (contents, snapshot) = creating.await?;
        self.inventory.lock().add_new(snapshot.clone(), contents);
        Ok(snapshot)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Repository) -> Result<T, SnapshotError> + Send + 'static,
    ) -> Result<T, NodeError> {
        let repository = self.repository.clone();
        Ok(numax_tasks::spawn_blocking(move || work(&repository)).await.map_err(interrupted)??)
    }
}

fn interrupted(error: tokio::task::JoinError) -> NodeError {
    NodeError::Internal(format!("the snapshot task was interrupted: {error}"))
}
