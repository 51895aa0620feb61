//! The task that owns the protocol's state.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use numax_cluster::{Cluster, Effect, Event, LinkId, Millis, Report, SlowestPeer};
use numax_crdt::{Ask, Dot, NodeId, Told};
use numax_locks_driver::Network;
use numax_net::{NetEvent, NetEvents, NetHandle, SendError};
use numax_peer_reports::{Inspector, Outgoing};
use numax_replica::{Applied, Replica, Seldom};
use numax_runtime::{Bus, Message as Published};
use numax_wire::{Message, WireError};
use tokio::sync::broadcast::Receiver as Feed;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::sync::{mpsc, oneshot, watch};

use super::copies::CopyWaits;
use super::members::{Members, printable};
use super::meters::Recorder;
use super::traces::{Announcement, Traces};
use super::{handover, net};

/// What the datastore was asked, each with its number. The protocol limits how much. They are first polled in the order
/// in which they were added, so batches reach the committer as they came; as tasks they would overtake each other.
type Requests = FuturesUnordered<BoxFuture<'static, (u64, Result<Told, String>)>>;

/// Applied batches handed to the protocol at once. More wait in the feed; a feed that overflows
/// is made good by anti-entropy.
const APPLIED_AT_ONCE: usize = 256;

/// How often the protocol hears what waits for its peers, while anything does.
const BACKLOG_EVERY: Duration = Duration::from_millis(20);

/// Bytes that may be sent before the queues are looked at. Far below all limits, and it spares a single push a timer.
const BACKLOG_AFTER: usize = 16 * 1024;

/// Bytes after which they are looked at without waiting: a large writer goes on until the protocol has heard of them.
const BACKLOG_AT_ONCE: usize = 2 << 20;

/// How often the meters are updated. The protocol wakes the task about that often, so they need no timer.
const MEASURE_EVERY: Duration = Duration::from_secs(1);

/// How long a node without links lets applied batches collect in the feed, so that not every commit wakes this task.
const UNLINKED_PAUSE: Duration = Duration::from_millis(50);

/// What the driver tells the node about its start.
pub(super) struct Progress {
    /// Whether modules may start. Dropped with the driver, which ends the waits for it.
    pub(super) joined: watch::Sender<bool>,
    /// Set from the start if peers may have written while the node was down, until it has caught up.
    pub(super) is_behind: Arc<AtomicBool>,
}

pub(super) struct Driver {
    pub(super) cluster: Cluster,
    pub(super) replica: Replica,
    pub(super) net: NetHandle,
    members: Members,
    bus: Bus,
    published: mpsc::Receiver<Published>,
    progress: Progress,
    requests: Requests,
    started: Instant,
    /// Something waits to be sent, as far as is known.
    waits: bool,
    /// Bytes that were sent since the protocol heard that.
    sent: usize,
    backlog_told: Instant,
    /// As modules have last heard of them.
    slowest: Option<SlowestPeer>,
    backed_up: BTreeSet<u64>,
    available_copies: usize,
    copy_waits: CopyWaits,
    said: Said,
    meters: Recorder,
    measured: Instant,
    inspector: Arc<Inspector>,
    claims: Network,
    traces: Option<Traces>,
    /// The peer whose rows were just reported to differ.
    differing: Option<NodeId>,
}

/// What peers try again and again while its cause lasts.
#[derive(Default)]
struct Said {
    ingest: Seldom,
    read: Seldom,
    too_large: Seldom,
    lag: Seldom,
}

impl Driver {
    pub(super) fn new(
        cluster: Cluster,
        bus: Bus,
        (replica, net): (Replica, NetHandle),
        progress: Progress,
        meters: Recorder,
        inspector: Arc<Inspector>,
        claims: Network,
    ) -> Self {
        let now = Instant::now();
        Self {
            cluster,
            traces: Traces::new(replica.reader().node(), &bus),
            replica,
            members: Members::new(bus.clone(), net.clone(), inspector.known_nodes().clone()),
            net,
            published: bus.outgoing(),
            available_copies: 1,
            copy_waits: CopyWaits::new(bus.copies().waits()),
            bus,
            progress,
            requests: Requests::new(),
            started: now,
            waits: false,
            sent: 0,
            backlog_told: now,
            slowest: None,
            backed_up: BTreeSet::new(),
            said: Said::default(),
            meters,
            measured: now,
            inspector,
            claims,
            differing: None,
        }
    }

