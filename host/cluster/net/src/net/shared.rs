//! What all tasks of a node's network share.

use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::Arc,
    time::Instant,
};

use numax_crdt::NodeId;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    Direction, NetConfig, NetEvent, Problem, Report,
    contacts::Contacts,
    events::EventSender,
    link::{self, Link},
    outbox::Outgoing,
    report::{Lately, Reporter},
    table::{Facts, Verdict, judge},
};
use crate::{
    ClusterName, PeerAddr, Refusal,
    close::{CloseCode, Closed},
    transport::{Connection, Transport, outward},
    trust::LiveTrust,
};

const ANOTHER_KEPT: &str = "duplicate connection; the two nodes keep their other one";

const ONE_KEY: &str = "two processes are writing to the cluster with the key of one node, because its datastore was copied: stop one, \
    and give it an empty datastore or a restored snapshot";

/// What all tasks of a node's network share.
pub(super) struct Shared {
    pub(super) own: NodeId,
    /// Drawn at the start of this process, so that peers can tell it from the one before.
    pub(super) instance: u64,
    /// As it was at the start; credentials and allowed nodes in force are in `trust`.
    pub(super) config: NetConfig,
    pub(super) trust: LiveTrust,
    pub(super) contacts: Contacts,
    pub(super) transport: Arc<dyn Transport>,
    pub(super) events: EventSender,
    pub(super) reporter: Reporter,
    /// The shutdown has begun.
    pub(super) stopping: CancellationToken,
    /// The shutdown is complete.
    pub(super) over: CancellationToken,
    pub(super) tasks: TaskTracker,
    table: Mutex<Table>,
    lately: Mutex<Lately>,
}

/// Who is linked, and who is about to be.
#[derive(Default)]
struct Table {
    next: u64,
    by_id: BTreeMap<u64, Arc<Link>>,
    by_peer: BTreeMap<NodeId, Arc<Link>>,
    /// Peers to whom a READY is under way from here; a second address of the same node must not race the first.
    dialing: BTreeSet<NodeId>,
    /// Processes whose link gave way to one of another process of the same node. Who was restarted does not come back.
    gave_way: BTreeMap<NodeId, u64>,
    /// The process of each node that may not connect again, with the reason.
    refused: BTreeMap<NodeId, (u64, String)>,
}

/// A link that is in the table and has no task yet.
pub(super) struct Registered {
    pub(super) link: Arc<Link>,
    pub(super) outgoing: Vec<Outgoing>,
    /// The end of the link that it replaces, which is announced before its own beginning.
    pub(super) before: Option<CancellationToken>,
}

/// The right to say READY to a peer; given back when dropped.
pub(super) struct Claim {
    shared: Arc<Shared>,
    peer: NodeId,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.shared.table.lock().dialing.remove(&self.peer);
    }
}

impl Shared {
    pub(super) fn new(
        config: NetConfig,
        trust: LiveTrust,
        transport: Arc<dyn Transport>,
        events: EventSender,
        (stopping, over): (CancellationToken, CancellationToken),
        instance: u64,
    ) -> Self {
        let reporter = Reporter::new(config.timing.report_again);
        let own = config.credentials.node_id();
        let tasks = TaskTracker::new();
        let table = Mutex::default();
        let contacts = Contacts::default();
        Self {
            own,
            instance,
            config,
            trust,
            contacts,
            transport,
            events,
            reporter,
            stopping,
            over,
            tasks,
            table,
            lately: Mutex::default(),
        }
    }

