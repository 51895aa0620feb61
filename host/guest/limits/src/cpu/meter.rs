//! The processor time of one instance's calls, and their quota.

use super::offload::{BlockingPermit, Size};
use super::processors::{Processors, Slice};
use super::stopwatch::{Stopwatch, metered_time, nanos};
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot::{self, error::RecvError};
use tokio::task::JoinError;

/// Processor time of one poll that has missed a tick, from which on its module stalls: three ticks. Anything shorter it can
/// repeat on the threads of its neighbours.
const STALL: Duration = Duration::from_millis(15);

/// How much a call is excused before it pays for all, so that one which loads documents without end still ends.
const EXCUSED: Duration = Duration::from_secs(2);

/// Measures the calls of one instance.
#[derive(Debug)]
pub struct CpuMeter {
    quota: Option<Duration>,
    processors: Arc<Processors>,
    /// The running call has outlasted a tick.
    long: AtomicBool,
    call: Mutex<Call>,
    /// The engine's ticks, and their number when the running poll began.
    ticks: Arc<AtomicU64>,
    polled: AtomicU64,
    /// Nanoseconds on the thread's CPU clock when it began.
    began: AtomicU64,
    is_polling: AtomicBool,
    errand: Errand,
}

/// Work that the running poll does as soon as the call has returned to it.
#[derive(Default)]
struct Errand(Mutex<Option<Box<dyn FnOnce() + Send>>>);

impl std::fmt::Debug for Errand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Errand").finish_non_exhaustive()
    }
}

/// A long call.
#[derive(Debug, Default)]
struct Call {
    /// It is one of those that want a processor.
    computes: bool,
    used: Duration,
    /// What it has been [excused](CpuMeter::excuse), less what it has waited since.
    excused: Duration,
    /// Its slice on a processor.
    slice: Option<Slice>,
    /// It waits for its next slice.
    queues: bool,
    /// It waits for something else, since then.
    waits: Option<Instant>,
}

impl CpuMeter {
    /// A meter for one instance. `ticks` counts the engine's epochs.
    pub fn new(quota: Option<Duration>, processors: Arc<Processors>, ticks: Arc<AtomicU64>) -> CpuMeter {
        CpuMeter {
            quota,
            processors,
            long: AtomicBool::new(false),
            call: Mutex::default(),
            ticks,
            polled: 0.into(),
            began: 0.into(),
            is_polling: false.into(),
            errand: Errand::default(),
        }
    }

    /// Waits until the module may have more work on another thread.
    pub async fn blocking_permit(&self, size: Size) -> BlockingPermit {
        self.processors.blocking_permit(size).await
    }

    fn is_long(&self) -> bool {
        self.long.load(Ordering::Relaxed)
    }

    /// Whether the running poll has lasted for a whole tick.
    pub fn is_overdue(&self) -> bool {
        self.ticks.load(Ordering::Relaxed) > self.polled.load(Ordering::Relaxed) + 1
    }

    /// Whether the guest may go on only after a [tick](CpuMeter::tick). The host does not wait for that: what the call has been given
    /// there, such as room to commit, others need too.
    pub fn lacks_slice(&self) -> bool {
        self.processors.is_stalling() && self.call.lock().slice.is_none()
    }

    /// Holds the running call to its quota from now on.
    ///
    /// # Errors
    /// The quota, if it is used up.
    pub fn check(&self) -> Result<(), Duration> {
        let now = metered_time();
        let call = self.call.lock();
        self.long.store(true, Ordering::Relaxed);
        let used = call.used + self.since_poll_began(now);
        self.quota.filter(|quota| used > *quota).map_or(Ok(()), Err)
    }

    /// What the running call has left of its quota, if it has one.
    pub fn remaining(&self) -> Option<Duration> {
        let used = self.since_poll_began(metered_time()) + self.call.lock().used;
        self.quota.map(|quota| quota.saturating_sub(used))
    }

