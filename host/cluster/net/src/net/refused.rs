//! Back-off for addresses at which a handshake was refused: a revoked node would else cost all members one a second, for ever.

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use crate::PeerAddr;

/// The longest pause, and so the longest that a node waits after its certificate was mended while it runs.
const LONGEST: Duration = Duration::from_secs(30);

/// For each address: since when it refuses, and until when it is left alone.
#[derive(Default)]
pub(super) struct Refused(Mutex<BTreeMap<PeerAddr, (Instant, Instant)>>);

impl Refused {
    /// The pause is as long as the refusals have lasted, which doubles it each time.
    pub(super) fn note(&self, address: &PeerAddr, now: Instant) {
        let mut all = self.0.lock();
        all.retain(|_, (_, until)| now < *until + LONGEST);
        let (since, until) = all.entry(address.clone()).or_insert((now, now));
        *until = now + (now - *since).min(LONGEST);
    }

    pub(super) fn pauses(&self, address: &PeerAddr, now: Instant) -> bool {
        self.0.lock().get(address).is_some_and(|(_, until)| now < *until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let refused = Refused::default();
        let address = "there:1".parse().unwrap();
        let start = Instant::now();
        let mut dials = Vec::new();
        for (second, now) in (0..100).map(|second| (second, start + Duration::from_secs(second))) {
            if !refused.pauses(&address, now) {
                refused.note(&address, now);
                dials.push(second);
            }
        }
        assert_eq!(dials, [0, 1, 2, 4, 8, 16, 32, 62, 92]);
    }
}
