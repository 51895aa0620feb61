//! The part of the protocol's task that serves the locks: it turns calls into events, and carries out the effects.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use futures_util::future::{BoxFuture, FutureExt};
use numax_crdt::{Dot, Key, VersionVector};
use numax_locks::{Effect, Event, Found, Locks, Membership, Release, Report, Request};
use numax_replica::{Draft, Replica};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::STOPPED;
use crate::host::Members;
use crate::lineage::Lineage;
use crate::storage::with_draft;

pub(crate) type Reply = oneshot::Sender<Result<(), String>>;

pub(crate) enum LockCall {
    Lock(u64, Request, Reply),
    Finish(u64, Option<Dot>, Reply),
    Cancel(u64),
    /// With the reason, and the milliseconds for which open confirmations may go on. The reply is sent when the call is taken.
    Close(String, u64, oneshot::Sender<()>),
    Reopen,
    /// Brings the protocol's membership up to date, and replies with it.
    Members(oneshot::Sender<Membership>),
}

/// What the task shares with the rest of the node.
#[derive(Default)]
pub(crate) struct Shared {
    /// Unset outside a cluster, where no lock of another node or lineage is ever recovered.
    pub(crate) members: OnceLock<Box<dyn Members>>,
    /// The result of the last read of all locks, with the membership at that time.
    pub(crate) surveyed: Mutex<(Found, Membership)>,
}

impl Shared {
    fn membership(&self, replica: &Replica) -> Option<Membership> {
        self.members.get()?.membership(replica)
    }
}

pub(crate) struct LockDriver {
    protocol: Arc<Mutex<Locks>>,
    replica: Replica,
    lineage: Arc<Lineage>,
    shared: Arc<Shared>,
    /// Where each turn waits for its lock, or for its confirmation.
    replies: BTreeMap<u64, Reply>,
}

impl LockDriver {
    pub(crate) fn new(
        protocol: Arc<Mutex<Locks>>,
        replica: Replica,
        lineage: Arc<Lineage>,
        shared: Arc<Shared>,
    ) -> Self {
        Self { protocol, replica, lineage, shared, replies: BTreeMap::new() }
    }

    /// Returns the event for a call. A caller that has left needs no reply.
    pub(crate) fn take(&mut self, now: u64, call: LockCall) -> Option<Event> {
        Some(match call {
            LockCall::Lock(turn, request, reply) => {
                self.replies.insert(turn, reply);
                Event::Lock(turn, request)
            }
            LockCall::Finish(turn, batch, reply) => {
                self.replies.insert(turn, reply);
                Event::Finish(turn, VersionVector::from_iter(batch.map(|batch| (batch.origin, batch.seq))))
            }
            LockCall::Cancel(turn) => {
                self.replies.remove(&turn);
                Event::Cancel(turn)
            }
            LockCall::Close(reason, limit_ms, taken) => {
                let _ = taken.send(());
                Event::Close { reason, deadline: now + limit_ms }
            }
            LockCall::Reopen => Event::Reopen,
            LockCall::Members(reply) => {
                let membership = self.shared.membership(&self.replica)?;
                // The caller reads the protocol next. This event has no effects of its own.
                self.protocol.lock().step(now, Event::Members(membership.clone()));
                let _ = reply.send(membership);
                return None;
            }
        })
    }

    /// Carries out an effect that is not the vote's. Returns the read or write that it needs, if any.
    pub(crate) fn carry_out(&mut self, effect: Effect) -> Option<BoxFuture<'static, Vec<Event>>> {
        let replica = self.replica.clone();
        let shared = self.shared.clone();
        match effect {
            Effect::Read(number, Some(key)) => {
                return Some(
                    async move { vec![Event::Read(number, read(&replica, Some(key)).await)] }.boxed(),
                );
            }
            Effect::Read(number, None) => {
                return Some(survey(number, replica, shared, self.lineage.clone()).boxed());
            }
            Effect::Release(number, release) => {
                return Some(
                    async move { vec![Event::Released(number, write(&replica, release).await)] }.boxed(),
                );
            }
            Effect::Settle(number) => return Some(settle(number, replica, shared).boxed()),
            Effect::Granted(turn) => self.reply(turn, Ok(())),
            Effect::Refused(turn, why) => self.reply(turn, Err(why)),
            Effect::Confirmed(turn, result) => self.reply(turn, result),
            Effect::Report(report) => log(&report),
            Effect::Vote(_) => {}
        }
        None
    }

    fn reply(&mut self, turn: u64, result: Result<(), String>) {
        // A turn that has left has also sent a cancellation.
        let _ = self.replies.remove(&turn).map(|reply| reply.send(result));
    }
}

pub(crate) async fn read(replica: &Replica, key: Option<Key>) -> Result<Found, String> {
    with_draft(replica, move |_, draft| numax_locks::read(draft, key.as_ref())).await
}

async fn write(replica: &Replica, release: Release) -> Result<(), String> {
    let edit = move |replica: &Replica, draft: &mut Draft| {
        release.apply(&replica.reader(), draft).map(|_| draft.take())
    };
    let batch = with_draft(replica, edit).await?;
    replica.commit(batch).await.map(drop).map_err(|error| error.to_string())
}

async fn survey(number: u64, replica: Replica, shared: Arc<Shared>, lineage: Arc<Lineage>) -> Vec<Event> {
    let found = with_draft(&replica, move |_, draft| {
        // After a failure, the next process gets a new lineage, which is safe.
        let _ = lineage.is_saved().then(|| lineage.save());
        numax_locks::read(draft, None)
    });
    let found = found.await;
    let locks = found.clone().unwrap_or_default();
    let membership = if locks.is_empty() { None } else { shared.membership(&replica) };
    *shared.surveyed.lock() = (locks, membership.clone().unwrap_or_default());
    Vec::from_iter(membership.map(Event::Members).into_iter().chain([Event::Read(number, found)]))
}

async fn settle(number: u64, replica: Replica, shared: Arc<Shared>) -> Vec<Event> {
    match replica.settle().await.zip(shared.membership(&replica)) {
        Some((batches, membership)) => vec![Event::Members(membership), Event::Settled(number, Ok(batches))],
        None => vec![Event::Settled(number, Err(STOPPED.to_owned()))],
    }
}

fn log(report: &Report) {
    let names = |key| numax_locks::name_of(key).unwrap_or_default();
    match report {
        Report::HolderDown { node, key, locks } => {
            let (module, example) = names(key);
            tracing::warn!(
                locks,
                module,
                example,
                "node {node} holds locks and is unreachable; they stay locked until you start that node, or retire it with \
                 `numax retire`"
            );
        }
        Report::RecoveryWaits(members) => tracing::warn!(
            "the locks of a retired or restored node stay locked until every member has responded; start or retire {}",
            members.join(", ")
        ),
        Report::Recovered(key) => {
            let (module, name) = names(key);
            tracing::info!(module, name, "freed a lock of a retired or restored node");
        }
    }
}