    /// The epoch has moved on while the guest runs: how to wait for its next slice.
    ///
    /// # Errors
    /// As [`CpuMeter::check`].
    pub fn tick(self: &Arc<Self>) -> Result<impl Future<Output = ()> + Send + use<>, Duration> {
        self.check()?;
        let mut call = self.call.lock();
        if !std::mem::replace(&mut call.computes, true) {
            self.processors.long.fetch_add(1, Ordering::Relaxed);
        }
        call.queues = true;
        let me = self.clone();
        Ok(async move {
            let slice = me.processors.slice().await;
            // Everybody else on this thread comes first, and so does what has arrived for them.
            tokio::task::yield_now().await;
            let mut call = me.call.lock();
            (call.slice, call.queues) = (Some(slice), false);
        })
    }

    /// Does work for the running call that cannot be interrupted. It gets another thread, and the call pays for it.
    pub async fn offload<T: Send + 'static>(
        &self,
        size: Size,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        self.offload_with(self.blocking_permit(size), work).await
    }

    /// The same for work that has permits of its own.
    pub async fn offload_with<T: Send + 'static>(
        &self,
        permit: impl Future<Output: Send + 'static>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let (done, time) = self.run_offloaded(permit, work).await?;
        self.call.lock().used += time;
        Ok(done)
    }

    /// The same in the module's time alone; says how much that was.
    pub async fn offload_unpaid<T: Send + 'static>(
        &self,
        size: Size,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<(T, Duration), JoinError> {
        self.run_offloaded(self.blocking_permit(size), work).await
    }

    async fn run_offloaded<T: Send + 'static>(
        &self,
        permit: impl Future<Output: Send + 'static>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<(T, Duration), JoinError> {
        self.long.store(true, Ordering::Relaxed);
        self.call.lock().queues = true;
        let done = self.processors.offload(permit.await, work).await;
        self.call.lock().queues = false;
        done
    }

    /// Whether the caller may use [`run_briefly`](Self::run_briefly): it is part of a metered call, and its module does not stall.
    pub fn may_run_briefly(&self) -> bool {
        self.is_polling.load(Ordering::Relaxed) && !self.processors.is_stalling()
    }

    /// Does [quick](super::Quickness) work on this thread, as a part of the running poll. The guest is suspended meanwhile, because
    /// its stack is too small for that work.
    pub async fn run_briefly<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, RecvError> {
        let (sender, result) = oneshot::channel();
        *self.errand.0.lock() = Some(Box::new(move || drop(sender.send(work()))));
        result.await
    }

    /// Gives the running call back what it has paid for a miss in a cache that all modules share: a neighbour can bring that about.
    pub fn excuse(&self, time: Duration) {
        let mut call = self.call.lock();
        if call.excused < EXCUSED {
            (call.used, call.excused) = (call.used.saturating_sub(time), call.excused + time);
        }
    }

    /// How much CPU time the running call has been excused.
    pub fn excused(&self) -> Duration {
        self.call.lock().excused
    }

    fn poll_begins(&self) {
        let mut call = self.call.lock();
        if let (Some(since), Some(quota)) = (call.waits.take(), self.quota) {
            call.excused = call.excused.saturating_sub(since.elapsed());
            let earned = quota.as_secs_f64() * since.elapsed().as_secs_f64();
            call.used =
                call.used.saturating_sub(Duration::try_from_secs_f64(earned).unwrap_or(Duration::MAX));
        }
    }

    fn since_poll_began(&self, now: Duration) -> Duration {
        now.saturating_sub(Duration::from_nanos(self.began.load(Ordering::Relaxed)))
    }

    /// Gives how much of its quota the call has now, after a poll of so long.
    fn poll_ends(&self, time: Duration) -> Duration {
        let mut call = self.call.lock();
        call.used += time;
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

/// Polls the making of an instance, or a call to it, under its meter. Each has a full bucket.
pub fn metered<F: Future + Unpin>(meter: &Arc<CpuMeter>, call: F) -> Metered<F> {
    Metered { meter: meter.clone(), call }
}

/// See [`metered`].
pub struct Metered<F> {
    meter: Arc<CpuMeter>,
    call: F,
}

/// Runs what may take long after the other tasks of this thread have got another one. A runtime of one thread cannot do that; those
/// of HTTP send heavy calls away.
fn aside<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

impl<F: Future + Unpin> Future for Metered<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Metered { meter, call } = &mut *self;
        let processors = &meter.processors;
        if meter.is_long() {
            meter.poll_begins();
        }
        meter.polled.store(meter.ticks.load(Ordering::Relaxed), Ordering::Relaxed);
        let watch = Stopwatch::start();
        meter.began.store(nanos(watch.before), Ordering::Relaxed);
        let mut poll = || loop {
            let result = Pin::new(&mut *call).poll(cx);
            let errand = meter.errand.0.lock().take();
            match errand {
                Some(errand) if result.is_pending() => errand(),
                _ => return result,
            }
        };
        meter.is_polling.store(true, Ordering::Relaxed);
        let result = if processors.is_stalling() { aside(poll) } else { poll() };
        meter.is_polling.store(false, Ordering::Relaxed);
        let time = watch.stop();
        processors.count(time, if meter.is_long() { meter.poll_ends(time) } else { time });
        // On a busy machine the ticks themselves are late, which is no fault of the module's.
        if time >= STALL && meter.is_overdue() {
            processors.stalled(time);
        }
        result
    }
}

