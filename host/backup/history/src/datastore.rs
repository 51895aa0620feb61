//! The history that a datastore has by itself: its log, its checkpoint, and its empty start.

use parking_lot::Mutex;
use std::{path::Path, sync::Arc, time::UNIX_EPOCH};

use numax_crdt::batch::Skimmer;
use numax_replica::{
    Replica,
    at_rest::{Recorded, StateView},
};
use numax_store::{Generations, KvRead, mem::MemBackend};

use crate::{Base, HistoryError, Progress};

/// Remembers the time of a datastore's checkpoint, because opening a checkpoint can take seconds.
#[derive(Debug, Default)]
pub struct CheckpointTime {
    /// When the checkpoint was made, and its time as a base.
    known: Mutex<Option<(u64, u64)>>,
}

impl CheckpointTime {
    /// The earliest time that the datastore can show without an archive or a snapshot. Blocks.
    ///
    /// # Errors
    /// When the log or the checkpoint cannot be read.
    pub fn local_start_ms(&self, replica: &Replica) -> Result<Option<u64>, HistoryError> {
        let datastore = Datastore::of(replica)?;
        let base = match datastore.empty_start() {
            None => datastore.checkpoint(self)?,
            start => start,
        };
        Ok(base.map(|base| base.time_ms()))
    }
}

/// What an open datastore had recorded at one moment.
pub(crate) struct Datastore {
    pub recorded: Recorded,
    /// The time just before the first batch of the log, or of the datastore's creation if that is earlier and the log is whole.
    pub log_start_ms: u64,
}

impl Datastore {
    pub(crate) fn of(replica: &Replica) -> Result<Self, HistoryError> {
        let recorded = replica.recorded()?;
        let mut first_ms = None;
        for segment in &recorded.segments {
            segment.batches(|_, batch| {
                first_ms = Some(Skimmer::default().read(batch)?.0.hlc.ms().saturating_sub(1));
                Ok::<_, HistoryError>(false)
            })?;
            if first_ms.is_some() {
                break;
            }
        }
        let created_ms = created_ms(replica.dir()).filter(|_| is_whole(&recorded));
        let log_start_ms = first_ms.into_iter().chain(created_ms).min().unwrap_or_else(|| replica.now_ms());
        Ok(Self { recorded, log_start_ms })
    }

    /// The empty state, if the log was never trimmed.
    pub(crate) fn empty_start(&self) -> Option<Box<dyn Base>> {
        is_whole(&self.recorded).then(|| Box::new(EmptyStart(self.log_start_ms)) as Box<dyn Base>)
    }

    /// The checkpoint, if the log continues from it.
    pub(crate) fn checkpoint(&self, cache: &CheckpointTime) -> Result<Option<Box<dyn Base>>, HistoryError> {
        let generations = self.recorded.generations.clone();
        let Some(saved_ms) = generations.saved_ms() else { return Ok(None) };
        let mut known = cache.known.lock();
        if let Some((_, time_ms)) = known.filter(|(made_ms, _)| *made_ms == saved_ms) {
            return Ok(Some(Box::new(Checkpoint { generations, time_ms })));
        }
        let Some(rows) = generations.saved()? else { return Ok(None) };
        let view = StateView::new(rows)?;
        if !self
            .recorded
            .segments
            .first()
            .is_some_and(|first| view.vector().covers_vector(first.vector_before()))
        {
            return Ok(None);
        }
        // The clock in the rows has not seen the batches of a state transfer. In restored rows, with which the log
        // starts, it stopped before the restore, and the node had other rows in between.
        let starts_log =
            self.recorded.segments.first().is_some_and(|first| first.vector_before() == view.vector());
        let time_ms = view.clock().ms().max(if view.has_unlogged() || starts_log { saved_ms } else { 0 });
        *known = Some((saved_ms, time_ms));
        Ok(Some(Box::new(Checkpoint { generations, time_ms })))
    }
}

fn is_whole(recorded: &Recorded) -> bool {
    recorded.segments.first().is_some_and(|first| first.vector_before().is_empty())
}

/// The lock file is created with the datastore, and never written.
fn created_ms(dir: &Path) -> Option<u64> {
    let created = dir.join("lock").metadata().ok()?.modified().ok()?;
    u64::try_from(created.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
}

struct EmptyStart(u64);

impl Base for EmptyStart {
    fn time_ms(&self) -> u64 {
        self.0
    }

    fn open(&self, _: &Path, _: Progress<'_>) -> Result<Arc<dyn KvRead>, HistoryError> {
        Ok(Arc::new(MemBackend::new()))
    }
}

struct Checkpoint {
    generations: Arc<dyn Generations>,
    time_ms: u64,
}

impl Base for Checkpoint {
    fn time_ms(&self) -> u64 {
        self.time_ms
    }

    /// It may be a newer checkpoint by now. The reader compares the clock in the rows with its time.
    fn open(&self, _: &Path, _: Progress<'_>) -> Result<Arc<dyn KvRead>, HistoryError> {
        let removed = || HistoryError::Storage("the node is replacing its checkpoint; try again".to_owned());
        self.generations.saved()?.ok_or_else(removed)
    }
}
