//! Several nodes in memory, over links that lose messages and break.

use crate::node::{Node, batch, page};
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_wire::{End, Message, decode, encode};
use proptest::prelude::*;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::VecDeque;

/// Nodes 1..=N. Each link has a number of its own, the same at both ends.
struct Mesh {
    nodes: Vec<Node>,
    lines: Vec<(u8, u8)>,
    links: Vec<(u64, u8, u8)>,
    made: u64,
    wire: VecDeque<(u64, u8, Message)>,
    rng: ChaCha8Rng,
    /// Per cent of messages lost, hellos excepted.
    loss: u32,
    transfers: usize,
    trace: Vec<String>,
}

/// Small pages and smaller pieces, so that there are many.
fn config() -> Config {
    Config { page_bytes: 400, piece_bytes: 150, ..Config::default() }
}

impl Mesh {
    fn new(count: u8, lines: &[(u8, u8)], seed: u64, loss: u32) -> Self {
        let mut mesh = Self {
            nodes: (1..=count).map(|node| Node::new(node, config())).collect(),
            lines: lines.to_vec(),
            links: vec![],
            made: 0,
            wire: VecDeque::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            loss,
            transfers: 0,
            trace: vec![],
        };
        mesh.connect();
        mesh
    }

    fn node(&mut self, node: u8) -> &mut Node {
        &mut self.nodes[usize::from(node) - 1]
    }

    /// Gives every line a link.
    fn connect(&mut self) {
        for (a, b) in self.lines.clone() {
            if self.links.iter().any(|(_, c, d)| (*c, *d) == (a, b)) {
                continue;
            }
            self.made += 1;
            self.links.push((self.made, a, b));
            for (from, to, dialed) in [(a, b, true), (b, a, false)] {
                let link = LinkId(self.made);
                let peer = crate::node::origin(to).node;
                let effects = self.node(from).step(Event::LinkUp { link, peer, dialed });
                self.run(from, effects);
            }
        }
    }

    fn cut(&mut self, index: usize) {
        let (link, a, b) = self.links.swap_remove(index);
        self.wire.retain(|(by, ..)| *by != link);
        for node in [a, b] {
            let effects = self.node(node).step(Event::LinkDown { link: LinkId(link) });
            self.run(node, effects);
        }
    }

    fn run(&mut self, at: u8, effects: Vec<Effect>) {
        // Each node has a clock of its own here, which membership would not bear.
        let mut aside = std::mem::take(&mut self.node(at).aside);
        aside.retain(|effect| !matches!(effect, Effect::Send { message: Message::Members(_), .. }));
        for effect in effects.into_iter().chain(aside) {
            self.trace.push(format!("{at} {effect:?}"));
            let ends = matches!(effect, Effect::Report(numax_cluster::Report::TransferEnds));
            self.transfers += usize::from(ends);
            match effect {
                Effect::Send { link: LinkId(link), message } => {
                    let Some((_, a, b)) = self.links.iter().find(|(id, ..)| *id == link) else { continue };
                    let to = if *a == at { *b } else { *a };
                    let hello = matches!(message, Message::Hello(_));
                    if hello || self.rng.random_range(0..100) >= self.loss {
                        self.wire.push_back((link, to, decode(encode(&message)).unwrap()));
                    }
                }
                Effect::Close { error, .. } => panic!("node {at} closed a link: {error:?}"),
                other => {
                    if let Some(more) = self.node(at).carry_out(other) {
                        self.run(at, more);
                    }
                }
            }
        }
    }

    /// Lets some messages arrive.
    fn deliver(&mut self, most: usize) {
        for _ in 0..most {
            let Some((link, to, message)) = self.wire.pop_front() else { break };
            let effects = self.node(to).frame(link, message);
            self.run(to, effects);
            // Nothing waits in this transport.
            let effects = self.node(to).step(Event::Backlog(vec![(LinkId(link), 0)]));
            self.run(to, effects);
        }
    }

    fn write(&mut self, node: u8, size: usize) {
        let effects = self.node(node).write(node, size);
        self.run(node, effects);
    }

    fn round(&mut self) {
        for node in 1..=u8::try_from(self.nodes.len()).unwrap() {
            let effects = self.node(node).round();
            self.run(node, effects);
            self.deliver(usize::MAX);
        }
    }

    fn agree(&self) -> bool {
        let idle = self.nodes.iter().all(|node| node.transfer.is_none());
        idle && self.nodes.windows(2).all(|pair| pair[0].vector == pair[1].vector)
    }

    /// Rounds that it takes until all have the same; fails when it takes too many.
    fn settle(&mut self) -> u32 {
        self.loss = 0;
        self.connect();
        self.deliver(usize::MAX);
        let mut rounds = 0;
        while !self.agree() {
            self.round();
            rounds += 1;
            if rounds > 300 {
                let vectors: Vec<_> = self.nodes.iter().map(|node| &node.vector).collect();
                panic!("no agreement: {vectors:#?}");
            }
        }
        rounds
    }
}

/// A line, so that everything has to be forwarded.
const LINE: [(u8, u8); 4] = [(1, 2), (2, 3), (3, 4), (4, 5)];

