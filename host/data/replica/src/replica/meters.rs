//! What a replica counts for metrics. Reading it never waits for the committer.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use numax_crdt::{BatchHeader, Ingested, Kind};
use numax_metrics::{Counter, Histogram};

use crate::applied::Applied;

/// Counts and durations since the datastore was opened.
#[derive(Debug, Default)]
pub struct Meters {
    /// Batches written on this node.
    pub local: AppliedMeters,
    /// Batches applied from peers.
    pub remote: AppliedMeters,
    /// Batches from peers that were known already.
    pub duplicates: Counter,
    /// Batches from peers that had to wait for earlier ones.
    pub pending: Counter,
    /// Batches from peers that were not accepted.
    pub rejected: Counter,
    /// From submitting a local batch until it is in the log.
    pub commit: Histogram,
    /// One sync of the log.
    pub log_sync: Histogram,
    /// From the arrival of a peer's batch until it is visible.
    pub apply: Histogram,
    /// From the commit on another node until the batch is applied here, by the two nodes' clocks.
    pub replication_delay: Histogram,
    log_bytes: AtomicU64,
}

/// Applied batches of one source.
#[derive(Debug, Default)]
pub struct AppliedMeters {
    /// Number of batches.
    pub batches: Counter,
    /// Number of values that they changed, in the order of [`Kind::ALL`] and then [`Kind::EXTENDED`].
    pub changes: [Counter; Kind::ALL.len() + Kind::EXTENDED.len()],
}

impl Meters {
    /// Size of the log.
    pub fn log_bytes(&self) -> u64 {
        self.log_bytes.load(Relaxed)
    }

    pub(super) fn set_log_bytes(&self, bytes: u64) {
        self.log_bytes.store(bytes, Relaxed);
    }

    pub(super) fn count_applied(&self, applied: &[Arc<Applied>], unix_ms: u64) {
        for batch in applied.iter().filter(|batch| batch.dot.is_some()) {
            let source = if batch.remote { &self.remote } else { &self.local };
            source.batches.add(1);
            for run in batch.changes.chunk_by(|a, b| a.kind == b.kind) {
                if let Some(index) =
                    Kind::ALL.iter().chain(&Kind::EXTENDED).position(|kind| *kind == run[0].kind)
                {
                    source.changes[index].add(run.len() as u64);
                }
            }
            if batch.remote
                && let Ok(header) = BatchHeader::peek(&batch.bytes)
            {
                self.replication_delay.record(Duration::from_millis(unix_ms.saturating_sub(header.hlc.ms())));
            }
        }
    }

    pub(super) fn count_ingested(&self, ingested: &Ingested, took: Duration) {
        self.apply.record_many(took, ingested.applied as u64);
        self.duplicates.add(ingested.duplicates as u64);
        self.pending.add(ingested.pending as u64);
        self.rejected.add(ingested.rejected as u64);
    }
}