    /// Runs until `stopped` or until the network is gone.
    pub(super) async fn run(
        mut self,
        has_peers: bool,
        mut network: NetEvents,
        mut inspections: Outgoing,
        mut handover: mpsc::Receiver<handover::Query>,
        mut stopped: oneshot::Receiver<()>,
    ) {
        let mut feed = self.replica.applied();
        let mut syncing = self.replica.syncing();
        let transfer = self.replica.transfer_state();
        self.step(Event::Start { vector: self.replica.vector(), transfer, has_peers });
        if self.progress.is_behind.load(Ordering::Relaxed) {
            self.step(Event::TrackCatchUp);
        }
        let mut facts = self.bus.facts();
        facts.mark_changed();
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        let mut awaited = self.bus.flow().awaited();
        let mut retirements = self.net.retirements();
        let bus = self.bus.clone();
        let mut copies_enabled = std::pin::pin!(bus.copies().enabled().fuse());
        let mut feed_paused_until = None;
        let why = loop {
            self.tell_backlog();
            if self.cluster.wake() <= self.now() {
                self.step(Event::Timer);
                self.measure();
            }
            self.tell_lag();
            self.tell_copies();
            self.progress.is_behind.store(self.cluster.is_catching_up(), Ordering::Relaxed);
            feed_paused_until.take_if(|until| self.members.has_links() || *until <= Instant::now());
            // Seldom: setting a timer takes a lock, and may wake another thread.
            let wake = feed_paused_until.into_iter().fold(self.wake(), Instant::min).into();
            if timer.deadline() != wake {
                timer.as_mut().reset(wake);
            }
            tokio::select! {
                _ = &mut stopped => break WireError::Shutdown,
                Some(Published { module, topic, payload, .. }) = self.published.recv() => {
                    self.step(Event::Publish { module, topic, payload });
                }
                Some((peer, message)) = inspections.recv() => match self.members.link_with(peer) {
                    Some(link) => self.carry_out(Effect::Send { link, message }),
                    None => self.inspector.disconnected(|other| other == peer),
                },
                Some((peer, body)) = self.claims.receiver.recv() => {
                    if let Some(link) = self.members.link_with(peer) {
                        self.carry_out(Effect::Send { link, message: Message::Claims(body) });
                    }
                }
                Some(writes) = Traces::next_local(&mut self.traces) => self.announce(writes),
                Ok(()) = awaited.changed() => {
                    let batch = *awaited.borrow_and_update();
                    batch.into_iter().for_each(|batch| self.step(Event::WantAck(batch)));
                }
                () = &mut copies_enabled => self.step(Event::EnableCopies),
                Some(waits) = self.copy_waits.next() => self.step(waits),
                Some((heads, reply)) = handover.recv() => {
                    self.applied(None, &mut feed);
                    self.step(Event::HandOver);
                    // The wait may have timed out.
                    let _ = reply.send(self.cluster.handover(&heads));
                }
                () = retirements.changed() => self.forget_retired(),
                Ok(()) = facts.changed() => {
                    let facts = facts.borrow_and_update().clone();
                    self.step(Event::Facts(facts));
                }
                event = network.recv() => match event {
                    Some(event) => self.received(event),
                    None => {
                        tracing::error!("the network task stopped unexpectedly; this node no longer replicates, so restart it");
                        break WireError::Internal { detail: "its network task has stopped".to_owned() };
                    }
                },
                Some((request, mut outcome)) = self.requests.next() => {
                    // What was applied comes before the answer to those who brought it.
                    self.applied(None, &mut feed);
                    // The answer may be older than batches that the protocol has heard of since.
                    if let Ok(Told::Progress { vector, .. }) = &mut outcome {
                        *vector = self.replica.vector();
                    }
                    self.step(Event::Told { request, outcome });
                }
                Ok(()) = syncing.changed(), if self.members.has_links() => {
                    let notices = syncing.borrow_and_update().clone();
                    self.applied(None, &mut feed);
                    self.step(Event::Syncing(notices.iter().filter_map(|it| Some((it.dot?, it.bytes.clone()))).collect()));
                }
                notice = feed.recv(), if feed_paused_until.is_none() => match notice {
                    Err(RecvError::Closed) => break WireError::Internal { detail: "its datastore is closed".to_owned() },
                    // The next round makes good what was missed.
                    Err(RecvError::Lagged(_)) => {}
                    Ok(first) => {
                        self.applied(Some(first), &mut feed);
                        feed_paused_until = (!self.members.has_links()).then(|| Instant::now() + UNLINKED_PAUSE);
                    }
                },
                () = &mut timer => {}
            }
        };
        drop(inspections);
        self.inspector.disconnected(|_| true);
        self.bus.set_lagging(false);
        self.bus.set_backed_up(Default::default());
        self.bus.flow().without_peers();
        self.bus.copies().set_available(1);
        self.bus.copies().set_available_auto(1);
        // What modules did last still leaves.
        self.applied(None, &mut feed);
        self.published.close();
        while let Ok(Published { module, topic, payload, .. }) = self.published.try_recv() {
            self.step(Event::Publish { module, topic, payload });
        }
        while let Some(Some(writes)) = Traces::next_local(&mut self.traces).now_or_never() {
            self.announce(writes);
        }
        self.step(Event::Stop(why));
        self.net.shutdown().await;
    }

