//! What clients have lately taken of each module's instances. One that leaves and asks again has nothing at that moment, like any visitor.

use super::asker::{BRIEF, TRANSFER};
use crate::fair::ClientId;
use crate::grant::ModuleGrant;
use std::collections::HashMap;

/// In milliseconds, as all times here.
const HALF_LIFE: u64 = 60_000;

/// Clients that are remembered.
const MOST: usize = 1 << 14;

/// How long a client's requests wait in vain before that counts: a visitor tries twice.
const TRIES: u64 = 5000;

/// Half of a request's patience. All of it, which only a client with a past and many instances gets, is a refusal while anybody else waits.
pub(super) const MAX_HANDICAP: u64 = 1250;

/// A client of one module.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Visitor(pub(super) ClientId, pub(super) usize);

impl Visitor {
    pub(super) fn of(client: ClientId, grant: &ModuleGrant) -> Visitor {
        Visitor(client, grant.identity())
    }
}

/// One client's past.
#[derive(Clone, Copy, Default)]
pub(super) struct Past {
    /// How long guests have run for it, each beyond a brief time.
    pub(super) served: u64,
    /// How long it has had any request waiting that got none, and when that was last.
    in_vain: u64,
    refused: u64,
}

impl Past {
    /// By how much its requests come behind those of a client without a past. Waits count too, or each address of a crowd would have to be
    /// served once before a visitor comes first; but for less than being served, so that all of them get their turn.
    pub(super) fn handicap(self) -> u64 {
        ((self.served + self.in_vain.saturating_sub(TRIES).min(TRANSFER * 3 / 4)) / 4).min(MAX_HANDICAP)
    }
}

#[derive(Default)]
pub(super) struct History {
    clients: HashMap<Visitor, Past>,
    halved: u64,
}

impl History {
    pub(super) fn of(&mut self, client: Visitor, now: u64) -> Past {
        self.fade(now);
        self.clients.get(&client).copied().unwrap_or_default()
    }

    pub(super) fn served(&mut self, client: Visitor, time: u64, now: u64) {
        self.note(client, now, |past| past.served += time);
    }

    pub(super) fn waited_in_vain(&mut self, client: Visitor, time: u64, now: u64) {
        self.note(client, now, |past| {
            past.in_vain = (past.in_vain + time.min(now.saturating_sub(past.refused))).min(3 * TRIES);
            past.refused = now;
        });
    }

    fn note(&mut self, client: Visitor, now: u64, change: impl FnOnce(&mut Past)) {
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
            *past = Past { served: past.served >> times, in_vain: past.in_vain >> times, ..*past };
            past.served + past.in_vain >= BRIEF
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(n: usize) -> Visitor {
        Visitor(ClientId(n), 0)
    }

    #[test]
    fn a_visitor_comes_before_a_crowd_and_that_before_those_who_were_served() {
        let (mut history, clients) = (History::default(), [1, 2, 3].map(client));
        let [visitor, crowd, reader] = clients;
        (0..6).for_each(|_| history.waited_in_vain(visitor, TRIES, TRIES));
        history.waited_in_vain(crowd, 5 * TRIES, 5 * TRIES);
        history.served(reader, 4000, 0);
        assert_eq!(clients.map(|client| history.of(client, 0).handicap()), [0, 937, 1000]);
        assert_eq!(clients.map(|client| history.of(client, 2 * HALF_LIFE).handicap()), [0, 0, 250]);
        (0..100).for_each(|_| history.served(reader, TRANSFER, 0));
        assert_eq!(history.of(reader, 0).handicap(), MAX_HANDICAP);
    }

    #[test]
    fn the_smallest_are_forgotten_when_there_are_too_many() {
        let mut history = History::default();
        history.served(client(0), TRANSFER, 0);
        (1..=MOST).for_each(|n| history.waited_in_vain(client(n), BRIEF, BRIEF));
        assert!(history.clients.len() < MOST && history.of(client(0), 0).served > 0);
    }
}
