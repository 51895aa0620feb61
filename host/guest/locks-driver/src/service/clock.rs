//! The time at which a claim with a time to live begins. It sets the deadline for all nodes.

use std::time::{Duration, Instant};

use numax_expiry::{ClusterTime, Trust};
use numax_replica::Replica;

use super::ClaimService;

/// How long a node that has just started waits for a peer's clock, and how often it looks.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl ClaimService {
    /// The time of a new claim, in Unix milliseconds. With a time to live, it fails while the time is disputed, and a node that
    /// needs other voters must have compared its clock with one peer's.
    pub(super) async fn claim_time(&self, replica: &Replica, ttl_ms: Option<u64>) -> Result<u64, String> {
        let Some(members) = ttl_ms.and(self.locks.members.get()) else {
            return Ok(replica.now_ms());
        };
        let needs_peers = self.voters.names().any(|name| name != self.name);
        let began = Instant::now();
        loop {
            let Some(time) = members.time().await else { return Ok(replica.now_ms()) };
            match time.trust {
                Trust::Disputed => return Err(ClusterTime::dispute()),
                Trust::Unconfirmed if needs_peers => {}
                Trust::Confirmed | Trust::Unconfirmed => return Ok(time.now_ms),
            }
            if began.elapsed() >= FIRST_REPORT_TIMEOUT || self.status().has_majority == Some(false) {
                return Err("this node cannot set the deadline of a ttl, because it has no peer to compare its clock with; \
                            reconnect the voters, and try again"
                    .to_owned());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
