//! How much processor time a call may burn, and how it shares the processors with others.
//!
//! Each poll of a call is measured by itself with the thread's own CPU clock, because a future may move between threads from
//! one poll to the next. Time that a guest waits does not count; host functions that it calls do. Most calls end before the
//! next tick of the epoch thread. One that does not is long, and from then on it is held to its quota.
//!
//! The quota is a bucket for each call. It refills by its size for each second that the call waits for something else than a
//! processor: so a stream is held to a share, and an endless loop is stopped, however many there are of it.
//!
//! At each tick a long call lets others go first. Of one module only as many compute at a time as there are processors, and
//! as many new ones begin: otherwise each of a thousand would hold up a neighbour's request for a tick.

use numax_os::process::thread_time;
use std::cell::Cell;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::JoinError;

/// Processor time of one call from which on its module is heavy. Less than a tick: it is also how long a module can make
/// its neighbours wait with every call.
const HEAVY: Duration = Duration::from_millis(2);

/// Calls for which it stays so. Were it a time, one slow call a second would keep a fast and busy module heavy for ever.
const HEAVY_CALLS: usize = 200;

/// The processors, as the calls of one module share them.
#[derive(Debug)]
pub(crate) struct Processors {
    count: usize,
    /// Long calls that compute, or would.
    long: AtomicUsize,
    /// Time slices of long calls.
    slices: Arc<Semaphore>,
    /// Time slices of new ones.
    first: Semaphore,
    /// Work on other threads. It does not yield, so it gets half of the processors.
    offloaded: Arc<Semaphore>,
    /// Nanoseconds of all calls.
    spent: AtomicU64,
    /// The most that one has had of its quota.
    longest: AtomicU64,
    /// New calls until the module is not heavy any more.
    heavy: AtomicUsize,
}

impl Default for Processors {
    fn default() -> Processors {
        let count = std::thread::available_parallelism().map_or(1, usize::from);
        let (slices, first) = (Arc::new(Semaphore::new(count)), Semaphore::new(count));
        Processors {
            count,
            long: AtomicUsize::new(0),
            slices,
            first,
            offloaded: Arc::new(Semaphore::new(count.div_ceil(2))),
            spent: 0.into(),
            longest: 0.into(),
            heavy: 0.into(),
        }
    }
}

impl Processors {
    /// Processor time of all calls so far.
    pub(crate) fn spent(&self) -> Duration {
        Duration::from_nanos(self.spent.load(Ordering::Relaxed))
    }

    /// The most that one call has had of its quota.
    pub(crate) fn longest(&self) -> Duration {
        Duration::from_nanos(self.longest.load(Ordering::Relaxed))
    }

    /// A call has computed for so long, and has so much of its quota now.
    fn count(&self, time: Duration, used: Duration) {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        self.spent.fetch_add(nanos(time), Ordering::Relaxed);
        self.longest.fetch_max(nanos(used), Ordering::Relaxed);
        if used.max(time) >= HEAVY {
            self.make_heavy();
        }
    }

    /// Whether the module's calls are better kept away from those of others.
    pub(crate) fn is_heavy(&self) -> bool {
        self.heavy.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn make_heavy(&self) {
        self.heavy.store(HEAVY_CALLS, Ordering::Relaxed);
    }

    /// Waits until the module may have more work on another thread.
    pub(crate) async fn elsewhere(&self) -> Option<OwnedSemaphorePermit> {
        // An error would mean that the semaphore was closed, which nobody does.
        self.offloaded.clone().acquire_owned().await.ok()
    }

    /// The slice of a new call, to be held while it is polled for the first time. It has to wait for it only if the module's
    /// long calls keep all processors busy.
    pub(crate) async fn first(&self) -> Option<SemaphorePermit<'_>> {
        // An error means that it is not heavy.
        let _ = self.heavy.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |calls| calls.checked_sub(1));
        if self.long.load(Ordering::Relaxed) < self.count {
            return None;
        }
        // An error would mean that the semaphore was closed, which nobody does.
        let slice = self.first.acquire().await.ok();
        // Other modules on this thread come first.
        tokio::task::yield_now().await;
        slice
    }
}

/// Measures the calls of one instance.
#[derive(Debug)]
pub(crate) struct CpuMeter {
    quota: Option<Duration>,
    processors: Arc<Processors>,
    /// The running call has outlasted a tick.
    long: AtomicBool,
    call: Mutex<Call>,
    /// The engine's ticks, and their number when the running poll began.
    ticks: Arc<AtomicU64>,
    polled: AtomicU64,
}

