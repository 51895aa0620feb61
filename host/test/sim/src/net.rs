//! The network: who is connected to whom, when a frame arrives, and what happens to it on the way.
//!
//! Connections are as the real transport's: authenticated, in order per stream class, with classes overtaking each
//! other. Lost packets are sent again, which takes time and makes a line slow; what cannot get through waits. On top of that,
//! faults that the real one has only when something is badly wrong: single frames lost or doubled, and order lost within the
//! classes of batches.

use crate::trace::stream;
use bytes::Bytes;
use numax_cluster::LinkId;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Two nodes, by their index.
pub type Pair = (usize, usize);

/// How bad the network is. Probabilities are in thousandths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct NetFaults {
    /// Lost frames.
    pub loss: u32,
    /// Doubled frames.
    pub duplicates: u32,
    /// Frames of batches that lose their place in the order.
    pub reorder: u32,
    /// Frames that end their connection.
    pub resets: u32,
    /// Lost packets, which are sent again.
    #[serde(default)]
    pub packets: u32,
    /// Now and then a line loses most packets for about a second.
    #[serde(default)]
    pub bursts: bool,
}

/// Bytes of a packet.
const PACKET: u64 = 1_200;

/// Bytes of a packet around a message: IPv4, UDP, QUIC's header and seal, a stream frame's header, and our frame's.
pub(crate) const AROUND: u64 = 20 + 8 + 11 + 16 + 4 + 7;
/// Bytes of a packet that acknowledges one, or keeps a link alive.
pub(crate) const EMPTY: u64 = 20 + 8 + 11 + 16 + 5;
/// Bytes a second of a link that nobody uses, for each end.
pub(crate) const KEEPS_ALIVE: u64 = EMPTY / 5;
/// Bytes of a handshake with both certificates.
const HANDSHAKE: u64 = 5_000;

/// After how many milliseconds a lost packet is sent again; each time after twice as many, up to the second.
const AGAIN_MS: (u64, u64) = (200, 3_000);

/// Of 1000 packets so many get lost in a burst and between two, and for how many milliseconds a line is in either state, in the
/// mean: a tenth of all.
const BURST: (u32, u64) = (600, 1_000);
const BETWEEN: (u32, u64) = (4, 5_250);

/// Bytes that a good line carries in a millisecond.
const BYTES_PER_MS: u64 = 10_000;

/// What is between two nodes.
#[derive(Debug)]
struct Line {
    /// One way, in milliseconds, when all is well.
    usual: u64,
    /// One way, in milliseconds, now.
    latency: u64,
    bytes_per_ms: u64,
    link: Option<LinkId>,
    /// Whether there is a burst of losses, and until when that stays so.
    burst: (bool, u64),
    rng: ChaCha8Rng,
}

impl Line {
    fn new((a, b): Pair, seed: u64) -> Self {
        let mut rng = stream(seed, 1 + a as u64, 1 + b as u64);
        let usual = if seed.is_multiple_of(4) { rng.random_range(20..150) } else { rng.random_range(1..20) };
        Self { usual, latency: usual, bytes_per_ms: BYTES_PER_MS, link: None, burst: (false, 0), rng }
    }

    /// Of 1000 packets, how many get lost now.
    fn loss(&mut self, now: u64, faults: &NetFaults) -> u32 {
        if !faults.bursts {
            return faults.packets;
        }
        while self.burst.1 <= now {
            let burst = self.burst.1 > 0 && !self.burst.0;
            let mean = if burst { BURST.1 } else { BETWEEN.1 };
            self.burst = (burst, self.burst.1 + self.rng.random_range(1..2 * mean));
        }
        let (now, _) = if self.burst.0 { BURST } else { BETWEEN };
        now.max(faults.packets)
    }

    /// Bytes that get through in a millisecond. Streams slow down when packets get lost (Mathis et al. 1997).
    fn speed(&self, loss: u32) -> u64 {
        let root = (1_000_000_000 / u64::from(loss).max(1)).isqrt();
        let most = PACKET * root * 122 / 100_000 / (2 * self.latency).max(1);
        if loss == 0 { self.bytes_per_ms } else { self.bytes_per_ms.min(most).max(1) }
    }

