//! Schedules the calls and the blocking work of one module.

use super::offload::{BlockingPermit, Offload, Size};
use super::stopwatch::{Stopwatch, nanos};
use crate::quota::raise;
use crate::semaphores::Permits;
use numax_os::process::thread_time;
use parking_lot::Mutex;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::task::JoinError;

/// Processor time of one call from which on its module is heavy. Less than a tick: it is also how long a module can make
/// its neighbours wait with every call.
const HEAVY: Duration = Duration::from_millis(2);

/// How many times as long as a stall its module is not trusted again, however many short calls it makes.
pub(super) const DISTRUST: u32 = 200;

/// Calls for which a module stays heavy. Were it a time, one slow call a second would keep a fast and busy module heavy for ever.
const HEAVY_CALLS: usize = 200;

/// The same in loads of rows.
const EXPENSIVE_LOADS: usize = 32;

/// Each sign that a module is heavy adds one part in so many to its score, and each call that ends takes as much of the score away.
const SCORE_PARTS: usize = 8;
const FULL_SCORE: usize = 64;

/// Polls of one module's connections in a round of their thread.
const BESIDE: usize = 16;

/// What a call holds while it has a processor.
pub(super) type Slice = Option<OwnedSemaphorePermit>;

/// The processors, as the calls of one module share them.
#[derive(Debug)]
pub struct Processors {
    pub(super) count: usize,
    /// Long calls that compute, or would.
    pub(super) long: AtomicUsize,
    /// Time slices of long calls.
    slices: Permits,
    /// Time slices of new ones.
    first: Permits,
    /// Work on other threads.
    offload: Offload,
    /// Steps of handshakes, there too. Apart, so that none runs out of time behind a document.
    handshakes: Permits,
    /// Loads of rows while [they compute](Processors::load), and for how many more that is expected.
    loads: Permits,
    expensive_loads: AtomicUsize,
    /// See [`BESIDE`].
    beside: Permits,
    /// Nanoseconds of all calls.
    spent: AtomicU64,
    /// The most that one has had of its quota.
    longest: AtomicU64,
    /// New calls until the module is not heavy any more.
    heavy: AtomicUsize,
    /// See [`SCORE_PARTS`].
    score: AtomicUsize,
    /// Whether it counts as stalling, and until when.
    stalling: AtomicBool,
    distrusted: Mutex<Instant>,
    /// Time slices while the module stalls.
    stalls: Permits,
}

impl Default for Processors {
    fn default() -> Processors {
        let count = std::thread::available_parallelism().map_or(1, usize::from);
        Processors {
            count,
            long: AtomicUsize::new(0),
            slices: Permits::new(count),
            first: Permits::new(count),
            offload: Offload::new(count),
            handshakes: Permits::new(count.div_ceil(2)),
            loads: Permits::new(count.div_ceil(2)),
            expensive_loads: 0.into(),
            beside: Permits::new(BESIDE),
            spent: 0.into(),
            longest: 0.into(),
            heavy: 0.into(),
            score: 0.into(),
            stalling: false.into(),
            distrusted: Instant::now().into(),
            stalls: Permits::new(count.div_ceil(2)),
        }
    }
}

impl Processors {
    /// Processor time of all calls so far.
    pub fn spent(&self) -> Duration {
        Duration::from_nanos(self.spent.load(Ordering::Relaxed))
    }

    /// The most that one call has had of its quota.
    pub fn longest(&self) -> Duration {
        Duration::from_nanos(self.longest.load(Ordering::Relaxed))
    }

    /// A call has computed for so long, and has so much of its quota now.
    pub(super) fn count(&self, time: Duration, used: Duration) {
        self.spent.fetch_add(nanos(time), Ordering::Relaxed);
        raise(&self.longest, nanos(used));
        if used.max(time) >= HEAVY {
            self.make_heavy();
        }
    }

    /// Does work in this module's time, and in the quota of no call that may be running.
    pub fn pay_for<T>(&self, work: impl FnOnce() -> T) -> T {
        let (done, time) = super::stopwatch::unmetered(work);
        self.spent.fetch_add(nanos(time), Ordering::Relaxed);
        done
    }

