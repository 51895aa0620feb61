//! The node's log archive, and how far back the node can read.

mod local_start;
mod worker;

use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use numax_api_types::{HistoryFacts, HistoryGap, Trouble};
use numax_config::NodeConfig;
use numax_crdt::NodeId;
use numax_crdt::names::time;
use numax_history::archive::{Archive, ArchiveError, LastCopy, Schedule, Writer, WriterOptions};
use numax_peer_reports::Inspector;
use numax_snapshots::{Repository, SnapshotError};
use tokio::sync::watch;

use crate::backups::facts::gather;
use crate::datastore::Datastore;
use crate::identity::cluster_id::cluster_of;
use local_start::LocalStart;
use worker::Worker;

/// Copies a node's log to its snapshot folder or bucket, if `history` is set.
pub struct Archiver {
    datastore: Arc<Datastore>,
    /// Absent if `history` is not set.
    settings: Option<Settings>,
    /// Present once the datastore is open.
    running: OnceLock<Running>,
    local_start: Arc<LocalStart>,
    /// Knows who is retired. Present once the node's cluster has started.
    cluster: Arc<OnceLock<Weak<Inspector>>>,
    /// The task that waits for the datastore.
    waiting: OnceLock<tokio::task::AbortHandle>,
}

struct Settings {
    location: Repository,
    period: Duration,
    config: NodeConfig,
}

struct Running {
    worker: Arc<Worker>,
    /// Its sender is dropped when the worker has ended.
    ended: watch::Receiver<()>,
}

impl Archiver {
    /// Starts archiving as soon as the datastore is open. Needs a tokio runtime.
    ///
    /// # Errors
    /// The snapshot location is invalid. An unreachable one is reported by `status`.
    pub(crate) fn start(config: &NodeConfig, datastore: Arc<Datastore>) -> Result<Arc<Self>, SnapshotError> {
        let settings = match config.history.value.filter(|period| !period.is_zero()) {
            Some(period) => Some(Settings { location: config.snapshots()?, period, config: config.clone() }),
            None => None,
        };
        let this = Self::new(datastore.clone(), settings);
        let weak = Arc::downgrade(&this);
        let waiting = numax_tasks::spawn(async move {
            datastore.wait().await;
            if let Some(this) = weak.upgrade() {
                this.running();
                this.refresh().await;
            }
        });
        let _ = this.waiting.set(waiting.abort_handle());
        Ok(this)
    }

    /// An archiver that writes nothing, for a deterministic run.
    pub(crate) fn off(datastore: Arc<Datastore>) -> Arc<Self> {
        Self::new(datastore, None)
    }

    fn new(datastore: Arc<Datastore>, settings: Option<Settings>) -> Arc<Self> {
        let (running, local_start, cluster, waiting) = Default::default();
        Arc::new(Self { datastore, settings, running, local_start, cluster, waiting })
    }

    /// Makes the archiver prune the archives of the nodes that are retired from this cluster.
    pub(crate) fn follow_retirements(&self, cluster: &Arc<Inspector>) {
        let _ = self.cluster.set(Arc::downgrade(cluster));
    }

    /// Opens this node's archive. Returns none if `history` is not set, or nothing is archived yet. Blocks.
    ///
    /// # Errors
    /// The location cannot be read, or the archive's index is damaged.
    pub fn archive(&self) -> Result<Option<Archive>, ArchiveError> {
        match (&self.settings, self.datastore.opened()) {
            (Some(settings), Some(open)) => Archive::open(&settings.location, open.node),
            _ => Ok(None),
        }
    }

    /// Starts the worker if `history` is set and the datastore is open.
    fn running(&self) -> Option<&Running> {
        let settings = self.settings.as_ref()?;
        let replica = &self.datastore.opened()?.replica;
        Some(self.running.get_or_init(|| {
            let began = Instant::now();
            let config = settings.config.clone();
            let node = replica.node();
            let cluster = self.cluster.clone();
            let options = WriterOptions {
                schedule: Schedule::new(settings.period),
                cluster: cluster_of(&config),
                facts: Arc::new(move || gather(&config, node)),
                is_retired: Arc::new(move |other: NodeId| {
                    let cluster = cluster.get().and_then(Weak::upgrade);
                    cluster.is_some_and(|it| it.is_retired(other) && (other != node || it.is_retiring()))
                }),
                uptime: Arc::new(move || began.elapsed()),
            };
            let writer = Writer::new(replica.clone(), &settings.location, options);
            let worker = Worker::new(writer, replica.clone(), settings.period);
            let (alive, ended) = watch::channel(());
            let on_thread = worker.clone();
            // Not a blocking task: the runtime would wait for a bucket that does not respond before the process could exit.
            let started = std::thread::Builder::new().name("numax-archive".to_owned()).spawn(move || {
                on_thread.run();
                drop(alive);
            });
            if let Err(error) = started {
                worker.fail(&error);
            }
            Running { worker, ended }
        }))
    }

