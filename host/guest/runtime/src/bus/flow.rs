//! A window for each module: how much it may have written that the slowest peer has not acknowledged.
//!
//! Batches travel in one order, so whatever one module has under way delays the next write of all others. A window is what was
//! acknowledged within the time that a batch [may take](TARGET), and a little more. So it grows until batches take about that long, on any link and with any
//! peer, and modules that all want more end up with equal parts, as flows do in FAST TCP.

use numax_crdt::Dot;
use numax_replica::CommitTicket;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};

/// Bytes a second of one module's batches while the log [is crowded](numax_replica::Reader::is_crowded), [a peer
/// lags](crate::Bus::set_lagging), or it is beyond its [window](crate::Flow).
pub(crate) const CROWDED_BYTES_PER_SECOND: u64 = 1 << 20;

/// How much longer a batch may take to a peer than it would alone.
const TARGET: Duration = Duration::from_millis(500);

/// The longest that it is believed to take alone.
const MAX_BASE: Duration = Duration::from_secs(2);

/// Bytes of the smallest window, and of the largest. That and one batch fit into a link's queue.
const MIN_WINDOW: usize = 128 << 10;
const MAX_WINDOW: usize = 4 << 20;

/// Bytes of a module for which one acknowledgement is asked: so many, or one part in so many of its window.
const RUN: usize = 32 << 10;
const RUNS: f64 = 16.0;

/// A module that has made no run for so long needs no part of an allowance.
const WRITES: Duration = Duration::from_secs(5);

/// How many times slower than [`Pace::Slow`] a module crawls at worst.
const CRAWL: usize = 16;

/// The windows of a node's modules.
#[derive(Debug, Default)]
pub struct Flow {
    /// A node without any takes no lock.
    has_peers: AtomicBool,
    has_held_back: AtomicBool,
    state: Mutex<State>,
    awaited: watch::Sender<Option<Dot>>,
    /// Wakes those who [wait](Flow::wait_for) for an acknowledgement.
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// By the [identity](crate::grant::ModuleGrant::identity) of their modules.
    windows: BTreeMap<usize, Window>,
    /// See [`Flow::acknowledged`].
    acknowledged: Option<Dot>,
    allowances: Vec<(u64, u64)>,
    /// How long an acknowledgement takes when nothing queues.
    base: Duration,
}

/// All in bytes.
#[derive(Debug, Default)]
struct Window {
    /// What is with the committer, `loose` or in `runs`.
    under_way: usize,
    /// What has been committed since the last run.
    loose: usize,
    runs: VecDeque<Run>,
    /// What was acknowledged lately, fading, as of the last time. It does not fade by silence, or a peer's crash would stop writers at once.
    delivered: Option<(f64, Instant)>,
    /// Half of what was acknowledged may be written again: a long queue shrinks, and its module goes on meanwhile.
    credit: usize,
}

/// Batches of one module, up to the `last`.
#[derive(Debug)]
struct Run {
    last: Dot,
    bytes: usize,
    committed: Instant,
    /// No other was under way then.
    was_alone: bool,
}

/// How fast a module may commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It is within its window.
    Free,
    /// It is beyond that.
    Slow,
    /// Batches are late for it, too: it is so many times slower than that. Never a stop: every node takes writes.
    Crawl(usize),
}

impl Flow {
    /// The last batch that peers are to acknowledge.
    pub fn awaited(&self) -> watch::Receiver<Option<Dot>> {
        self.awaited.subscribe()
    }

    /// The slowest peer has all of this node's batches up to the `last`. Modules crawl only for late batches after
    /// one of the numbers in `allowances`, and share the bytes a second that stand beside it.
    pub fn acknowledged(&self, last: Option<Dot>, allowances: &[(u64, u64)], now: Instant) {
        let state = &mut *self.state.lock();
        self.has_peers.store(true, Relaxed);
        (state.acknowledged, state.allowances) = (last, allowances.to_vec());
        state.windows.values_mut().for_each(|window| window.release(last, &mut state.base, now));
        self.changed.notify_waiters();
    }

    /// There is nobody to wait for, until the next acknowledgement.
    pub fn without_peers(&self) {
        let mut state = self.state.lock();
        self.has_peers.store(false, Relaxed);
        state.windows.values_mut().for_each(Window::reset);
        self.changed.notify_waiters();
    }

    /// Whether any peer acknowledges batches. None does without flow control.
    pub fn has_peers(&self) -> bool {
        self.has_peers.load(Relaxed)
    }

    /// Asks the peers to acknowledge a batch that the node has committed for itself, outside the windows of modules.
    pub fn ask(&self, batch: Dot) {
        let mut state = self.state.lock();
        let awaited = *self.awaited.borrow();
        // Peers acknowledge one origin at a time.
        if awaited.is_some_and(|awaited| awaited.origin != batch.origin) {
            state.windows.values_mut().for_each(Window::reset);
        }
        if !covers(awaited, batch) {
            self.awaited.send_replace(Some(batch));
        }
    }

