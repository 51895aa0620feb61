//! The effects that take time. Each ends with the event that answers it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use numax_crdt::{CopyCount, VersionVector};
use numax_jobs::{Event, Need, WRITER, Work};
use numax_replica::{Draft, Replica};
use numax_runtime::Bus;
use tokio::time::{sleep, timeout};

use crate::host::Host;
use crate::shared::Shared;

/// The longest wait for the peers' batches. Without it, one peer that cannot be asked would hold the node's jobs for ever.
const PEERS_TIMEOUT: Duration = Duration::from_secs(60);

/// The pause before a peer is asked again.
const PEER_RETRY: Duration = Duration::from_secs(1);

/// A draft for a thread that may block.
pub(crate) fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), WRITER);
    draft.load_inline(true);
    draft
}

/// Whether any job is stored, or any queue is paused. `None` if that cannot be read.
pub(crate) async fn has_rows(host: &dyn Host) -> Option<bool> {
    let mut draft = draft(&host.replica()?);
    numax_tasks::spawn_blocking(move || numax_jobs::has_rows(&mut draft)).await.ok()?.ok()
}

/// It does not wait for a sync. A killed process keeps the batch, and a power cut only loses the count of some attempts.
/// Returns `None` if the work has panicked.
pub(crate) async fn work(replica: Replica, work: Work) -> Option<Event> {
    let mut draft = draft(&replica);
    let (findings, batch) =
        numax_tasks::spawn_blocking(move || (work.run(&mut draft), draft.take())).await.ok()?;
    let committed = replica.commit(batch).await;
    Some(Event::Worked(findings, committed.map(drop).map_err(|error| error.to_string())))
}

/// The copies follow `copies_short`, so a job starts in the same cases in which its request gets a response.
pub(crate) async fn confirm(
    replica: Replica,
    bus: Bus,
    host: Arc<dyn Host>,
    need: Need,
    batches: VersionVector,
) -> Event {
    let is_confirmed = is_durable(&replica).await
        && (need.copies == CopyCount::ONE
            || bus.copies().confirm(batches.clone(), need.copies).await.is_ok())
        && (!need.majority || host.sync_with_majority(batches).await);
    Event::Confirmed(need, is_confirmed)
}

/// It does not wait for a peer that dies meanwhile.
pub(crate) async fn catch_up_with_peers(shared: Arc<Shared>, host: Arc<dyn Host>) -> Event {
    let shared = &shared;
    let host = &host;
    let each = shared.announcements().into_keys().map(|peer| async move {
        while shared.announcements().contains_key(&peer) && !host.catch_up_with(peer).await {
            sleep(PEER_RETRY).await;
        }
    });
    if timeout(PEERS_TIMEOUT, join_all(each)).await.is_err() {
        tracing::warn!(
            "this node has not caught up with all peers within {PEERS_TIMEOUT:?}; it may repeat jobs that they have run"
        );
    }
    Event::CaughtUpWithPeers
}

/// Waits until everything that readers see now is durable.
async fn is_durable(replica: &Replica) -> bool {
    let position = replica.reader().moment().position;
    let mut durable = replica.durable();
    let durable = durable.wait_for(|durable| durable.position >= position || durable.failed.is_some()).await;
    durable.is_ok_and(|durable| durable.failed.is_none())
}
