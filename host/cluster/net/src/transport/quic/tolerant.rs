//! A congestion controller for lossy links: Cubic, which is not told of losses that look random.
//!
//! A full line first queues packets, which lengthens the round trip, and only then drops them. A loss while the round trip is near
//! its minimum therefore says little about congestion. A line with a very short queue gives no such warning, so at most 2 % of the
//! bytes may be lost without a reaction.

use std::any::Any;
use std::sync::Arc;
use std::time::Instant;

use quinn::congestion::{Controller, ControllerFactory, Cubic};
use quinn_proto::RttEstimator;

/// One lost byte is tolerated for this many acknowledged ones.
const ACKED_PER_LOST: u64 = 50;

/// The most lost bytes that are tolerated in a row: about ten packets. A connection starts with as many, because one early loss
/// would otherwise end its slow start.
const MAX_ALLOWANCE: u64 = 15_000;

/// The round trip is near its minimum while it exceeds that by at most this fraction.
const QUEUE_DIVISOR: u32 = 8;

pub(super) struct TolerantFactory;

impl ControllerFactory for TolerantFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        Box::new(Tolerant::new(now, current_mtu))
    }
}

#[derive(Clone)]
struct Tolerant {
    cubic: Cubic,
    /// The lost bytes that are tolerated now.
    allowance: u64,
    /// Whether the round trip shows a queue.
    has_queue: bool,
}

impl Tolerant {
    fn new(now: Instant, mtu: u16) -> Self {
        Self { cubic: Cubic::new(Arc::default(), now, mtu), allowance: MAX_ALLOWANCE, has_queue: false }
    }
}

impl Controller for Tolerant {
    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.allowance = MAX_ALLOWANCE.min(self.allowance + bytes / ACKED_PER_LOST);
        self.has_queue = rtt.get() > rtt.min() + rtt.min() / QUEUE_DIVISOR;
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        // No lost bytes means that a router has reported congestion with ECN.
        let is_random = !is_persistent && !self.has_queue && (1..=self.allowance).contains(&lost_bytes);
        self.allowance = self.allowance.saturating_sub(lost_bytes);
        if !is_random {
            self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
        }
    }

    fn on_mtu_update(&mut self, new_mtu: u16) {
        self.cubic.on_mtu_update(new_mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window()
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACKET: u16 = 1_200;

    fn slows_down(controller: &mut Tolerant, is_persistent: bool, lost_packets: u64) -> bool {
        let before = controller.window();
        let now = Instant::now();
        controller.on_congestion_event(now, now, is_persistent, lost_packets * u64::from(PACKET));
        controller.window() < before
    }

    #[test]
    fn only_a_few_losses_without_a_queue_are_tolerated() {
        let fresh = || Tolerant::new(Instant::now(), PACKET);
        let mut controller = fresh();
        assert_eq!((1..20).find(|_| slows_down(&mut controller, false, 1)), Some(13));
        assert!(slows_down(&mut Tolerant { has_queue: true, ..fresh() }, false, 1), "a queue");
        assert!(slows_down(&mut fresh(), false, 20), "a burst");
        assert!(slows_down(&mut fresh(), false, 0), "ECN");
        assert!(slows_down(&mut fresh(), true, 1), "persistent congestion");
    }
}
