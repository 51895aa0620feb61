//! One run: nodes that start, crash, and are cut off, and what they believe of each other.

mod links;

use self::links::{Comes, Links};
use super::figures::Figures;
use super::lines::{Lines, Weather};
use crate::net::KEEPS_ALIVE;
use bytes::Bytes;
use numax_crdt::NodeId;
use numax_swim::{Effect, Event, Millis, Profile, State, Swim};
use rand::rngs::ChaCha8Rng;
use rand::{Rng, RngExt, SeedableRng};
use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

/// All nodes are started within this time, in milliseconds.
const START: u64 = 10_000;
/// When figures begin to count: needless links have ended.
const WARM: u64 = 120_000;
/// How long the node that crashes stays away; from its return to the cut; the cut; and what comes after it.
const PHASE: u64 = 60_000;

enum What {
    Start(usize),
    Timer(usize),
    /// The time without crashes ends.
    Crash(usize),
    Heal,
    Comes {
        to: usize,
        from: usize,
        link: u64,
        what: Comes,
    },
    /// A handshake that began then is through, if somebody is there.
    Meet {
        from: usize,
        to: usize,
        began: u64,
    },
}

/// Something that will happen, sorted by when.
struct Item {
    at: u64,
    order: u64,
    what: What,
}

impl Ord for Item {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

impl PartialOrd for Item {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Item {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Item {}

#[derive(Default)]
struct Node {
    swim: Option<Swim>,
    /// When its timer is due.
    timer: u64,
    links: Links,
    /// Whom it takes for living.
    sees: Vec<bool>,
}

/// Which figure is the time until everybody knows everybody.
type Until = fn(&mut Figures) -> &mut Option<u64>;

struct World {
    lines: Lines,
    rng: ChaCha8Rng,
    now: u64,
    last_link: u64,
    /// When the time without crashes ends.
    hour: u64,
    queue: BinaryHeap<Reverse<Item>>,
    order: u64,
    ids: Vec<NodeId>,
    nodes: Vec<Node>,
    /// Pairs of running nodes of which the first does not take the second for living.
    apart: usize,
    /// Since when it is waited for that there are none.
    waits: Option<(u64, Until)>,
    /// Who is away, and since when.
    crashed: Option<(usize, u64)>,
    figures: Figures,
}

/// Runs so many nodes through so many minutes without a crash, and through what follows.
#[must_use]
pub fn run(nodes: usize, weather: Weather, seed: u64, minutes: u64) -> Figures {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let hour = WARM + minutes * 60_000;
    let end = hour + 4 * PHASE;
    let cut = (hour + 2 * PHASE, hour + 3 * PHASE);
    let lines = Lines::new(nodes, weather, cut, end, &mut rng);
    let victim = rng.random_range(0..nodes);
    let mut world = World {
        lines,
        rng,
        now: 0,
        last_link: 0,
        hour,
        queue: BinaryHeap::new(),
        order: 0,
        ids: (0..nodes).map(id).collect(),
        nodes: (0..nodes).map(|_| Node { sees: vec![false; nodes], ..Node::default() }).collect(),
        apart: 0,
        waits: None,
        crashed: None,
        figures: Figures::new(nodes, minutes),
    };
    for node in 0..nodes {
        let at = world.rng.random_range(0..START);
        world.push(at, What::Start(node));
    }
    world.push(hour, What::Crash(victim));
    world.push(hour + PHASE, What::Start(victim));
    world.push(cut.1, What::Heal);
    while let Some(Reverse(item)) = world.queue.pop().filter(|Reverse(item)| item.at < end) {
        world.now = item.at;
        world.happen(item);
    }
    world.figures
}

/// A node's id: as good as a hash, with its number at the end.
fn id(node: usize) -> NodeId {
    let mut id = [0; 32];
    ChaCha8Rng::seed_from_u64(node as u64).fill_bytes(&mut id);
    let (_, number) = id.split_at_mut(24);
    number.copy_from_slice(&(node as u64).to_be_bytes());
    NodeId(id)
}

fn number(node: NodeId) -> usize {
    node.0.last_chunk().map_or(usize::MAX, |number| u64::from_be_bytes(*number) as usize)
}

fn address(node: usize) -> String {
    format!("{node}:4000")
}

fn index(address: &str) -> Option<usize> {
    address.split(':').next()?.parse().ok()
}

impl World {
    fn push(&mut self, at: u64, what: What) {
        self.order += 1;
        self.queue.push(Reverse(Item { at, order: self.order, what }));
    }

    fn happen(&mut self, mut item: Item) {
        if let What::Timer(node) | What::Comes { to: node, .. } = item.what
            && let Some(until) = self.lines.stands_still(node, item.at)
        {
            // What came meanwhile waits in its order, behind the timer: the node has to find out by itself that it stood
            // still before it hears why it is accused.
            let timer = matches!(item.what, What::Timer(_));
            if let Some(node) = self.nodes.get_mut(node).filter(|node| timer && node.timer == item.at) {
                node.timer = until;
            }
            item.at = until + u64::from(!timer);
            return self.queue.push(Reverse(item));
        }
        match item.what {
            What::Start(node) => self.start(node),
            What::Timer(node) => {
                if self.nodes.get(node).is_some_and(|node| node.timer == item.at) {
                    self.step(node, Event::Timer);
                }
            }
            What::Crash(node) => self.crash(node),
            What::Heal => self.wait_for(|figures| &mut figures.whole_again),
            What::Comes { to, from, link, what } => self.comes(to, from, link, what),
            What::Meet { from, to, began } => self.meet(from, to, began),
        }
    }

