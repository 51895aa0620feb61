//! Where new connections wait for room. In the kernel's queue one client could stand before all others.
//!
//! Those of small clients go first, in the order in which they came. The other clients have a part of the turns, and share it by fair
//! queueing: each of a client's seats is due its [price](super::debts::Debts::price) after the one before.

use super::client::{Client, size};
use super::{Connection, Connections, NEW, RETRY};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// Clients that are not small keep one seat in so many, and have a turn after so many others: an office gets in during a rush.
const PARTS: usize = 8;

/// Milliseconds after which a seat's turn goes to the latest of its client.
const PATIENCE: u64 = 1000;

/// When the seats of small clients are due.
const AT_ONCE: u64 = 0;

/// Sockets that nobody reads yet.
pub(in crate::http) struct Lobby<S> {
    all: Arc<Connections>,
    seats: usize,
    queue: Mutex<Queue<S>>,
    came: Notify,
}

struct Queue<S> {
    /// By when they are due, and then in the order in which they came.
    waiting: BTreeMap<(u64, u64), (S, Seat)>,
    /// Virtual time: when the seat was due that has had the last turn.
    clock: u64,
    /// Turns of small clients since another had one.
    passed: usize,
    /// The average of those who have lately taken their only seat. Such a seat costs no more.
    usual_price: u64,
    /// Until when others are taken to wait in the kernel's queue. Seats that are free for a moment say nothing of those.
    overflows_until: u64,
}

impl<S> Queue<S> {
    /// Closes one of those that are due last. If it can, not a client's only one: one with a high price would never have a turn.
    fn close_one(&mut self) {
        let mut last = self.waiting.iter().rev().take(2 + self.waiting.len() / (2 * PARTS));
        let one_of_several =
            last.find(|((due, _), (_, seat))| *due != AT_ONCE && seat.client.waiting.load(Relaxed) > 1);
        let place = one_of_several.or(self.waiting.last_key_value()).map(|(place, _)| *place);
        let Some((mut socket, closed)) = place.and_then(|place| self.waiting.remove(&place)) else { return };
        closed.client.due.fetch_sub(closed.price, Relaxed);
        // The user of the newer socket is more likely to be there still.
        self.swap_with_last(&mut socket, &closed);
    }

    /// Swaps the socket of a seat that has left for the one in its client's last seat.
    fn swap_with_last(&mut self, socket: &mut S, left: &Seat) {
        if left.client.waiting.load(Relaxed) > 1
            && let Some((last, _)) =
                self.waiting.values_mut().rfind(|(_, seat)| seat.client.id == left.client.id)
        {
            std::mem::swap(socket, last);
        }
    }
}

/// Counts for its client.
struct Seat {
    client: Arc<Client>,
    since: u64,
    price: u64,
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.client.waiting.fetch_sub(1, Relaxed);
    }
}

impl<S> Lobby<S> {
    pub(in crate::http) fn new(all: Arc<Connections>, seats: usize) -> Self {
        let queue = Mutex::new(Queue {
            waiting: BTreeMap::new(),
            clock: AT_ONCE,
            passed: 0,
            usual_price: NEW,
            overflows_until: 0,
        });
        Lobby { all, seats: seats.max(1), queue, came: Notify::new() }
    }

    fn queue(&self) -> MutexGuard<'_, Queue<S>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets a socket in if there is room. Else it waits for [`Lobby::next`], and if too many do, one is closed.
    pub(in crate::http) async fn enter(&self, socket: S, from: IpAddr) -> Option<(S, Connection)> {
        if self.queue().waiting.is_empty()
            && let Some(connection) = self.all.try_admit(from)
        {
            return Some((socket, connection));
        }
        // A crowd of small clients loses nothing: the rest of it stays in the kernel's queue.
        while self.is_crowded() {
            self.queue().overflows_until = self.all.now() + NEW;
            sleep(RETRY).await;
        }
        let (client, mut queue) = (self.all.clients.at(from), self.queue());
        let is_small = client.size_with_waiting() == 0 && !self.is_in_debt(&client);
        client.waiting.fetch_add(1, Relaxed);
        let mut seat = Seat { client, since: self.all.now(), price: 0 };
        let due = if is_small { AT_ONCE } else { self.schedule(&mut seat, &mut queue) };
        queue.waiting.insert((due, self.all.next.fetch_add(1, Relaxed)), (socket, seat));
        if queue.waiting.len() > self.seats {
            queue.close_one();
        }
        self.came.notify_one();
        None
    }

    /// Makes room, and lets in the one whose turn it is.
    pub(in crate::http) async fn next(&self) -> (S, Connection) {
        loop {
            // With the rights of the smallest. A larger client may find nothing that gives way, and would then hold up all behind it.
            let Some((smallest, small_since)) = self.smallest() else {
                self.came.notified().await;
                continue;
            };
            let is_crowded = self.is_crowded() || self.overflows(self.all.now());
            let is_long = |since| is_crowded || since + NEW <= self.all.now();
            // Not for long: a still smaller one may come.
            let room = timeout(RETRY, self.all.make_room(&smallest, small_since.is_some_and(is_long))).await;
            if let Ok(room) = room
                && let Some((socket, seat)) = self.take_turn(&smallest)
            {
                let mut connection = self.all.enter_socket(seat.client.clone(), room);
                connection.waited_long = Some(is_long(seat.since));
                connection.state.has_grace.store(seat.client.gives_grace(self.all.now()), Relaxed);
                return (socket, connection);
            }
        }
    }

