//! Nodes with real datastores in memory. Messages and batches arrive at once, and time passes only when a test says so.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use numax_claims::{Effect as Vote, Event as VoteEvent, Seat, VoterList, rows};
use numax_crdt::{Ask, Key, NodeId, Origin};
use numax_replica::{
    Applied, CommitTicket, Core, CoreConfig, Draft, DraftError, LocalBatch, Request, Response,
};
use numax_store::{MemDisk, MemGenerations};

use crate::{
    Config, Effect, Ending, Event, Failure, Found, Locks, Membership, Query, Refusal, Report, key_of,
};

/// The wall clock at the start, in Unix milliseconds.
const START_MS: u64 = 1_800_000_000_000;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

pub struct Node {
    pub locks: Locks,
    pub core: Core,
    /// By how much its wall clock is ahead.
    pub skew_ms: u64,
    seat: Option<Seat>,
    log: Vec<Arc<Applied>>,
}

/// Three voters, and a fourth member that does not vote.
#[derive(Default)]
pub struct World {
    pub nodes: Vec<Node>,
    pub now: u64,
    /// The turns in the order in which they got their locks.
    pub granted: Vec<u64>,
    pub refused: BTreeMap<u64, Refusal>,
    pub confirmed: BTreeMap<u64, Result<(), Failure>>,
    pub reports: Vec<(usize, Report)>,
    /// Pairs of nodes between which no batch travels.
    pub slow: BTreeSet<(usize, usize)>,
    cut: BTreeSet<usize>,
    /// The session that has granted each turn its lock.
    sessions: BTreeMap<u64, Origin>,
    events: VecDeque<(usize, Event)>,
    last_number: u64,
}

pub fn id(node: usize) -> NodeId {
    NodeId([node as u8; 32])
}

pub fn key(name: &str) -> Key {
    key_of("shop", name).unwrap()
}

fn protocol(node: usize, seat: Option<Seat>, run: u64) -> Locks {
    let voters = VoterList::from_iter(["a", "b", "c"]);
    Locks::new(
        Config::new(numax_claims::Config::new(id(node), NAMES[node].to_owned(), voters, seat), None),
        run,
    )
}

impl World {
    pub fn new() -> Self {
        let node = |node| {
            let disk = Arc::new(MemDisk::default());
            let rows = Arc::new(MemGenerations::default());
            let core = Core::open(CoreConfig::new(id(node)), disk, rows, START_MS).unwrap();
            Node { locks: protocol(node, None, node as u64), core, skew_ms: 0, seat: None, log: Vec::new() }
        };
        let mut world =
            Self { nodes: (0..NAMES.len()).map(node).collect(), last_number: 10, ..Self::default() };
        world.cut_off([]);
        world.pass(3_000);
        world
    }

    fn is_linked(&self, from: usize, to: usize) -> bool {
        from != to && !self.cut.contains(&from) && !self.cut.contains(&to)
    }

    /// Leaves each of these nodes without links, and links all others.
    pub fn cut_off(&mut self, nodes: impl IntoIterator<Item = usize>) {
        self.cut = nodes.into_iter().collect();
        for node in 0..self.nodes.len() {
            let alive =
                BTreeSet::from_iter((0..self.nodes.len()).filter(|to| self.is_linked(node, *to)).map(id));
            let names = BTreeMap::from_iter(
                NAMES.iter().enumerate().map(|(node, name)| (id(node), name.to_string())),
            );
            self.events.push_back((node, Event::Vote(VoteEvent::Peers(alive.clone()))));
            self.events.push_back((node, Event::Members(Membership { alive, names })));
        }
        self.settle();
    }

    /// Replaces a node's process.
    pub fn restart(&mut self, node: usize) {
        self.last_number += 1;
        self.nodes[node].locks = protocol(node, self.nodes[node].seat.clone(), self.last_number);
        self.events.push_back((node, Event::Vote(VoteEvent::Applied(self.nodes[node].core.vector()))));
        self.cut_off(self.cut.clone());
    }