    /// Brings [`facts`](Self::facts) up to date.
    pub(crate) async fn refresh(&self) {
        if let Some(open) = self.datastore.opened() {
            self.local_start.refresh(&open.replica).await;
        }
    }

    /// How far back the node can read, from memory.
    pub(crate) fn facts(&self) -> HistoryFacts {
        let local_ms = self.datastore.opened().and_then(|open| self.local_start.get(&open.replica));
        let worker = self.running.get().map(|running| &running.worker);
        let periods = worker.map(|worker| worker.writer.periods()).unwrap_or_default();
        let mut gaps = Vec::from_iter(
            periods
                .iter()
                .zip(periods.iter().skip(1))
                .map(|(before, after)| HistoryGap { from_ms: before.to_ms, to_ms: Some(after.from_ms) }),
        );
        let archived_ms = periods.last().map(|last| last.to_ms);
        if worker.is_some_and(|worker| !worker.writer.is_current() || worker.failures().copy.is_some()) {
            gaps.extend(archived_ms.map(|from_ms| HistoryGap { from_ms, to_ms: None }));
        }
        HistoryFacts {
            earliest_ms: periods.iter().map(|period| period.from_ms).chain(local_ms).min(),
            period_ms: self
                .settings
                .as_ref()
                .map(|it| u64::try_from(it.period.as_millis()).unwrap_or(u64::MAX)),
            archived_ms,
            gaps,
            failures: worker.map_or(0, |worker| worker.failures().count),
        }
    }

    /// The steps of the archive that fail now, its missing files, and what it keeps as a last copy.
    pub(crate) fn troubles(&self) -> Vec<Trouble> {
        let Some(running) = self.running.get() else { return Vec::new() };
        let failures = running.worker.failures();
        let steps = [
            (
                failures.copy,
                "copy the log",
                "until then, a lost disk loses the newer history, and trimming the log leaves a gap",
            ),
            (failures.snapshot, "take a snapshot", "until then, the log after a gap cannot be read"),
            (failures.prune, "prune", "until then, the archive keeps old data"),
            (failures.retired, "prune for retired nodes", "until then, their archives keep old data"),
        ];
        let trouble = |(error, step, risk): (Option<String>, &str, &str)| {
            Some(Trouble {
                what: format!("its log archive cannot {step}: {}", error?),
                next: format!("fix the cause; the node keeps retrying; {risk}"),
            })
        };
        let missing = running.worker.writer.missing().map(|place| Trouble {
            what: format!("{place} is missing from its log archive, so some past times cannot be restored"),
            next: "put it back, and stop what deletes it; the node takes a new snapshot if the latest state needs one".to_owned(),
        });
        let kept = running.worker.writer.last_copies().into_iter().map(|LastCopy { node, place, to_ms }| Trouble {
            what: format!(
                "the archive of node {} has writes up to {} that this node lacks, so {place} is not pruned",
                node.short(),
                time(to_ms)
            ),
            next: "let the node catch up, or restore them with `numax snapshot restore --at` and `--from`; delete that folder if they are \
                   not wanted"
                .to_owned(),
        });
        steps.into_iter().filter_map(trouble).chain(missing).chain(kept).collect()
    }

    /// Copies the rest of the log, and waits for that for at most `limit`. Call it after the last write.
    pub(crate) async fn stop(&self, limit: Duration) {
        if let Some(waiting) = self.waiting.get() {
            waiting.abort();
        }
        let Some(Running { worker, ended }) = self.running() else { return };
        worker.stop();
        let _ = tokio::time::timeout(limit, ended.clone().changed()).await;
        if !worker.is_complete() {
            tracing::warn!(
                "the log archive lacks the latest writes; the node archives them at its next start"
            );
        }
    }
}

impl Drop for Archiver {
    fn drop(&mut self) {
        if let Some(waiting) = self.waiting.get() {
            waiting.abort();
        }
        if let Some(running) = self.running.get() {
            running.worker.stop();
        }
    }
}
