//! Decides when the archive takes a snapshot, and which spans it prunes.

use std::time::Duration;

use numax_crdt::VersionVector;
use numax_snapshots::LastCopies;

use super::index::{Index, Span, writes};

/// The most log files after one snapshot: those of a day, at one copy every 30 s. Each costs a reader a request.
const MAX_FILES: u64 = 2880;
/// A snapshot that is dated further ahead than this was taken under a wrong clock.
const MAX_AHEAD_MS: u64 = 60_000;

/// When an archive takes snapshots and prunes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Schedule {
    /// How far back the archive reaches.
    pub period: Duration,
    /// Bytes of log after which a snapshot is taken, unless twice the size of the rows is more. This bounds the log that one
    /// read replays, and keeps the cost of snapshots proportional to the writes.
    pub snapshot_bytes: u64,
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Schedule {
    /// The schedule of a node. A read replays 128 MiB of log in about a second.
    #[must_use]
    pub fn new(period: Duration) -> Self {
        Self { period, snapshot_bytes: 128 << 20 }
    }

    pub(super) fn is_snapshot_due(&self, index: &Index, now_ms: u64) -> bool {
        let Some(span) = index.spans.last().filter(|span| !span.is_cut && span.snapshot.is_some()) else {
            return true;
        };
        // Pruning removes whole spans, so their length is how long data can outlive the period.
        // An idle node renews its snapshot too, so that no file is needed for longer than one and a half periods.
        let max_age_ms = millis(self.period) / if span.files > 0 { 4 } else { 2 };
        span.generation != index.generation
            || span.bytes >= self.snapshot_bytes.max(span.row_bytes.saturating_mul(2))
            || span.files >= MAX_FILES
            || index.uptime_ms.saturating_sub(span.uptime_ms) >= max_age_ms
            || span.from_ms > now_ms.saturating_add(MAX_AHEAD_MS)
    }

    /// How many spans precede the newest snapshot that is older than the period.
    ///
    /// The snapshot must be that old by the wall clock and by the archivers' uptime. A wall clock that jumps forward does not
    /// advance the uptime.
    pub(super) fn expired(&self, index: &Index, now_ms: u64) -> usize {
        let age_ms = |span: &Span| {
            now_ms.saturating_sub(span.from_ms).min(index.uptime_ms.saturating_sub(span.uptime_ms))
        };
        let is_old_enough = |span: &Span| span.snapshot.is_some() && age_ms(span) >= millis(self.period);
        index.spans.iter().rposition(is_old_enough).unwrap_or(0)
    }
}

/// The spans that have the last copy of some writes, if `safe` are the batches that exist elsewhere. Each item is a run from its
/// newest snapshot on. The newest run comes first.
pub(super) fn last_copies(index: &Index, safe: VersionVector) -> Vec<&[Span]> {
    let mut last_copies = LastCopies::beyond(safe);
    let runs = Vec::from_iter(index.runs());
    let needed = runs.into_iter().rev().filter(|run| last_copies.includes(&writes(run)));
    needed.filter_map(|run| run.get(run.iter().rposition(|span| span.snapshot.is_some())?..)).collect()
}
