//! Some nodes, and a network that loses nothing: a message takes ten milliseconds, unless a test sets another delay.

use numax_crdt::NodeId;
use numax_swim::{Effect, Event, Message, Millis, Profile, Report, State, Swim};
use std::collections::{BTreeMap, BTreeSet};

pub struct World {
    pub now: u64,
    /// Milliseconds that a message or a dial takes.
    pub delay_ms: u64,
    pub nodes: BTreeMap<NodeId, Swim>,
    /// Pairs that have a link, the smaller id first.
    pub links: BTreeSet<(NodeId, NodeId)>,
    /// What comes when, in order.
    coming: BTreeMap<(u64, u64), (NodeId, Event)>,
    sent: u64,
    /// Who cannot reach whom, both ways.
    pub cut: BTreeSet<(NodeId, NodeId)>,
    pub changes: Vec<(NodeId, NodeId, State)>,
    pub reports: Vec<(NodeId, Report)>,
    /// The members that were dialled.
    pub dialled: BTreeSet<NodeId>,
}

pub fn id(number: u8) -> NodeId {
    let mut id = [number; 32];
    id[..8].copy_from_slice(&(u64::from(number) * 0x0123_4567_89ab_cdef).to_be_bytes());
    NodeId(id)
}

pub fn pair(a: NodeId, b: NodeId) -> (NodeId, NodeId) {
    (a.min(b), a.max(b))
}

impl World {
    pub fn new() -> Self {
        Self {
            now: 1_000_000,
            delay_ms: 10,
            nodes: BTreeMap::new(),
            links: BTreeSet::new(),
            coming: BTreeMap::new(),
            sent: 0,
            cut: BTreeSet::new(),
            changes: vec![],
            reports: vec![],
            dialled: BTreeSet::new(),
        }
    }

    /// Starts a node at the address `n<number>` that knows those of `contacts`.
    pub fn start(&mut self, number: u8, contacts: &[u8]) -> NodeId {
        self.start_as(number, self.now, vec![format!("n{number}")], contacts)
    }

    pub fn start_as(&mut self, number: u8, began: u64, addresses: Vec<String>, contacts: &[u8]) -> NodeId {
        let profile = Profile::new(format!("node {number}"), addresses, Default::default()).unwrap();
        let node = id(number);
        self.nodes.insert(node, Swim::new(node, began, profile, self.now + u64::from(number)));
        let contacts = contacts.iter().map(|number| format!("n{number}")).collect();
        self.give(node, Event::Contacts(contacts));
        node
    }

    /// The process is gone, and its links with it.
    pub fn kill(&mut self, node: NodeId) {
        self.nodes.remove(&node);
        for link in self.links.clone().into_iter().filter(|link| link.0 == node || link.1 == node) {
            self.unlink(link);
        }
    }

    pub fn unlink(&mut self, (a, b): (NodeId, NodeId)) {
        self.links.remove(&(a, b));
        self.later(a, Event::LinkDown { peer: b });
        self.later(b, Event::LinkDown { peer: a });
    }

    /// Lets so many seconds pass.
    pub fn run(&mut self, seconds: u64) {
        let end = self.now + seconds * 1_000;
        loop {
            let timer = self.nodes.iter().map(|(node, swim)| (swim.wake(), *node)).min();
            let event = self.coming.first_key_value().map(|((at, _), _)| *at);
            let next = timer.map_or(u64::MAX, |(at, _)| at.0).min(event.unwrap_or(u64::MAX));
            if next > end {
                self.now = end;
                return;
            }
            self.now = self.now.max(next);
            if event == Some(next) {
                let (_, (node, event)) = self.coming.pop_first().unwrap();
                self.give(node, event);
            } else {
                self.give(timer.unwrap().1, Event::Timer);
            }
        }
    }

    pub fn give(&mut self, node: NodeId, event: Event) {
        let Some(swim) = self.nodes.get_mut(&node) else { return };
        // A message finds no link, as in the product, when that has ended meanwhile.
        if let Event::Message { peer, .. } = &event
            && !self.links.contains(&pair(node, *peer))
        {
            return;
        }
        let mut fx = Vec::new();
        swim.step(Millis(self.now), event, &mut fx);
        assert!(swim.wake() > Millis(self.now), "timers are done");
        fx.into_iter().for_each(|effect| self.act(node, effect));
    }

    fn later(&mut self, node: NodeId, event: Event) {
        self.sent += 1;
        self.coming.insert((self.now + self.delay_ms, self.sent), (node, event));
    }

    fn act(&mut self, node: NodeId, effect: Effect) {
        match effect {
            Effect::Send { peer, message } => {
                let message = Message::decode(message.encode()).unwrap();
                if !self.cut.contains(&pair(node, peer)) {
                    self.later(peer, Event::Message { peer: node, message });
                }
            }
            Effect::Dial { peer, addresses } => {
                self.dialled.extend(peer);
                self.dial(node, &addresses);
            }
            Effect::LetGo { peer } => self.unlink(pair(node, peer)),
            Effect::Changed { node: member, state } => self.changes.push((node, member, state)),
            Effect::Forgot { .. } => {}
            Effect::Report(report) => self.reports.push((node, report)),
        }
    }

    fn dial(&mut self, node: NodeId, addresses: &[String]) {
        let listens =
            |swim: &Swim| swim.profile().addresses().iter().any(|address| addresses.contains(address));
        let Some(peer) = self.nodes.iter().find(|(_, swim)| listens(swim)).map(|(peer, _)| *peer) else {
            return;
        };
        if self.cut.contains(&pair(node, peer)) {
            return;
        }
        self.later(node, Event::Found { address: addresses[0].clone(), peer });
        if peer != node && self.links.insert(pair(node, peer)) {
            self.later(node, Event::LinkUp { peer, dialed: true });
            self.later(peer, Event::LinkUp { peer: node, dialed: false });
        }
    }

    /// What a node believes of another.
    pub fn state(&self, of: NodeId, by: NodeId) -> Option<State> {
        self.nodes[&by].member(of).map(|member| member.state())
    }

    /// Whether all nodes hold all others for living.
    pub fn whole(&self) -> bool {
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        ids.iter().all(|by| ids.iter().all(|of| of == by || self.state(*of, *by) == Some(State::Alive)))
    }
}