    /// Loads rows on another thread, in the module's time. That is in no call's quota: whether rows are in memory depends on its neighbours.
    /// Most loads wait for the disk, and many can at once. After one that has computed long, the next ones get half of the processors.
    pub async fn load<T: Send + 'static>(
        self: &Arc<Self>,
        load: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let is_expensive = self
            .expensive_loads
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        let permit = if is_expensive.is_ok() { self.loads.acquire().await } else { None };
        let processors = self.clone();
        let loading = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            let (loaded, time) = super::stopwatch::unmetered(load);
            processors.spent.fetch_add(nanos(time), Ordering::Relaxed);
            if time >= HEAVY {
                processors.expensive_loads.store(EXPENSIVE_LOADS, Ordering::Relaxed);
            }
            loaded
        });
        loading.await
    }

    /// Whether the module's calls are better kept away from those of others.
    pub fn is_heavy(&self) -> bool {
        self.heavy.load(Ordering::Relaxed) > 0
    }

    /// Moves the module's next calls off the I/O threads.
    pub fn make_heavy(&self) {
        self.heavy.store(HEAVY_CALLS, Ordering::Relaxed);
        self.rescore(|score| FULL_SCORE.min(score + FULL_SCORE / SCORE_PARTS));
    }

    /// Whether most of its last calls were heavy, or one is very long; not if it only collects its garbage now and then.
    pub fn is_computing(&self) -> bool {
        self.score.load(Ordering::Relaxed) > FULL_SCORE * 2 / 3
    }

    /// Not when it begins, or many that begin together would look like short ones.
    pub fn call_has_ended(&self) {
        self.rescore(|score| score - score.div_ceil(SCORE_PARTS));
    }

    fn rescore(&self, next: impl Fn(usize) -> usize) {
        // That of a light module is 0, and is not written.
        let _ = self.score.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |score| {
            Some(next(score)).filter(|next| *next != score)
        });
    }

    /// Whether one of the module's calls has lately run for several ticks without yielding.
    pub fn is_stalling(&self) -> bool {
        if !self.stalling.load(Ordering::Relaxed) {
            return false;
        }
        let until = self.distrusted.lock();
        let goes_on = Instant::now() < *until;
        self.stalling.store(goes_on, Ordering::Relaxed);
        goes_on
    }

    pub(super) async fn slice(&self) -> Slice {
        let permits = if self.is_stalling() { &self.stalls } else { &self.slices };
        permits.acquire().await
    }

    pub(super) fn stalled(&self, time: Duration) {
        let mut until = self.distrusted.lock();
        *until = (Instant::now() + time * DISTRUST).max(*until);
        self.stalling.store(true, Ordering::Relaxed);
    }

    /// Runs what the host does for the module beside its calls, in polls that are short: they count as its time, and however many
    /// there are, its neighbours have their turn after a few.
    pub async fn beside<F: Future>(self: Arc<Self>, work: F) -> F::Output {
        let mut work = pin!(work);
        loop {
            let turn = self.beside.acquire().await;
            tokio::task::yield_now().await;
            let watch = Stopwatch::start();
            let polled = poll_fn(|cx| Poll::Ready(work.as_mut().poll(cx))).await;
            self.count(watch.stop(), Duration::ZERO);
            drop(turn);
            if let Poll::Ready(done) = polled {
                return done;
            }
            // The work wakes this task.
            let mut woken = false;
            poll_fn(|_| if std::mem::replace(&mut woken, true) { Poll::Ready(()) } else { Poll::Pending })
                .await;
        }
    }

    /// The same for a handshake of TLS, of which one poll can take seconds: that is done on another thread. None if it has panicked.
    pub async fn handshake<F>(self: Arc<Self>, mut work: F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Unpin + Send + 'static,
    {
        let woken = Arc::new(Woken::default());
        loop {
            let waker = Waker::from(woken.clone());
            let poll = move || (Pin::new(&mut work).poll(&mut Context::from_waker(&waker)), work);
            let permit = self.handshakes.acquire().await;
            work = match self.offload(permit, poll).await.ok()?.0 {
                (Poll::Ready(done), _) => return Some(done),
                (Poll::Pending, work) => work,
            };
            woken.0.notified().await;
        }
    }

    /// Waits for a permit for blocking work.
    pub(super) async fn blocking_permit(&self, size: Size) -> BlockingPermit {
        self.offload.acquire(size).await
    }

    /// Does work on another thread, and says how much processor time it took.
    pub(super) async fn offload<T: Send + 'static>(
        self: &Arc<Self>,
        permit: impl Send + 'static,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<(T, Duration), JoinError> {
        let processors = self.clone();
        let done = tokio::task::spawn_blocking(move || {
            // It goes on when its caller is dropped, so it keeps its permit and counts itself.
            let _permit = permit;
            let began = thread_time();
            let done = work();
            let time = thread_time().saturating_sub(began);
            processors.count(time, Duration::ZERO);
            (done, time)
        });
        done.await
    }

    /// The slice of a new call, to be held while it is polled for the first time. It has to wait for it only if the module's
    /// long calls keep all processors busy.
    pub async fn first(&self) -> Option<OwnedSemaphorePermit> {
        if !self.is_stalling() {
            // An error means that it is not heavy.
            let _ =
                self.heavy.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |calls| calls.checked_sub(1));
        }
        if self.long.load(Ordering::Relaxed) < self.count {
            return None;
        }
        let slice = self.first.acquire().await;
        // Other modules on this thread come first.
        tokio::task::yield_now().await;
        slice
    }
}

