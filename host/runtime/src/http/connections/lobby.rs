//! Where new connections wait for room, those of small clients first. In the kernel's queue one client could stand before all others.

use super::arrivals::Arrivals;
use super::client::Client;
use super::{Connection, Connections, RETRY};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// Sockets that nobody reads yet.
pub(in crate::http) struct Lobby<S> {
    all: Arc<Connections>,
    seats: usize,
    /// By their clients' sizes when they came or [stepped back](Lobby::step_back), and then in order.
    waiting: Mutex<BTreeMap<(u32, u64), (S, Seat)>>,
    came: Notify,
    arrivals: Mutex<Arrivals>,
}

/// Counts for its client.
struct Seat {
    from: IpAddr,
    client: Arc<Client>,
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
            arrivals: Mutex::new(Arrivals::new(Instant::now())),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<(u32, u64), (S, Seat)>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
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
        let place = (
            client.size_with_waiting(self.count_arrival(&client)),
            self.all.next.fetch_add(1, Ordering::Relaxed),
        );
        client.waiting.fetch_add(1, Ordering::Relaxed);
        let mut waiting = self.waiting();
        waiting.insert(place, (socket, Seat { from, client }));
        if waiting.len() > self.seats {
            waiting.pop_last();
        }
        self.came.notify_one();
        None
    }

    /// Gives the number of a client's before it. While half of the seats are free, nobody waits in the kernel's queue and none counts.
    fn count_arrival(&self, client: &Client) -> usize {
        if self.waiting().len() < self.seats / 2 {
            return 0;
        }
        self.arrivals.lock().unwrap_or_else(PoisonError::into_inner).count(client.id, Instant::now())
    }

    fn is_crowded(&self) -> bool {
        let waiting = self.waiting();
        waiting.len() >= self.seats && waiting.last_key_value().is_some_and(|((size, _), _)| *size == 0)
    }

    /// Makes room for the first that waits.
    pub(in crate::http) async fn next(&self) -> (S, Connection) {
        loop {
            let first = self.waiting().first_key_value().map(|(place, (_, seat))| (*place, seat.from));
            let Some((place, from)) = first else {
                self.came.notified().await;
                continue;
            };
            // Not for long: a smaller client may come, for which others give way that do not for this one.
            let Ok(connection) = timeout(RETRY, self.all.admit(from)).await else {
                self.step_back(self.all.clients.at(from).open());
                continue;
            };
            if let Some((socket, _)) = self.waiting().remove(&place) {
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
            let place = (size.max(seat.client.size()), self.all.next.fetch_add(1, Ordering::Relaxed));
            waiting.insert(place, (socket, seat));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn who_comes_again_and_again_gives_his_seat_to_a_visitor() {
        let (lobby, from) = (Lobby::new(Connections::new(1), 1), |number| IpAddr::from([10, 0, 0, number]));
        let _inside = lobby.enter(1, from(1)).await.unwrap();
        for _ in 0..100 {
            lobby.waiting().clear();
            assert!(lobby.enter(2, from(2)).await.is_none());
        }
        assert!(!lobby.is_crowded());
        assert!(lobby.enter(3, from(3)).await.is_none());
        assert!(lobby.is_crowded() && lobby.waiting().values().all(|(number, _)| *number == 3));
    }
}
