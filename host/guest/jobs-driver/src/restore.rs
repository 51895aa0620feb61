//! The pause after a restore. A backup holds jobs that have run since, and a copy for testing must send no mail.
//!
//! A file in the datastore's folder marks the pause, so it survives a restart. It is not in the rows, because restoring one node
//! must not pause its peers. Another file marks a node that is no longer [new to jobs](Facts::is_new).

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use numax_jobs::Facts;
use numax_os::replace::{Access, Temporary, replace_file};
use tokio::time::sleep;

use crate::effects;
use crate::host::Host;
use crate::shared::Shared;

/// Only its presence counts.
const FILE: &str = "jobs-paused";
const TEXT: &[u8] = b"This datastore was restored, and runs no job until `numax jobs resume`.\n";

/// Only its presence counts, too.
const USED_FILE: &str = "jobs-used";
const USED_TEXT: &[u8] =
    b"This node has taken part in running jobs, so it can end a peer's pause after a restore.\n";

/// How often a paused node looks for a peer that was not restored.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long a node that has joined waits for its peers' announcements. Older nodes make none.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// Makes a datastore run no job until it has caught up with a peer that was not restored, or until the operator resumes it. Blocks.
///
/// # Errors
/// The file that marks the pause cannot be written.
pub fn pause_after_restore(datastore: &Path) -> io::Result<()> {
    let path = datastore.join(FILE);
    replace_file(&path, TEXT, Access::Owner, Temporary::Fixed).map_err(|error| {
        io::Error::other(format!("cannot write {}: {}", path.display(), io::Error::from(error)))
    })
}

pub(crate) fn is_paused(datastore: &Path) -> bool {
    datastore.join(FILE).exists()
}

pub(crate) fn is_new(datastore: &Path) -> bool {
    !datastore.join(USED_FILE).exists()
}

/// Records that the node is no longer new.
async fn mark_used(shared: &Shared) {
    if !shared.is_new.swap(false, SeqCst) {
        return;
    }
    shared.announce_flags();
    let path = shared.datastore.join(USED_FILE);
    let write =
        move || replace_file(&path, USED_TEXT, Access::Owner, Temporary::Fixed).map_err(io::Error::from);
    if let Ok(Err(error)) = numax_tasks::spawn_blocking(write).await {
        tracing::warn!(%error, "cannot write {USED_FILE} in the datastore; after a restart, a restored peer may pause this node's jobs");
    }
}

/// Decides about a node that is new. `has_jobs` says whether any is stored, and `uses_jobs` whether it has just enqueued or started one.
pub(crate) fn follow_as_new(shared: &Arc<Shared>, facts: &Facts, has_jobs: bool, uses_jobs: bool) {
    let Some(host) = shared.host.get().cloned().filter(|_| !facts.is_restored) else { return };
    let node = shared.clone();
    if facts.has_only_restored_peers() {
        // A node that joins decides this in `follow_peers`. The facts can be older than the flags.
        let is_undecided = shared.is_new.load(SeqCst) && !shared.is_joining.load(SeqCst);
        if has_jobs && is_undecided && !shared.is_restored.swap(true, SeqCst) {
            shared.spawn(async move {
                inherit(&node).await;
                node.announce_flags();
                follow_peers(node, host).await;
            });
        }
    } else if !facts.is_behind && (uses_jobs || facts.witnesses(true).next().is_some()) {
        shared.spawn(async move { mark_used(&node).await });
    }
}

/// Returns false if the node was not paused.
pub(crate) async fn resume(shared: &Shared) -> Result<bool, String> {
    if !shared.is_restored.load(SeqCst) {
        return Ok(false);
    }
    // Otherwise its paused peers would pause it again.
    mark_used(shared).await;
    let path = shared.datastore.join(FILE);
    match tokio::fs::remove_file(&path).await {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            return Err(format!("cannot remove {}: {error}; jobs stay paused", path.display()));
        }
        _ => shared.is_restored.store(false, SeqCst),
    }
    shared.announce_flags();
    Ok(true)
}

/// Pauses a node that began empty and has joined restored nodes. Then ends a pause as soon as a peer allows that.
pub(crate) async fn follow_peers(shared: Arc<Shared>, host: Arc<dyn Host>) {
    let facts = || Facts { peers: shared.announcements(), ..Facts::default() };
    if shared.is_joining.load(SeqCst) {
        host.joined().await;
        if host.replica().is_some_and(|replica| !replica.vector().is_empty()) {
            wait_for_announcements(&shared).await;
        }
        if facts().has_only_restored_peers() {
            inherit(&shared).await;
        }
        shared.is_joining.store(false, SeqCst);
        shared.announce_flags();
    }
    while shared.is_restored.load(SeqCst) {
        let has_jobs = effects::has_rows(&*host).await != Some(false);
        for peer in Vec::from_iter(facts().witnesses(has_jobs)) {
            if host.catch_up_with(peer).await {
                match resume(&shared).await {
                    Ok(true) => {
                        tracing::info!(peer = %peer.short(), "this restored node has caught up with a peer, and may run jobs again")
                    }
                    Ok(false) => {}
                    Err(error) => tracing::error!("{error}"),
                }
                return;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// A peer's data can arrive before its announcement.
async fn wait_for_announcements(shared: &Shared) {
    let began = Instant::now();
    while !(1..=shared.announcements().len()).contains(&shared.live_peers().count())
        && began.elapsed() < ANNOUNCEMENT_TIMEOUT
    {
        sleep(ANNOUNCEMENT_TIMEOUT / 100).await;
    }
}

async fn inherit(shared: &Shared) {
    let datastore = shared.datastore.clone();
    if let Ok(Err(error)) = numax_tasks::spawn_blocking(move || pause_after_restore(&datastore)).await {
        tracing::error!("{error}; this node has restored data, and would run its jobs after a restart");
    }
    shared.is_restored.store(true, SeqCst);
}
