//! Where new connections wait for room, those of small clients first. In the kernel's queue one client could stand before all others.

use super::client::Client;
use super::{Connection, Connections, RETRY};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use tokio::time::{Duration, Instant, sleep, timeout};

/// How long a crowd of small clients may stand in the kernel's queue. Nobody counts what they have there, and all wait in order.
const BURST: Duration = Duration::from_secs(2);

/// The rank of all small clients. Lower ones are for those with fewer connections than that, in a crowd that outlasts a [`BURST`].
const SMALL: usize = 8;

/// Sockets that nobody reads yet.
pub(in crate::http) struct Lobby<S> {
    all: Arc<Connections>,
    seats: usize,
    /// By their clients' ranks when they came or [stepped back](Lobby::step_back), and then in order.
    waiting: Mutex<BTreeMap<(usize, u64), (S, Seat)>>,
    came: Notify,
    /// When it became crowded, until half of it is free again.
    crowded_at: Mutex<Option<Instant>>,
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
            crowded_at: Mutex::default(),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<(usize, u64), (S, Seat)>> {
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
        // A burst of small clients loses nothing: the rest of it stays in the kernel's queue.
        while !self.is_overrun() && self.is_crowded() {
            sleep(RETRY).await;
        }
        let client = self.all.clients.at(from);
        let rank = match client.open() + client.waiting.load(Ordering::Relaxed) {
            few @ ..SMALL if self.is_overrun() => few,
            _ => SMALL + client.size_with_waiting() as usize,
        };
        let place = (rank, self.all.next.fetch_add(1, Ordering::Relaxed));
        client.waiting.fetch_add(1, Ordering::Relaxed);
        let mut waiting = self.waiting();
        waiting.insert(place, (socket, Seat { from, client }));
        if waiting.len() > self.seats {
            waiting.pop_last();
        }
        self.came.notify_one();
        None
    }

    fn is_crowded(&self) -> bool {
        let waiting = self.waiting();
        waiting.len() >= self.seats && waiting.last_key_value().is_some_and(|((rank, _), _)| *rank <= SMALL)
    }

    /// Whether a crowd has outlasted a burst.
    fn is_overrun(&self) -> bool {
        let mut crowded_at = self.crowded_at.lock().unwrap_or_else(PoisonError::into_inner);
        crowded_at.take_if(|_| self.waiting().len() <= self.seats / 2);
        if self.is_crowded() {
            crowded_at.get_or_insert_with(Instant::now);
        }
        crowded_at.is_some_and(|at| at.elapsed() > BURST)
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
        for ((rank, _), (socket, seat)) in stuck {
            let place = (
                rank.max(SMALL + seat.client.size() as usize),
                self.all.next.fetch_add(1, Ordering::Relaxed),
            );
            waiting.insert(place, (socket, seat));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_crowd_that_stays_lets_a_new_client_go_first() {
        let (lobby, from) = (Lobby::new(Connections::new(1), 6), |number| IpAddr::from([10, 0, 0, number]));
        let inside = lobby.enter(1, from(1)).await.unwrap();
        for number in [1, 2, 3, 1, 2, 3, 1, 2, 9, 3] {
            assert!(timeout(30 * BURST, lobby.enter(number, from(number))).await.unwrap().is_none());
        }
        drop(inside);
        assert_eq!((lobby.next().await.0, lobby.waiting().len()), (9, 5));
    }
}