    /// Returns when the peers have a batch that they were [asked](Self::ask) for. Those that are gone or stuck do not count.
    pub async fn wait_for(&self, batch: Dot) {
        loop {
            let changed = self.changed.notified();
            let is_asked = covers(*self.awaited.borrow(), batch);
            if !is_asked || !self.has_peers() || covers(self.state.lock().acknowledged, batch) {
                return;
            }
            changed.await;
        }
    }

    /// Whether a module had to crawl since this was last asked.
    pub fn has_held_back(&self) -> bool {
        self.has_held_back.swap(false, Relaxed)
    }

    /// That of a module's next batch, of so many bytes.
    pub(crate) fn pace(&self, module: usize, bytes: usize, now: impl FnOnce() -> Instant) -> Pace {
        let Some(state) = self.has_peers.load(Relaxed).then(|| self.state.lock()) else { return Pace::Free };
        let Some(window) =
            state.windows.get(&module).filter(|it| it.under_way >= MIN_WINDOW && it.credit < bytes)
        else {
            return Pace::Free;
        };
        let now = now();
        let is_late =
            |run| window.runs.get(run).is_some_and(|run| run.committed + state.base + TARGET <= now);
        if !is_late(0) {
            return if (window.under_way as f64) < window.size() { Pace::Free } else { Pace::Slow };
        }
        let first_after = |seq| window.runs.partition_point(|run| run.last.seq <= seq);
        let waits_behind_another = state.windows.values().any(|other| other.under_way > 2 * window.under_way);
        let late = state.allowances.iter().filter(|(seq, _)| is_late(first_after(*seq)));
        let writes = |it: &Window| it.runs.back().is_some_and(|run| now < run.committed + WRITES);
        let writers = state.windows.iter().filter(|(of, it)| **of == module || writes(it)).count() as u64;
        match late.map(|(_, allowance)| allowance / writers).min() {
            Some(share @ ..CROWDED_BYTES_PER_SECOND) if !waits_behind_another => {
                self.has_held_back.store(true, Relaxed);
                Pace::Crawl(
                    usize::try_from(CROWDED_BYTES_PER_SECOND.div_ceil(share.max(1)))
                        .unwrap_or(CRAWL)
                        .min(CRAWL),
                )
            }
            _ => Pace::Slow,
        }
    }

    /// A batch of about so many bytes goes to the committer.
    pub(crate) fn send(self: &Arc<Self>, module: usize, bytes: usize) -> Sending {
        let flow = (bytes > 0 && self.has_peers.load(Relaxed)).then(|| {
            let mut state = self.state.lock();
            let window = state.windows.entry(module).or_default();
            (window.under_way, window.credit) =
                (window.under_way + bytes, window.credit.saturating_sub(bytes));
            self.clone()
        });
        Sending { flow, module, bytes }
    }
}

/// Whether a batch is `last`, or an earlier one of the same origin.
fn covers(last: Option<Dot>, batch: Dot) -> bool {
    last.is_some_and(|last| last.origin == batch.origin && last.seq >= batch.seq)
}

impl Window {
    fn size(&self) -> f64 {
        (MIN_WINDOW as f64 + self.delivered.map_or(0.0, |(bytes, _)| bytes)).min(MAX_WINDOW as f64)
    }

    fn release(&mut self, last: Option<Dot>, base: &mut Duration, now: Instant) {
        while let Some(run) = self.runs.pop_front_if(|run| covers(last, run.last)) {
            let took = now.saturating_duration_since(run.committed);
            *base = match run.was_alone {
                // The time of a large one may be that of its bytes.
                true => took.div_f64((run.bytes as f64 / MIN_WINDOW as f64).max(1.0)).min(MAX_BASE),
                false => took.min(*base),
            };
            let age = |of| now.saturating_duration_since(of).div_duration_f64(*base + TARGET);
            let before = self.delivered.map_or(0.0, |(bytes, at)| bytes * (-age(at)).exp());
            // A large batch is acknowledged at once, and has taken its time.
            self.delivered = Some((before + run.bytes as f64 / age(run.committed).max(1.0), now));
            self.under_way -= run.bytes;
            self.credit = (self.credit + run.bytes / 2).min(self.under_way / 2);
        }
    }

    /// Forgets all that has been committed.
    fn reset(&mut self) {
        let committed = self.loose + self.runs.iter().map(|run| run.bytes).sum::<usize>();
        *self = Window { under_way: self.under_way - committed, ..Window::default() };
    }
}

/// A batch that is with the committer. Dropped, it was refused.
pub(crate) struct Sending {
    flow: Option<Arc<Flow>>,
    module: usize,
    bytes: usize,
}

impl Sending {
    /// To be called in the order of the log.
    pub(crate) fn committed(mut self, ticket: &CommitTicket, now: impl FnOnce() -> Instant) {
        self.settle(ticket.bytes, ticket.dot, now);
    }

