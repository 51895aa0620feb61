//! The soak test's clients. Each sends at a fixed rate, and skips the requests for which it is late.

use super::client::{Shared, Target, ask};
use super::history::Sure;
use anyhow::{Result, ensure};
use numax_harness::State;
use numax_harness::http::client;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

/// The routes of `bench/guests/hostile`. Each uses one resource until the node stops it.
pub const HOSTILE_PATHS: [&str; 8] =
    ["/values", "/loop", "/memory", "/handles", "/timers", "/log", "/writes", "/recursion"];

/// How many requests were sent, and how they ended.
#[derive(Default)]
pub struct Counts {
    writes: AtomicU64,
    acknowledged: AtomicU64,
    hostile: AtomicU64,
    stopped: AtomicU64,
}

impl Counts {
    /// Fails if so few requests got through that the run shows nothing.
    pub fn check(&self) -> Result<()> {
        ensure!(self.acknowledged.load(SeqCst) > self.writes.load(SeqCst) / 2, "most writes failed");
        ensure!(self.stopped.load(SeqCst) > 0, "no hostile request was stopped by a limit");
        Ok(())
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [writes, acknowledged, hostile, stopped] =
            [&self.writes, &self.acknowledged, &self.hostile, &self.stopped].map(|count| count.load(SeqCst));
        writeln!(f, "writes: {writes} sent, {acknowledged} acknowledged")?;
        write!(f, "hostile requests: {hostile} sent, {stopped} stopped by a limit")
    }
}

/// Yields 0, 1, 2 and so on, one number per `interval`, until the run ends.
fn ticks(shared: &Shared, interval: Duration) -> impl Iterator<Item = usize> {
    let mut due = Instant::now();
    (0..).take_while(move |_| {
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        due = (due + interval).max(Instant::now());
        !shared.stop.load(SeqCst)
    })
}

/// Writes to one node: increments the counter, adds unique elements, and removes those added at the next node.
///
/// The set stays small, but an element is only removed after it has replicated. A lost element therefore stays in the
/// history, where the final check finds it.
pub fn write(shared: &Shared, targets: &[Target], index: usize, interval: Duration, counts: &Counts) {
    let http = targets[index].http;
    let neighbour = format!("n{}-", (index + 1) % targets.len());
    let mut removable: Option<String> = None;
    let mut highest = 0;
    for tick in ticks(shared, interval) {
        // Removals get two ticks in four, so that they catch up after a partition.
        let response = match (tick % 4, removable.take()) {
            (0, _) => add(shared, http, &format!("n{index}-{tick}")),
            (1 | 2, Some(element)) => remove(shared, http, &element),
            _ => increment(shared, http),
        };
        counts.writes.fetch_add(1, SeqCst);
        let Some(state) = response else { continue };
        counts.acknowledged.fetch_add(1, SeqCst);
        if state.visits < highest {
            shared
                .history()
                .wrong
                .push(format!("n{index}: the counter fell from {highest} to {}", state.visits));
        }
        highest = state.visits;
        removable = state.languages.into_iter().find(|element| element.starts_with(&neighbour));
    }
}

fn increment(shared: &Shared, http: SocketAddr) -> Option<State> {
    shared.history().increment(1);
    ask(http, "POST", "/visits").inspect(|_| shared.history().incremented(1))
}

fn add(shared: &Shared, http: SocketAddr, element: &str) -> Option<State> {
    shared.history().add(element);
    ask(http, "PUT", &format!("/languages/{element}")).inspect(|_| shared.history().added(element))
}

fn remove(shared: &Shared, http: SocketAddr, element: &str) -> Option<State> {
    shared.history().remove(element, Sure::Perhaps);
    ask(http, "DELETE", &format!("/languages/{element}")).inspect(|_| shared.history().forget(element))
}

/// Calls the hostile module once a second, with each path on each node in rotation.
pub fn call_hostile_module(shared: &Shared, targets: &[Target], counts: &Counts) {
    for tick in ticks(shared, Duration::from_secs(1)) {
        let path = HOSTILE_PATHS[tick % HOSTILE_PATHS.len()];
        let http = targets[tick / HOSTILE_PATHS.len() % targets.len()].http;
        // A throttled module uses little CPU, so it runs until its client leaves.
        let response = client(Duration::from_secs(2)).get(format!("http://{http}{path}")).call();
        counts.hostile.fetch_add(1, SeqCst);
        if response.is_ok_and(|response| response.status() == 500) {
            counts.stopped.fetch_add(1, SeqCst);
        }
    }
}