    /// How much later a frame arrives because some of its packets are sent again.
    fn late(&mut self, bytes: u64, loss: u32) -> u64 {
        let mut late = 0;
        for _ in 0..bytes.div_ceil(PACKET) {
            let (mut again, most) = AGAIN_MS;
            let mut this = 0;
            while self.rng.random_range(0..1000) < loss {
                this += again;
                again = most.min(2 * again);
            }
            late = late.max(this);
        }
        late
    }
}

#[derive(Debug)]
struct Connection {
    /// Who dialled, and whom.
    ends: Pair,
    /// When the last frame of a class arrives, by direction.
    last: [[u64; 3]; 2],
    /// When the line has sent what it was given, by direction.
    free: [u64; 2],
    /// What waits because nothing gets through, by direction.
    held: [Vec<Bytes>; 2],
}

/// What becomes of a frame.
#[derive(Debug, PartialEq, Eq)]
pub enum Fate {
    /// It arrives at these times; none if it is lost.
    Arrives(Vec<u64>),
    /// The connection breaks.
    Breaks,
}

/// The network.
pub struct Net {
    /// By the lesser end and the greater, as soon as somebody needs them.
    lines: BTreeMap<Pair, Line>,
    connections: BTreeMap<LinkId, Connection>,
    /// The connections of each node.
    links: BTreeMap<usize, BTreeSet<LinkId>>,
    /// Directions in which nothing gets through.
    blocked: BTreeSet<Pair>,
    made: u64,
    seed: u64,
    /// How bad it is.
    pub faults: NetFaults,
    /// Frames lost, doubled, out of order and connections broken.
    pub hurt: u64,
    /// Bytes of all packets so far, but for those that only keep links alive.
    pub bytes: u64,
}

impl Net {
    /// A network with nothing connected.
    #[must_use]
    pub fn new(faults: NetFaults, seed: u64) -> Self {
        Self {
            lines: BTreeMap::new(),
            connections: BTreeMap::new(),
            links: BTreeMap::new(),
            blocked: BTreeSet::new(),
            made: 0,
            seed,
            faults,
            hurt: 0,
            bytes: 0,
        }
    }

    fn line(&mut self, (a, b): Pair) -> &mut Line {
        let ends = (a.min(b), a.max(b));
        self.lines.entry(ends).or_insert_with(|| Line::new(ends, self.seed))
    }

    /// Some milliseconds, as the line between two nodes chooses.
    pub fn some_ms(&mut self, ends: Pair, least: u64, most: u64) -> u64 {
        self.line(ends).rng.random_range(least..=most)
    }

    pub(crate) fn is_cut(&self, (a, b): Pair) -> bool {
        self.blocked.contains(&(a, b)) || self.blocked.contains(&(b, a))
    }

    /// Whether a packet and its answer get through between two nodes now.
    pub fn answers(&mut self, now: u64, ends: Pair) -> bool {
        let cut = self.is_cut(ends);
        let faults = self.faults.clone();
        let line = self.line(ends);
        let loss = line.loss(now, &faults);
        !cut && (0..2).all(|_| line.rng.random_range(0..1000) >= loss)
    }

    /// Connects two nodes, the first of which dials, if both directions are open and they are not connected; gives the link's
    /// number and the handshake's time.
    pub fn connect(&mut self, ends: Pair) -> Option<(LinkId, u64)> {
        let link = LinkId(self.made + 1);
        if self.is_cut(ends) || self.line(ends).link.is_some() {
            return None;
        }
        self.made += 1;
        self.bytes += HANDSHAKE;
        let line = self.line(ends);
        line.link = Some(link);
        let takes = 3 * line.latency;
        self.connections
            .insert(link, Connection { ends, last: [[0; 3]; 2], free: [0; 2], held: Default::default() });
        for node in [ends.0, ends.1] {
            self.links.entry(node).or_default().insert(link);
        }
        Some((link, takes))
    }

    /// Ends a connection. Gives who had dialled whom, if there was one.
    pub fn disconnect(&mut self, link: LinkId) -> Option<Pair> {
        let Connection { ends, .. } = self.connections.remove(&link)?;
        self.line(ends).link = None;
        for node in [ends.0, ends.1] {
            self.links.entry(node).or_default().remove(&link);
        }
        Some(ends)
    }