    fn settle(&mut self, bytes: usize, dot: Option<Dot>, now: impl FnOnce() -> Instant) {
        let Some(flow) = self.flow.take() else { return };
        let State { windows, acknowledged, .. } = &mut *flow.state.lock();
        // Peers acknowledge one origin at a time.
        if dot.zip(*flow.awaited.borrow()).is_some_and(|(dot, awaited)| dot.origin != awaited.origin) {
            windows.values_mut().for_each(Window::reset);
            flow.awaited.send_replace(dot);
        }
        let window = windows.entry(self.module).or_default();
        (window.under_way, window.loose) = (window.under_way - self.bytes + bytes, window.loose + bytes);
        // A batch can cost a peer more than its bytes, and earns credit for that.
        window.credit = window.credit.saturating_sub(bytes.saturating_sub(self.bytes));
        let Some(last) = dot.filter(|_| window.loose >= RUN && window.loose as f64 >= window.size() / RUNS)
        else {
            return;
        };
        let was_alone = flow.awaited.send_replace(dot) == *acknowledged;
        window.runs.push_back(Run {
            last,
            bytes: std::mem::take(&mut window.loose),
            committed: now(),
            was_alone,
        });
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        self.settle(0, None, Instant::now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::Origin;

    fn linked() -> (Arc<Flow>, Instant) {
        let flow = Arc::<Flow>::default();
        let now = Instant::now();
        flow.acknowledged(None, &[(0, 0)], now);
        (flow, now)
    }

    fn dot(seq: u64) -> Option<Dot> {
        Some(Dot { origin: Origin::default(), seq })
    }

    fn commit(flow: &Arc<Flow>, module: usize, dot: Option<Dot>, bytes: usize, now: Instant) {
        flow.send(module, bytes).committed(&CommitTicket { position: 0, dot, bytes, proposed: None }, || now);
    }

    #[test]
    fn floods_fill_any_link_and_keep_its_queue_short() {
        const BATCH: u32 = 20_000;
        for (per_second, round_trip) in [(500_000, 20), (5_000_000, 300), (1_000_000, 700), (100_000_000, 1)]
        {
            let (flow, start) = linked();
            let round_trip = Duration::from_millis(round_trip);
            let mut link = VecDeque::new();
            let mut is_free = start;
            let mut seq = 0;
            let mut longest = Duration::ZERO;
            for now in (0..30_000).map(|ms| start + Duration::from_millis(ms)) {
                while let Some((_, seq)) = link.pop_front_if(|(back, _)| *back <= now) {
                    flow.acknowledged(dot(seq), &[(0, 0)], now);
                }
                while let Some(module) =
                    (1..=2).find(|module| flow.pace(*module, BATCH as usize, || now) == Pace::Free)
                {
                    (seq, is_free) =
                        (seq + 1, is_free.max(now) + Duration::from_secs(BATCH.into()) / per_second);
                    commit(&flow, module, dot(seq), BATCH as usize, now);
                    link.push_back((is_free + round_trip, seq));
                    longest = longest.max(is_free - now);
                }
            }
            let seconds = seq * u64::from(BATCH) / u64::from(per_second);
            assert!(
                longest < 3 * TARGET && seconds >= 24,
                "{per_second}: waits {longest:?}, busy for {seconds} s"
            );
        }
    }

    #[test]
    fn only_who_makes_batches_late_crawls() {
        let (flow, now) = linked();
        for (module, bytes) in [(1, 4_000_000), (2, 900_000), (3, 50_000)] {
            commit(&flow, module, dot(module as u64), bytes, now);
        }
        assert_eq!(*flow.awaited().borrow(), dot(3));
        let paces = |at| [1, 2, 3].map(|module| flow.pace(module, 1, || at));
        assert_eq!(paces(now), [Pace::Slow, Pace::Slow, Pace::Free]);
        assert_eq!(paces(now + TARGET), [Pace::Crawl(CRAWL), Pace::Slow, Pace::Free]);
        flow.acknowledged(None, &[(0, 512 << 10), (1, 0)], now);
        assert_eq!(paces(now + TARGET), [Pace::Crawl(7), Pace::Slow, Pace::Free]);
        assert_eq!(paces(now + WRITES), [Pace::Crawl(2), Pace::Slow, Pace::Free]);
        flow.acknowledged(None, &[(0, 3 << 20), (1, 0)], now);
        assert_eq!(paces(now + TARGET), [Pace::Slow, Pace::Slow, Pace::Free]);
        flow.without_peers();
        flow.acknowledged(None, &[(0, 0)], now);
        assert_eq!(paces(now + TARGET), [Pace::Free; 3]);
    }

    #[test]
    fn nothing_stays_under_way_for_good() {
        let (flow, now) = linked();
        let is_free = || flow.pace(1, 1, || now) == Pace::Free;
        let refused = flow.send(1, MIN_WINDOW);
        assert!(!is_free());
        drop(refused);
        assert!(is_free());
        commit(&flow, 1, dot(6), 99 * MIN_WINDOW, now);
        assert!(!is_free());
        commit(&flow, 2, Some(Dot { origin: Origin { start: 9, ..Origin::default() }, seq: 1 }), 1, now);
        assert!(is_free(), "the node has a new origin");
    }
}