#[test]
fn without_loss_push_alone_reaches_everybody_and_late_joiners_get_the_log() {
    let mut mesh = Mesh::new(5, &LINE, 1, 0);
    mesh.deliver(usize::MAX);
    for _ in 0..20 {
        mesh.write(1, 50);
        mesh.deliver(usize::MAX);
    }
    assert!(mesh.agree() && mesh.nodes[4].log.len() == 20, "before any round");

    let mut mesh = Mesh::new(2, &[], 1, 0);
    (0..3_000).for_each(|_| mesh.write(1, 300));
    mesh.lines.push((1, 2));
    assert_eq!(mesh.settle(), 0, "by pages, at once");
    assert_eq!(mesh.nodes[1].log.len(), 3_000);
}

#[test]
fn who_comes_back_behind_all_logs_costs_one_transfer() {
    let all = [(1, 2), (1, 3), (1, 4), (2, 3), (2, 4), (3, 4)];
    let mut mesh = Mesh::new(4, &all, 1, 0);
    mesh.deliver(usize::MAX);
    (1..=4).for_each(|node| mesh.write(node, 50));
    mesh.settle();
    mesh.lines.retain(|(a, _)| *a != 1);
    while let Some(index) = mesh.links.iter().position(|(_, a, _)| *a == 1) {
        mesh.cut(index);
    }
    for _ in 0..30 {
        (2..=4).for_each(|node| mesh.write(node, 50));
        mesh.deliver(usize::MAX);
    }
    mesh.settle_without(1);
    mesh.nodes.iter_mut().for_each(|node| node.trim(80));
    mesh.write(1, 50);
    mesh.lines = all.to_vec();
    mesh.settle();
    assert_eq!(mesh.transfers, 1);
}

impl Mesh {
    /// The same as `settle` for all but one node.
    fn settle_without(&mut self, node: u8) {
        let away = self.nodes.remove(usize::from(node) - 1);
        assert!(self.agree(), "pushes are enough");
        self.nodes.insert(usize::from(node) - 1, away);
    }
}

#[test]
fn a_seed_is_a_run() {
    let run = |seed| {
        let mut mesh = Mesh::new(5, &LINE, seed, 40);
        for _ in 0..10 {
            (1..=5).for_each(|node| mesh.write(node, 50));
            mesh.round();
        }
        mesh.settle();
        mesh.trace
    };
    assert_eq!(run(7), run(7));
    assert_ne!(run(7), run(8));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    /// Whatever gets lost, whoever is cut off and whichever logs are short: in the end all have everything.
    #[test]
    fn all_vectors_end_equal(
        seed: u64,
        count in 2..6_u8,
        loss in prop::sample::select(vec![0, 5, 40]),
        trims in 0..4_usize,
        steps in proptest::collection::vec((0..12_u8, any::<u8>(), 1..200_usize), 1..80),
    ) {
        let lines: Vec<(u8, u8)> = (2..=count).map(|node| (1 + (seed % u64::from(node - 1)) as u8, node)).collect();
        let mut mesh = Mesh::new(count, &lines, seed, loss);
        for (kind, which, size) in steps {
            let node = 1 + which % count;
            match kind {
                0..4 => mesh.write(node, size),
                4..7 => mesh.deliver(size / 10),
                7 => mesh.round(),
                8 if !mesh.links.is_empty() => mesh.cut(usize::from(which) % mesh.links.len()),
                9 => mesh.connect(),
                10 if trims > 0 && mesh.node(node).transfer.is_none() => mesh.node(node).trim(size / 10 * trims),
                _ => mesh.deliver(1),
            }
        }
        mesh.settle();
    }

    /// Any message at any time: an answer or a closed link, never a panic.
    #[test]
    fn any_frames_in_any_order_never_panic(
        frames in proptest::collection::vec((0..8_u8, any::<u8>(), proptest::collection::vec(0..3_u8, 1..60)), 0..40),
        greeted: bool,
    ) {
        let mut node = Node::new(1, config());
        node.apply(&[batch(1, 1, 5)]);
        if greeted {
            node.ready(2, 2, &[]);
        } else {
            node.step(Event::LinkUp { link: LinkId(2), peer: crate::node::origin(2).node, dialed: true });
        }
        for (kind, number, body) in frames {
            let id = u64::from(number);
            let message = match kind {
                0 => Message::Hello(crate::node::hello(number % 4)),
                1 => Message::Digest(vec![id; 1 << (number % 4)]),
                2 => Message::Vector(crate::node::vector(&[(number, u64::MAX)])),
                3 => Message::Pull { id, from: (number % 2 == 0).then(|| crate::node::vector(&[(1, 1 + id % 3)])) },
                4 => Message::Push(vec![body.into()]),
                5 => page(id % 5, vec![batch(2, id % 3 + 1, 5).1], if number % 2 == 0 { End::Done } else { End::Behind }),
                6 => Message::PullState { id, from: body.into(), vectors: None, abridged: false },
                _ => Message::Push(vec![batch(3, id + 1, 5).1]),
            };
            for effect in node.frame(2, message) {
                let _ = node.carry_out(effect);
            }
            node.now = node.now.plus(id * 10);
        }
    }
}