    pub(super) fn lately(&self) -> MutexGuard<'_, Lately> {
        self.lately.lock()
    }

    pub(super) fn link(&self, id: u64) -> Option<Arc<Link>> {
        self.table.lock().by_id.get(&id).cloned()
    }

    pub(super) fn link_with(&self, peer: NodeId) -> Option<Arc<Link>> {
        self.table.lock().by_peer.get(&peer).cloned()
    }

    pub(super) fn links(&self) -> Vec<Arc<Link>> {
        self.table.lock().by_peer.values().cloned().collect()
    }

    pub(super) fn cluster_id(&self) -> [u8; 32] {
        self.config.cluster.id_under(self.config.credentials.authority_id())
    }

    pub(super) fn reached_at(&self) -> Vec<PeerAddr> {
        let Some(listen) = self.transport.local_addr() else { return Vec::new() };
        let peers = self.links().into_iter().map(|link| link.addr.ip());
        match &self.config.advertise {
            Some(advertised) => vec![advertised.clone()],
            None => outward(listen, peers).into_iter().map(PeerAddr::from).collect(),
        }
    }

    /// Runs a task until the shutdown.
    pub(super) fn spawn(&self, task: impl Future<Output: Send> + Send + 'static) {
        self.tasks.spawn(self.stopping.clone().run_until_cancelled_owned(task));
    }

    /// Closes a connection with a node of another cluster, which learns the name of ours.
    pub(super) fn same_cluster(
        &self,
        connection: &Arc<dyn Connection>,
        theirs: &ClusterName,
    ) -> Result<(), Refusal> {
        let ours = &self.config.cluster;
        if theirs == ours {
            return Ok(());
        }
        connection.close(Closed::here(CloseCode::OTHER_CLUSTER, ours.to_string()));
        Err(Refusal::OtherCluster { ours: ours.to_string(), theirs: theirs.to_string() })
    }

    /// Asks for the right to say READY; nobody gets it while there is a link or another asks.
    pub(super) fn claim(self: &Arc<Self>, peer: NodeId) -> Option<Claim> {
        let mut table = self.table.lock();
        let free = !table.by_peer.contains_key(&peer) && table.dialing.insert(peer);
        free.then(|| Claim { shared: Arc::clone(self), peer })
    }

    /// Whether the other end is this very process, and not one with a copy of its key.
    pub(super) fn is_this_process(&self, connection: &Arc<dyn Connection>, instance: u64) -> bool {
        connection.peer() == self.own && instance == self.instance
    }

    /// Makes an authenticated connection, on which READY was heard, the link with its peer, if it is the one to keep.
    /// Otherwise it is closed.
    pub(super) fn register(
        &self,
        connection: &Arc<dyn Connection>,
        instance: u64,
        dialed: bool,
    ) -> Option<Registered> {
        let peer = connection.peer();
        let refuse = |code, reason: &str| {
            connection.close(Closed::here(code, reason));
            None
        };
        let facts = Facts { dialler: if dialed { self.own } else { peer }, instance, since: Instant::now() };
        let mut table = self.table.lock();
        if self.stopping.is_cancelled() {
            return refuse(CloseCode::SHUTDOWN, "shutting down");
        }
        if let Some((_, reason)) = table.refused.get(&peer).filter(|(refused, _)| *refused == instance) {
            return refuse(CloseCode::PROTOCOL, reason);
        }
        let old = table.by_peer.get(&peer).cloned();
        let window = self.config.timing.handshake;
        if judge(old.as_ref().map(|old| &old.facts), &facts, window) == Verdict::Refuse {
            return refuse(CloseCode::DUPLICATE, ANOTHER_KEPT);
        }
        table.next += 1;
        let (new, outgoing) = link::new(table.next, facts, dialed, connection, self.config.send_queue_bytes);
        table.by_id.insert(new.id, Arc::clone(&new));
        table.by_peer.insert(peer, Arc::clone(&new));
        let mut why = Closed::here(CloseCode::DUPLICATE, ANOTHER_KEPT);
        if let Some(old) = old.as_ref().filter(|old| old.facts.instance != instance)
            && table.gave_way.insert(peer, old.facts.instance) == Some(instance)
        {
            why = Closed::here(CloseCode::REFUSED, ONE_KEY);
        }
        drop(table);
        if let Some(old) = &old {
            old.replace(why);
        }
        Some(Registered { link: new, outgoing, before: old.map(|old| old.done.clone()) })
    }

    /// See [`NetHandle::refuse_process`](super::NetHandle::refuse_process).
    pub(super) fn refuse_process(&self, link: &Link, reason: &str) {
        self.table.lock().refused.insert(link.peer, (link.facts.instance, reason.to_owned()));
        link.end(Closed::here(CloseCode::PROTOCOL, reason));
    }

    /// Forgets a link that has ended.
    pub(super) fn forget(&self, link: &Link) {
        let mut table = self.table.lock();
        table.by_id.remove(&link.id);
        if table.by_peer.get(&link.peer).is_some_and(|current| current.id == link.id) {
            table.by_peer.remove(&link.peer);
        }
    }

    /// Reports a problem, unless the same was reported a moment ago.
    pub(super) fn report(
        &self,
        direction: Direction,
        target: String,
        addr: Option<SocketAddr>,
        peer: Option<NodeId>,
        problem: Problem,
    ) {
        self.admit(Report { direction, target, addr, peer, problem, repeats: 0 });
    }

    /// The same for a problem that is no peer's; whether it was reported.
    pub(super) fn report_local(&self, subject: &str, problem: Problem) -> bool {
        let direction = Direction::Local;
        let target = subject.to_owned();
        self.admit(Report { direction, target, addr: None, peer: None, problem, repeats: 0 })
    }

    fn admit(&self, report: Report) -> bool {
        self.lately().note(&report, Instant::now());
        self.reporter
            .admit(report, Instant::now())
            .is_some_and(|report| self.events.offer(NetEvent::Report(report)))
    }
}