/// A long call.
#[derive(Debug, Default)]
struct Call {
    /// It is one of those that want a processor.
    computes: bool,
    used: Duration,
    /// The thread's CPU clock when the running poll began.
    poll_began: Duration,
    /// Its slice on a processor.
    slice: Option<OwnedSemaphorePermit>,
    /// It waits for its next slice.
    queues: bool,
    /// It waits for something else, since then.
    waits: Option<Instant>,
}

impl CpuMeter {
    pub(crate) fn new(
        quota: Option<Duration>,
        processors: Arc<Processors>,
        ticks: Arc<AtomicU64>,
    ) -> CpuMeter {
        CpuMeter {
            quota,
            processors,
            long: AtomicBool::new(false),
            call: Mutex::default(),
            ticks,
            polled: 0.into(),
        }
    }

    fn call(&self) -> MutexGuard<'_, Call> {
        self.call.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_long(&self) -> bool {
        self.long.load(Ordering::Relaxed)
    }

    /// Whether the running poll has lasted for a whole tick.
    pub(crate) fn is_overdue(&self) -> bool {
        self.ticks.load(Ordering::Relaxed) > self.polled.load(Ordering::Relaxed) + 1
    }

    /// Holds the running call to its quota from now on.
    ///
    /// # Errors
    /// The quota, if it is used up.
    pub(crate) fn check(&self) -> Result<(), Duration> {
        let now = thread_time();
        let mut call = self.call();
        if !self.long.swap(true, Ordering::Relaxed) {
            call.poll_began = now;
        }
        let used = call.used + now.saturating_sub(call.poll_began);
        self.quota.filter(|quota| used > *quota).map_or(Ok(()), Err)
    }

    /// The epoch has moved on while the guest runs: how to wait for its next slice.
    ///
    /// # Errors
    /// As [`CpuMeter::check`].
    pub(crate) fn tick(self: &Arc<Self>) -> Result<impl Future<Output = ()> + Send + use<>, Duration> {
        self.check()?;
        let mut call = self.call();
        if !std::mem::replace(&mut call.computes, true) {
            self.processors.long.fetch_add(1, Ordering::Relaxed);
        }
        call.queues = true;
        let me = self.clone();
        Ok(async move {
            let slice = me.processors.slices.clone().acquire_owned().await.ok();
            // Everybody else on this thread comes first, and so does what has arrived for them.
            tokio::task::yield_now().await;
            let mut call = me.call();
            (call.slice, call.queues) = (slice, false);
        })
    }

    /// Does work for the running call that cannot be interrupted. It gets another thread, and the call pays for it.
    pub(crate) async fn offload<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        {
            let mut call = self.call();
            if !self.long.swap(true, Ordering::Relaxed) {
                call.poll_began = thread_time();
            }
            call.queues = true;
        }
        let (permit, processors) = (self.processors.elsewhere().await, self.processors.clone());
        let done = tokio::task::spawn_blocking(move || {
            // It goes on when the call is dropped, so it keeps its permit and counts itself.
            let (_permit, began, done) = (permit, thread_time(), work());
            let time = thread_time().saturating_sub(began);
            processors.count(time, time);
            (done, time)
        });
        let (done, mut call) = (done.await, self.call());
        call.queues = false;
        let (done, time) = done?;
        call.used += time;
        Ok(done)
    }

    fn poll_begins(&self) {
        let mut call = self.call();
        if let (Some(since), Some(quota)) = (call.waits.take(), self.quota) {
            let earned = quota.as_secs_f64() * since.elapsed().as_secs_f64();
            call.used =
                call.used.saturating_sub(Duration::try_from_secs_f64(earned).unwrap_or(Duration::MAX));
        }
        call.poll_began = thread_time();
    }

    /// Gives how much of its quota the call has now.
    fn poll_ends(&self, now: Duration) -> Duration {
        let mut call = self.call();
        let slice = now.saturating_sub(call.poll_began);
        call.used += slice;
        call.slice = None;
        if !call.queues {
            self.rests(&mut call);
            call.waits = Some(Instant::now());
        }
        call.used
    }

    fn rests(&self, call: &mut Call) {
        if std::mem::take(&mut call.computes) {
            self.processors.long.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Processor time of one poll, exact to [`Stopwatch::EXACT`]. The thread's clock takes a system call, so what is shorter than
/// that is measured by the wall's.
struct Stopwatch {
    began: Instant,
    /// The thread's clock, a moment before.
    before: Duration,
}

impl Stopwatch {
    const EXACT: Duration = Duration::from_micros(250);

    fn start() -> Stopwatch {
        thread_local!(static READ: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) });
        let began = Instant::now();
        let fresh = READ.get().filter(|(at, _)| began.saturating_duration_since(*at) < Self::EXACT);
        let read = fresh.unwrap_or_else(|| (began, thread_time()));
        READ.set(Some(read));
        Stopwatch { began, before: read.1 }
    }

    fn stop(self) -> Duration {
        let wall = self.began.elapsed();
        if wall < Self::EXACT { wall } else { wall.min(thread_time().saturating_sub(self.before)) }
    }
}

