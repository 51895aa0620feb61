//! The scheduler's reads and writes. One piece of work is one batch, however many jobs it starts.

mod occurrence;
mod summary;
mod tasks;

use std::collections::BTreeMap;
use std::sync::Arc;

use numax_crdt::{Dot, Kind, NodeId, Range, VersionVector};
use numax_replica::{Draft, DraftError};

use crate::attempt::{Attempt, Outcome};
use crate::calls::is_paused;
use crate::config::{Need, QueueConfig};
use crate::homes::Homes;
use crate::names::{JobId, JobName, PAUSED, QueueName, below};
use crate::rows::{Progress, Rows};
pub(crate) use summary::{Class, Summary};
pub use tasks::{LOST_ATTEMPT, retry_pause_ms};

/// The rows that one step of a scan reads. Most jobs have two. New jobs wait for that step.
const SCAN_PAGE: usize = 2048;

/// How a queue's jobs are run on this node.
#[derive(Clone, Debug)]
pub(crate) struct Rules {
    pub config: Arc<QueueConfig>,
    pub homes: Arc<Homes>,
}

/// What is to be done to one job. Each task reads the job first, and does nothing more if it no longer applies.
#[derive(Clone, Debug)]
pub(crate) enum Task {
    /// Only reads it. `is_fresh` is passed on to the index.
    Read { is_fresh: bool },
    /// Removes the fields of jobs that are gone.
    Tidy,
    /// Commits the next attempt, if the job is due and still has this home.
    Begin(NodeId, Rules),
    /// Stores how an attempt ended. The number is the queue's limit of attempts.
    End(Box<Attempt>, Outcome, u32),
    /// Removes the job, if it is still like this.
    Remove(Summary),
}

/// What a task has added to the batch, or why it has not.
#[derive(Clone, Debug)]
pub(crate) enum Edit {
    None,
    Removed,
    /// The job waits again, or has failed. The last field is its public id.
    Wrote(Summary, Progress, Option<JobId>),
    Began(Summary, Box<Attempt>),
    /// The job may not start until this batch is confirmed.
    Unconfirmed(Need, Dot),
}

/// The result of a task.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    /// The job before the task. `None` also if it cannot be read.
    pub job: Option<Summary>,
    pub has_leftovers: bool,
    /// It counts only if the batch is committed.
    pub edit: Edit,
}

/// Reads and writes that the scheduler wants.
#[derive(Clone, Debug, Default)]
pub struct Work {
    pub(crate) node: NodeId,
    pub(crate) now_ms: u64,
    pub(crate) random: u64,
    pub(crate) has_voters: bool,
    pub(crate) has_jitter: bool,
    pub(crate) confirmed: Arc<BTreeMap<Need, VersionVector>>,
    /// The keys that a scan has yet to read.
    pub(crate) scan: Option<Range>,
    /// Whether to find all paused queues.
    pub(crate) lists_pauses: bool,
    /// The queues whose pause is to be read.
    pub(crate) pauses: Vec<QueueName>,
    /// All reads come before the first write, because a draft shows its own writes.
    pub(crate) tasks: Vec<(JobName, Task)>,
    /// The queues that need their next occurrence.
    pub(crate) schedules: Vec<(QueueName, Rules)>,
}

/// What [`Work::run`] has found and written.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// If a page of a scan was read: the keys after it, unless it was the last.
    pub(crate) scanned: Option<Option<Range>>,
    pub(crate) pauses: BTreeMap<QueueName, bool>,
    pub(crate) jobs: Vec<(JobName, Task, Found)>,
    /// The occurrences that were enqueued, and the jobs that a removed duplicate had hidden.
    pub(crate) added: Vec<JobName>,
    /// The first error. The other tasks went on.
    pub(crate) error: Option<String>,
}

impl Work {
    pub(crate) fn is_empty(&self) -> bool {
        self.scan.is_none() && self.pauses.is_empty() && self.tasks.is_empty() && self.schedules.is_empty()
    }

    /// Does the work in a draft, which the caller then commits. The draft must load rows inline, and have the writer id
    /// [`WRITER`](crate::WRITER).
    pub fn run(mut self, draft: &mut Draft) -> Findings {
        let mut findings = Findings::default();
        draft.as_system(|draft| {
            let unread = self.list(draft, &mut findings);
            let reads =
                findings.ok(unread).into_iter().flatten().map(|name| (name, Task::Read { is_fresh: false }));
            for (name, task) in reads.chain(std::mem::take(&mut self.tasks)) {
                let found = self.run_task(draft, &name, &task, &mut findings);
                let found =
                    findings.ok(found).unwrap_or(Found { job: None, has_leftovers: false, edit: Edit::None });
                findings.jobs.push((name, task, found));
            }
            for (queue, rules) in &self.schedules {
                let added = occurrence::add_next(
                    draft,
                    (queue, rules),
                    (self.node, self.random),
                    self.now_ms,
                    self.now_ms,
                );
                let added = findings.ok(added).flatten();
                findings.added.extend(added);
            }
        });
        findings
    }

    /// Reads the pauses, and the jobs of the scan's next page. Returns those that must be read one by one.
    fn list(&self, draft: &mut Draft, findings: &mut Findings) -> Result<Vec<JobName>, DraftError> {
        for queue in &self.pauses {
            findings.pauses.insert(queue.clone(), is_paused(draft, queue)?);
        }
        let mut rest = self.lists_pauses.then(|| below(PAUSED));
        while let Some(range) = rest {
            let page = draft.keys_with_reserved(Kind::Register, &range, SCAN_PAGE)?;
            let paused = page.items.iter().filter_map(|key| QueueName::paused_by(Kind::Register, key));
            findings.pauses.extend(paused.map(|queue| (queue, true)));
            rest = page.next.map(|last| range.behind(&last));
        }
        let Some(range) = &self.scan else { return Ok(Vec::new()) };
        let page = draft.scan(Kind::Map, range, SCAN_PAGE)?;
        findings.scanned = Some(page.next.map(|last| range.behind(&last)));
        findings.jobs.reserve(page.items.len());
        let mut unread = Vec::new();
        for value in page.items {
            let Some(name) = JobName::stored_in(Kind::Map, value.key.as_bytes()) else { continue };
            let Some(rows) = Rows::scanned(value) else {
                unread.push(name);
                continue;
            };
            let job = rows.stored().as_ref().map(Summary::of);
            let found = Found { job, has_leftovers: rows.leftovers().next().is_some(), edit: Edit::None };
            findings.jobs.push((name, Task::Read { is_fresh: false }, found));
        }
        Ok(unread)
    }
}

impl Findings {
    fn ok<T>(&mut self, result: Result<T, DraftError>) -> Option<T> {
        result.inspect_err(|error| _ = self.error.get_or_insert_with(|| error.to_string())).ok()
    }
}
