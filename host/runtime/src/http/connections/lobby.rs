//! Where new connections wait for room, those of small clients first. In the kernel's queue one client could stand before all others.

use super::client::Client;
use super::{Connection, Connections, RETRY};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// Sockets that nobody reads yet.
pub(in crate::http) struct Lobby<S> {
    all: Arc<Connections>,
    seats: usize,
    /// By their clients' sizes when they came, and then in order.
    waiting: Mutex<BTreeMap<(u32, u64), (S, Seat)>>,
    came: Notify,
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
        Lobby { all, seats: seats.max(1), waiting: Mutex::default(), came: Notify::new() }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<(u32, u64), (S, Seat)>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets a socket in if there is room. Else it waits for [`Lobby::next`], and if too many do, the latest of the largest client is
    /// closed.
    pub(in crate::http) async fn enter(&self, socket: S, from: IpAddr) -> Option<(S, Connection)> {
        if self.waiting().is_empty() && self.all.has_room() {
            return Some((socket, self.all.admit(from).await));
        }
        // A crowd of small clients loses nothing: the rest of it stays in the kernel's queue.
        while self.is_crowded() {
            sleep(RETRY).await;
        }
        let client = self.all.clients.at(from);
        let place = (client.size_with_waiting(), self.all.next.fetch_add(1, Ordering::Relaxed));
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
            if let Ok(connection) = timeout(RETRY, self.all.admit(from)).await
                && let Some((socket, _)) = self.waiting().remove(&place)
            {
                return (socket, connection);
            }
        }
    }
}