    fn received(&mut self, event: NetEvent) {
        if let NetEvent::Frame { link, bytes, .. } = &event
            && let Some(peer) = self.members.peer(LinkId(*link))
        {
            self.meters.peer(peer).received_bytes += bytes.len() as u64;
        }
        if let Some(event) = net::event(event, &self.members) {
            self.step(event);
        }
    }

    /// Sends the trace contexts of sampled writes to the peers that lack them.
    fn announce(&mut self, writes: Announcement) {
        let Some(traces) = &self.traces else { return };
        let (peers, body) = writes.address(traces.own, self.members.linked_peers());
        for peer in peers {
            if let Some(link) = self.members.link_with(peer) {
                self.carry_out(Effect::Send { link, message: Message::Traces(body.clone()) });
            }
        }
    }

    fn measure(&mut self) {
        if self.measured.elapsed() < MEASURE_EVERY {
            return;
        }
        self.measured = Instant::now();
        self.inspector.tick();
        let with_lag = self.meters.measures_lag || self.inspector.is_watched();
        if with_lag {
            self.step(Event::MeasureLag);
        }
        self.meters.publish(&self.cluster, with_lag, &self.net);
    }

    fn forget_retired(&mut self) {
        for node in self.members.remove_retired() {
            tracing::info!(node = %node.short(), "a member is retired");
            self.inspector.forget_member(node);
            self.meters.forget(node);
        }
    }