    pub fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 5 {
            self.now += 5;
            let due = self.nodes.iter().enumerate().filter(|(_, node)| node.locks.wake() <= self.now);
            self.events.extend(due.map(|(node, _)| (node, Event::Vote(VoteEvent::Timer))));
            self.settle();
        }
    }

    pub fn step(&mut self, node: usize, event: Event) {
        self.events.push_back((node, event));
        self.settle();
    }

    /// Starts a turn that waits for a takeover if it must, and returns its number.
    pub fn lock(&mut self, node: usize, name: &str) -> u64 {
        self.request(node, name, true)
    }

    pub fn request(&mut self, node: usize, name: &str, awaits_takeover: bool) -> u64 {
        self.last_number += 1;
        let deadline = self.now + 10_000;
        let request = crate::Request { key: key(name), unix_ms: self.wall(node), deadline, awaits_takeover };
        self.step(node, Event::Lock(self.last_number, request));
        self.last_number
    }

    /// Ends a turn that has its lock, and proposes what it writes.
    pub fn end(&mut self, node: usize, turn: u64, write: impl FnOnce(&mut Draft) -> Result<(), DraftError>) {
        let Some(&session) = self.sessions.get(&turn) else { panic!("refused: {:?}", self.refused) };
        let wrote = self.write(node, |draft| {
            draft.set_session(Some(session));
            write(draft)
        });
        let wrote = wrote.proposed.map(|batch| batch.seq);
        let undecided = self.nodes[node].core.reader().undecided(session).unwrap();
        self.step(node, Event::Finish(turn, Ending { session, wrote, undecided }));
    }

    pub fn write(
        &mut self,
        node: usize,
        write: impl FnOnce(&mut Draft) -> Result<(), DraftError>,
    ) -> CommitTicket {
        let mut draft = self.draft(node);
        write(&mut draft).unwrap();
        self.commit(node, draft.take())
    }

    pub fn why_refused(&self, turn: u64) -> &str {
        match self.refused.get(&turn) {
            Some(Refusal::Unavailable(why)) => why,
            other => panic!("{other:?}"),
        }
    }

    pub fn wall(&self, node: usize) -> u64 {
        START_MS + self.now + self.nodes[node].skew_ms
    }

    pub fn draft(&self, node: usize) -> Draft {
        let mut draft = Draft::new(self.nodes[node].core.reader(), 0);
        draft.load_inline(true);
        draft
    }

    /// All holds and proposals that have rows on a node.
    pub fn found(&self, node: usize) -> Found {
        Query::All.read(&self.nodes[node].core.reader(), &mut self.draft(node)).unwrap()
    }

    fn commit(&mut self, node: usize, batch: LocalBatch) -> CommitTicket {
        if batch.is_empty() {
            return CommitTicket::nothing(0);
        }
        match self.run(node, Request::Commit(batch)) {
            Response::Committed(ticket) => ticket,
            other => panic!("{other:?}"),
        }
    }

    fn run(&mut self, at: usize, request: Request) -> Response {
        let wall = self.wall(at);
        let node = &mut self.nodes[at];
        let mut outcome = node.core.run_group(vec![request], wall);
        node.core.sync().unwrap();
        let changes = outcome.applied.iter().flat_map(|applied| &applied.changes);
        self.events.push_back((at, Event::Vote(VoteEvent::Applied(node.core.vector()))));
        self.events.push_back((at, Event::Changed(changes.map(|change| change.key.clone()).collect())));
        node.log.extend(outcome.applied);
        outcome.results.remove(0).unwrap()
    }

    fn settle(&mut self) {
        loop {
            while let Some((node, event)) = self.events.pop_front() {
                for effect in self.nodes[node].locks.step(self.now, event) {
                    self.carry_out(node, effect);
                }
            }
            self.replicate();
            if self.events.is_empty() {
                return;
            }
        }
    }

    fn replicate(&mut self) {
        let count = self.nodes.len();
        for (from, to) in (0..count).flat_map(|from| (0..count).map(move |to| (from, to))) {
            let has = self.nodes[to].core.vector();
            if self.is_linked(from, to)
                && !self.slow.contains(&(from, to))
                && !has.covers_vector(&self.nodes[from].core.vector())
            {
                self.deliver(from, to);
            }
        }
    }

    /// Gives a node the batches that another has now, even if their link is slow.
    pub fn deliver(&mut self, from: usize, to: usize) {
        let has = self.nodes[to].core.vector();
        let lacks = self.nodes[from].log.iter().filter(|batch| !has.covers(batch.dot.unwrap()));
        self.run(to, Request::Peer(Ask::Ingest(lacks.map(|batch| batch.bytes.clone()).collect())));
    }

    fn carry_out(&mut self, node: usize, effect: Effect) {
        let mut draft = self.draft(node);
        let reader = self.nodes[node].core.reader();
        let event = match effect {
            Effect::Vote(effect) => return self.carry_out_vote(node, effect),
            Effect::Read(number, query) => Event::Read(number, Ok(query.read(&reader, &mut draft).unwrap())),
            Effect::Write(number, edit) => {
                self.write(node, |draft| edit.apply(draft));
                Event::Written(number, Ok(self.nodes[node].core.heads()))
            }
            Effect::Publish(number, last) => match self.run(node, Request::Publish(last)) {
                Response::Published(last) => Event::Published(number, Ok(last)),
                other => panic!("{other:?}"),
            },
            Effect::Granted(turn, session) => {
                self.sessions.insert(turn, session);
                return self.granted.push(turn);
            }
            Effect::Refused(turn, why) => return assert_eq!(self.refused.insert(turn, why), None),
            Effect::Confirmed(turn, result) => return assert_eq!(self.confirmed.insert(turn, result), None),
            Effect::Report(report) => return self.reports.push((node, report)),
        };
        self.events.push_back((node, event));
    }

    fn carry_out_vote(&mut self, node: usize, effect: Vote) {
        let mut draft = self.draft(node);
        let reader = self.nodes[node].core.reader();
        let event = match effect {
            Vote::Send { peer, body } => {
                let to = usize::from(peer.0[0]);
                if self.is_linked(node, to) {
                    self.events.push_back((to, Event::Vote(VoteEvent::Message { peer: id(node), body })));
                }
                return;
            }
            Vote::Read(number, key) => {
                VoteEvent::Read(number, Ok(draft.as_system(|draft| rows::read(draft, &key)).unwrap()))
            }
            Vote::Write(number, edit) => {
                edit.apply(&reader, &mut draft).unwrap();
                VoteEvent::Written(number, Ok(self.commit(node, draft.take()).dot))
            }
            Vote::Inspect(inspection) => {
                let findings = inspection.read(&reader.vector(), &mut draft).unwrap();
                VoteEvent::Inspected(Ok((findings, self.nodes[node].core.heads())))
            }
            Vote::SaveSeat(seat) => {
                self.nodes[node].seat = Some(seat);
                VoteEvent::SeatSaved(Ok(()))
            }
            Vote::Done(..) => panic!("no test makes a claim of its own"),
        };
        self.events.push_back((node, Event::Vote(event)));
    }
}