impl<F> Drop for Metered<F> {
    fn drop(&mut self) {
        if self.meter.long.swap(false, Ordering::Relaxed) {
            let mut call = self.meter.call.lock();
            self.meter.rests(&mut call);
            *call = Call::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::processors::DISTRUST;
    use super::*;
    use std::task::Waker;

    fn meter(quota: Option<Duration>) -> Arc<CpuMeter> {
        Arc::new(CpuMeter::new(quota, Arc::default(), Arc::default()))
    }

    /// A call that has used so much and then waits for so long.
    fn waited(meter: &CpuMeter, used: Duration, since: Duration) -> Duration {
        meter.long.store(true, Ordering::Relaxed);
        *meter.call.lock() = Call { used, waits: Instant::now().checked_sub(since), ..Call::default() };
        meter.poll_begins();
        meter.call.lock().used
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
        meter.call.lock().used = quota * 2;
        assert_eq!(meter.tick().err(), Some(quota));
    }

    #[test]
    fn a_stall_is_forgiven_in_time_also_without_new_calls() {
        let meter = meter(None);
        meter.processors.stalled(Duration::from_micros(1));
        std::thread::sleep(Duration::from_micros(1) * DISTRUST);
        assert!(!meter.lacks_slice());
    }

    #[test]
    fn no_quota_is_never_exceeded() {
        let meter = meter(None);
        drop(meter.tick().unwrap());
        meter.call.lock().used = Duration::MAX / 2;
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
        let mut cx = Context::from_waker(Waker::noop());
        assert!(one_more.as_mut().poll(&mut cx).is_pending());
        drop(slices);
        assert!(one_more.await.is_some());
        drop(calls);
        assert!(processors.first().await.is_none());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_stalling_call_does_not_block_the_tasks_of_its_thread() {
        let meter = meter(None);
        meter.processors.stalled(Duration::from_secs(1));
        let own = meter.clone();
        let call = async move {
            assert!(own.lacks_slice());
            own.tick().unwrap().await;
            let (sender, neighbour) = std::sync::mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            neighbour.recv_timeout(Duration::from_secs(20))
        };
        assert_eq!(tokio::spawn(metered(&meter, Box::pin(call))).await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn brief_work_runs_on_the_thread_of_a_metered_call() {
        let meter = meter(None);
        let call = async {
            assert!(meter.may_run_briefly());
            meter.run_briefly(|| std::thread::current().id()).await
        };
        assert_eq!(metered(&meter, Box::pin(call)).await, Ok(std::thread::current().id()));
        assert!(!meter.may_run_briefly());
    }

    #[test]
    fn a_call_is_excused_only_so_much() {
        let meter = meter(None);
        meter.call.lock().used = 4 * EXCUSED;
        (0..2).for_each(|_| meter.excuse(2 * EXCUSED));
        assert_eq!(meter.call.lock().used, 2 * EXCUSED);
    }
}
