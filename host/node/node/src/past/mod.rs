//! Reads the node's past for the API: the changes of a key, and keys and values at a time.

mod changes;
mod pages;
mod reads;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_history::{Base, CheckpointTime, HistoryError, NodeSnapshots, Source, Timeline};
use numax_replica::Replica;
use tokio::sync::Semaphore;

use crate::Node;

/// Reads that run at once. Each takes a core and may copy a snapshot, and the read-only token can start them.
const MAX_READS: usize = 2;

/// What reads of the past share.
pub(crate) struct PastState {
    checkpoint: Arc<CheckpointTime>,
    reads: Arc<Semaphore>,
    listings: Arc<pages::Listings>,
}

impl Default for PastState {
    fn default() -> Self {
        Self {
            checkpoint: Arc::default(),
            reads: Arc::new(Semaphore::new(MAX_READS)),
            listings: Arc::default(),
        }
    }
}

/// The past of a node.
#[derive(Clone)]
pub(crate) struct NodePast(Node);

impl Node {
    pub(crate) fn past(&self) -> NodePast {
        NodePast(self.clone())
    }
}

impl NodePast {
    /// The log, the checkpoint, the archive and the snapshots, as of now. The datastore must be open. Blocks.
    pub(crate) fn timeline(&self) -> Result<Timeline, Problem> {
        let replica = self.replica()?;
        let scratch = self.0.settings().borrow().snapshot_scratch();
        let timeline =
            Timeline::of(replica, &scratch).map_err(problem)?.remembering(self.0.past.checkpoint.clone());
        Ok(timeline.with(Box::new(InArchive(self.0.clone()))).with(Box::new(InSnapshots(self.clone()))))
    }

    fn replica(&self) -> Result<&Replica, Problem> {
        self.0
            .opened_replica()
            .ok_or_else(|| Problem::unavailable("the datastore is not open yet; try again"))
    }

    /// Runs a read on a blocking thread. Dropping the future cancels it.
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Timeline) -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        let permit = self.0.past.reads.clone().acquire_owned().await.map_err(unavailable)?;
        let cancel = CancelOnDrop::default();
        let past = self.clone();
        let cancelled = cancel.0.clone();
        let work = numax_tasks::spawn_blocking(move || {
            let _permit = permit;
            read(&past.timeline()?.cancelled_by(cancelled))
        });
        work.await.map_err(unavailable)?
    }
}

#[derive(Default)]
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The node's archive, which is opened only if the datastore cannot answer.
struct InArchive(Node);

impl Source for InArchive {
    fn bases(&self) -> Result<Vec<Box<dyn Base>>, HistoryError> {
        let archive = self.0.archiver().archive().map_err(|error| HistoryError::Source(error.to_string()))?;
        archive.map_or(Ok(Vec::new()), |archive| archive.bases())
    }
}

/// The node's ordinary snapshots, which are listed last.
struct InSnapshots(NodePast);

impl Source for InSnapshots {
    fn bases(&self) -> Result<Vec<Box<dyn Base>>, HistoryError> {
        let node = self.0.replica().map_err(|problem| HistoryError::Source(problem.detail))?.node();
        let config = self.0.0.settings().borrow().clone();
        let repository = config.snapshots().map_err(|error| HistoryError::Source(error.to_string()))?;
        NodeSnapshots { repository, node }.bases()
    }
}

pub(crate) fn problem(error: HistoryError) -> Problem {
    match error {
        HistoryError::Future { .. } => Problem::usage(error.to_string()),
        HistoryError::BeforeHistory { .. }
        | HistoryError::NoHistory
        | HistoryError::Gap { .. }
        | HistoryError::ClockAhead { .. } => Problem::conflict(error.to_string()),
        HistoryError::Cancelled | HistoryError::Source(_) | HistoryError::Storage(_) => unavailable(error),
    }
}

/// The node-local store has no timestamps, so it has no past.
fn refuse_local(family: Option<&str>) -> Result<(), Problem> {
    match family {
        Some(numax_store_tools::look::LOCAL) => {
            Err(Problem::usage("the family local has no history; choose a replicated family"))
        }
        _ => Ok(()),
    }
}