#[derive(Default)]
struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_can_be_heavy_without_having_met_a_tick() {
        let processors = Processors::default();
        processors.count(Duration::from_micros(500), Duration::from_micros(500));
        assert!(!processors.is_heavy());
        processors.count(Duration::from_millis(4), Duration::ZERO);
        assert!(processors.is_heavy());
    }

    #[test]
    fn a_module_is_computing_only_while_most_of_its_calls_are_heavy() {
        let processors = Processors::default();
        for (every, is_computing) in [(10, false), (1, true), (4, false)] {
            for call in 0..=40 {
                processors.call_has_ended();
                if call % every == 0 {
                    processors.make_heavy();
                }
            }
            assert_eq!(processors.is_computing(), is_computing, "{every}");
        }
    }

    #[tokio::test]
    async fn work_beside_a_modules_calls_lets_others_go_after_a_few_polls() {
        let processors = Arc::new(Processors::default());
        let polls = Arc::new(AtomicUsize::new(0));
        let mut all = tokio::task::JoinSet::new();
        for _ in 0..1000 {
            let polls = polls.clone();
            all.spawn(processors.clone().beside(async move {
                for _ in 0..3 {
                    polls.fetch_add(1, Ordering::Relaxed);
                    tokio::task::yield_now().await;
                }
            }));
        }
        let neighbour = tokio::spawn(async move {
            let mut most = 0;
            while let before @ ..3000 = polls.load(Ordering::Relaxed) {
                tokio::task::yield_now().await;
                most = most.max(polls.load(Ordering::Relaxed) - before);
            }
            most
        });
        assert!(neighbour.await.unwrap() <= 4 * BESIDE && processors.spent() > Duration::ZERO);
    }

    #[tokio::test]
    async fn a_long_step_of_a_handshake_holds_up_nobody() {
        let (end, ended) = std::sync::mpsc::channel();
        let work = Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            ended.recv_timeout(Duration::from_secs(20))
        });
        let neighbour = async {
            tokio::time::sleep(Duration::from_millis(50)).await;
            end.send(7).unwrap();
        };
        assert_eq!(tokio::join!(Arc::<Processors>::default().handshake(work), neighbour).0, Some(Ok(7)));
    }

    #[tokio::test]
    async fn after_a_load_that_computes_the_next_ones_have_half_of_the_processors() {
        let processors = Arc::new(Processors::default());
        let half = u32::try_from(processors.count.div_ceil(2)).unwrap();
        let taken = processors.loads.acquire_many(half).await;
        let compute = || {
            let until = thread_time() + HEAVY;
            while thread_time() < until {}
        };
        processors.load(compute).await.unwrap();
        let mut next = pin!(processors.load(|| ()));
        assert!(tokio::time::timeout(Duration::from_millis(50), &mut next).await.is_err());
        drop(taken);
        next.await.unwrap();
    }
}
