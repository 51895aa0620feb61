//! Cluster locks, as turns and operators use them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use numax_crdt::{Dot, Key, NodeId, VersionVector};
use numax_locks::{Counters, Found, HolderState, Locks, Membership, Release, Request};
use numax_replica::{Draft, Replica};
use numax_runtime::{ClusterHold, Confirmation};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{ClaimService, Role};
use crate::lock_driver::{self, LockCall};
use crate::task::Call;
use crate::{STOPPED, storage};

/// The longest time for which a node that stops or retires waits to release its locks. Those that it still holds then are recovered.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

const DETACHED: &str = "this datastore has been in a cluster, so the node cannot take locks alone; start it in its cluster, \
                        or, if it is a copy that was restored with --other-cluster, make it its own voter with \
                        `--node-name NAME --voter NAME`";

const RELEASED: &str = "an operator or a recovery released the lock while the turn was running";

/// Numbers the turns of all nodes in this process.
static LAST_TURN: AtomicU64 = AtomicU64::new(0);

/// A node's claim on a cluster lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldLock {
    /// The module whose lock it is.
    pub module: String,
    /// The lock's name. That of a call of `once` begins with `__nx/once/`.
    pub name: String,
    /// The node that holds it.
    pub node: NodeId,
    /// That node's name, or else its short id.
    pub node_name: String,
    /// When the turn that caused the claim asked for the lock, in Unix milliseconds by that node's clock.
    pub since_ms: u64,
    /// False while the vote has yet to elect the claim. Such a claim is evicted if it blocks a turn.
    pub is_held: bool,
    /// Who can free it.
    pub state: HolderState,
    /// How many turns on this node wait for it.
    pub waiting: usize,
    key: Key,
    owner: String,
}

/// What a node knows about the cluster locks without reading rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockStatus {
    /// The locks at the node's last read of them, which is up to 1 s old, or 5 s if it found none. A hold that has ended since shows
    /// as [`HolderState::Releasing`] on its own node.
    pub locks: Vec<HeldLock>,
    /// How many turns on this node wait for a lock.
    pub waiting: usize,
    /// The names of the members that have yet to respond to this node's recovery.
    pub recovery_waits_for: Vec<String>,
    /// What has happened since the process started.
    pub counters: Counters,
}

/// A turn's place in the protocol, from its request to its end.
struct Share {
    turn: u64,
    key: Key,
    replica: Replica,
    protocol: Arc<Mutex<Locks>>,
    /// None once the turn has finished.
    calls: Option<mpsc::UnboundedSender<Call>>,
}

impl ClusterHold for Share {
    fn check(&self) -> Confirmation {
        let key = self.key.clone();
        let replica = self.replica.clone();
        let protocol = self.protocol.clone();
        Box::pin(async move {
            // The rows decide, because they change together with the writes that follow a release.
            let found = lock_driver::read(&replica, Some(key.clone())).await?;
            let protocol = protocol.lock();
            let is_held = found.iter().flat_map(|(_, entries)| entries).any(|entry| {
                entry.node == replica.node() && protocol.holder_state(&key, entry) == HolderState::Running
            });
            if is_held { Ok(()) } else { Err(RELEASED.to_owned()) }
        })
    }

    fn finish(mut self: Box<Self>, batch: Option<Dot>) -> Confirmation {
        let (reply, result) = oneshot::channel();
        if let Some(calls) = self.calls.take() {
            // A task that has ended drops the reply, which gives the error below.
            let _ = calls.send(Call::Lock(LockCall::Finish(self.turn, batch, reply)));
        }
        Box::pin(async { result.await.map_err(|_| STOPPED)? })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if let Some(calls) = self.calls.take() {
            // A task that has ended needs no word.
            let _ = calls.send(Call::Lock(LockCall::Cancel(self.turn)));
        }
    }
}

impl ClaimService {
    /// See [`Backend::lock`](numax_runtime::Backend::lock).
    pub async fn lock(&self, key: Key, deadline: Instant) -> Result<Option<Box<dyn ClusterHold>>, String> {
        match self.role {
            Role::Detached => return Err(DETACHED.to_owned()),
            Role::Configured if !self.is_only_node => {}
            Role::Configured | Role::Alone | Role::Deterministic => return Ok(None),
        }
        let running = self.running.get().ok_or(STOPPED)?;
        let replica = self.host.open_for_module().await?;
        let unix_ms = replica.now_ms();
        if !running.lineage.is_saved() && !self.voters.is_empty() {
            let lineage = running.lineage.clone();
            numax_tasks::spawn_blocking(move || lineage.save()).await.map_err(|_| STOPPED)??;
        }
        let request =
            Request { key, unix_ms, deadline: millis(deadline.saturating_duration_since(running.started)) };
        let share = Share {
            turn: LAST_TURN.fetch_add(1, Ordering::Relaxed),
            key: request.key.clone(),
            replica,
            protocol: running.protocol.clone(),
            calls: Some(running.calls.clone()),
        };
        let (reply, granted) = oneshot::channel();
        self.send(LockCall::Lock(share.turn, request, reply));
        granted.await.map_err(|_| STOPPED)??;
        Ok(Some(Box::new(share)))
    }

