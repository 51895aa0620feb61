//! The part of the protocol's task that serves the locks: it turns calls into events, and carries out the effects.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use futures_util::future::{BoxFuture, FutureExt};
use numax_crdt::{Origin, VersionVector};
use numax_locks::{
    Edit, Effect, Ending, Event, Failure, Found, Locks, Membership, Query, Refusal, Report, Request,
};
use numax_replica::Replica;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::STOPPED;
use crate::host::Members;
use crate::storage::with_draft;

type Grant = oneshot::Sender<Result<Origin, Refusal>>;
type Decision = oneshot::Sender<Result<(), Failure>>;

pub(crate) enum LockCall {
    Lock(u64, Request, Grant),
    Finish(u64, Ending, Decision),
    Cancel(u64),
    TakeOver(Origin),
    /// With the reason, and the milliseconds for which open confirmations may go on. The reply is sent when the call is taken.
    Close(String, u64, oneshot::Sender<()>),
    Reopen,
    /// Brings the protocol's membership up to date, and replies with it.
    Members(oneshot::Sender<Membership>),
}

/// What the task shares with the rest of the node.
#[derive(Default)]
pub(crate) struct Shared {
    /// Unset outside a cluster, where all other nodes count as down.
    pub(crate) members: OnceLock<Box<dyn Members>>,
    /// The result of the last read of all locks, with the membership at that time.
    pub(crate) surveyed: Mutex<(Found, Membership)>,
    /// The node whose session this one has last taken over, and when, in Unix milliseconds.
    pub(crate) last_takeover: Mutex<Option<(String, u64)>>,
}

impl Shared {
    /// None once the cluster has stopped.
    fn membership(&self) -> Option<Membership> {
        self.members.get().map_or_else(|| Some(Membership::default()), |members| members.membership())
    }
}

pub(crate) struct LockDriver {
    protocol: Arc<Mutex<Locks>>,
    replica: Replica,
    shared: Arc<Shared>,
    /// Where each turn waits for its lock.
    grants: BTreeMap<u64, Grant>,
    /// Where each turn waits for its confirmation.
    decisions: BTreeMap<u64, Decision>,
}

impl LockDriver {
    pub(crate) fn new(protocol: Arc<Mutex<Locks>>, replica: Replica, shared: Arc<Shared>) -> Self {
        Self { protocol, replica, shared, grants: BTreeMap::new(), decisions: BTreeMap::new() }
    }

    /// Returns the event for a call. A caller that has left needs no reply.
    pub(crate) fn take(&mut self, now: u64, call: LockCall) -> Option<Event> {
        Some(match call {
            LockCall::Lock(turn, request, reply) => {
                self.grants.insert(turn, reply);
                Event::Lock(turn, request)
            }
            LockCall::Finish(turn, ending, reply) => {
                self.decisions.insert(turn, reply);
                Event::Finish(turn, ending)
            }
            LockCall::Cancel(turn) => {
                self.grants.remove(&turn);
                Event::Cancel(turn)
            }
            LockCall::TakeOver(session) => Event::TakeOver(session),
            LockCall::Close(reason, limit_ms, taken) => {
                let _ = taken.send(());
                Event::Close { reason, deadline: now + limit_ms }
            }
            LockCall::Reopen => Event::Reopen,
            LockCall::Members(reply) => {
                let membership = self.shared.membership()?;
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
        match effect {
            Effect::Read(number, Query::All) => {
                return Some(survey(number, replica, self.shared.clone()).boxed());
            }
            Effect::Read(number, query) => {
                return Some(async move { vec![Event::Read(number, read(&replica, query).await)] }.boxed());
            }
            Effect::Write(number, edit) => {
                if let Edit::Open(session) = edit {
                    replica.set_session(Some(session));
                }
                return Some(
                    async move { vec![Event::Written(number, write(&replica, edit).await)] }.boxed(),
                );
            }
            Effect::Publish(number, last) => {
                let publish = async move {
                    let published = replica.publish(last).await.map_err(|error| error.to_string());
                    vec![Event::Published(number, published)]
                };
                return Some(publish.boxed());
            }
            Effect::Granted(turn, session) => reply(&mut self.grants, turn, Ok(session)),
            Effect::Refused(turn, refusal) => reply(&mut self.grants, turn, Err(refusal)),
            Effect::Confirmed(turn, result) => reply(&mut self.decisions, turn, result),
            Effect::Report(Report::TookOver(node)) => {
                tracing::warn!("this node took over the locks of node {node}; their names are free again");
                *self.shared.last_takeover.lock() = Some((node, replica.now_ms()));
            }
            Effect::Report(Report::SessionEnded) => tracing::warn!(
                "the locks of this node are being taken over, because it was unreachable, its datastore failed, or an operator \
                 asked for that; requests that hold one may fail"
            ),
            Effect::Vote(_) => {}
        }
        None
    }
}

fn reply<T>(waiting: &mut BTreeMap<u64, oneshot::Sender<T>>, turn: u64, result: T) {
    // A turn that has left before its grant has also sent a cancellation.
    let _ = waiting.remove(&turn).map(|reply| reply.send(result));
}

pub(crate) async fn read(replica: &Replica, query: Query) -> Result<Found, String> {
    with_draft(replica, move |replica, draft| query.read(&replica.reader(), draft)).await
}

async fn write(replica: &Replica, edit: Edit) -> Result<VersionVector, String> {
    let needs_heads = edit.needs_heads();
    let batch = with_draft(replica, move |_, draft| edit.apply(draft).map(|()| draft.take())).await?;
    replica.commit(batch).await.map_err(|error| error.to_string())?;
    if needs_heads { Ok(replica.heads().await.ok_or(STOPPED)?) } else { Ok(VersionVector::new()) }
}

async fn survey(number: u64, replica: Replica, shared: Arc<Shared>) -> Vec<Event> {
    let found = read(&replica, Query::All).await;
    let membership = shared.membership();
    *shared.surveyed.lock() = (found.clone().unwrap_or_default(), membership.clone().unwrap_or_default());
    Vec::from_iter(membership.map(Event::Members).into_iter().chain([Event::Read(number, found)]))
}
