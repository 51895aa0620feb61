//! A worker's processor time for what clients send, shared fairly between them: input of TLS, all of HTTP/2, large heads and
//! chunked bodies of HTTP/1.
//!
//! Bytes say little about that time: one can be a header of four thousand. So each poll is measured. Connections run at will until
//! together they have used up a slice. Then all other work of the thread goes first, and the next slice is for the clients that have
//! had least. A stream is like a connection until its request has begun.

use crate::cpu::Stopwatch;
use crate::fair::ClientId;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::yield_now;

/// A slice is as long as a round of all other work, within these bounds.
const SHORTEST: Duration = Duration::from_millis(1);
const LONGEST: Duration = Duration::from_millis(100);

/// For so much of a slice other work gets a round afterwards: a large answer takes hundreds. Empty ones cost next to nothing.
const ROUND: Duration = Duration::from_micros(100);

/// For so much of a slice one connection is woken: about a poll that has little to do.
const POLL: Duration = Duration::from_micros(16);

/// What a client that has been quiet may use before it takes turns with the busy ones: a few pages.
const CREDIT: Duration = Duration::from_millis(5);

/// Polls within which a connection has shaken hands and asked.
const FIRST_POLLS: u64 = 12;

/// That of one worker, which has to [run](Scheduler::run) it.
#[derive(Default)]
pub(super) struct Scheduler {
    state: Mutex<State>,
    wanted: Notify,
}

#[derive(Default)]
struct State {
    slice: Duration,
    spent: Duration,
    /// When it is used up, clients that have had less than the one who did that get as much again: a download is a poll for each frame.
    overtime: Duration,
    overtime_below: Duration,
    /// What clients have used, on a clock on which none counts as less than `floor`: `vruntime` and `min_vruntime` in Linux's CFS.
    used: HashMap<ClientId, Duration>,
    floor: Duration,
    /// By their tickets, which are given in order. Who is woken keeps his, in case the slice is used up before he runs.
    waiting: BTreeMap<u64, Waiter>,
    tickets: u64,
    /// Polls that were charged.
    polls: u64,
    /// How many clients have waited for this slice.
    contenders: usize,
    /// Who runs in this slice, even if newcomers use it up.
    first: Option<u64>,
}

struct Waiter {
    client: ClientId,
    waker: Waker,
}

/// A connection's place in the queue, while it has one.
pub(super) struct Ticket<'a> {
    scheduler: &'a Scheduler,
    client: ClientId,
    number: Option<u64>,
}

impl Ticket<'_> {
    /// Polls something when its client's time allows.
    pub(super) fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.number = self.scheduler.state().queue(self.client, self.number, cx.waker());
        if self.number.is_some() {
            self.scheduler.wanted.notify_one();
            return Poll::Pending;
        }
        self.scheduler.measure(self.client, || poll(cx))
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            self.scheduler.state().waiting.remove(&number);
        }
    }
}

