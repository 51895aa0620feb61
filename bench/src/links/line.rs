//! A model of a network line: a rate, a queue in front of it, a delay and random loss.

use numax_relay::Relay;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// The bytes of a packet's IP and UDP headers.
const HEADER_BYTES: usize = 28;

/// All packets from a lower node to a higher one share one direction of the line, and all others share the other.
#[derive(Clone, Copy)]
pub struct Line {
    pub kilobits: u32,
    /// The time of a round trip on the empty line. The queue holds as much, as in a common router.
    pub round_trip: Duration,
    /// The packets in a thousand that are lost in each direction.
    pub loss_per_mille: u64,
}

impl Line {
    /// Puts the line between all nodes of a relay. Returns a counter of the bytes that it delivers in both directions.
    pub fn install(self, relay: &Relay) -> Arc<AtomicU64> {
        let delivered = Arc::new(AtomicU64::new(0));
        let counter = delivered.clone();
        let mut free_at = [Instant::now(); 2];
        let mut packets = 0;
        relay.shape(move |from, to, length| {
            packets += 1;
            let direction = &mut free_at[usize::from(from < to)];
            let transit = self.transit(direction, Instant::now(), length, numax_crdt::mix(packets))?;
            counter.fetch_add((length + HEADER_BYTES) as u64, Relaxed);
            Some(transit)
        });
        delivered
    }

    /// How long a packet takes, unless it is lost. `free_at` is when the line has sent the packets in its queue.
    fn transit(self, free_at: &mut Instant, now: Instant, length: usize, random: u64) -> Option<Duration> {
        let wait = free_at.saturating_duration_since(now);
        if wait > self.round_trip {
            return None;
        }
        let sent = wait + Duration::from_millis(8 * (length + HEADER_BYTES) as u64) / self.kilobits;
        *free_at = now + sent;
        (random % 1000 >= self.loss_per_mille).then_some(sent + self.round_trip / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_fills_the_queue_and_a_lost_packet_still_takes_its_time() {
        let line = Line { kilobits: 8_000, round_trip: Duration::from_millis(2), loss_per_mille: 10 };
        let now = Instant::now();
        let mut free_at = Instant::now() - Duration::from_secs(1);
        let times =
            [10, 9, 10, 10].map(|random| line.transit(&mut free_at, now, 1000 - HEADER_BYTES, random));
        assert_eq!(times, [Some(2), None, Some(4), None].map(|ms| ms.map(Duration::from_millis)));
    }
}