    /// The waiting client that has least open, and since when a small one has waited.
    fn smallest(&self) -> Option<(Arc<Client>, Option<u64>)> {
        let queue = self.queue();
        let clients = || queue.waiting.values().map(|(_, seat)| &seat.client);
        let smallest =
            clients().find(|it| it.open() == 0).or_else(|| clients().min_by_key(|it| it.open()))?;
        let ((due, _), (_, first)) = queue.waiting.first_key_value()?;
        Some((smallest.clone(), (*due == AT_ONCE).then_some(first.since)))
    }

    fn take_turn(&self, smallest: &Client) -> Option<(S, Seat)> {
        let queue = &mut *self.queue();
        // Its client may have run into debt since it came.
        while let Some(first) = queue.waiting.first_entry()
            && first.key().0 == AT_ONCE
            && self.is_in_debt(&first.get().1.client)
        {
            let ((_, number), (socket, mut seat)) = first.remove_entry();
            let due = self.schedule(&mut seat, queue);
            queue.waiting.insert((due, number), (socket, seat));
        }
        let Queue { waiting, clock, passed, .. } = queue;
        let larger = waiting.range((AT_ONCE + 1, 0)..).next().filter(|_| *passed >= PARTS);
        let (&(due, number), (_, Seat { client, .. })) = larger.or(waiting.first_key_value())?;
        // Or one waiting socket would have a proxy's requests cut, one after the other, to let in that proxy's next.
        if client.was_evicted.swap(false, Relaxed)
            && client.outweighs(smallest)
            && let Some((&place, _)) = waiting.iter().find(|(_, (_, seat))| seat.client.id == smallest.id)
        {
            return waiting.remove(&place);
        }
        (*clock, *passed) = if due == AT_ONCE { (*clock, *passed + 1) } else { (due, 0) };
        let (mut socket, seat) = waiting.remove(&(due, number))?;
        // A client that comes more often than it has turns would spend them all on users who have given up.
        if due != AT_ONCE && seat.since + PATIENCE <= self.all.now() {
            queue.swap_with_last(&mut socket, &seat);
        }
        Some((socket, seat))
    }

    /// When a seat is due whose client is not small.
    fn schedule(&self, seat: &mut Seat, queue: &mut Queue<S>) -> u64 {
        seat.price = self.all.debts().price(seat.client.id);
        // Or a visitor who has left a socket unused would wait for many turns of each in a crowd that asks.
        if seat.client.waiting.load(Relaxed) == 1 {
            queue.usual_price = (15 * queue.usual_price + seat.price) / 16;
            seat.price = seat.price.min(queue.usual_price);
        }
        let due = seat.client.due.load(Relaxed).max(queue.clock) + seat.price;
        seat.client.due.store(due, Relaxed);
        due
    }

    fn is_in_debt(&self, client: &Client) -> bool {
        size(self.all.debts().of(client.id, self.all.now())) > 0
    }

    fn overflows(&self, now: u64) -> bool {
        now < self.queue().overflows_until
    }

    fn is_crowded(&self) -> bool {
        let waiting = &self.queue().waiting;
        waiting.len() >= self.seats
            && waiting.keys().nth_back(self.seats / PARTS).is_some_and(|(due, _)| *due == AT_ONCE)
    }
}

