//! Where new connections wait for room, those of small clients first. In the kernel's queue one client could stand before all others.

use super::client::{Client, size};
use super::{Connection, Connections, NEW, RETRY};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// Clients that are not small keep one seat in so many, and have a turn after so many others: an office gets in during a rush.
const PARTS: usize = 8;

/// Milliseconds between those turns, in each of which nothing may give way for a whole [`RETRY`].
const TURN: u64 = 100;

/// A client's size, and a number in order.
type Rank = (u32, u64);

/// Sockets that nobody reads yet.
pub(in crate::http) struct Lobby<S> {
    all: Arc<Connections>,
    seats: usize,
    /// By their clients' sizes when they came or [stepped back](Lobby::step_back), and then in order.
    waiting: Mutex<BTreeMap<Rank, (S, Seat)>>,
    came: Notify,
    /// How many were let in since the last turn of a client that is not small, and when that was.
    passed: Mutex<(usize, u64)>,
}

/// Counts for its client.
struct Seat {
    from: IpAddr,
    client: Arc<Client>,
    since: u64,
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.client.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

impl<S> Lobby<S> {
    pub(in crate::http) fn new(all: Arc<Connections>, seats: usize) -> Self {
        Lobby {
            all,
            seats: seats.max(1),
            waiting: Mutex::default(),
            came: Notify::new(),
            passed: Mutex::default(),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<Rank, (S, Seat)>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn passed(&self) -> MutexGuard<'_, (usize, u64)> {
        self.passed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets a socket in if there is room. Else it waits for [`Lobby::next`], and if too many do, the latest of the largest client is
    /// closed.
    pub(in crate::http) async fn enter(&self, socket: S, from: IpAddr) -> Option<(S, Connection)> {
        if self.waiting().is_empty()
            && let Some(connection) = self.all.try_admit(from)
        {
            return Some((socket, connection));
        }
        // A crowd of small clients loses nothing: the rest of it stays in the kernel's queue.
        while self.is_crowded() {
            sleep(RETRY).await;
        }
        let client = self.all.clients.at(from);
        let rank = (
            client.size_with_waiting().max(self.size_by_debt(&client)),
            self.all.next.fetch_add(1, Ordering::Relaxed),
        );
        client.waiting.fetch_add(1, Ordering::Relaxed);
        let mut waiting = self.waiting();
        waiting.insert(rank, (socket, Seat { from, client, since: self.all.now() }));
        if waiting.len() > self.seats {
            waiting.pop_last();
        }
        self.came.notify_one();
        None
    }

    fn size_by_debt(&self, client: &Client) -> u32 {
        size(self.all.debts().of(client.id, self.all.now()))
    }

    fn is_crowded(&self) -> bool {
        let waiting = self.waiting();
        waiting.len() >= self.seats
            && waiting.keys().nth_back(self.seats / PARTS).is_some_and(|(size, _)| *size == 0)
    }

    /// Whose turn it is, from where, and since when it waits.
    fn first(&self) -> Option<(Rank, IpAddr, u64)> {
        let (mut waiting, now) = (self.waiting(), self.all.now());
        // Its client may have run into debt since it came.
        while let Some(first) = waiting.first_entry()
            && let size = self.size_by_debt(&first.get().1.client)
            && size > first.key().0
        {
            let ((_, number), seated) = first.remove_entry();
            waiting.insert((size, number), seated);
        }
        let mut passed = self.passed();
        let (times, since) = *passed;
        let larger = waiting.range((1, 0)..).next().filter(|_| times >= PARTS && now >= since + TURN);
        let (rank, (_, seat)) = larger.or(waiting.first_key_value())?;
        if rank.0 > 0 {
            *passed = (0, now);
        }
        Some((*rank, seat.from, seat.since))
    }

    /// Makes room for the first that waits.
    pub(in crate::http) async fn next(&self) -> (S, Connection) {
        loop {
            let Some((rank, from, since)) = self.first() else {
                self.came.notified().await;
                continue;
            };
            let is_congested = since + NEW <= self.all.now() || self.is_crowded();
            // Not for long: a smaller client may come, for which others give way that do not for this one.
            let Ok(mut connection) =
                timeout(RETRY, self.all.make_room(from, is_congested && rank.0 == 0)).await
            else {
                self.step_back(self.all.clients.at(from).open());
                continue;
            };
            if let Some((socket, _)) = self.waiting().remove(&rank) {
                self.passed().0 += 1;
                connection.is_charged = is_congested;
                return (socket, connection);
            }
        }
    }

    /// Nothing has given way to a client with so much `open`, and so nothing will to those with more. They all go behind the ones that
    /// have less, or one that has grown since it came would hold the door.
    fn step_back(&self, open: usize) {
        let mut waiting = self.waiting();
        let stuck: Vec<_> =
            waiting.extract_if(.., |_, (_, seat)| open > 0 && seat.client.open() >= open).collect();
        for ((size, _), (socket, seat)) in stuck {
            let rank = (size.max(seat.client.size()), self.all.next.fetch_add(1, Ordering::Relaxed));
            waiting.insert(rank, (socket, seat));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(number: u8) -> IpAddr {
        [10, 0, 0, number].into()
    }

    /// One in which these clients wait for the only connection, which is free.
    async fn seated(seats: usize, clients: impl IntoIterator<Item = u8>) -> Lobby<u8> {
        let lobby = Lobby::new(Connections::new(1), seats);
        let _inside = lobby.all.try_admit(from(0));
        for client in clients {
            assert!(lobby.enter(client, from(client)).await.is_none());
        }
        lobby
    }

    #[tokio::test]
    async fn who_has_wasted_his_turn_goes_behind_a_visitor_and_who_has_asked_does_not() {
        for (asks, next) in [(false, 2), (true, 1)] {
            let lobby = seated(3, [1, 1, 2]).await;
            let (_, first) = lobby.next().await;
            let state = &first.state;
            if asks {
                state.first_claimed.store(state.opened, Ordering::Relaxed);
            }
            assert_eq!([false, true].map(|urgently| state.is_new(state.opened, urgently)), [true, !asks]);
            sleep(std::time::Duration::from_millis(NEW)).await;
            drop(first);
            assert_eq!(lobby.next().await.0, next);
        }
    }

    #[tokio::test]
    async fn a_larger_client_has_a_seat_and_a_turn_in_a_crowd() {
        let lobby = seated(20, 1..20).await;
        lobby.all.debts().charge(lobby.all.clients.at(from(20)).id, NEW, 0);
        lobby.enter(20, from(20)).await;
        assert!(lobby.is_crowded(), "the next to come would take its seat");
        for expected in [1, 2, 3, 4, 5, 6, 7, 8, 20, 9] {
            assert_eq!(lobby.next().await.0, expected);
        }
    }
}
