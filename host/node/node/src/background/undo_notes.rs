//! The task that cleans up the notes of undos. A note stays while any node can still undo its period, so every node must answer.

use std::time::{Duration, Instant};

use numax_api_types::problem::blocking;
use numax_history::HistoryError;
use numax_peer_reports::nodes_known_to;
use numax_replica::Replica;
use numax_undo::{KeptNotes, clean_up_notes};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use crate::Node;

/// The pause between two rounds is a tenth of the oldest note's age, within these bounds. A round without notes reads one row.
const MIN_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(600);

/// The longest pause while notes hold keys, and the pause after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// The pause is also at least this many times as long as reading the notes took.
const PAUSE_FACTOR: u32 = 100;

/// The task waits until somebody opens the datastore. It ends when the handle is dropped.
pub(crate) fn start(node: Node) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(numax_tasks::spawn(async move {
        node.opened().await;
        while let Some(replica) = node.opened_replica().filter(|replica| !replica.is_closed()) {
            let pause = round(&node, replica).await.unwrap_or_else(|reason| {
                tracing::debug!(reason, "the notes of undos stay as they are for now");
                RETRY_PAUSE
            });
            sleep(pause).await;
        }
    }))
}

/// Returns the pause before the next round.
async fn round(node: &Node, replica: &Replica) -> Result<Duration, String> {
    let began = Instant::now();
    let mut kept = clean_up(node, replica, None).await?;
    let least = MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR);
    let Some(oldest_ms) = kept.oldest_ms else { return Ok(MIN_PAUSE) };
    let own_ms = own_history_start(node).await;
    if (kept.has_keys || oldest_ms < own_ms)
        && let Some(others_ms) = others_history_start(node).await
    {
        kept = clean_up(node, replica, Some(own_ms.min(others_ms))).await?;
    }
    let age = Duration::from_millis(kept.oldest_ms.map_or(0, |ms| replica.now_ms().saturating_sub(ms)));
    let pause = if kept.has_keys { RETRY_PAUSE.min(age / 10) } else { age / 10 };
    Ok(pause.max(least).min(MAX_PAUSE))
}

async fn clean_up(
    node: &Node,
    replica: &Replica,
    history_start_ms: Option<u64>,
) -> Result<KeptNotes, String> {
    let no_undo = node.undo_lock.clone().lock_owned().await;
    let replica = replica.clone();
    let work = move || {
        let _no_undo = no_undo;
        clean_up_notes(&replica, history_start_ms)
    };
    blocking(work).await.map_err(|problem| problem.detail)
}

/// The earliest time that this node can read, or 0 if that is unknown. The peers learn it from this node's reports.
async fn own_history_start(node: &Node) -> u64 {
    let past = node.past();
    let start_ms = match blocking(move || past.timeline().map(|timeline| timeline.check(0))).await {
        Ok(Err(HistoryError::BeforeHistory { start_ms, .. })) => start_ms,
        _ => 0,
    };
    // A running undo may have read an earlier state.
    let _no_undo = node.undo_lock.lock().await;
    if let Some(inspector) = node.inspector() {
        inspector.set_history_start(start_ms);
    }
    start_ms
}

async fn others_history_start(node: &Node) -> Option<u64> {
    if let Some(inspector) = node.inspector() {
        return inspector.peers_history_start().await;
    }
    // The datastore may return to a cluster whose nodes have a longer history.
    let path = node.datastore().to_owned();
    let is_only_node = blocking(move || nodes_known_to(&path)).await.is_ok_and(|nodes| nodes.len() <= 1);
    Some(if is_only_node { u64::MAX } else { 0 })
}
