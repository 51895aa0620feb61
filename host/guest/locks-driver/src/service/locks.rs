//! Cluster locks, as turns and operators use them.

use std::time::Duration;

use numax_crdt::{Key, NodeId};
use numax_locks::{Counters, Edit, Found, HolderState, Locks, Membership, Owner, Query, Request};
use numax_replica::Draft;
use numax_runtime::{ClusterHold, LockRefusal, LockRequest};
use tokio::sync::oneshot;

use super::share::Share;
use super::{ClaimService, Role};
use crate::lock_driver::{self, LockCall};
use crate::task::Call;
use crate::{STOPPED, storage};

/// The longest time for which a node that stops or retires waits to release its locks. Those that it still holds then are taken over.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// The longest time for which an operator waits for a takeover.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(10);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

const DETACHED: &str = "this datastore has been in a cluster, so the node cannot take locks alone; start it in its cluster, \
                        or, if it is a copy that was restored with --other-cluster, make it its own voter with \
                        `--node-name NAME --voter NAME`";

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
    /// Who will free it.
    pub state: HolderState,
    /// False for the hold of an older release. Releasing that can let an unconfirmed batch arrive after later turns.
    pub can_be_taken_over: bool,
    /// How many turns on this node wait for it.
    pub waiting: usize,
    key: Key,
    owner: String,
}

/// What a node knows about the cluster locks without reading rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockStatus {
    /// The locks at the node's last read of them, which is up to 1 s old, or 2 s if it found none.
    pub locks: Vec<HeldLock>,
    /// How many turns on this node wait for a lock.
    pub waiting: usize,
    /// The node whose session this process has last taken over, and when, in Unix milliseconds.
    pub last_takeover: Option<(String, u64)>,
    /// What has happened since the process started.
    pub counters: Counters,
}

impl ClaimService {
    /// See [`Backend::lock`](numax_runtime::Backend::lock).
    pub async fn lock(&self, request: LockRequest) -> Result<Option<Box<dyn ClusterHold>>, LockRefusal> {
        match self.role {
            Role::Detached => return Err(DETACHED.to_owned().into()),
            Role::Configured if !self.is_only_node => {}
            Role::Configured | Role::Alone | Role::Deterministic => return Ok(None),
        }
        let running = self.running.get().ok_or_else(|| STOPPED.to_owned())?;
        let replica = self.host.open_for_module().await?;
        let LockRequest { key, deadline, awaits_takeover } = request;
        let deadline = millis(deadline.saturating_duration_since(running.started));
        let request = Request { key, unix_ms: replica.now_ms(), deadline, awaits_takeover };
        let share = Share::acquire(running.calls.clone(), request, replica.reader(), self.voters.majority());
        Ok(Some(Box::new(share.await?)))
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
            tracing::warn!("this node could not release all its locks; the other nodes will take them over");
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
        let found = lock_driver::read(replica, Query::All).await?;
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
            last_takeover: self.locks.last_takeover.lock().clone(),
            counters: protocol.counters(),
        }
    }

    /// Frees a name that [`read_locks`](Self::read_locks) has listed, whatever its state. That takes the holder's whole session over.
    /// The hold of an older release is only removed.
    pub async fn force_release(&self, lock: &HeldLock) -> Result<(), String> {
        let replica = &self.host.open().await?;
        if let Some(Owner { session, .. }) = Owner::parse(&lock.owner) {
            self.send(LockCall::TakeOver(session));
            let freed = async {
                while self.read_locks().await?.iter().any(|held| held.owner == lock.owner) {
                    tokio::time::sleep(10 * POLL_INTERVAL).await;
                }
                Ok::<_, String>(())
            };
            let late = |_| "the takeover has not ended in time, and goes on; see `numax status`".to_owned();
            tokio::time::timeout(TAKEOVER_TIMEOUT, freed).await.map_err(late)??;
        } else {
            let release = Edit::Release(lock.key.clone(), lock.owner.clone());
            let edit = move |_: &_, draft: &mut Draft| release.apply(draft).map(|()| draft.take());
            storage::commit_durably(replica, storage::with_draft(replica, edit).await?).await?;
        }
        for (_, entries) in &mut self.locks.surveyed.lock().0.locks {
            entries.retain(|entry| entry.owner != lock.owner);
        }
        Ok(())
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

fn describe(protocol: &Locks, found: &Found, membership: &Membership) -> Vec<HeldLock> {
    let claims = found.locks.iter().flat_map(|(key, entries)| entries.iter().map(move |entry| (key, entry)));
    let held = claims.filter_map(|(key, entry)| {
        let (module, name) = numax_locks::name_of(key)?;
        Some(HeldLock {
            module: module.to_owned(),
            name: name.to_owned(),
            node: entry.node,
            node_name: membership.name_of(entry.node),
            since_ms: entry.time_ms,
            is_held: entry.marked,
            state: protocol.holder_state(entry),
            can_be_taken_over: Owner::parse(&entry.owner).is_some(),
            waiting: protocol.waiting_for(key),
            key: key.clone(),
            owner: entry.owner.clone(),
        })
    });
    held.collect()
}
