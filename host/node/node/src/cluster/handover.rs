//! The wait of a stopping node for its peers to have its writes.

use std::time::Duration;

use numax_cluster::Handover;
use numax_crdt::VersionVector;
use numax_replica::Replica;
use tokio::sync::{mpsc, oneshot};

/// The datastore's heads, and where the driver sends its answer.
pub(super) type Query = (VersionVector, oneshot::Sender<Handover>);

/// Each query sends up to three small frames to each peer, which accepts 1,000 requests a second.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns whether some peer has this node's writes. It waits for all connected peers, because the first one that
/// confirms may be stopping for good too.
pub(super) async fn wait(driver: &mpsc::Sender<Query>, replica: &Replica, limit: Duration) -> bool {
    let mut last = Handover::default();
    let poll = async {
        let heads = replica.heads().await?;
        loop {
            let (reply, answer) = oneshot::channel();
            driver.send((heads.clone(), reply)).await.ok()?;
            last = answer.await.ok()?;
            if last.is_confirmed && !last.has_lagging_peer {
                return Some(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    // After a timeout, or without a driver, the last answer counts.
    let _ = tokio::time::timeout(limit, poll).await;
    last.is_confirmed
}
