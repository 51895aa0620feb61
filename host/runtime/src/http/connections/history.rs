//! What clients have lately taken of the instances. One that leaves and asks again has nothing at that moment, like any visitor.

use super::asker::{BRIEF, TRANSFER};
use crate::fair::ClientId;
use std::collections::HashMap;

/// In milliseconds, as all times here.
const HALF_LIFE: u64 = 60_000;

/// Clients that are remembered.
const MOST: usize = 1 << 14;

/// How long a client's requests wait in vain before that counts: a visitor tries twice.
const TRIES: u64 = 5000;

/// One client's past.
#[derive(Clone, Copy, Default)]
pub(super) struct Past {
    /// How long guests have run for it, each beyond a brief time.
    pub(super) served: u64,
    /// How long its requests have waited without getting one.
    in_vain: u64,
}

impl Past {
    /// By how much its requests come behind those of a client without a past. Waits count too, or each address of a crowd would have to be
    /// served once before a visitor comes first; but for less than being served, so that all of them get their turn.
    pub(super) fn handicap(self) -> u64 {
        self.served + self.in_vain.saturating_sub(TRIES).min(TRANSFER / 2)
    }
}

#[derive(Default)]
pub(super) struct History {
    clients: HashMap<ClientId, Past>,
    halved: u64,
}

impl History {
    pub(super) fn of(&mut self, client: ClientId, now: u64) -> Past {
        self.fade(now);
        self.clients.get(&client).copied().unwrap_or_default()
    }

    /// A guest has run for so long. A long download counts no more than a usual one: it has had to give way meanwhile.
    pub(super) fn served(&mut self, client: ClientId, time: u64, now: u64) {
        self.note(client, now, |past| past.served += time.saturating_sub(BRIEF).min(TRANSFER));
    }

    pub(super) fn waited_in_vain(&mut self, client: ClientId, time: u64, now: u64) {
        self.note(client, now, |past| past.in_vain = (past.in_vain + time).min(3 * TRIES));
    }

    fn note(&mut self, client: ClientId, now: u64, change: impl FnOnce(&mut Past)) {
        self.fade(now);
        if self.clients.len() >= MOST {
            while self.clients.len() > MOST / 2 {
                self.halve(1);
            }
        }
        change(self.clients.entry(client).or_default());
    }

    fn fade(&mut self, now: u64) {
        if let times @ 1.. = now.saturating_sub(self.halved) / HALF_LIFE {
            self.halved = now;
            self.halve(times.min(63));
        }
    }

    fn halve(&mut self, times: u64) {
        self.clients.retain(|_, past| {
            *past = Past { served: past.served >> times, in_vain: past.in_vain >> times };
            past.served + past.in_vain >= BRIEF
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_visitor_comes_before_a_crowd_and_that_before_those_who_were_served() {
        let (mut history, clients) = (History::default(), [1, 2, 3].map(ClientId));
        let [visitor, crowd, reader] = clients;
        (0..100).for_each(|_| history.served(visitor, BRIEF, 0));
        history.waited_in_vain(visitor, TRIES, 0);
        history.waited_in_vain(crowd, 100 * TRIES, 0);
        history.served(reader, 4500, 0);
        assert_eq!(clients.map(|client| history.of(client, 0).handicap()), [0, 2500, 4000]);
        assert_eq!(clients.map(|client| history.of(client, 2 * HALF_LIFE).handicap()), [0, 0, 1000]);
    }

    #[test]
    fn the_smallest_are_forgotten_when_there_are_too_many() {
        let mut history = History::default();
        history.served(ClientId(0), TRANSFER, 0);
        (1..=MOST).for_each(|client| history.waited_in_vain(ClientId(client), BRIEF, 0));
        assert!(history.clients.len() < MOST && history.of(ClientId(0), 0).served > 0);
    }
}
