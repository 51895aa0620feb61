//! The fleeting messages that wait for one link. Modules get equal parts of it, and the one with most waiting loses its oldest.
//!
//! The transport would take megabytes and send them in order of arrival. So it is given only a window of bytes that the peer has
//! not acknowledged, and the rest waits here (self-clocked fair queueing).

use numax_wire::Fleeting;
use std::collections::{BTreeMap, VecDeque};

/// Bytes that may be under way: 0.4 s of 10 Mbit/s, and all that a module may publish in a round trip of 0.1 s.
const WINDOW: u64 = 512 << 10;

/// Bytes after which a receiver acknowledges.
pub(crate) const ACK_EVERY: u64 = WINDOW / 16;

/// Bytes that may wait.
const CAPACITY: u64 = 6 << 20;

/// Modules whose messages may wait: all are looked at for each message.
const MAX_MODULES: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct FairQueue {
    /// By module, from whichever nodes. None is empty.
    lanes: BTreeMap<u64, Lane>,
    /// Bytes that wait, and those of them that were published on this node.
    bytes: u64,
    own_bytes: u64,
    /// The [`Lane::finish`] of the last message that has left.
    clock: u64,
    /// Bytes since the link began.
    sent: u64,
    acknowledged: u64,
}

#[derive(Debug, Default)]
struct Lane {
    /// Each with whether it was published on this node.
    messages: VecDeque<(Fleeting, bool)>,
    bytes: u64,
    /// The clock when its last message left, or it began to wait.
    start: u64,
}

impl Lane {
    fn finish(&self) -> u64 {
        self.start + self.messages.front().map_or(0, |(message, _)| message.cost())
    }
}

impl FairQueue {
    pub(crate) fn push(&mut self, message: Fleeting, is_own: bool) {
        if self.lanes.len() >= MAX_MODULES && !self.lanes.contains_key(&message.module) {
            return;
        }
        let lane = self.lanes.entry(message.module).or_insert(Lane { start: self.clock, ..Lane::default() });
        lane.bytes += message.cost();
        self.bytes += message.cost();
        self.own_bytes += message.cost() * u64::from(is_own);
        lane.messages.push_back((message, is_own));
        while self.bytes > CAPACITY
            && let Some((&longest, _)) = self.lanes.iter().max_by_key(|(_, lane)| lane.bytes)
        {
            self.remove_oldest(longest);
        }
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

    /// Whether this node's modules are to be slowed before they lose messages. Not for a flood that is only passed on.
    pub(crate) fn is_behind(&self) -> bool {
        self.own_bytes > CAPACITY / 3
    }

    fn remove_oldest(&mut self, module: u64) -> Option<Fleeting> {
        let lane = self.lanes.get_mut(&module)?;
        let (message, is_own) = lane.messages.pop_front()?;
        lane.bytes -= message.cost();
        self.bytes -= message.cost();
        self.own_bytes -= message.cost() * u64::from(is_own);
        if lane.messages.is_empty() {
            self.lanes.remove(&module);
        }
        Some(message)
    }
}