/// Polls the making of an instance, or a call to it, under its meter. Each has a full bucket.
pub(crate) fn metered<F: Future + Unpin>(meter: &Arc<CpuMeter>, call: F) -> Metered<F> {
    Metered { meter: meter.clone(), call }
}

/// See [`metered`].
pub(crate) struct Metered<F> {
    meter: Arc<CpuMeter>,
    call: F,
}

impl<F: Future + Unpin> Future for Metered<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        if self.meter.is_long() {
            self.meter.poll_begins();
        }
        self.meter.polled.store(self.meter.ticks.load(Ordering::Relaxed), Ordering::Relaxed);
        let watch = Stopwatch::start();
        let result = Pin::new(&mut self.call).poll(cx);
        let time = watch.stop();
        let used = if self.meter.is_long() { self.meter.poll_ends(thread_time()) } else { time };
        self.meter.processors.count(time, used);
        result
    }
}

impl<F> Drop for Metered<F> {
    fn drop(&mut self) {
        if self.meter.long.swap(false, Ordering::Relaxed) {
            let mut call = self.meter.call();
            self.meter.rests(&mut call);
            *call = Call::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meter(quota: Option<Duration>) -> Arc<CpuMeter> {
        Arc::new(CpuMeter::new(quota, Arc::default(), Arc::default()))
    }

    /// A call that has used so much and then waits for so long.
    fn waited(meter: &CpuMeter, used: Duration, since: Duration) -> Duration {
        meter.long.store(true, Ordering::Relaxed);
        *meter.call() = Call { used, waits: Instant::now().checked_sub(since), ..Call::default() };
        meter.poll_begins();
        meter.call().used
    }

    #[test]
    fn waiting_refills_the_bucket_by_its_size_each_second() {
        let meter = meter(Some(Duration::from_millis(50)));
        let left = waited(&meter, Duration::from_millis(40), Duration::from_millis(500));
        assert!(left.as_millis() <= 15, "{left:?}");
        assert_eq!(waited(&meter, Duration::from_millis(40), Duration::from_secs(2)), Duration::ZERO);
    }

    #[test]
    fn only_the_processor_counts() {
        let quota = Duration::from_millis(50);
        let meter = meter(Some(quota));
        drop(meter.tick().unwrap());
        // Longer ago than any thread has run.
        meter.call().used = quota * 2;
        assert_eq!(meter.tick().err(), Some(quota));
    }

    #[test]
    fn a_call_can_be_heavy_without_having_met_a_tick() {
        let processors = Processors::default();
        processors.count(Duration::from_micros(500), Duration::from_micros(500));
        assert!(!processors.is_heavy());
        processors.count(Duration::from_millis(4), Duration::ZERO);
        assert!(processors.is_heavy());
    }

    #[test]
    fn no_quota_is_never_exceeded() {
        let meter = meter(None);
        drop(meter.tick().unwrap());
        meter.call().used = Duration::MAX / 2;
        drop(meter.tick().unwrap());
    }

    #[tokio::test]
    async fn new_calls_wait_only_while_long_ones_fill_the_processors() {
        let processors = Arc::new(Processors::default());
        let meters: Vec<_> = (0..processors.count)
            .map(|_| Arc::new(CpuMeter::new(None, processors.clone(), Arc::default())))
            .collect();
        let calls: Vec<_> = meters.iter().map(|meter| metered(meter, std::future::ready(()))).collect();
        assert!(processors.first().await.is_none());
        for meter in &meters {
            meter.tick().unwrap().await;
        }
        let mut slices = Vec::new();
        for _ in 0..processors.count {
            slices.push(processors.first().await.unwrap());
        }
        let mut one_more = std::pin::pin!(processors.first());
        let mut cx = Context::from_waker(std::task::Waker::noop());
        assert!(one_more.as_mut().poll(&mut cx).is_pending());
        drop(slices);
        assert!(one_more.await.is_some());
        drop(calls);
        assert!(processors.first().await.is_none());
    }

    #[test]
    fn a_thread_that_waits_spends_nothing() {
        let (watch, before) = (Stopwatch::start(), thread_time());
        std::thread::sleep(Duration::from_millis(50));
        let busy = thread_time() + HEAVY;
        while thread_time() < busy {}
        let spent = watch.stop();
        assert!(spent >= HEAVY && spent < thread_time() - before + Duration::from_millis(25), "{spent:?}");
    }
}
