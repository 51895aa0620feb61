//! The task that carries out the effects of claims and locks. It never waits for a disk: reads and writes run beside it, and end in events.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use numax_claims::{Effect, Entry, Event, Outcome, Request, rows};
use numax_crdt::{Key, Kind, NodeId, VersionVector};
use numax_locks::{Effect as LockEffect, Event as LockEvent, Locks};
use numax_replica::{Applied, Replica};
use tokio::sync::broadcast::Receiver as Feed;
use tokio::sync::{mpsc, oneshot, watch};

use crate::lock_driver::{LockCall, LockDriver};
use crate::seat_file;
use crate::storage::{inspect, with_draft, write};

/// Messages that may wait in each direction. Further ones are dropped, and the protocol repeats them.
const QUEUE: usize = 16_384;

/// The longest sleep, in milliseconds.
const IDLE_MS: u64 = 3_600_000;

pub(crate) enum Call {
    Claim(Request, oneshot::Sender<Outcome>),
    Evict(Key, Entry, oneshot::Sender<Outcome>),
    Sync(VersionVector, oneshot::Sender<Outcome>),
    Lock(LockCall),
    Stop,
}

/// One end of the channels between this task and the cluster's. Each message comes with its peer.
pub struct Network {
    /// Sends a message to the other end.
    pub sender: mpsc::Sender<(NodeId, Bytes)>,
    /// Receives the messages of the other end.
    pub receiver: mpsc::Receiver<(NodeId, Bytes)>,
    /// The cluster's task sets the peers with which it has links.
    pub peers: watch::Sender<BTreeSet<NodeId>>,
}

impl Network {
    /// Creates both ends.
    pub fn pair() -> (Self, Self) {
        let (to_a, a) = mpsc::channel(QUEUE);
        let (to_b, b) = mpsc::channel(QUEUE);
        let peers = watch::Sender::new(BTreeSet::new());
        (Self { sender: to_b, receiver: a, peers: peers.clone() }, Self { sender: to_a, receiver: b, peers })
    }

    pub(crate) fn none() -> Self {
        Self::pair().0
    }
}

pub(crate) struct Task {
    protocol: Arc<Mutex<Locks>>,
    started: Instant,
    replica: Replica,
    seat_file: PathBuf,
    locks: LockDriver,
    /// Whether calls return only when no read or write is pending, so that a guest's next batch always follows the protocol's last one.
    is_deterministic: bool,
    pending_io: FuturesUnordered<BoxFuture<'static, Vec<LockEvent>>>,
    replies: BTreeMap<u64, oneshot::Sender<Outcome>>,
    last_call: u64,
    done: Vec<(u64, Outcome)>,
}

pub(crate) fn millis_since(start: Instant) -> u64 {
    u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX)
}

impl Task {
    pub(crate) fn new(
        protocol: Arc<Mutex<Locks>>,
        started: Instant,
        replica: Replica,
        seat_file: PathBuf,
        locks: LockDriver,
        is_deterministic: bool,
    ) -> Self {
        let pending_io = FuturesUnordered::new();
        let replies = BTreeMap::new();
        Self {
            protocol,
            started,
            replica,
            seat_file,
            locks,
            is_deterministic,
            pending_io,
            replies,
            last_call: 0,
            done: Vec::new(),
        }
    }

    pub(crate) async fn run(mut self, mut calls: mpsc::UnboundedReceiver<Call>, network: Network) {
        let Network { sender, mut receiver, peers } = network;
        let mut changed_peers = peers.subscribe();
        changed_peers.mark_changed();
        // Subscribed only while the protocol is busy, so that other writes do not wake this task.
        let mut feed = None;
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        loop {
            let (is_busy, wake) = {
                let protocol = self.protocol.lock();
                (protocol.is_busy(), protocol.wake())
            };
            if is_busy != feed.is_some() {
                feed = is_busy.then(|| self.replica.applied());
                if is_busy {
                    self.step(LockEvent::Vote(Event::Applied(self.replica.vector())), &sender);
                    continue;
                }
            }
            let wake =
                (self.started + Duration::from_millis(wake.min(millis_since(self.started) + IDLE_MS))).into();
            if timer.deadline() != wake {
                timer.as_mut().reset(wake);
            }
            let vote = |event| vec![LockEvent::Vote(event)];
            let events = tokio::select! {
                call = calls.recv() => match call {
                    Some(Call::Claim(request, reply)) => vote(Event::Claim(self.register(reply), request)),
                    Some(Call::Evict(key, entry, reply)) => vote(Event::Evict(self.register(reply), key, entry)),
                    Some(Call::Sync(batches, reply)) => vote(Event::Sync(self.register(reply), batches)),
                    Some(Call::Lock(call)) => Vec::from_iter(self.locks.take(millis_since(self.started), call)),
                    Some(Call::Stop) | None => return,
                },
                Some(events) = self.pending_io.next() => events,
                Some((peer, body)) = receiver.recv() => vote(Event::Message { peer, body }),
                Ok(()) = changed_peers.changed() => vote(Event::Peers(changed_peers.borrow_and_update().clone())),
                Some((batches, locks)) = applied(&mut feed, &self.replica) => {
                    vec![LockEvent::Vote(Event::Applied(batches)), LockEvent::Changed(locks)]
                }
                () = &mut timer => vote(Event::Timer),
            };
            events.into_iter().for_each(|event| self.step(event, &sender));
        }
    }