impl Scheduler {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn ticket(&self, client: ClientId) -> Ticket<'_> {
        Ticket { scheduler: self, client, number: None }
    }

    /// Does something at once, in a client's time.
    pub(super) fn measure<T>(&self, client: ClientId, work: impl FnOnce() -> T) -> T {
        let (watch, done) = (Stopwatch::start(), work());
        self.state().charge(client, watch.stop());
        done
    }

    /// Polls a connection when its client's time allows, or at will while that no longer `applies`.
    pub(super) async fn share<F: Future>(
        &self,
        client: ClientId,
        applies: impl Fn() -> bool,
        mut connection: Pin<&mut F>,
    ) -> F::Output {
        let mut ticket = self.ticket(client);
        poll_fn(|cx| match ticket.number.is_some() || applies() {
            true => ticket.poll(cx, |cx| connection.as_mut().poll(cx)),
            false => connection.as_mut().poll(cx),
        })
        .await
    }

    /// Polls a new connection, and `tells` after each poll whether it waits here, until that answers false. After some polls it does
    /// not count as waiting any more: its client could draw that out.
    pub(super) async fn watch<F: Future>(
        &self,
        tells: impl Fn(bool) -> bool,
        mut connection: Pin<&mut F>,
    ) -> F::Output {
        let (mut left, counts) = (FIRST_POLLS, || {
            let state = self.state();
            (state.tickets, state.polls)
        });
        poll_fn(|cx| {
            let before = (left > 0).then(counts);
            let polled = connection.as_mut().poll(cx);
            if let Some(before) = before {
                let (tickets, polls) = counts();
                left = left.saturating_sub(polls - before.1);
                if !tells(left > 0 && tickets > before.0 && polled.is_pending()) {
                    left = 0;
                }
            }
            polled
        })
        .await
    }

    /// Waits for a client's time, and takes so much of it for work that cannot be measured.
    pub(super) async fn pay(&self, client: ClientId, time: Duration) {
        if !time.is_zero() {
            self.share(client, || true, pin!(async { self.state().charge(client, time) })).await;
        }
    }

    /// Begins slices for those who wait.
    pub(super) async fn run(&self) {
        // What other work has had since the slice began.
        let mut others = Duration::ZERO;
        loop {
            while self.state().waiting.is_empty() {
                self.wanted.notified().await;
            }
            let (before, watch) = (self.state().spent, Stopwatch::start());
            yield_now().await;
            let mut state = self.state();
            let round = watch.stop().saturating_sub(state.spent.saturating_sub(before));
            others += round.max(ROUND);
            if others >= state.spent {
                state.begin_slice(round.clamp(SHORTEST, LONGEST));
                others = Duration::ZERO;
            }
        }
    }
}

impl State {
    fn used_by(&self, client: ClientId) -> Duration {
        self.used.get(&client).map_or(self.floor, |used| self.floor.max(*used))
    }

    /// The ticket with which a connection waits; none if it may run.
    fn queue(&mut self, client: ClientId, ticket: Option<u64>, waker: &Waker) -> Option<u64> {
        let waiter = ticket.and_then(|ticket| self.waiting.remove(&ticket));
        let is_first = ticket.is_some() && ticket == self.first;
        let has_time = self.spent < self.slice
            || self.overtime < self.slice && self.used_by(client) < self.overtime_below;
        if is_first || has_time && waiter.is_none() {
            return None;
        }
        self.tickets += 1;
        let ticket = ticket.unwrap_or(self.tickets);
        self.waiting.insert(ticket, Waiter { client, waker: waker.clone() });
        Some(ticket)
    }

    fn charge(&mut self, client: ClientId, time: Duration) {
        if self.spent < self.slice {
            self.overtime_below = self.used_by(client);
        } else {
            self.overtime += time;
        }
        self.spent += time;
        self.polls += 1;
        if self.used.len() == self.used.capacity() {
            self.used.retain(|_, used| *used > self.floor);
            // Or the next poll would look at all of them again.
            self.used.reserve(self.used.len());
        }
        self.used.insert(client, self.used_by(client) + time);
        // Ever new addresses would otherwise always come first. It rises more slowly than those who take turns.
        self.floor += time / u32::try_from(2 * self.contenders + 2).unwrap_or(u32::MAX);
    }

