//! The problems that `numax status` shows about timestamps and snapshots.

use numax_introspect::Trouble;
use numax_introspect::format::ago;
use numax_introspect::views::{ClusterFacts, MAX_CLOCK_SKEW_MS, skew};
use numax_replica::Replica;

use crate::backups::snapshots::SnapshotStats;

/// Reports a clock that was set back, which comparing clocks cannot find.
pub(crate) fn misdated_writes(replica: &Replica, cluster: &ClusterFacts) -> Option<Trouble> {
    let lead_ms = replica.clock_lead_ms();
    // A measured difference explains this symptom, and names the node better.
    (lead_ms > MAX_CLOCK_SKEW_MS && cluster.wrong_clocks().is_empty()).then(|| Trouble {
        what: format!("its clock was set back: its last write is dated {} in the future", skew(lead_ms)),
        next: "check the clock; until it passes that time, this node wins concurrent writes".to_owned(),
    })
}

pub(crate) fn failed_snapshot(stats: SnapshotStats) -> Option<Trouble> {
    (stats.last_failure_ms > stats.last_success_ms).then(|| Trouble {
        what: format!("its last snapshot failed {} ago", ago(stats.last_failure_ms)),
        next: "run `numax snapshot create` to try again and see the error".to_owned(),
    })
}
