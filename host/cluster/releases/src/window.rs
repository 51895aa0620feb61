//! Decides how many bytes of a release may be on their way to the slowest peer.
//!
//! Batches arrive in causal order, so those bytes delay every other write. The window is what the link carries in one round trip
//! and [`EXTRA_DELAY`]. That keeps the link busy and its queue short, at any rate.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use numax_crdt::Dot;

/// How much longer a batch may take than on an idle link. A lock waits for three writes in a row.
const EXTRA_DELAY: Duration = Duration::from_millis(200);

/// Bytes of the smallest window, which holds two batches. The largest fits into a link's queue.
const MIN_SIZE: usize = 32 << 10;
const MAX_SIZE: usize = 4 << 20;

/// The window empties this often, to measure the idle link again. The slowest peer changes when one leaves or returns.
const MEASURE_INTERVAL: Duration = Duration::from_secs(15);

struct Sent {
    batch: Dot,
    bytes: usize,
    /// The bytes that were on their way then, with its own.
    in_flight: usize,
    at: Instant,
}

pub(crate) struct Window {
    size: usize,
    sent: VecDeque<Sent>,
    in_flight: usize,
    /// The shortest time to an acknowledgement since `measured_at`.
    round_trip: Duration,
    measured_at: Instant,
}

impl Window {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            size: MIN_SIZE,
            sent: VecDeque::new(),
            in_flight: 0,
            round_trip: Duration::MAX,
            measured_at: now,
        }
    }

    /// The bytes at which a batch is large enough.
    pub(crate) fn batch_size(&self) -> usize {
        (self.size / 16).max(MIN_SIZE / 2)
    }

    /// The oldest batch that is on its way.
    pub(crate) fn oldest(&self) -> Option<Dot> {
        self.sent.front().map(|sent| sent.batch)
    }

    /// The batch that must be acknowledged before the next one is written.
    pub(crate) fn blocker(&self, now: Instant) -> Option<Dot> {
        self.oldest().filter(|_| self.in_flight >= self.size || self.is_measurement_due(now))
    }

    fn is_measurement_due(&self, now: Instant) -> bool {
        now.duration_since(self.measured_at) >= MEASURE_INTERVAL
    }

    pub(crate) fn send(&mut self, batch: Dot, bytes: usize, now: Instant) {
        if self.sent.is_empty() && self.is_measurement_due(now) {
            self.round_trip = Duration::MAX;
            self.measured_at = now;
            // A whole window at once would wait in the queue, instead of being spread over the line.
            self.size = (self.size / 2).max(MIN_SIZE);
        }
        self.in_flight += bytes;
        self.sent.push_back(Sent { batch, bytes, in_flight: self.in_flight, at: now });
    }

    /// The peers have the oldest batch.
    pub(crate) fn acknowledge(&mut self, now: Instant) {
        let Some(sent) = self.sent.pop_front() else { return };
        self.in_flight -= sent.bytes;
        let took = now.duration_since(sent.at).max(Duration::from_millis(1));
        self.round_trip = self.round_trip.min(took);
        // The window at most doubles in a round trip, because an idle link says little about its rate.
        let growth = (self.round_trip + EXTRA_DELAY).div_duration_f64(took).min(2.0);
        let fitting = (sent.in_flight as f64 * growth) as usize;
        // A batch that met no queue is no reason to shrink.
        let size = if growth < 1.0 { fitting } else { fitting.max(self.size) };
        self.size = size.clamp(MIN_SIZE, MAX_SIZE);
    }
}

#[cfg(test)]
mod tests {
    use numax_crdt::{NodeId, Origin};

    use super::*;

    /// Sends for a minute on a model of a line. Returns the share of the line that was used, and the longest wait in its queue.
    fn transfer(bytes_per_second: f64, round_trip: Duration) -> (f64, Duration) {
        let batch = Dot { origin: Origin { node: NodeId([1; 32]), start: 1 }, seq: 1 };
        let began = Instant::now();
        let mut now = began;
        let mut window = Window::new(now);
        let mut free_at = now;
        let mut acknowledgements = VecDeque::new();
        let mut total = 0;
        let mut longest = Duration::ZERO;
        while now < began + Duration::from_secs(60) {
            while window.blocker(now).is_some() {
                now = now.max(acknowledgements.pop_front().unwrap());
                window.acknowledge(now);
            }
            let bytes = window.batch_size();
            window.send(batch, bytes, now);
            total += bytes;
            free_at = free_at.max(now) + Duration::from_secs_f64(bytes as f64 / bytes_per_second);
            acknowledgements.push_back(free_at + round_trip);
            longest = longest.max(free_at - now);
        }
        (total as f64 / bytes_per_second / (free_at - began).as_secs_f64(), longest)
    }

    #[test]
    fn any_line_stays_busy_and_its_queue_short() {
        for kilobits in [512.0, 4_000.0, 30_000.0] {
            for round_trip in [1, 80, 600].map(Duration::from_millis) {
                let (used, longest) = transfer(kilobits * 125.0, round_trip);
                let is_good = used > 0.75 && longest < Duration::from_millis(1_000);
                assert!(is_good, "{kilobits} kbit/s, {round_trip:?}: {used}, {longest:?}");
            }
        }
    }
}
