//! Links: streams that send again what was lost, keep their order, and end when nothing is heard for long.

use super::{What, World, address};
use crate::net::{AROUND, EMPTY};
use bytes::Bytes;
use numax_swim::{Event, Message};
use std::collections::{BTreeMap, BTreeSet};

/// A side that heard nothing for so long gives the link up. In `host/cluster/net` keep-alives come every third of it.
const SILENCE: u64 = 15_000;
/// After how long a packet is sent again for the first time. It doubles.
const AGAIN: u64 = 200;
/// The same for a handshake, and when that is given up.
const HANDSHAKE_AGAIN: u64 = 1_000;
const HANDSHAKE_ENDS: u64 = 10_000;

/// What comes by a link, or of it.
pub(super) enum Comes {
    Up { dialed: bool },
    Down,
    Message(Bytes),
}

/// One end of a link.
struct End {
    link: u64,
    /// When the last message that was sent from here arrives. Later ones do not overtake it.
    arrives: u64,
}

/// The links of a node, by whom they are with, and whom it is dialling.
#[derive(Default)]
pub(super) struct Links {
    ends: BTreeMap<usize, End>,
    dials: BTreeSet<usize>,
}

impl Links {
    pub(super) fn count(&self) -> usize {
        self.ends.len()
    }
}

impl World {
    /// When a packet gets through that is sent from now on again and again, and how often it is sent.
    fn gets_through(&mut self, from: usize, to: usize, again: u64, ends: u64) -> Option<(u64, u64)> {
        let mut waited = 0;
        let mut again = again;
        let mut times = 1;
        while self.lines.loses(from, to, self.now + waited, &mut self.rng) {
            waited += again;
            again *= 2;
            times += 1;
            if waited > ends {
                return None;
            }
        }
        Some((self.now + waited + self.lines.delay(from, to, &mut self.rng), times))
    }

    pub(super) fn send(&mut self, from: usize, to: usize, message: &Message) {
        let Some(link) = self.links(from).ends.get(&to).map(|end| end.link) else { return };
        let message = message.encode();
        let through = self.gets_through(from, to, AGAIN, SILENCE);
        let times = through.map_or(7, |(_, times)| times);
        self.spend(times * (message.len() as u64 + AROUND) + EMPTY);
        let Some(end) = self.links(from).ends.get_mut(&to) else { return };
        match through {
            Some((at, _)) if end.arrives < u64::MAX => {
                end.arrives = end.arrives.max(at);
                let at = end.arrives;
                self.push(at, What::Comes { to, from, link, what: Comes::Message(message) });
            }
            _ => {
                // What comes after it will not arrive either. The other side hears nothing, gives up without a word, and
                // then this one hears nothing.
                end.arrives = u64::MAX;
                self.push(self.now + SILENCE, What::Comes { to, from, link, what: Comes::Down });
                self.push(
                    self.now + 2 * SILENCE,
                    What::Comes { to: from, from: to, link, what: Comes::Down },
                );
            }
        }
    }

    pub(super) fn dial(&mut self, from: usize, to: usize) {
        if from == to {
            return self.step(from, Event::Found { address: address(to), peer: self.id(to) });
        }
        if self.links(from).dials.insert(to) {
            self.shake_hands(from, to, self.now);
        }
    }

    /// Two round trips, of which the first packet is the one that gets lost.
    fn shake_hands(&mut self, from: usize, to: usize, began: u64) {
        let there = self.gets_through(from, to, HANDSHAKE_AGAIN, HANDSHAKE_ENDS);
        let back = self.gets_through(to, from, HANDSHAKE_AGAIN, HANDSHAKE_ENDS);
        let ends = began + HANDSHAKE_ENDS;
        let meet =
            there.zip(back).map_or(ends, |((there, _), (back, _))| 2 * there + 2 * back - 3 * self.now);
        self.push(meet.min(ends), What::Meet { from, to, began });
    }

    pub(super) fn meet(&mut self, from: usize, to: usize, began: u64) {
        if self.now < began + HANDSHAKE_ENDS && !self.runs(to) {
            // Nobody answers, and it is tried again: after one second, two, four.
            let waited = (self.now - began).max(HANDSHAKE_AGAIN);
            return self
                .push((self.now + waited).min(began + HANDSHAKE_ENDS), What::Meet { from, to, began });
        }
        self.links(from).dials.remove(&to);
        if self.now >= began + HANDSHAKE_ENDS || !self.runs(from) {
            return;
        }
        self.step(from, Event::Found { address: address(to), peer: self.id(to) });
        if self.links(from).ends.contains_key(&to) {
            return;
        }
        self.last_link += 1;
        for (to, from, dialed) in [(from, to, true), (to, from, false)] {
            self.push(self.now, What::Comes { to, from, link: self.last_link, what: Comes::Up { dialed } });
        }
    }

    pub(super) fn let_go(&mut self, node: usize, peer: usize) {
        if let Some(end) = self.links(node).ends.get(&peer) {
            let link = end.link;
            let at = self.now + self.lines.delay(node, peer, &mut self.rng);
            self.push(self.now, What::Comes { to: node, from: peer, link, what: Comes::Down });
            self.push(at, What::Comes { to: peer, from: node, link, what: Comes::Down });
        }
    }

    pub(super) fn comes(&mut self, to: usize, from: usize, link: u64, what: Comes) {
        let peer = self.id(from);
        let known = self.links(to).ends.get(&from).map(|end| end.link);
        match what {
            Comes::Up { dialed } => {
                if known.is_some() {
                    self.links(to).ends.remove(&from);
                    self.step(to, Event::LinkDown { peer });
                }
                self.links(to).ends.insert(from, End { link, arrives: 0 });
                self.step(to, Event::LinkUp { peer, dialed });
            }
            Comes::Down if known == Some(link) => {
                self.links(to).ends.remove(&from);
                self.step(to, Event::LinkDown { peer });
            }
            Comes::Message(message) if known == Some(link) => {
                if let Ok(message) = Message::decode(message) {
                    self.step(to, Event::Message { peer, message });
                }
            }
            Comes::Message(_) => {
                // A new process answers that it knows nothing of this link; where there is none, nobody does.
                let answers = if self.runs(to) { self.lines.delay(to, from, &mut self.rng) } else { SILENCE };
                self.push(self.now + answers, What::Comes { to: from, from: to, link, what: Comes::Down });
            }
            Comes::Down => {}
        }
    }
}
