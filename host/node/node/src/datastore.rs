//! The datastore, opened when it is first needed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use numax_api_types::Trouble;
use numax_config::{self as config, NodeConfig};
use numax_crdt::NodeId;
use numax_net::ClusterName;
use numax_os::files::Space;
use numax_replica::{
    CoreConfig, Durability, Health, OpenError, Replica, ReplicaConfig, Trouble as StorageTrouble,
};
use numax_runtime::Deterministic;
use numax_store::Engine;
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell};

use crate::NodeError;

/// How often the health of the log is checked. Waiting for a change of it would wake a task at every commit.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// A datastore that may not be open yet.
#[derive(Debug)]
pub(crate) struct Datastore {
    path: PathBuf,
    /// The key that a new datastore adopts.
    tls_key: Option<PathBuf>,
    cluster: Option<ClusterName>,
    /// None when nobody said which: then the datastore's own.
    engine: Option<Engine>,
    durability: Durability,
    cache_rows: usize,
    op_log_budget: u64,
    /// What stands for the machine and the node's key in a run that repeats.
    deterministic: Option<Arc<Deterministic>>,
    open: OnceCell<Open>,
    /// Told when it is.
    opened: Notify,
    /// What the log says of it already.
    said: Mutex<String>,
}

/// An open datastore.
#[derive(Debug, Clone)]
pub(crate) struct Open {
    pub replica: Replica,
    pub node: NodeId,
    /// Bytes of log that it keeps.
    pub log_budget: u64,
}

impl Datastore {
    pub(crate) fn new(config: &NodeConfig, deterministic: Option<Arc<Deterministic>>) -> Arc<Self> {
        Arc::new(Self {
            path: config.datastore.value.clone(),
            tls_key: config.tls_key.value.clone(),
            cluster: config.cluster.value.clone(),
            engine: config.engine.value.map(|engine| match engine {
                config::Engine::Sled => Engine::Sled,
                config::Engine::Redb => Engine::Redb,
                config::Engine::Fjall => Engine::Fjall,
            }),
            durability: match config.durability.value {
                config::Durability::Fsync => Durability::Fsync,
                config::Durability::Interval => Durability::Interval(config.interval.value),
                config::Durability::None => Durability::None,
            },
            cache_rows: config.cache_rows.value,
            op_log_budget: config.op_log_budget.value.0,
            deterministic,
            open: OnceCell::new(),
            opened: Notify::new(),
            said: Mutex::default(),
        })
    }

    pub(crate) fn path(&self) -> &PathBuf {
        &self.path
    }

    /// Opens it, or gives what is open. A failure is not remembered: the next call tries again.
    pub(crate) async fn open(self: &Arc<Self>) -> Result<&Open, NodeError> {
        if let Some(open) = self.open.get() {
            return Ok(open);
        }
        // In a task: a caller that gives up would leave a thread with the folder's lock, and the next one locked out.
        let this = self.clone();
        let opening = numax_tasks::spawn_with_result(async move {
            this.open.get_or_try_init(|| this.open_now()).await.map(|_| this.opened.notify_waiters())
        });
        let lost = || NodeError::Internal("the task that opens the datastore failed".to_owned());
        opening.await.map_err(|_| lost())??;
        self.open.get().ok_or_else(lost)
    }

    /// Waits until somebody has opened it.
    pub(crate) async fn wait(&self) {
        let opened = self.opened.notified();
        if self.open.get().is_none() {
            opened.await;
        }
    }

    /// The same for a module, which learns only that there is none: the reasons are the operator's, who gets each of
    /// them once.
    pub(crate) async fn open_for_module(self: &Arc<Self>) -> Result<&Open, String> {
        self.open().await.map_err(|error| {
            let text = error.to_string();
            let mut said = self.said.lock();
            if *said != text {
                tracing::error!("modules have no datastore: {text}");
                *said = text;
            }
            "the node's datastore cannot be opened; its log says why".to_owned()
        })
    }

    /// Waits until the log has failed and the disk has room. A restart on a full disk could fail again, and would end the reads
    /// that still work.
    pub(crate) async fn needs_restart(&self) {
        self.wait().await;
        let has_failed = |open: &Open| {
            open.replica.health() != Health::Ok && open.replica.trouble() != Some(StorageTrouble::DiskFull)
        };
        while !self.opened().is_some_and(has_failed) {
            tokio::time::sleep(HEALTH_INTERVAL).await;
        }
    }

    /// What is open, if anything.
    pub(crate) fn opened(&self) -> Option<&Open> {
        self.open.get()
    }

    /// The problem of a log that has failed, which makes the datastore read-only.
    pub(crate) fn log_trouble(&self) -> Option<Trouble> {
        let Health::ReadOnly(reason) = self.opened()?.replica.health() else { return None };
        Some(Trouble {
            what: format!("it refuses writes: {reason}"),
            next: "fix the cause, and restart the node".to_owned(),
        })
    }

