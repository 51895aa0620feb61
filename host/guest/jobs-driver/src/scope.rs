//! Keeps the cluster's [`Scope`] stored, from which new jobs get their public ids.
//!
//! Two nodes must give one key the same id, also during a partition. So the scope is stored only while every member responds, and
//! reaches them all at once. A node of 0.2.2 would show a handler another id, so the scope is removed when such a node appears.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use numax_jobs::Scope;
use numax_replica::{Draft, DraftError, Replica};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::effects;
use crate::host::Host;
use crate::shared::Shared;

/// How often the members are looked at.
const MEMBERS_INTERVAL: Duration = Duration::from_millis(250);

/// How often the row is read while the members stay as they are. A node that was restored apart from its cluster can bring another.
const ROW_INTERVAL: Duration = Duration::from_secs(30);

/// How long new jobs wait for the first check. That takes long only if it has to store the scope, and a member does not respond.
const FIRST_CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// What the members call for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Stored,
    Removed,
}

/// Starts the task, unless it runs.
pub(crate) fn start(shared: &Arc<Shared>) {
    let Some(host) = shared.host.get() else { return };
    shared.is_scope_checked.get_or_init(|| {
        let (report, is_checked) = watch::channel(false);
        shared.spawn(run(shared.clone(), host.clone(), report));
        is_checked
    });
}

/// Waits for the task's first check, so that a node's first jobs get public ids too. It returns at once if the task does not run.
pub(crate) async fn checked(shared: &Shared) {
    if let Some(mut is_checked) = shared.is_scope_checked.get().cloned() {
        // An error means that the node stops.
        let _ = is_checked.wait_for(|is_checked| *is_checked).await;
    }
}

async fn run(shared: Arc<Shared>, host: Arc<dyn Host>, is_checked: watch::Sender<bool>) {
    let first = async {
        host.joined().await;
        reach(&*host, goal(&shared, &*host)?).await
    };
    // The loop repeats what has failed or timed out.
    let _ = timeout(FIRST_CHECK_TIMEOUT, first).await;
    is_checked.send_replace(true);
    host.joined().await;
    let mut reached = None::<(Goal, Instant)>;
    loop {
        sleep(MEMBERS_INTERVAL).await;
        let Some(goal) = goal(&shared, &*host) else { continue };
        if reached.is_none_or(|(last, at)| last != goal || at.elapsed() >= ROW_INTERVAL) {
            reached = reach(&*host, goal).await.map(|()| (goal, Instant::now()));
        }
    }
}

/// Returns `None` if the row must stay as it is, because a member is down.
fn goal(shared: &Shared, host: &dyn Host) -> Option<Goal> {
    let peers = shared.announcements();
    if peers.values().any(|peer| !peer.reads_public_ids) {
        return Some(Goal::Removed);
    }
    host.members().iter().all(|member| peers.contains_key(member)).then_some(Goal::Stored)
}

/// Changes the row if it has to. Returns `None` if that has failed.
async fn reach(host: &dyn Host, goal: Goal) -> Option<()> {
    let replica = host.replica()?;
    if goal == Goal::Removed {
        let remove = |draft: &mut Draft| match Scope::read(draft)? {
            Some(_) => Scope::remove(draft),
            None => Ok(()),
        };
        return in_batch(&replica, remove).await;
    }
    let own = host.scope().await?;
    let is_stored = move |draft: &mut Draft| -> Result<bool, DraftError> {
        Ok(Scope::read(draft)?.is_some_and(|stored| stored.cluster == own.cluster))
    };
    if in_batch(&replica, is_stored).await? {
        return Some(());
    }
    // This shows that every member responds, and fetches a scope that one of them has stored.
    let caught_up = join_all(host.members().into_iter().map(|member| host.catch_up_with(member))).await;
    if caught_up.contains(&false) {
        return None;
    }
    in_batch(&replica, move |draft| if is_stored(draft)? { Ok(()) } else { own.store(draft) }).await
}

/// Runs a step in a draft, and commits what it has written.
async fn in_batch<T: Send + 'static>(
    replica: &Replica,
    step: impl FnOnce(&mut Draft) -> Result<T, DraftError> + Send + 'static,
) -> Option<T> {
    let mut draft = effects::draft(replica);
    let (result, batch) = numax_tasks::spawn_blocking(move || (step(&mut draft), draft.take())).await.ok()?;
    let result = result.ok()?;
    if !batch.is_empty() {
        replica.commit(batch).await.ok()?;
    }
    Some(result)
}