    /// Bytes a second that keep all connections alive, if none is used.
    #[must_use]
    pub fn keep_alive_bytes(&self) -> u64 {
        2 * KEEPS_ALIVE * self.connections.len() as u64
    }

    /// The connections of a node.
    #[must_use]
    pub fn links_of(&self, node: usize) -> Vec<LinkId> {
        self.links.get(&node).into_iter().flatten().copied().collect()
    }

    /// The connections that have a blocked direction: they break when a peer has heard nothing for too long.
    #[must_use]
    pub fn starved(&self) -> Vec<LinkId> {
        let starved = |(_, connection): &(&LinkId, &Connection)| self.is_cut(connection.ends);
        self.connections.iter().filter(starved).map(|(link, _)| *link).collect()
    }

    /// Lets nothing through in these directions.
    pub fn block(&mut self, ways: impl IntoIterator<Item = Pair>) {
        self.blocked.extend(ways);
    }

    /// Makes the line between two nodes slow.
    pub fn slow(&mut self, ends: Pair, latency: u64, bytes_per_ms: u64) {
        let line = self.line(ends);
        (line.latency, line.bytes_per_ms) = (latency, bytes_per_ms.max(1));
    }

    /// Limits the speed of the line between two nodes, and keeps its latency.
    pub fn limit_speed(&mut self, ends: Pair, bytes_per_ms: u64) {
        self.line(ends).bytes_per_ms = bytes_per_ms.max(1);
    }

    /// Lets everything through again, as fast as before. Gives what waited for that, each with its sender: it is to be sent
    /// again.
    pub fn heal(&mut self) -> Vec<(usize, LinkId, Bytes)> {
        self.blocked.clear();
        for line in self.lines.values_mut() {
            (line.latency, line.bytes_per_ms) = (line.usual, BYTES_PER_MS);
        }
        let mut held = Vec::new();
        for (link, connection) in &mut self.connections {
            let (a, b) = connection.ends;
            for (from, frames) in [a, b].into_iter().zip(&mut connection.held) {
                held.extend(frames.drain(..).map(|frame| (from, *link, frame)));
            }
        }
        held
    }

    /// The node at the other end.
    #[must_use]
    pub fn other_end(&self, link: LinkId, node: usize) -> Option<usize> {
        let (a, b) = self.connections.get(&link)?.ends;
        Some(if a == node { b } else { a })
    }

    /// Bytes that a node gave to a link and that have not left.
    #[must_use]
    pub fn backlog(&self, now: u64, from: usize, link: LinkId) -> u64 {
        let Some(Connection { ends, free: [there, back], .. }) = self.connections.get(&link) else {
            return 0;
        };
        let free = if ends.0 == from { there } else { back };
        let line = self.lines.get(&(ends.0.min(ends.1), ends.0.max(ends.1)));
        free.saturating_sub(now) * line.map_or(0, |line| line.bytes_per_ms)
    }

