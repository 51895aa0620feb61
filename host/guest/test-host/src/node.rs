//! One node: a real replica in memory, with the grants, the events and the jobs of its module.

use crate::backend::{Shared, TestBackend};
use crate::clock::Clock;
use crate::grants::Grants;
use crate::guest::Guest;
use crate::jobs::Jobs;
use crate::json::{self, Json};
use crate::protocol::{Id, Kind, PolicySource};
use numax_crdt::NodeId;
use numax_jobs::JobName;
use numax_replica::{Applied, Durability, Given, Replica, ReplicaConfig};
use numax_runtime::native::{Event, Events, Sessions, wit};
use numax_runtime::{Bus, PeerState, PeerView};
use numax_store::{MemDisk, MemGenerations};
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::broadcast::{Receiver, error::TryRecvError};

pub(crate) struct Node {
    number: Id,
    pub(crate) replica: Replica,
    pub(crate) clock: Clock,
    pub(crate) grants: Grants,
    pub(crate) bus: Bus,
    pub(crate) events: Events,
    pub(crate) jobs: Jobs,
    sessions: Sessions,
    applied: Receiver<Arc<Applied>>,
    /// The log position up to which all notices have been sent.
    announced: u64,
    /// The changes of members that the module has not been told of.
    peer_events: VecDeque<PeerView>,
}

impl Node {
    pub(crate) fn new(number: Id, policy: &PolicySource, shared: Arc<Shared>) -> Result<Node, String> {
        let grants = Grants::new(policy)?;
        let clock = Clock::default();
        let replica = open_replica(number, clock.clone())?;
        let bus = Bus::default();
        let ordinal = shared.nodes.fetch_add(1, Ordering::Relaxed);
        let backend =
            TestBackend { node: number, ordinal, replica: replica.clone(), bus: bus.clone(), shared };
        Ok(Node {
            number,
            events: Events::new(replica.clone(), &bus),
            jobs: Jobs::new(replica.clone(), clock.clone()),
            sessions: Sessions::new(Arc::new(backend)),
            applied: replica.applied(),
            announced: 0,
            peer_events: VecDeque::new(),
            replica,
            clock,
            grants,
            bus,
        })
    }

    /// Begins a call in a new session.
    pub(crate) fn begin(&mut self, kind: Kind) -> Guest {
        let mut session = self.sessions.open(self.grants.of(kind));
        if matches!(kind, Kind::Init | Kind::Event) {
            self.events.adopt(&mut session);
        }
        if kind == Kind::Init {
            self.events.begin_init(&mut session);
        }
        Guest::new(self.number, kind, session)
    }

    pub(crate) fn set_peer(&mut self, id: NodeId, state: PeerState) {
        let peer = PeerView {
            id,
            name: String::new(),
            addresses: Vec::new(),
            facts: Default::default(),
            state,
            rtt: None,
        };
        self.bus.set_peer(peer.clone());
        self.peer_events.push_back(peer);
    }

    /// Waits until all applied batches may leave the node, and their notices are sent. Both follow a sync on another thread.
    pub(crate) async fn wait_for_sync(&mut self) {
        let reader = self.replica.reader();
        let visible = reader.seen(reader.mark());
        if std::mem::replace(&mut self.announced, visible) < visible {
            // This fails only if the replica is closed.
            let _ = self.replica.durable().wait_for(|durable| durable.position >= visible).await;
            self.replica.wait_for_notices();
        }
    }

    /// Passes the applied batches on to the watchers and the scheduler. Returns whether this node has written any.
    pub(crate) fn take_notices(&mut self) -> bool {
        let mut has_written = false;
        loop {
            let notice = match self.applied.try_recv() {
                Ok(notice) => Some(notice),
                Err(TryRecvError::Lagged(_)) => None,
                Err(TryRecvError::Empty | TryRecvError::Closed) => return has_written,
            };
            self.events.note(notice.as_deref());
            self.jobs.note(notice.as_deref());
            let Some(notice) = notice else { continue };
            has_written |= !notice.remote;
            for job in notice.changes.iter().filter_map(|it| JobName::stored_in(it.kind, it.key.as_bytes())) {
                self.grants.use_queue(&job.queue.queue);
            }
        }
    }

    /// The next event for the module's handlers.
    pub(crate) fn take_event(&mut self) -> Result<Option<Value>, String> {
        if let Some(peer) = self.peer_events.pop_front() {
            return Ok(Some(json::case("peer", Some(wit::cluster::Peer::from(peer).encode()))));
        }
        Ok(self.events.take().map_err(|error| error.to_string())?.map(|event| match event {
            Event::Message(message) => json::case("message", Some(message.encode())),
            Event::Changes(changes, remote_ops) => {
                let payload =
                    json::object([("changes", changes.encode()), ("remote-ops", json!(remote_ops))]);
                json::case("changes", Some(payload))
            }
        }))
    }
}

fn open_replica(number: Id, clock: Clock) -> Result<Replica, String> {
    // Of two writes with the same timestamp, that of the newer node wins.
    let mut id = [0; 32];
    id[24..].copy_from_slice(&number.to_be_bytes());
    let mut config = ReplicaConfig::new("", NodeId(id));
    config.given = Some(Given { now_ms: Arc::new(move || clock.now_ms()) });
    config.core.durability = Durability::Fsync;
    // A test sets each clock as it likes, and may link a node at any time.
    config.core.max_skew_ms = u64::MAX;
    config.core.op_log_budget = u64::MAX;
    let opened = Replica::open_on(config, Arc::new(MemDisk::new()), Arc::new(MemGenerations::new()));
    opened.map_err(|error| format!("cannot create a test node: {error}"))
}
