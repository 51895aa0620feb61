//! Reads the holds on cluster locks, and fails the test for a name that stays locked after healing.

use std::time::{Duration, Instant};

use numax_api_types::format::counted;
use numax_api_types::{LockFacts, LockState};
use tokio::time::{sleep, timeout};

use super::{REPORT_BUG, Test};
use crate::cluster::node_name;
use crate::report::{Failure, FailureKind};

/// The names of a failed node are free within 10 s, and any other hold is taken over after 15 s. The rest is for a busy machine.
const FREE_TIMEOUT: Duration = Duration::from_secs(30);
/// The limit for one list of a node's holds.
const LIST_TIMEOUT: Duration = Duration::from_secs(15);
const INTERVAL: Duration = Duration::from_millis(200);

impl Test<'_> {
    /// Waits until the holds that each node lists now have ended. The app may take new ones meanwhile.
    pub(super) async fn await_free_names(&self) -> Result<(), Failure> {
        for node in self.cluster.survivors() {
            let began = Instant::now();
            let mut lasting = self.holds(node).await?;
            while !lasting.is_empty() {
                if began.elapsed() > FREE_TIMEOUT {
                    return Err(still_locked(node, &lasting));
                }
                sleep(INTERVAL).await;
                let present = self.holds(node).await?;
                lasting.retain(|hold| present.iter().any(|other| is_same(hold, other)));
            }
        }
        Ok(())
    }

    /// Whether the next node lists a hold of this one. A hold that only its node knows would vanish with it.
    pub(super) async fn is_holding(&self, node: usize) -> Result<bool, Failure> {
        let holds = self.holds((node + 1) % self.options.nodes).await?;
        Ok(holds.iter().any(|hold| hold.node == node_name(node)))
    }

    /// The holds that a node lists. An attempt locks nothing, because the next turn removes it.
    async fn holds(&self, node: usize) -> Result<Vec<LockFacts>, Failure> {
        let silent = || {
            let message = format!("{} does not list its locks", node_name(node));
            self.node_failure(FailureKind::Cluster, node, message)
        };
        let client = self.cluster.client(node).ok_or_else(silent)?;
        let Ok(Ok(list)) = timeout(LIST_TIMEOUT, client.locks()).await else { return Err(silent()) };
        Ok(list.locks.into_iter().filter(|hold| hold.state != LockState::Attempt).collect())
    }
}

fn is_same(hold: &LockFacts, other: &LockFacts) -> bool {
    hold.name == other.name
        && hold.kind == other.kind
        && hold.node_id == other.node_id
        && hold.since_ms == other.since_ms
}

fn still_locked(node: usize, holds: &[LockFacts]) -> Failure {
    let names = counted(holds.len() as u64, "name is", "names are");
    let message = format!("{names} still locked {} s after healing", FREE_TIMEOUT.as_secs());
    let lines = Vec::from_iter(holds.iter().map(|hold| format!("{} holds {}", hold.node, hold.name)));
    Failure::new(FailureKind::Locked, message).on(node).output(&lines.join("\n")).hint(REPORT_BUG)
}
