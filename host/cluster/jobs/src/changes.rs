//! What applied batches mean for the scheduler.

use numax_crdt::{Kind, OpKind, Range, VersionVector};
use numax_replica::{Applied, WriterId};

use crate::names::{JOBS, JobName, PAUSED, QueueName, below};
use crate::rows::JOB_FIELD;

/// The writer id of the drafts of [`Work`](crate::Work). The operator and expiry's cleaner have the two above it.
pub const WRITER: WriterId = WriterId::MAX - 2;

/// The jobs and pauses that some batches have changed.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// Each job with whether a guest on this node has enqueued it.
    pub(crate) jobs: Vec<(JobName, bool)>,
    pub(crate) pauses: Vec<QueueName>,
    /// The batches that have enqueued jobs. A notice comes only when its batch is durable.
    pub(crate) durable: VersionVector,
    pub(crate) needs_scan: bool,
}

impl Changes {
    /// Adds the notice of a batch or a state transfer.
    pub fn note(&mut self, applied: &Applied) {
        let is_own_work = !applied.remote && applied.writer == Some(WRITER);
        for change in &applied.changes {
            let key = change.key.as_bytes();
            if let Some(name) = JobName::stored_in(change.kind, key) {
                let is_enqueued = change.entries.iter().any(|field| field == JOB_FIELD)
                    && change.ops.iter().any(|op| op != OpKind::Remove);
                if let Some(batch) = applied.dot.filter(|_| is_enqueued) {
                    self.durable.set_max(batch.origin, batch.seq);
                }
                // The scheduler knows what its own work has written.
                if !is_own_work {
                    self.jobs.push((name, is_enqueued && !applied.remote));
                }
            } else {
                self.pauses.extend(QueueName::paused_by(change.kind, key));
            }
        }
        self.needs_scan |= applied.missed.iter().any(|(kind, keys)| match kind {
            Kind::Map => overlaps(keys, JOBS),
            Kind::Register => overlaps(keys, PAUSED),
            _ => false,
        });
    }

    /// Notes that notices were lost, or that rows have changed without one.
    pub fn note_gap(&mut self) {
        self.needs_scan = true;
    }

    /// Whether a guest on this node has enqueued a job.
    #[must_use]
    pub fn has_own_job(&self) -> bool {
        self.jobs.iter().any(|(_, is_own)| *is_own)
    }

    /// Whether none of it concerns jobs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty() && self.pauses.is_empty() && self.durable.is_empty() && !self.needs_scan
    }
}

fn overlaps(keys: &Range, prefix: &'static str) -> bool {
    let ours = below(prefix);
    ours.to.is_none_or(|end| keys.from < end) && keys.to.as_ref().is_none_or(|end| ours.from < end)
}
