//! All nodes and sessions of a client, and the requests that act on nodes. `sessions` has those that act on a session.

mod sessions;

pub(crate) use sessions::{Parked, Progress};

use crate::backend::Shared;
use crate::guest::Guest;
use crate::json::{self, Json};
use crate::network::replicate;
use crate::node::Node;
use crate::project::policy_files;
use crate::protocol::{Failure, Id, Kind, PolicySource, Reply, Request};
use numax_runtime::PeerState;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

/// How many events may follow each other without a pause. More is taken for an endless loop.
const MAX_EVENTS: u32 = 100_000;

#[derive(Default)]
pub(crate) struct World {
    shared: Arc<Shared>,
    nodes: BTreeMap<Id, Node>,
    /// The open sessions, except those whose call waits for a lock.
    guests: BTreeMap<Id, Guest>,
    /// The last number of a node or a session.
    last_id: Id,
    /// The nodes on which the test has made calls of its own since their last commit.
    own_turns: BTreeSet<Id>,
    /// The lazy sessions that owe a commit, oldest first.
    postponed: VecDeque<Id>,
    /// The node that has written last, and when.
    last_write: Option<(Id, Instant)>,
    events_in_a_row: u32,
}

impl World {
    /// Carries out a request, until it ends or waits for a lock.
    pub(crate) async fn start(&mut self, request: Request) -> Progress {
        match request {
            Request::Call { session, name, args } => self.call(session, name, args).await,
            other => Progress::Done(self.run(other).await),
        }
    }

    async fn run(&mut self, request: Request) -> Reply {
        if !matches!(request, Request::Check { .. } | Request::Wait { .. } | Request::Drop { .. }) {
            self.commit_own_turns().await?;
        }
        match request {
            Request::Node { policy } => return self.add_node(&policy),
            Request::Policy { node, policy } => self.node(node)?.grants.replace(&policy)?,
            Request::Drop { nodes } => nodes.into_iter().for_each(|node| self.remove_node(node)),
            Request::Deny { node, grants } => {
                let node = self.node(node)?;
                grants.iter().try_for_each(|grant| node.grants.deny(grant))?;
            }
            Request::Env { node, names } => {
                let policy = self.node(node)?.grants.policy();
                return Ok(names.into_iter().filter(|name| policy.env_allowed(name)).collect());
            }
            Request::Clock { node, now } => self.node(node)?.clock.set(now)?,
            Request::Link { nodes } => self.set_link(nodes, PeerState::Alive)?,
            Request::Cut { nodes } => self.set_link(nodes, PeerState::Dead)?,
            Request::Begin { node, kind, request, lazy } => {
                return self.begin(node, kind, request, lazy).await;
            }
            Request::Check { session, grants } => self.check(session, &grants)?,
            Request::Wait { session, reason, url } => self.wait(session, reason, url).await?,
            Request::Respond { session, status, headers } => {
                return self.respond(session, status, headers).await;
            }
            Request::End { session, failed, outcome } => self.end(session, failed, outcome).await?,
            Request::Flush => while self.flush_oldest().await? {},
            Request::Event { node } => return self.next_event(node),
            Request::Job { node, until } => return self.next_job(node, until).await,
            Request::Jobs { node, queue } => return self.list_jobs(node, queue.as_deref()),
            // `start` and the scheduler carry these out.
            Request::Call { .. } | Request::Fork { .. } | Request::Exit => {}
        }
        Ok(Value::Null)
    }

    fn node(&mut self, node: Id) -> Result<&mut Node, String> {
        self.nodes.get_mut(&node).ok_or_else(|| format!("there is no node {node}"))
    }

    fn add_node(&mut self, policy: &PolicySource) -> Reply {
        self.last_id += 1;
        let mut node = Node::new(self.last_id, policy, self.shared.clone())?;
        let files = policy_files(&policy.near);
        let searched: Vec<_> = files.iter().flatten().map(|file| file.to_string_lossy()).collect();
        let id = node.replica.node().to_string();
        let reply = json!({ "node": self.last_id, "id": id, "searched": searched });
        self.guests.insert(self.last_id, node.begin(Kind::Test));
        self.nodes.insert(self.last_id, node);
        Ok(reply)
    }

