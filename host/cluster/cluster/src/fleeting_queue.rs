//! The fleeting messages that wait for one link. Modules get equal parts of it, and the one with most waiting loses its oldest.
//!
//! The transport would take megabytes and send them in order of arrival. So it is given only a window of bytes that the peer has
//! not acknowledged, and the rest waits here (self-clocked fair queueing).

use numax_wire::Fleeting;
use std::collections::{BTreeMap, VecDeque};

/// Bytes that may be under way: 0.4 s of 10 Mbit/s, and all that a module may publish in a round trip of 0.1 s.
/// The transport's `send_queue_bytes` must have room for them: what it drops would never be acknowledged.
const WINDOW: u64 = 512 << 10;

/// Bytes after which a receiver acknowledges.
const ACK_EVERY: u64 = WINDOW / 16;

/// Rounds in which it repeats that. A link that is full of control frames drops some, and a sender whose window is full sends
/// nothing that would be acknowledged.
const ACK_REPEATS: u8 = 60;

/// Bytes that may wait.
const CAPACITY: u64 = 6 << 20;

/// Modules whose messages may wait: all are looked at for each message.
const MAX_MODULES: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct FleetingQueue {
    /// By module, from whichever nodes. None is empty.
    lanes: BTreeMap<u64, Lane>,
    /// Bytes that wait.
    bytes: u64,
    /// The [`Lane::finish`] of the last message that has left.
    clock: u64,
    /// Bytes since the link began.
    sent: u64,
    acknowledged: u64,
}

#[derive(Debug, Default)]
struct Lane {
    messages: VecDeque<Fleeting>,
    bytes: u64,
    /// The clock when its last message left, or it began to wait.
    start: u64,
}

impl Lane {
    fn finish(&self) -> u64 {
        self.start + self.messages.front().map_or(0, Fleeting::cost)
    }
}

impl FleetingQueue {
    /// Queues a message. Returns how many messages were dropped.
    pub(crate) fn push(&mut self, message: Fleeting) -> u64 {
        if self.lanes.len() >= MAX_MODULES && !self.lanes.contains_key(&message.module) {
            return 1;
        }
        let lane = self.lanes.entry(message.module).or_insert(Lane { start: self.clock, ..Lane::default() });
        lane.bytes += message.cost();
        self.bytes += message.cost();
        lane.messages.push_back(message);
        let mut dropped = 0;
        while self.bytes > CAPACITY
            && let Some((&longest, _)) = self.lanes.iter().max_by_key(|(_, lane)| lane.bytes)
        {
            self.remove_oldest(longest);
            dropped += 1;
        }
        dropped
    }

    /// The next message, if the window has room.
    pub(crate) fn pop(&mut self) -> Option<Fleeting> {
        if self.sent - self.acknowledged < WINDOW { self.pop_beyond_window() } else { None }
    }

    pub(crate) fn pop_beyond_window(&mut self) -> Option<Fleeting> {
        let (&module, lane) = self.lanes.iter_mut().min_by_key(|(_, lane)| lane.finish())?;
        self.clock = self.clock.max(lane.finish());
        lane.start = self.clock;
        self.remove_oldest(module).inspect(|message| self.sent += message.cost())
    }

    /// The peer has got so many bytes since the link began.
    pub(crate) fn acknowledge(&mut self, bytes: u64) {
        self.acknowledged = bytes.clamp(self.acknowledged, self.sent);
    }

    /// The modules that have used a third of their room: they are to be slowed before they lose messages.
    pub(crate) fn backed_up(&self) -> impl Iterator<Item = u64> {
        let long = self.lanes.iter().filter(|(_, lane)| lane.bytes * self.lanes.len() as u64 > CAPACITY / 3);
        long.map(|(module, _)| *module)
    }

    fn remove_oldest(&mut self, module: u64) -> Option<Fleeting> {
        let lane = self.lanes.get_mut(&module)?;
        let message = lane.messages.pop_front()?;
        lane.bytes -= message.cost();
        self.bytes -= message.cost();
        if lane.messages.is_empty() {
            self.lanes.remove(&module);
        }
        Some(message)
    }
}

/// The other end of the window: what has come by a link.
#[derive(Debug, Default)]
pub(crate) struct Received {
    bytes: u64,
    repeats: u8,
}

impl Received {
    /// Counts a message, and gives the bytes to acknowledge if that is due.
    pub(crate) fn count(&mut self, message: &Fleeting) -> Option<u64> {
        let before = self.bytes;
        self.bytes += message.cost();
        (before / ACK_EVERY < self.bytes / ACK_EVERY).then(|| {
            self.repeats = ACK_REPEATS;
            self.bytes
        })
    }

    /// The bytes to acknowledge once more in this round.
    pub(crate) fn repeat(&mut self) -> Option<u64> {
        self.repeats = self.repeats.checked_sub(1)?;
        Some(self.bytes)
    }
}