    fn id(&self, node: usize) -> NodeId {
        self.ids.get(node).copied().unwrap_or_default()
    }

    fn runs(&self, node: usize) -> bool {
        self.nodes.get(node).is_some_and(|node| node.swim.is_some())
    }

    #[expect(
        clippy::indexing_slicing,
        reason = "nodes are numbered by the world, and their number never changes"
    )]
    fn links(&mut self, node: usize) -> &mut Links {
        &mut self.nodes[node].links
    }

    /// Counts bytes that were sent.
    fn spend(&mut self, bytes: u64) {
        if (WARM..self.hour).contains(&self.now) {
            self.figures.bytes += bytes;
        }
    }

    fn start(&mut self, node: usize) {
        let profile = Profile::new(String::new(), vec![address(node)], Bytes::new()).unwrap_or_default();
        let seed: u64 = self.rng.random();
        // Clocks differ by some seconds.
        let began = 1_700_000_000_000 + self.now + seed % 10_000;
        let swim = Swim::new(self.id(node), began, profile, seed);
        if let Some(new) = self.nodes.get_mut(node) {
            new.swim = Some(swim);
        }
        let back = self.crashed.take().is_some();
        self.wait_for(if back { |figures| &mut figures.back } else { |figures| &mut figures.joined });
        self.step(node, Event::Contacts(vec![address(0), address(1)]));
    }

    fn crash(&mut self, node: usize) {
        let ends: usize = self.nodes.iter().map(|node| node.links.count()).sum();
        self.figures.links = ends as u64;
        self.figures.bytes += ends as u64 * KEEPS_ALIVE * 60 * self.figures.minutes;
        if let Some(gone) = self.nodes.get_mut(node) {
            *gone = Node { sees: vec![false; gone.sees.len()], ..Node::default() };
        }
        self.crashed = Some((node, self.now));
    }

    fn step(&mut self, node: usize, event: Event) {
        let Some(state) = self.nodes.get_mut(node) else { return };
        let Some(swim) = state.swim.as_mut() else { return };
        let mut fx = Vec::new();
        swim.step(Millis(self.now), event, &mut fx);
        let wake = swim.wake().0;
        if state.timer != wake {
            state.timer = wake;
            self.push(wake, What::Timer(node));
        }
        for effect in fx {
            match effect {
                Effect::Send { peer, message } => self.send(node, number(peer), &message),
                Effect::Dial { addresses, .. } => {
                    let there = addresses.iter().find_map(|address| index(address));
                    there.into_iter().for_each(|to| self.dial(node, to));
                }
                Effect::LetGo { peer } => self.let_go(node, number(peer)),
                Effect::Changed { node: other, state } => self.changed(node, number(other), state),
                Effect::Forgot { .. } | Effect::Report(_) => {}
            }
        }
    }

    /// Begins to wait until everybody knows everybody.
    fn wait_for(&mut self, until: Until) {
        self.waits = Some((self.now, until));
        let running: Vec<bool> = self.nodes.iter().map(|node| node.swim.is_some()).collect();
        let unseen = |(from, node): (usize, &Node)| {
            let others = node.sees.iter().zip(&running).enumerate();
            others.filter(|(to, (sees, runs))| from != *to && **runs && !**sees).count()
        };
        self.apart = self.nodes.iter().enumerate().filter(|(_, node)| node.swim.is_some()).map(unseen).sum();
    }

    fn changed(&mut self, by: usize, of: usize, state: State) {
        self.figures.trace =
            self.figures.trace.wrapping_mul(31).wrapping_add(self.now ^ (by * 1_000 + of) as u64);
        let healthy = self.runs(of) && !self.lines.apart(by, of, self.now);
        self.figures.falsely_dead += u64::from(state == State::Dead && healthy);
        self.figures.accused += u64::from(state == State::Suspect && (WARM..self.hour).contains(&self.now));
        let runs = self.runs(of);
        let Some(sees) = self.nodes.get_mut(by).and_then(|node| node.sees.get_mut(of)) else { return };
        if std::mem::replace(sees, state.lives()) == state.lives() {
            return;
        }
        if runs && state.lives() {
            self.apart -= 1;
        } else if runs {
            self.apart += 1;
        }
        if self.apart == 0
            && let Some((since, figure)) = self.waits.take()
        {
            *figure(&mut self.figures) = Some(self.now - since);
        }
        if let Some((gone, since)) = self.crashed
            && self.nodes.iter().all(|node| node.sees.get(gone) != Some(&true))
        {
            self.figures.crash_known.get_or_insert(self.now - since);
        }
    }
}
