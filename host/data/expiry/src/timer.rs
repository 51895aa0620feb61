//! Ends a row after its time to live, whatever the wall clocks say.
//!
//! A clock that no peer confirms can be far ahead, and so can a deadline that it sets. Such a write also stores a [`Timer`]. Monotonic
//! clocks give a lower bound of the timer's age, so a timer never ends a row early.

use std::collections::BTreeMap;

use bytes::Bytes;

/// The first byte of a timer's row name. The name of the row that it ends follows.
const PREFIX: u8 = b't';

/// A reading of a node's monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Uptime {
    /// A random number that the node draws when it starts. Only readings of one run can be compared.
    pub run: u64,
    /// Milliseconds since that start.
    pub ms: u64,
}

/// How long a value or a counter window lasts at most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timer {
    /// The deadline of the write that it belongs to. It does not apply to a later value of the key.
    pub deadline_ms: u64,
    /// The value's time to live, or the length of the window.
    pub duration_ms: u64,
    /// When it was written.
    pub start: Uptime,
}

impl Timer {
    /// The name of the row that holds the timer of `row`.
    #[must_use]
    pub fn name(row: &[u8]) -> Vec<u8> {
        [&[PREFIX], row].concat()
    }

    /// The row that a timer with this name ends. `None` if it is not the name of a timer.
    #[must_use]
    pub fn target(name: &[u8]) -> Option<&[u8]> {
        name.strip_prefix(&[PREFIX])
    }

    pub(crate) fn encode(self) -> Bytes {
        [self.deadline_ms, self.duration_ms, self.start.run, self.start.ms]
            .map(u64::to_be_bytes)
            .concat()
            .into()
    }

    pub(crate) fn decode(write: &[u8]) -> Option<Self> {
        let (&[deadline, duration, run, ms], []) = write.as_chunks() else { return None };
        Some(Self {
            deadline_ms: u64::from_be_bytes(deadline),
            duration_ms: u64::from_be_bytes(duration),
            start: Uptime { run: u64::from_be_bytes(run), ms: u64::from_be_bytes(ms) },
        })
    }
}

/// What this node knows about the age of timers. It needs one entry for each run that has written some.
#[derive(Debug, Default)]
pub(crate) struct Ages(BTreeMap<u64, Newest>);

/// The newest timer of another run. The run's earlier timers are older by the difference of their starts.
#[derive(Debug)]
struct Newest {
    /// Its start, in the uptime of its writer.
    start_ms: u64,
    /// When this node first saw it, in this node's uptime.
    seen_ms: u64,
}

impl Ages {
    /// The milliseconds after which a timer has certainly run out.
    pub(crate) fn remaining_ms(&mut self, timer: Timer, now: Uptime) -> u64 {
        timer.duration_ms.saturating_sub(self.least_age_ms(timer.start, now))
    }

    fn least_age_ms(&mut self, start: Uptime, now: Uptime) -> u64 {
        if start.run == now.run {
            return now.ms.saturating_sub(start.ms);
        }
        let first_sight = || Newest { start_ms: start.ms, seen_ms: now.ms };
        let newest = self.0.entry(start.run).or_insert_with(first_sight);
        // An older timer says nothing about a newer one: the writer's monotonic clock stops while its machine is suspended.
        if start.ms > newest.start_ms {
            *newest = first_sight();
        }
        now.ms.saturating_sub(newest.seen_ms).saturating_add(newest.start_ms - start.ms)
    }
}