    fn begin_slice(&mut self, slice: Duration) {
        let mut next: Vec<_> =
            self.waiting.iter().map(|(ticket, waiter)| (self.used_by(waiter.client), *ticket)).collect();
        self.contenders = self.waiting.values().map(|waiter| waiter.client).collect::<HashSet<_>>().len();
        let most = usize::try_from(slice.as_micros() / POLL.as_micros()).unwrap_or(usize::MAX);
        if next.len() > most {
            next.select_nth_unstable(most);
            next.truncate(most);
        }
        next.sort_unstable();
        if let Some(&(used, ticket)) = next.first() {
            (self.floor, self.first) = (self.floor.max(used.saturating_sub(CREDIT)), Some(ticket));
        }
        (self.slice, self.spent, self.overtime) = (slice, Duration::ZERO, Duration::ZERO);
        next.iter()
            .filter_map(|(_, ticket)| self.waiting.remove(ticket))
            .for_each(|waiter| waiter.waker.wake());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_os::process::thread_time;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// So many connections of so many clients that take a slice with each poll, and the count of those.
    fn flood(connections: usize, clients: usize) -> (Arc<Scheduler>, Arc<AtomicUsize>) {
        let (scheduler, polls) = (Arc::new(Scheduler::default()), Arc::new(AtomicUsize::new(0)));
        let running = scheduler.clone();
        tokio::spawn(async move { running.run().await });
        for (number, (scheduler, polls)) in
            vec![(scheduler.clone(), polls.clone()); connections].into_iter().enumerate()
        {
            let busy = poll_fn(move |cx| {
                let end = thread_time() + SHORTEST;
                while thread_time() < end {}
                polls.fetch_add(1, Relaxed);
                cx.waker().wake_by_ref();
                Poll::<()>::Pending
            });
            tokio::spawn(async move {
                scheduler.share(ClientId(1 + number % clients), || true, pin!(busy)).await
            });
        }
        (scheduler, polls)
    }

    async fn five_rounds() {
        for _ in 0..5 {
            yield_now().await;
        }
    }

    #[tokio::test]
    async fn other_work_does_not_wait_for_every_connection() {
        let (_, polls) = flood(1000, 1000);
        tokio::spawn(five_rounds()).await.unwrap();
        assert!(polls.load(Relaxed) < 500, "{polls:?}");
    }

    #[tokio::test]
    async fn a_quiet_client_comes_before_all_connections_of_busy_ones() {
        let (scheduler, polls) = flood(1000, 10);
        tokio::spawn(async move { scheduler.share(ClientId(0), || true, pin!(five_rounds())).await })
            .await
            .unwrap();
        assert!(polls.load(Relaxed) < 500, "{polls:?}");
    }

    #[test]
    fn new_addresses_neither_starve_a_client_nor_are_remembered_for_ever() {
        let (mut state, waker) = (State::default(), Waker::noop());
        state.charge(ClientId(0), 10 * CREDIT);
        let own = state.queue(ClientId(0), None, waker);
        let served = (1..1000).map(ClientId).any(|new| {
            let ticket = state.queue(new, None, waker);
            state.begin_slice(SHORTEST);
            assert_eq!(state.queue(new, ticket, waker), None);
            state.charge(new, SHORTEST);
            state.queue(ClientId(0), own, waker).is_none()
        });
        assert!(served && state.used.len() < 30, "{} clients", state.used.len());
    }

    #[test]
    fn a_client_that_has_had_less_goes_on_for_another_slice() {
        let (mut state, [busy, quiet]) = (State::default(), [1, 2].map(ClientId));
        for _ in 0..10 {
            state.begin_slice(SHORTEST);
            state.charge(busy, SHORTEST);
        }
        let runs = |state: &mut State, client| state.queue(client, None, Waker::noop()).is_none();
        assert!(!runs(&mut state, busy) && runs(&mut state, quiet));
        state.charge(quiet, SHORTEST);
        assert!(!runs(&mut state, quiet));
    }

    #[tokio::test]
    async fn a_connection_is_said_to_wait_only_for_its_first_polls() {
        let ((scheduler, _), told) = (flood(2, 2), std::cell::RefCell::new(Vec::new()));
        let dear = pin!(async {
            for _ in 0..FIRST_POLLS {
                scheduler.pay(ClientId(0), CREDIT).await;
            }
            assert!(matches!(told.borrow()[..], [true, .., false]), "{told:?}");
        });
        scheduler
            .watch(
                |waits| {
                    told.borrow_mut().push(waits);
                    true
                },
                dear,
            )
            .await;
    }
}