    fn now(&self) -> Millis {
        Millis(u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    fn wake(&self) -> Instant {
        let protocol = self.started + Duration::from_millis(self.cluster.wake().0);
        if self.waits { protocol.min(self.backlog_told + BACKLOG_EVERY) } else { protocol }
    }

    /// Tells the protocol how much waits for each link, which goes on with large answers then.
    fn tell_backlog(&mut self) {
        let is_due = self.backlog_told.elapsed() >= BACKLOG_EVERY || self.sent >= BACKLOG_AT_ONCE;
        if !self.waits || !is_due {
            return;
        }
        (self.backlog_told, self.sent) = (Instant::now(), 0);
        let links = self.net.links().into_iter();
        let waiting: Vec<_> =
            links.map(|link| (LinkId(link.link), link.queued_bytes.iter().sum::<usize>() as u64)).collect();
        self.waits = waiting.iter().any(|(_, bytes)| *bytes > 0);
        self.step(Event::Backlog(waiting));
    }

    /// Tells modules whether a peer lags, and how far the slowest is.
    fn tell_lag(&mut self) {
        let peer = self.cluster.lagging_peer();
        self.bus.set_lagging(peer.is_some());
        let backed_up = self.cluster.backed_up_modules();
        if self.backed_up != backed_up {
            self.backed_up.clone_from(&backed_up);
            self.bus.set_backed_up(backed_up);
        }
        let slowest = self.cluster.slowest_peer();
        let flow = self.bus.flow();
        if self.slowest != slowest {
            self.slowest.clone_from(&slowest);
            match &slowest {
                Some(peer) => flow.acknowledged(peer.last, &peer.allowances, Instant::now()),
                None => flow.without_peers(),
            }
        }
        let peer = peer.or(slowest.filter(|_| flow.has_held_back()).map(|slowest| slowest.peer));
        if let Some(peer) = peer.filter(|_| self.said.lag.due(Instant::now()).is_some()) {
            tracing::info!(peer = %peer.short(), "replication to or through a peer is lagging; modules that write heavily are throttled until it \
                catches up (network.flow_control)");
        }
    }

    /// Tells modules how many nodes can store a write.
    fn tell_copies(&mut self) {
        let available = self.cluster.available_copies();
        if std::mem::replace(&mut self.available_copies, available) != available {
            self.bus.copies().set_available(available);
        }
        self.bus.copies().set_available_auto(self.cluster.available_auto_copies());
    }

    /// Hands over what was applied by now, so that a busy replica costs few steps.
    fn applied(&mut self, first: Option<Arc<Applied>>, feed: &mut Feed<Arc<Applied>>) {
        let mut batches: Vec<(Dot, Bytes)> = Vec::new();
        let mut next = first;
        loop {
            if let (Some(traces), Some(Applied { dot: Some(batch), remote: true, .. })) =
                (&mut self.traces, next.as_deref())
            {
                traces.note_applied(*batch);
            }
            batches.extend(next.take().and_then(|batch| Some((batch.dot?, batch.bytes.clone()))));
            if batches.len() >= APPLIED_AT_ONCE {
                self.step(Event::Applied(std::mem::take(&mut batches)));
            }
            match feed.try_recv() {
                Ok(applied) => next = Some(applied),
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => break,
            }
        }
        if !batches.is_empty() {
            self.step(Event::Applied(batches));
        }
    }

    fn step(&mut self, event: Event) {
        let now = self.now();
        match &event {
            Event::Frame { link, message: Message::Members(message) } => {
                self.members.received(*link, message)
            }
            Event::Frame {
                link,
                message: message @ (Message::Inspect { .. } | Message::Inspected { .. }),
            } => {
                if let Some(peer) = self.members.peer(*link) {
                    self.inspector.received(peer, message.clone());
                }
            }
            Event::Frame { link, message: Message::Claims(body) } => {
                if let Some(peer) = self.members.peer(*link) {
                    // The claims protocol repeats what a full queue drops.
                    let _ = self.claims.sender.try_send((peer, body.clone()));
                }
            }
            Event::Frame { message: Message::Traces(body), .. } => {
                if let Some(writes) = self.traces.as_mut().map(|traces| traces.note_announced(body)) {
                    self.announce(writes);
                }
            }
            Event::LinkDown { link } | Event::LinkRefused { link } => {
                if let Some(peer) = self.members.peer(*link) {
                    self.meters.peer(peer).disconnects += 1;
                    self.inspector.disconnected(|other| other == peer);
                }
                self.members.unlinked(*link);
                self.claims.peers.send_replace(self.members.linked_peers());
            }
            _ => {}
        }
        let mut effects = Vec::new();
        self.cluster.step(now, event, &mut effects);
        for effect in effects {
            self.carry_out(effect);
        }
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Ask { request, ask } => {
                if let (Some(traces), Ask::Ingest(batches)) = (&mut self.traces, &ask) {
                    traces.note_received(batches);
                }
                let replica = self.replica.clone();
                let differing = self.differing.take_if(|_| matches!(ask, Ask::Unite));
                let explained = differing.map(|peer| Box::pin(self.inspector.clone().explain(peer)));
                let asked = async move {
                    if let Some(explained) = explained {
                        explained.await;
                    }
                    (request, replica.ask(ask).await.map_err(|error| error.to_string()))
                };
                // Once this task has used up tokio's budget, a request would not take its place in the queue, and each wake would poll
                // thousands in vain.
                self.requests.push(Box::pin(tokio::task::unconstrained(asked)));
            }
            Effect::Read { request, read } => {
                let replica = self.replica.clone();
                let reading = tokio::task::spawn_blocking(move || replica.read(read));
                let read =
                    async move { (request, reading.await.unwrap_or_else(|error| Err(error.to_string()))) };
                self.requests.push(Box::pin(read));
            }
            Effect::Send { link, message } => {
                if let Message::Members(message) = &message {
                    self.members.sent(link, message);
                }
                let frame = numax_wire::encode(&message);
                self.sent += frame.len();
                // The protocol counts pieces as waiting until it hears otherwise.
                self.waits |= self.sent >= BACKLOG_AFTER || matches!(message, Message::Piece { .. });
                let bytes = frame.len();
                match self.net.send(link.0, message.class() as u8, frame) {
                    Ok(()) => {
                        if let Some(peer) = self.members.peer(link) {
                            self.meters.peer(peer).sent_bytes += bytes as u64;
                        }
                    }
                    // What a full link did not take is lost; anti-entropy asks again when there is room.
                    Err(SendError::Full) => self.waits = true,
                    Err(SendError::NotAFrame) if self.said.too_large.due(Instant::now()).is_some() => {
                        tracing::error!(
                            bytes,
                            "a sync message exceeds the size limit because the datastore has had too many \
                             writers; peers may not catch up"
                        )
                    }
                    _ => {}
                }
            }
            Effect::Close { link, error } => net::close(&self.net, link, error.as_ref()),
            Effect::Dial { peer, addresses } => net::dial(&self.net, peer, &addresses),
            Effect::MemberChanged(node) => {
                let swim = self.cluster.membership();
                self.members.changed(node, swim);
                if swim.member(node).is_none() {
                    self.inspector.forget_member(node);
                }
                if swim.member(node).is_some_and(|member| member.state() == numax_swim::State::Suspect) {
                    self.net.doubt(node);
                }
            }
            Effect::PeerReady { link, hello } => {
                tracing::info!(peer = %hello.node.short(), name = hello.name, "connected");
                self.members.linked(link, hello.node);
                self.inspector.introduce(hello.node);
                self.claims.peers.send_replace(self.members.linked_peers());
                self.meters.peer(hello.node).connects += 1;
                self.inspector.check_version(link.0, hello.node, hello.name);
            }
            Effect::Deliver { node, module, topic, payload } => {
                self.bus.deliver(&Published { node, module, topic, payload })
            }
            Effect::Copied { request, copies } => self.copy_waits.finish(request, copies),
            Effect::CaughtUp => drop(self.progress.joined.send_replace(true)),
            Effect::Report(report) => self.report(&report),
        }
    }

    fn report(&mut self, report: &Report) {
        self.meters.count(report);
        match report {
            Report::RowsDiffer { peer } => self.differing = Some(*peer),
            Report::TransferEnds => self.inspector.recheck_soon(),
            _ => {}
        }
        match report {
            Report::Members(numax_swim::Report::Twin) => tracing::warn!(
                "another process runs with this node's key, because its datastore was copied: stop one of them, and give it \
                 a new datastore"
            ),
            Report::Members(numax_swim::Report::Full) => {
                tracing::warn!(
                    "the cluster has more than {} members; the others are ignored",
                    numax_swim::MAX_MEMBERS
                );
            }
            Report::Refused { peer, error } => {
                tracing::warn!(peer = %peer.short(), fatal = error.is_fatal(), "refused a peer: {error}");
            }
            Report::RefusedBy { peer, error: WireError::Shutdown } => {
                tracing::info!(peer = %peer.short(), "a peer is shutting down");
            }
            Report::RefusedBy { peer, error } => {
                tracing::warn!(peer = %peer.short(), fatal = error.is_fatal(), "a peer refused this node: {}", printable(&error.to_string()));
            }
            Report::IngestFailed { reason } => {
                if let Some(times) = self.said.ingest.due(Instant::now()) {
                    tracing::warn!(
                        times,
                        "cannot apply data from peers; it will be requested again: {reason}"
                    );
                }
            }
            Report::ReadFailed { peer, reason } => {
                if let Some(times) = self.said.read.due(Instant::now()) {
                    tracing::warn!(peer = %peer.short(), times, "cannot serve a peer's request: {reason}");
                }
            }
            Report::RowsDiffer { peer } => tracing::error!(
                %peer,
                "a peer has the same batches but different rows, probably because a running machine was cloned or \
                 rolled back with its memory. Both nodes now keep the writes of either. Check the values that \
                 `numax compare` lists, and stop nodes before you copy them"
            ),
            Report::TransferBegins => tracing::info!(
                "the peers' logs no longer contain the batches that this node lacks; starting a state transfer"
            ),
            Report::TransferStartsOver => {
                tracing::warn!("no peer can continue the state transfer; restarting it");
            }
            Report::TransferEnds => tracing::info!("the state transfer is complete"),
            Report::CatchUpTimedOut => tracing::warn!(
                "catching up is taking long; readiness no longer waits for it, so reads may return old values"
            ),
            Report::PushDropped { peer, batches } => tracing::debug!(
                peer = %peer.short(),
                batches,
                "a replication queue is full; the peer will fetch the skipped batches later"
            ),
        }
    }
}