    fn remove_node(&mut self, node: Id) {
        self.guests.retain(|_, guest| guest.node != node);
        self.postponed.retain(|session| self.guests.contains_key(session));
        self.own_turns.remove(&node);
        self.shared.network.lock().remove(node);
        self.nodes.remove(&node);
    }

    fn add_guest(&mut self, guest: Guest) -> Id {
        self.last_id += 1;
        self.guests.insert(self.last_id, guest);
        self.last_id
    }

    fn set_link(&mut self, [a, b]: [Id; 2], state: PeerState) -> Result<(), String> {
        if a == b {
            return Err("a node has no link with itself; pass another node".to_owned());
        }
        let id_of_a = self.node(a)?.replica.node();
        let id_of_b = self.node(b)?.replica.node();
        let has_changed = match state {
            PeerState::Alive => self.shared.network.lock().link([a, b]),
            _ => self.shared.network.lock().cut([a, b]),
        };
        if has_changed {
            self.node(a)?.set_peer(id_of_b, state);
            self.node(b)?.set_peer(id_of_a, state);
        }
        Ok(())
    }

    /// Brings the batches and messages of each node to all nodes that it reaches.
    pub(crate) async fn settle(&mut self) -> Result<(), Failure> {
        let links = self.shared.network.lock().links();
        let mut has_moved = true;
        while std::mem::take(&mut has_moved) {
            for node in self.nodes.values_mut() {
                node.wait_for_sync().await;
            }
            for (from, to) in
                links.iter().filter_map(|(from, to)| self.nodes.get(from).zip(self.nodes.get(to)))
            {
                has_moved |= replicate(&from.replica, &to.replica).await?;
            }
        }
        let mut published = Vec::new();
        for (&number, node) in &mut self.nodes {
            if node.take_notices() {
                self.last_write = Some((number, Instant::now()));
            }
            published.extend(node.events.take_published().into_iter().map(|message| (number, message)));
        }
        for (sender, message) in published {
            let reachable = self.shared.network.lock().reachable(sender);
            for node in
                reachable.iter().filter(|node| **node != sender).filter_map(|node| self.nodes.get(node))
            {
                node.bus.deliver(&message);
            }
        }
        Ok(())
    }

    /// Begins the call of a handler for the next event of a node, or of one that it was ever linked with.
    fn next_event(&mut self, node: Id) -> Reply {
        let cluster = self.shared.network.lock().voters(node);
        let mut found = None;
        for (&number, node) in self.nodes.iter_mut().filter(|(number, _)| cluster.contains(number)) {
            if let Some(event) = node.take_event()? {
                found = Some((number, event));
                break;
            }
        }
        let count = std::mem::take(&mut self.events_in_a_row) + 1;
        let Some((node, event)) = found else { return Ok(Value::Null) };
        if count > MAX_EVENTS {
            return Err(format!(
                "{MAX_EVENTS} events have followed each other; two handlers may be triggering each other"
            )
            .into());
        }
        self.events_in_a_row = count;
        let guest = self.node(node)?.begin(Kind::Event);
        Ok(json::object([("node", node.into()), ("session", self.add_guest(guest).into()), ("event", event)]))
    }

    /// Begins the call of the handler for the next job that is due.
    async fn next_job(&mut self, node: Id, until_ms: Option<u64>) -> Reply {
        let node = self.node(node)?;
        let attempt = node.jobs.next(node.grants.policy(), until_ms).await?;
        let now_ms = node.clock.now_ms();
        let Some(attempt) = attempt else {
            return Ok(json!({ "now": now_ms, "session": null, "job": null }));
        };
        let job = json!({
            "queue": &*attempt.name.queue.queue,
            "id": attempt.name.id.to_string(),
            "payload": attempt.payload.to_vec().encode(),
            "attempt": attempt.number,
        });
        let mut guest = node.begin(Kind::Handler);
        guest.attempt = Some(attempt);
        Ok(json!({ "now": now_ms, "session": self.add_guest(guest), "job": job }))
    }

    fn list_jobs(&mut self, node: Id, queue: Option<&str>) -> Reply {
        let node = self.node(node)?;
        if let Some(queue) = queue {
            node.grants.use_queue(queue);
            node.grants.policy().queue(queue).ok_or_else(|| format!("the policy has no [queues.{queue}]"))?;
        }
        Ok(node.jobs.list(queue)?)
    }
}
