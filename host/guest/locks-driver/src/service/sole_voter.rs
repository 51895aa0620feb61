//! Keeps a restored sole voter from voting until it has the claims that it decided after its backup.
//!
//! Any other voter catches up with the rest of its list. A sole voter has only the members that it knows.

use std::sync::Arc;
use std::time::Duration;

use super::ClaimService;

/// The pause between two attempts to reach the members.
const PAUSE: Duration = Duration::from_secs(1);

const WAITS: &str =
    "this node is the sole voter and was restored, so it waits for the members that may hold later claims";

pub(super) fn first_reason(is_in_cluster: bool) -> String {
    match is_in_cluster {
        true => format!("{WAITS}; start them, or retire each lost one with `numax retire`"),
        false => format!(
            "{WAITS}; start it in its cluster, or restore it with --other-cluster to make an independent copy"
        ),
    }
}

impl ClaimService {
    /// Lets a restored sole voter join once it has caught up with every member that is not retired. Returns at once on other nodes.
    pub async fn await_members(self: Arc<Self>) {
        let Some(running) = self.running.get().filter(|_| self.is_restored_sole_voter) else { return };
        let Some(members) = self.locks.members.get() else { return };
        while self.status().is_catching_up && !running.calls.is_closed() {
            let Some(missing) = members.catch_up().await else { return };
            if missing.is_empty() {
                break;
            }
            let missing = missing.join(", ");
            let reason =
                format!("{WAITS} ({missing}); start them, or retire each lost one with `numax retire`");
            running.protocol.lock().claims().delay_joining(Some(reason));
            tokio::time::sleep(PAUSE).await;
        }
        running.protocol.lock().claims().delay_joining(None);
    }
}