    /// The problem of the disk or of the storage engine.
    pub(crate) fn storage_trouble(&self) -> Option<Trouble> {
        let (what, next) = match self.opened()?.replica.trouble()? {
            StorageTrouble::DiskFull => (
                "its disk is nearly full, so it refuses writes",
                "free some space; the node then accepts writes again",
            ),
            StorageTrouble::RowsDamaged => (
                "rows are damaged, and it is fetching them from peers",
                "if this persists, restart the node to rebuild them from its log",
            ),
            StorageTrouble::EngineFails | StorageTrouble::EngineBlocksWrites => (
                "it cannot write rows to its storage engine",
                "its log says why; if this persists, restart the node",
            ),
        };
        Some(Trouble { what: what.to_owned(), next: next.to_owned() })
    }

    async fn open_now(&self) -> Result<Open, NodeError> {
        let path = self.path.clone();
        let cluster = self.cluster.clone();
        let engine = self.engine;
        let durability = self.durability;
        let cache_rows = self.cache_rows;
        let op_log_budget = self.op_log_budget;
        let tls_key = self.tls_key.clone();
        let deterministic = self.deterministic.clone();
        let opening = numax_tasks::spawn_blocking(move || {
            let node = match &deterministic {
                None => crate::identity::node_key(&path, tls_key.as_deref())?.id(),
                Some(world) => world.node_id(),
            };
            // Another name is refused at once. A first one is written only by who has got the datastore.
            let mut cluster = cluster.filter(|_| deterministic.is_none());
            if cluster.is_some() && ClusterName::of(&path)?.is_some() {
                cluster.take().map(|name| name.keep_in(&path)).transpose()?;
            }
            let was_used = matches!(numax_replica::engine_of(&path), Ok(Some(_)));
            let failed = |source: OpenError| NodeError::Datastore { path: path.clone(), source };
            let engine = match engine {
                Some(engine) => engine,
                None => numax_replica::engine_of(&path).map_err(failed)?.unwrap_or_default(),
            };
            let disk = Space::of(&path).map_or(u64::MAX, |disk| disk.total);
            warn_of_faults(engine, disk, &path);
            // A log that has filled its disk leaves no room for the checkpoint without which it cannot be trimmed.
            let op_log_budget = op_log_budget.min(disk / 8);
            // The log goes in segments, so a budget holds some of them.
            let segment_bytes = (op_log_budget / 8).clamp(64 << 10, 64 << 20);
            let core = CoreConfig::new(node).resized(numax_os::memory::for_storage);
            let random = deterministic.as_ref().map_or(core.random.clone(), Deterministic::random);
            // Else the limit in bytes would undo a larger number of rows.
            let cache_bytes = if cache_rows > core.cache_rows {
                cache_rows.saturating_mul(1 << 10)
            } else {
                core.cache_bytes
            };
            let config = ReplicaConfig {
                engine,
                core: CoreConfig {
                    durability,
                    cache_rows,
                    cache_bytes,
                    op_log_budget,
                    segment_bytes,
                    random,
                    ..core
                },
                given: deterministic.as_ref().map(Deterministic::given),
                ..ReplicaConfig::new(&path, node)
            };
            let replica = Replica::open(config).map_err(failed)?;
            crate::backups::after_restore::clean_up(&path, &replica)?;
            if let Some(name) = cluster {
                name.keep_in(&path)?;
                if was_used {
                    tracing::warn!(
                        "{} was used without a cluster name; its data now replicates to all nodes of {name}",
                        path.display()
                    );
                }
            }
            Ok(Open { replica, node, log_budget: op_log_budget })
        });
        match opening.await {
            Ok(opened) => opened,
            Err(error) => {
                Err(NodeError::Internal(format!("the task that opens the datastore failed: {error}")))
            }
        }
    }
}

/// Logs the known faults of an engine on a disk of `disk` bytes.
fn warn_of_faults(engine: Engine, disk: u64, path: &std::path::Path) {
    match engine {
        Engine::Sled => tracing::warn!("{}: {}", path.display(), numax_store_tools::migrate::SLED_WARNING),
        Engine::Fjall if disk < 512 << 20 => tracing::warn!(
            "fjall takes up to 130 MB that no quota counts, so one module can fill the whole disk of {}; \
             to prevent that, run `numax migrate --to redb`",
            path.display()
        ),
        Engine::Fjall | Engine::Redb => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn it_is_opened_even_if_who_asked_gives_up() {
        let folder = tempfile::tempdir().unwrap();
        let mut config = config::load(&config::Inputs::default()).unwrap();
        config.datastore.value = folder.path().join("data");
        let datastore = Datastore::new(&config, None);
        tokio::select! {
            biased;
            _ = datastore.open() => {}
            () = std::future::ready(()) => {}
        }
        tokio::time::timeout(Duration::from_secs(120), datastore.wait()).await.unwrap();
        datastore.open().await.unwrap().replica.shutdown().await.unwrap();
    }
}
