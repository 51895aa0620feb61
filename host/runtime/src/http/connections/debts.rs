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

/// How much of what a socket has cost becomes its client's debt.
#[derive(Clone, Copy)]
pub(super) enum Blame {
    /// Nobody had to wait long.
    None,
    /// It may be one of those that a browser opens in advance.
    Little,
    Full,
}

struct Account {
    owed: u64,
    /// What its last few sockets have cost, on average.
    price: u64,
}

#[derive(Default)]
pub(super) struct Debts {
    accounts: HashMap<ClientId, Account>,
    halved: u64,
}

impl Debts {
    /// A socket has had its room for so long before a module took its request, or it ended.
    pub(super) fn charge(&mut self, client: ClientId, time: u64, blame: Blame, now: u64) {
        self.fade(now);
        // By the square, so that the round trip of a handshake costs little.
        let cost = LEAST.max(time.min(NEW).pow(2) / NEW);
        let (debt, most) = match blame {
            // These must leave room for the ones with a debt.
            Blame::None => (0, MOST / 4),
            Blame::Little => (LEAST.max(cost / 5), MOST),
            Blame::Full => (cost, MOST),
        };
        if self.accounts.len() < most || self.accounts.contains_key(&client) {
            let account = self.accounts.entry(client).or_insert(Account { owed: 0, price: LEAST });
            *account = Account { owed: account.owed + debt, price: (3 * account.price + cost) / 4 };
        }
    }

    /// As how many connections a client's debt counts. With one socket that has never asked it is not small any more.
    pub(super) fn of(&mut self, client: ClientId, now: u64) -> usize {
        self.fade(now);
        let connections = |account: &Account| usize::try_from(account.owed * FEW as u64 / NEW);
        self.accounts.get(&client).map_or(0, |account| connections(account).unwrap_or(usize::MAX))
    }

    /// What a client's next socket is likely to cost; never nothing.
    pub(super) fn price(&self, client: ClientId) -> u64 {
        self.accounts.get(&client).map_or(LEAST, |account| account.price)
    }

    fn fade(&mut self, now: u64) {
        let halvings = (now.saturating_sub(self.halved) / HALF_LIFE).min(63);
        if halvings > 0 {
            self.halved = now;
            self.accounts.retain(|_, account| {
                *account =
                    Account { owed: account.owed >> halvings, price: LEAST.max(account.price >> halvings) };
                account.owed >= LEAST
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
        debts.charge(silent, 100 * NEW, Blame::Full, 0);
        (0..20).for_each(|_| debts.charge(busy, 50, Blame::Full, 0));
        assert!(debts.of(busy, 0) < FEW);
        assert_eq!([0, 1, 100].map(|lives| debts.of(silent, lives * HALF_LIFE)), [FEW, FEW / 2, 0]);
    }

    #[test]
    fn a_browser_with_spare_connections_stays_small() {
        let (mut debts, browser) = (Debts::default(), ClientId(1));
        for time in [NEW, NEW, NEW, 0, 0, 0, 0, 0, 0] {
            debts.charge(browser, time, Blame::Little, 0);
        }
        assert!(debts.of(browser, 0) < FEW);
    }
}
