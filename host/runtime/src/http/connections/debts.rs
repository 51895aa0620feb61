//! How long clients have lately held up a congested lobby. Nobody can count what they have in the kernel's queue before it, and how often
//! they come does not tell a crowd from a busy visitor. But a visitor asks at once, and his room is soon free for the next.

use super::NEW;
use super::client::FEW;
use crate::fair::ClientId;
use std::collections::HashMap;

/// In milliseconds, as all times here. Longer than it takes to let each address of a crowd in once.
const HALF_LIFE: u64 = 60_000;

/// What even the quickest socket costs.
const LEAST: u64 = NEW / 25;

/// Clients that are remembered.
const MOST: usize = 1 << 14;

#[derive(Default)]
pub(super) struct Debts {
    owed: HashMap<ClientId, u64>,
    halved: u64,
}

impl Debts {
    /// A socket has had its room for so long before a module took its request, or it ended.
    pub(super) fn charge(&mut self, client: ClientId, time: u64, now: u64) {
        self.fade(now);
        if self.owed.len() < MOST || self.owed.contains_key(&client) {
            // By the square, so that the round trip of a handshake costs little.
            *self.owed.entry(client).or_default() += LEAST.max(time.min(NEW).pow(2) / NEW);
        }
    }

    /// As how many connections a client's debt counts. With one socket that has never asked it is not small any more.
    pub(super) fn of(&mut self, client: ClientId, now: u64) -> usize {
        self.fade(now);
        self.owed
            .get(&client)
            .map_or(0, |owed| usize::try_from(owed * FEW as u64 / NEW).unwrap_or(usize::MAX))
    }

    fn fade(&mut self, now: u64) {
        let halvings = now.saturating_sub(self.halved) / HALF_LIFE;
        if halvings > 0 {
            self.halved = now;
            self.owed.retain(|_, owed| {
                *owed >>= halvings.min(63);
                *owed >= LEAST
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_silent_socket_costs_more_than_twenty_handshakes_and_fades() {
        let (mut debts, [silent, busy]) = (Debts::default(), [1, 2].map(ClientId));
        debts.charge(silent, 100 * NEW, 0);
        (0..20).for_each(|_| debts.charge(busy, 50, 0));
        assert!(debts.of(busy, 0) < FEW);
        assert_eq!([0, 1, 100].map(|lives| debts.of(silent, lives * HALF_LIFE)), [FEW, FEW / 2, 0]);
    }
}
