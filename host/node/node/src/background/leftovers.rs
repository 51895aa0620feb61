//! Removes what interrupted uploads of files and large documents have left, and the chunks of deleted files on a full disk.
//! docs/guides/blobs.md gives the rules.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_blobs::{Leftover, find_leftovers};
use numax_crdt::NodeId;
use numax_peer_reports::{Inspector, nodes_known_to};
use numax_replica::{Draft, Replica};
use tokio::task::AbortHandle;
use tokio::time::sleep;

use crate::datastore::Datastore;

/// The time from opening the datastore to the first round.
const FIRST_ROUND: Duration = Duration::from_secs(60);

/// The pause between rounds. A round reads one manifest for each stored file.
const INTERVAL: Duration = Duration::from_secs(600);

/// The pause between the two catch-ups of a round. The first links all nodes. They then need a moment to exchange their members
/// and retirements, and to apply what they have received.
const SETTLE: Duration = Duration::from_secs(10);

/// How often a node checks whether it has refused writes for lack of space.
const FULL_DISK_CHECK: Duration = Duration::from_secs(1);

/// After asking its peers for deleted files, a node pauses for this many times as long, up to a minute. That bounds the load of a
/// node that stays full.
const FULL_DISK_PAUSE_FACTOR: u32 = 10;

/// The task that runs the rounds. Dropping this stops it.
pub(crate) struct LeftoverTask(AbortHandle);

impl LeftoverTask {
    pub(crate) fn start(datastore: Arc<Datastore>, inspector: Option<Arc<Inspector>>) -> Arc<Self> {
        let task = numax_tasks::spawn(async move {
            datastore.wait().await;
            let inspector = inspector.as_deref();
            tokio::join!(run_rounds(&datastore, inspector), free_full_disk(&datastore, inspector));
        });
        Arc::new(Self(task.abort_handle()))
    }

    pub(crate) fn stop(&self) {
        self.0.abort();
    }
}

impl Drop for LeftoverTask {
    fn drop(&mut self) {
        self.stop();
    }
}

async fn run_rounds(datastore: &Datastore, inspector: Option<&Inspector>) {
    sleep(FIRST_ROUND).await;
    loop {
        if let Err(reason) = remove_leftovers(datastore, inspector, SETTLE).await {
            tracing::info!("the rows of interrupted uploads stay for now: {reason}");
        }
        sleep(INTERVAL).await;
    }
}

/// While the disk is too full for the batches of peers, removes the chunks of the files that they have deleted.
async fn free_full_disk(datastore: &Datastore, inspector: Option<&Inspector>) {
    let (Some(open), Some(inspector)) = (datastore.opened(), inspector) else { return };
    let mut seen = 0;
    loop {
        sleep(FULL_DISK_CHECK).await;
        let refusals = open.replica.refusals_for_space();
        if std::mem::replace(&mut seen, refusals) == refusals {
            continue;
        }
        let began = Instant::now();
        match inspector.remove_deleted_chunks().await {
            Ok(0) => sleep((began.elapsed() * FULL_DISK_PAUSE_FACTOR).min(Duration::from_secs(60))).await,
            Ok(files) => tracing::info!(
                files,
                "the disk is full; removed the content of files that a peer has deleted"
            ),
            // The node has already reported its full disk.
            Err(error) => tracing::debug!(%error, "cannot remove the content of deleted files"),
        }
    }
}

/// Runs one round, and returns the number of uploads that it removed.
pub(crate) async fn remove_leftovers(
    datastore: &Datastore,
    inspector: Option<&Inspector>,
    settle: Duration,
) -> Result<usize, String> {
    let Some(replica) = datastore.opened().map(|open| &open.replica) else { return Ok(0) };
    let mut found = find_leftovers(replica).await.map_err(|error| error.to_string())?;
    // Only a node itself knows whether its upload is still running.
    found.retain(|Leftover { origin, .. }| {
        origin.node == replica.node() || inspector.is_some_and(|inspector| inspector.is_retired(origin.node))
    });
    let (local, mut others): (Vec<_>, Vec<_>) = found.into_iter().partition(|it| it.is_local(replica));
    let removed = remove_all(replica, &local).await?;
    if others.is_empty() {
        return Ok(removed);
    }
    match inspector {
        Some(inspector) => {
            inspector.catch_up_with_all().await?;
            sleep(settle).await;
            inspector.catch_up_with_all().await?;
        }
        None if had_peers(datastore, replica).await => {
            return Err("the datastore belongs to a cluster, and this node runs alone".to_owned());
        }
        None => {}
    }
    let undecided = nodes_with_undecided_turns(replica).await?;
    others.retain(|leftover| !undecided.contains(&leftover.origin.node));
    Ok(removed + remove_all(replica, &others).await?)
}

/// The nodes with a proposal that a takeover may still publish, and that can then name one of their uploads. The proposals of this
/// process keep their uploads themselves.
async fn nodes_with_undecided_turns(replica: &Replica) -> Result<Vec<NodeId>, String> {
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    let sessions = numax_tasks::spawn_blocking(move || draft.proposing_sessions()).await;
    let sessions = sessions.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    let others = sessions.into_iter().filter(|session| Some(*session) != replica.session());
    Ok(others.map(|session| session.node).collect())
}

async fn had_peers(datastore: &Datastore, replica: &Replica) -> bool {
    let own = replica.node();
    let path = datastore.path().clone();
    let known = numax_tasks::spawn_blocking(move || nodes_known_to(&path)).await;
    let is_only_node = matches!(known, Ok(Ok(nodes)) if nodes.iter().all(|node| node.id == own.to_string()));
    !is_only_node || replica.vector().iter().any(|(origin, _)| origin.node != own)
}

async fn remove_all(replica: &Replica, leftovers: &[Leftover]) -> Result<usize, String> {
    let mut uploads = 0;
    for leftover in leftovers {
        uploads += usize::from(leftover.remove(replica).await.map_err(|error| error.to_string())?);
    }
    if uploads > 0 {
        tracing::info!(uploads, "removed the rows of unused uploads");
    }
    Ok(uploads)
}