#[cfg(test)]
mod tests {
    use super::super::debts::Blame;
    use super::super::state::{BUSY, EXCUSED};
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
                state.has_arrived(state.opened);
            }
            assert_eq!([false, true].map(|urgently| state.is_new(state.opened, urgently)), [true, !asks]);
            first.set_held_up(true);
            sleep(std::time::Duration::from_millis(NEW)).await;
            drop(first);
            assert_eq!(lobby.next().await.0, next);
        }
    }

    #[tokio::test]
    async fn who_asks_only_at_the_end_of_a_long_wait_for_his_worker_goes_behind_a_visitor() {
        let lobby = seated(3, [1, 1, 2]).await;
        let (_, first) = lobby.next().await;
        first.set_held_up(true);
        sleep(std::time::Duration::from_millis(EXCUSED)).await;
        first.state.has_arrived(lobby.all.now());
        drop(first);
        assert_eq!(lobby.next().await.0, 2);
    }

    #[tokio::test]
    async fn a_larger_client_has_a_seat_and_a_turn_in_a_crowd() {
        let lobby = seated(20, 1..20).await;
        lobby.all.debts().charge(lobby.all.clients.at(from(20)).id, NEW, Blame::Full, 0);
        lobby.enter(20, from(20)).await;
        assert!(lobby.is_crowded(), "the next to come would take its seat");
        for expected in [1, 2, 3, 4, 5, 6, 7, 8, 20, 9] {
            assert_eq!(lobby.next().await.0, expected);
        }
    }

    /// So many connections of a client that are busy, and take no room.
    fn busy(all: &Arc<Connections>, client: u8, count: usize) -> Vec<Connection> {
        let open = |_| all.enter(super::super::Kind::Guest, all.clients.at(from(client)), None);
        (0..count).map(open).inspect(|it| it.state.idle.store(BUSY, Relaxed)).collect()
    }

    #[tokio::test]
    async fn the_largest_client_takes_turns_with_a_crowd_and_has_more_than_those_who_waste_theirs() {
        for (wasted, turns) in [(0, [1, 2, 9, 1, 2, 9]), (NEW, [9, 9, 9, 1, 2, 1])] {
            let lobby = Lobby::new(Connections::new(1), 6);
            let _open = [(1, 10), (2, 10), (9, 500)].map(|(client, open)| busy(&lobby.all, client, open));
            for client in [1, 2] {
                lobby.all.debts().charge(lobby.all.clients.at(from(client)).id, wasted, Blame::Full, 0);
            }
            let inside = lobby.all.try_admit(from(0));
            for client in [1, 1, 1, 1, 2, 2, 2, 2, 9, 9, 9, 1, 2] {
                lobby.enter(client, from(client)).await;
            }
            drop(inside);
            for expected in turns {
                assert_eq!(lobby.next().await.0, expected);
            }
        }
    }

    #[tokio::test]
    async fn a_large_client_gets_room_that_gives_way_only_to_another_and_has_time_to_ask() {
        let lobby = Lobby::new(Connections::new(1), 6);
        let _open = [(1, 8), (9, 500)].map(|(client, open)| busy(&lobby.all, client, open));
        let idle = lobby.all.try_admit(from(0)).unwrap();
        // Never for long, however slowly this test runs.
        idle.state.idle.store(BUSY / 2, Relaxed);
        for client in [9, 1] {
            lobby.enter(client, from(client)).await;
        }
        let ((first, office), ()) = tokio::join!(lobby.next(), async move { idle.closed().await });
        assert_eq!(first, 9);
        let opened = office.state.opened;
        assert_eq!([opened, opened + NEW].map(|now| office.state.is_in_grace(now)), [true, false]);
        assert!(!(0..10).all(|_| office.state.client.gives_grace(opened)), "a flood would keep all its room");
    }

    #[tokio::test]
    async fn a_client_with_a_high_price_keeps_its_only_seat() {
        let lobby = Lobby::new(Connections::new(1), 3);
        let (_open, inside) = (busy(&lobby.all, 1, 10), lobby.all.try_admit(from(0)));
        lobby.all.debts().charge(lobby.all.clients.at(from(9)).id, NEW, Blame::Full, 0);
        for client in [1, 1, 1, 9, 1] {
            lobby.enter(client, from(client)).await;
        }
        drop(inside);
        for expected in [1, 1, 9] {
            assert_eq!(lobby.next().await.0, expected);
        }
    }

    #[tokio::test]
    async fn no_request_is_cut_to_let_in_its_own_clients_next() {
        let lobby = Lobby::new(Connections::new(1), 3);
        let (_open, request) = (busy(&lobby.all, 9, 100), lobby.all.try_admit(from(9)).unwrap());
        request.state.idle.store(BUSY, Relaxed);
        lobby.all.debts().charge(lobby.all.clients.at(from(1)).id, NEW, Blame::Full, 0);
        for client in [9, 1] {
            lobby.enter(client, from(client)).await;
        }
        assert_eq!(tokio::join!(lobby.next(), async move { request.closed().await }).0.0, 1);
    }

    #[tokio::test]
    async fn a_client_that_has_waited_long_sends_its_latest_first() {
        let lobby = Lobby::new(Connections::new(1), 3);
        let (_open, inside) = (busy(&lobby.all, 9, 10), lobby.all.try_admit(from(0)));
        for socket in 1..=3 {
            lobby.enter(socket, from(9)).await;
        }
        sleep(std::time::Duration::from_millis(PATIENCE)).await;
        drop(inside);
        assert_eq!(lobby.next().await.0, 3);
    }

    #[tokio::test]
    async fn a_free_seat_does_not_end_the_hurry_while_others_wait_in_the_kernel() {
        let lobby = seated(3, 1..=3).await;
        assert!(timeout(RETRY / 2, lobby.enter(4, from(4))).await.is_err());
        drop(lobby.next().await);
        assert_eq!(lobby.next().await.1.waited_long, Some(true));
    }

    #[tokio::test]
    async fn who_has_had_his_time_outside_soon_gives_way_and_owes_all_of_it() {
        use super::super::{Duration, HURRIED};
        let lobby = seated(3, [1, 1, 2]).await;
        let (_, first) = lobby.next().await;
        assert_eq!(
            [NEW, 2 * NEW].map(|age| first.has_had_time(|| Duration::from_millis(age))),
            [false, true]
        );
        first.hurry();
        sleep(Duration::from_millis(HURRIED + 1)).await;
        assert!(!first.state.is_new(lobby.all.now(), false));
        assert_eq!(tokio::join!(lobby.next(), async move { first.closed().await }).0.0, 2);
    }
}