    /// What becomes of a frame that a node sends now.
    pub fn send(&mut self, now: u64, from: usize, link: LinkId, frame: &Bytes) -> Fate {
        const LOST: Fate = Fate::Arrives(Vec::new());
        let Some(connection) = self.connections.get_mut(&link) else { return LOST };
        let (a, b) = connection.ends;
        let (to, direction) = if a == from { (b, 0) } else { (a, 1) };
        let Some(line) = self.lines.get_mut(&(a.min(b), a.max(b))) else { return LOST };
        if self.blocked.contains(&(from, to)) {
            connection.held.get_mut(direction).into_iter().for_each(|held| held.push(frame.clone()));
            return LOST;
        }
        let loss = line.loss(now, &self.faults);
        // No two frames share a packet here, and every second packet of a frame is acknowledged by one of its own.
        let packets = (frame.len() as u64).div_ceil(PACKET);
        let sent = (frame.len() as u64 + packets * AROUND) * 1_000 / u64::from(1_000 - loss.min(999));
        self.bytes += sent + packets.div_ceil(2) * EMPTY;
        let late = line.late(frame.len() as u64, loss);
        let speed = line.speed(loss);
        let rng = &mut line.rng;
        let mut hit = |thousandths: u32| thousandths > 0 && rng.random_range(0..1000) < thousandths;
        if hit(self.faults.resets) {
            self.hurt += 1;
            return Fate::Breaks;
        }
        if hit(self.faults.loss) {
            self.hurt += 1;
            return LOST;
        }
        let doubled = hit(self.faults.duplicates);
        let class = usize::from(frame.first().copied().unwrap_or(0).min(2));
        let unordered = class > 0 && hit(self.faults.reorder);
        let mut left = now;
        if let Some(free) = connection.free.get_mut(direction) {
            left = left.max(*free) + frame.len() as u64 / speed;
            *free = left;
        }
        let mut at = left + line.latency + late + rng.random_range(0..=line.latency / 2 + 1);
        if unordered {
            at += rng.random_range(0..500);
        } else if let Some(last) = connection.last.get_mut(direction).and_then(|last| last.get_mut(class)) {
            at = at.max(*last);
            *last = at;
        }
        self.hurt += u64::from(doubled) + u64::from(unordered) + u64::from(late > 0);
        let again = doubled.then(|| at + rng.random_range(0..300));
        Fate::Arrives(std::iter::once(at).chain(again).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arrival(fate: Fate) -> u64 {
        match fate {
            Fate::Arrives(times) => times[0],
            Fate::Breaks => panic!("broken"),
        }
    }

    #[test]
    fn classes_keep_order_and_what_is_cut_off_waits() {
        let mut net = Net::new(NetFaults::default(), 1);
        let (link, _) = net.connect((0, 1)).unwrap();
        assert_eq!(net.connect((1, 0)), None, "one connection between two");
        let frame = Bytes::from_static(&[1, 0, 5]);
        let times: Vec<u64> = (0..50).map(|now| arrival(net.send(now, 0, link, &frame))).collect();
        assert!(times.is_sorted());
        net.block([(0, 1)]);
        assert_eq!(net.send(0, 0, link, &frame), Fate::Arrives(vec![]));
        assert!(arrival(net.send(0, 1, link, &frame)) > 0, "the other way is open");
        assert_eq!((net.starved(), net.links_of(1)), (vec![link], vec![link]));
        assert_eq!(net.heal(), [(0, link, frame)]);
        net.block([(0, 1)]);
        assert_eq!(net.disconnect(link), Some((0, 1)));
        assert_eq!(net.connect((0, 1)), None);
        net.heal();
        assert!(net.connect((1, 0)).is_some());
    }

    #[test]
    fn a_slow_line_lets_frames_wait() {
        let mut net = Net::new(NetFaults::default(), 1);
        let (link, _) = net.connect((0, 1)).unwrap();
        let frame = Bytes::from(vec![1; 1_000]);
        net.slow((0, 1), 5, 10);
        let times: Vec<u64> = (0..3).map(|_| arrival(net.send(0, 0, link, &frame))).collect();
        assert!(times[0] >= 105 && times[1] >= 205 && times[2] >= 305, "{times:?}");
        assert_eq!((net.backlog(100, 0, link), net.backlog(100, 1, link)), (2_000, 0));
        net.heal();
        assert!(arrival(net.send(400, 0, link, &frame)) < 500);
    }

    #[test]
    fn lost_packets_come_later_and_a_tenth_of_them_leaves_150_kilobytes_a_second() {
        for faults in [
            NetFaults { packets: 100, ..NetFaults::default() },
            NetFaults { bursts: true, ..NetFaults::default() },
        ] {
            let mut net = Net::new(faults, 1);
            let (link, _) = net.connect((0, 1)).unwrap();
            net.slow((0, 1), 15, 10_000);
            let frame = Bytes::from(vec![1; 1_000]);
            let late = (0..1_000).filter(|n| arrival(net.send(n * 1_000, 0, link, &frame)) > n * 1_000 + 200);
            assert!((50..300).contains(&late.count()));
        }
        let line = Line { latency: 15, ..Line::new((0, 1), 1) };
        assert!((140..165).contains(&line.speed(100)), "{}", line.speed(100));
    }
}