    /// Without a task, the call's reply is dropped.
    fn send(&self, call: LockCall) {
        if let Some(running) = self.running.get() {
            let _ = running.calls.send(Call::Lock(call));
        }
    }

    /// Refuses further turns with `reason`, and waits at most for `limit` until the node has released its locks.
    pub async fn release_locks(&self, reason: &str, limit: Duration) {
        let Some(running) = self.running.get() else { return };
        let limit = limit.min(RELEASE_TIMEOUT);
        let (reply, taken) = oneshot::channel();
        self.send(LockCall::Close(reason.to_owned(), millis(limit / 2), reply));
        let released = async {
            if taken.await.is_ok() {
                while !running.protocol.lock().has_released_all() {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            }
        };
        if tokio::time::timeout(limit, released).await.is_err() {
            tracing::warn!(
                "this node could not release all its locks; they stay locked until it runs again or is retired"
            );
        }
    }

    /// Releases the locks of a node that begins to retire, and refuses further turns.
    pub async fn begin_retirement(&self) {
        let reason = "this node is being retired; send the request to another node";
        self.release_locks(reason, RELEASE_TIMEOUT).await;
    }

    /// Accepts turns again, after a retirement that did not happen.
    pub fn cancel_retirement(&self) {
        self.send(LockCall::Reopen);
    }

    /// The locks that are held or being claimed, as this node's rows have them now. Empty outside a cluster.
    pub async fn read_locks(&self) -> Result<Vec<HeldLock>, String> {
        let Some((running, replica)) =
            self.running.get().zip(self.host.replica()).filter(|_| self.role == Role::Configured)
        else {
            return Ok(Vec::new());
        };
        let (reply, membership) = oneshot::channel();
        self.send(LockCall::Members(reply));
        let membership = membership.await.unwrap_or_default();
        let found = lock_driver::read(replica, None).await?;
        Ok(describe(&running.protocol.lock(), &found, &membership))
    }

    /// What the node last knew about the locks. It reads no rows.
    pub fn lock_status(&self) -> LockStatus {
        let Some(running) = self.running.get() else { return LockStatus::default() };
        let (found, membership) = self.locks.surveyed.lock().clone();
        let protocol = running.protocol.lock();
        LockStatus {
            locks: describe(&protocol, &found, &membership),
            waiting: protocol.waiting(),
            recovery_waits_for: protocol.recovery_waits_for(),
            counters: protocol.counters(),
        }
    }

    /// Removes a claim that [`read_locks`](Self::read_locks) has listed, whatever its state. Returns false if it was released meanwhile.
    pub async fn force_release(&self, lock: &HeldLock) -> Result<bool, String> {
        let replica = &self.host.open().await?;
        let release =
            Release { key: lock.key.clone(), owner: lock.owner.clone(), after: VersionVector::new() };
        let edit = move |replica: &Replica, draft: &mut Draft| {
            Ok((release.apply(&replica.reader(), draft)?, draft.take()))
        };
        let (released, batch) = storage::with_draft(replica, edit).await?;
        storage::commit_durably(replica, batch).await?;
        for (_, entries) in &mut self.locks.surveyed.lock().0 {
            entries.retain(|entry| entry.owner != lock.owner);
        }
        Ok(released)
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

fn describe(protocol: &Locks, found: &Found, membership: &Membership) -> Vec<HeldLock> {
    let claims = found.iter().flat_map(|(key, entries)| entries.iter().map(move |entry| (key, entry)));
    let held = claims.filter_map(|(key, entry)| {
        let (module, name) = numax_locks::name_of(key)?;
        Some(HeldLock {
            module: module.to_owned(),
            name: name.to_owned(),
            node: entry.node,
            node_name: membership.name_of(entry.node),
            since_ms: entry.time_ms,
            is_held: entry.marked,
            state: protocol.holder_state(key, entry),
            waiting: protocol.waiting_for(key),
            key: key.clone(),
            owner: entry.owner.clone(),
        })
    });
    held.collect()
}
