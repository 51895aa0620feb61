//! How often clients have lately come to a full lobby. Nobody can count what they have in the kernel's queue before it, but one who keeps
//! many there comes again and again, and a visitor does not.

use crate::fair::ClientId;
use std::collections::HashMap;
use std::time::{Duration, Instant};

const HALF_LIFE: Duration = Duration::from_secs(10);

/// Clients that are remembered.
const MOST: usize = 1 << 14;

pub(super) struct Arrivals {
    counts: HashMap<ClientId, usize>,
    halved: Instant,
}

impl Arrivals {
    pub(super) fn new(now: Instant) -> Arrivals {
        Arrivals { counts: HashMap::new(), halved: now }
    }

    /// Counts one, and gives the number of that client's before it.
    pub(super) fn count(&mut self, client: ClientId, now: Instant) -> usize {
        let halvings = now.duration_since(self.halved).as_secs() / HALF_LIFE.as_secs();
        if halvings > 0 {
            self.halved = now;
            self.counts.retain(|_, count| {
                *count >>= halvings.min(31);
                *count > 0
            });
        }
        let before = self.counts.get(&client).copied().unwrap_or(0);
        if before > 0 || self.counts.len() < MOST {
            self.counts.insert(client, before + 1);
        }
        before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_fade() {
        let start = Instant::now();
        let mut arrivals = Arrivals::new(start);
        let counts = [0, 0, 0, 0, 1, 100].map(|lives| arrivals.count(ClientId(1), start + lives * HALF_LIFE));
        assert_eq!(counts, [0, 1, 2, 3, 2, 0]);
    }
}
