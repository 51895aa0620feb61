//! Trims the log by age, so that deleted values leave the datastore. docs/design/compaction.md gives the rules.
//!
//! The node regularly starts a new segment, and counts how long ago that was. It counts on a monotonic clock, so a wall clock that
//! jumps trims nothing. The ages are kept in a file, so a restart does not reset them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_config::NodeConfig;
use numax_replica::Replica;
use numax_store::state_file;
use serde::{Deserialize, Serialize};
use tokio::task::AbortHandle;

use crate::backups::archiver::Archiver;
use crate::datastore::Datastore;

const FILE: &str = "log-age.json";

/// A segment stays open for at most this fraction of the maximum age. A record outlives that age by as much.
const SEGMENTS_PER_AGE: u32 = 8;

/// The bounds of the time between two steps. A restart loses the time since the last step.
const MIN_STEP: Duration = Duration::from_millis(100);
const MAX_STEP: Duration = Duration::from_secs(30);

/// The task that trims the log. Dropping this stops it.
pub(crate) struct LogAgeTask(AbortHandle);

impl LogAgeTask {
    /// Returns `None` if the log has no maximum age.
    pub(crate) fn start(
        config: &NodeConfig,
        datastore: Arc<Datastore>,
        archiver: &Arc<Archiver>,
    ) -> Option<Arc<Self>> {
        let max_age = config.op_log_max_age.value.or(config.history.value).filter(|age| !age.is_zero())?;
        let has_archive = config.history.value.is_some_and(|period| !period.is_zero());
        let archiver = has_archive.then(|| archiver.clone());
        let task = numax_tasks::spawn(async move {
            datastore.wait().await;
            let Some(open) = datastore.opened() else { return };
            let mut trimmer = Trimmer::new(open.replica.clone(), archiver, max_age);
            while let Ok(stepped) = numax_tasks::spawn_blocking(move || trimmer.step()).await {
                trimmer = stepped;
                tokio::time::sleep((max_age / SEGMENTS_PER_AGE / 4).clamp(MIN_STEP, MAX_STEP)).await;
            }
        });
        Some(Arc::new(Self(task.abort_handle())))
    }

    pub(crate) fn stop(&self) {
        self.0.abort();
    }
}

impl Drop for LogAgeTask {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The content of the file, oldest mark first.
#[derive(Default, Serialize, Deserialize)]
struct Ages {
    marks: Vec<Mark>,
}

/// The start of a segment. All records before it are at least this old.
#[derive(Serialize, Deserialize)]
struct Mark {
    position: u64,
    age_ms: u64,
}

impl Mark {
    fn age(&self) -> Duration {
        Duration::from_millis(self.age_ms)
    }
}

struct Trimmer {
    replica: Replica,
    archiver: Option<Arc<Archiver>>,
    max_age: Duration,
    /// Absent until the first step has read the file.
    ages: Option<Ages>,
    last_step: Instant,
    is_failing: bool,
}

impl Trimmer {
    fn new(replica: Replica, archiver: Option<Arc<Archiver>>, max_age: Duration) -> Self {
        Self { replica, archiver, max_age, ages: None, last_step: Instant::now(), is_failing: false }
    }

    /// Blocks.
    fn step(mut self) -> Self {
        let mut ages = self.ages.take().unwrap_or_else(|| self.load());
        let result = self.advance(&mut ages);
        if let Err(error) = &result
            && !self.is_failing
        {
            tracing::warn!("deleted values may stay in the log beyond its maximum age: {error}");
        }
        Self { ages: Some(ages), is_failing: result.is_err(), ..self }
    }

    fn load(&self) -> Ages {
        let stored = state_file::read(&self.replica.dir().join(FILE));
        let stored =
            stored.inspect_err(|error| tracing::warn!("{error}; the age of the log starts again at zero"));
        stored.ok().flatten().unwrap_or_default()
    }

    fn advance(&mut self, ages: &mut Ages) -> Result<(), Box<dyn std::error::Error>> {
        let elapsed = std::mem::replace(&mut self.last_step, Instant::now()).elapsed();
        let marks = &mut ages.marks;
        let boundaries = self.replica.log_boundaries();
        let had_marks = !marks.is_empty();
        // The other marks were trimmed, or belong to the log from before a restore.
        marks.retain(|mark| boundaries.contains(&mark.position));
        for mark in marks.iter_mut() {
            mark.age_ms = mark.age_ms.saturating_add(u64::try_from(elapsed.as_millis()).unwrap_or(0));
        }
        if let Some(expired) = marks.iter().rfind(|mark| mark.age() >= self.max_age)
            && self.is_archived()
        {
            self.replica.expire_log(expired.position);
        }
        if marks.last().is_none_or(|last| last.age() >= self.max_age / SEGMENTS_PER_AGE) {
            self.replica.seal_log()?;
            let newest = self.replica.log_boundaries().pop();
            let newest = newest.filter(|position| marks.last().is_none_or(|last| last.position < *position));
            marks.extend(newest.map(|position| Mark { position, age_ms: 0 }));
        }
        if (had_marks || !marks.is_empty()) && !self.replica.is_closed() {
            state_file::write(&self.replica.dir().join(FILE), ages)?;
        }
        Ok(())
    }

    /// Whether the archiver's hold protects all that it has not copied. It does not while the archive waits for a snapshot.
    fn is_archived(&self) -> bool {
        self.archiver.as_ref().map(|archiver| archiver.facts()).is_none_or(|history| {
            history.archived_ms.is_some() && history.gaps.iter().all(|gap| gap.to_ms.is_some())
        })
    }
}