    fn register(&mut self, reply: oneshot::Sender<Outcome>) -> u64 {
        self.last_call += 1;
        self.replies.insert(self.last_call, reply);
        self.last_call
    }

    fn step(&mut self, event: LockEvent, peers: &mpsc::Sender<(NodeId, Bytes)>) {
        let effects = self.protocol.lock().step(millis_since(self.started), event);
        for effect in effects {
            let LockEffect::Vote(effect) = effect else {
                if let Some(io) = self.locks.carry_out(effect) {
                    self.push(io);
                }
                continue;
            };
            let replica = self.replica.clone();
            match effect {
                Effect::Send { peer, body } => drop(peers.try_send((peer, body))),
                Effect::Read(number, key) => self.start(async move {
                    let entries = with_draft(&replica, move |_, draft| {
                        draft.as_system(|draft| rows::read(draft, &key))
                    });
                    Event::Read(number, entries.await)
                }),
                Effect::Write(number, edit) => {
                    self.start(async move { Event::Written(number, write(&replica, edit).await) });
                }
                Effect::Inspect(inspection) => {
                    self.start(async move { Event::Inspected(inspect(&replica, inspection).await) });
                }
                Effect::SaveSeat(seat) => {
                    tracing::info!(voters = %seat.voters, "this node has caught up with the voters on claims");
                    let file = self.seat_file.clone();
                    let saving = numax_tasks::spawn_blocking(move || {
                        seat_file::save(&file, seat).map_err(|it| it.to_string())
                    });
                    self.start(async {
                        Event::SeatSaved(saving.await.unwrap_or_else(|error| Err(error.to_string())))
                    });
                }
                Effect::Done(call, outcome) => self.done.push((call, outcome)),
            }
        }
        if !self.is_deterministic || self.pending_io.is_empty() {
            for (call, outcome) in self.done.drain(..) {
                // The caller may have left.
                let _ = self.replies.remove(&call).map(|reply| reply.send(outcome));
            }
        }
    }

    fn start(&mut self, io: impl Future<Output = Event> + Send + 'static) {
        self.push(async { vec![LockEvent::Vote(io.await)] });
    }

    fn push(&mut self, io: impl Future<Output = Vec<LockEvent>> + Send + 'static) {
        // Once this task has used up tokio's budget, each wake would poll all pending futures without progress.
        self.pending_io.push(Box::pin(tokio::task::unconstrained(io)));
    }
}

/// Waits for applied batches, and returns all that have come, with the locks that they have changed. None without a feed.
async fn applied(
    feed: &mut Option<Feed<Arc<Applied>>>,
    replica: &Replica,
) -> Option<(VersionVector, Vec<Key>)> {
    use tokio::sync::broadcast::error::{RecvError, TryRecvError};
    let feed = feed.as_mut()?;
    let mut next = match feed.recv().await {
        Ok(notice) => Some(notice),
        Err(RecvError::Lagged(_)) => None,
        Err(RecvError::Closed) => return None,
    };
    let mut batches = VersionVector::new();
    let mut locks = Vec::new();
    // A state transfer has no dot, and lost notices have none either. The whole vector stands for them.
    while let Some(Applied { dot: Some(dot), changes, .. }) = next.as_deref() {
        batches.set_max(dot.origin, dot.seq);
        let claims = changes.iter().filter(|change| change.kind == Kind::CLAIMS);
        locks.extend(claims.map(|change| &change.key).filter(|key| rows::is_lock(key)).cloned());
        next = match feed.try_recv() {
            Ok(notice) => Some(notice),
            Err(TryRecvError::Lagged(_)) => None,
            Err(TryRecvError::Empty | TryRecvError::Closed) => return Some((batches, locks)),
        };
    }
    batches.merge(&replica.vector());
    Some((batches, locks))
}
