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
//! as many new ones begin: otherwise each of a thousand would hold up a neighbour's request for a tick. Its clients take turns at that.
//!
//! One instruction can fill hundreds of megabytes, and nothing interrupts it. A module that has missed ticks like that is polled on
//! threads for which no other task waits. Its guests run only in slices, each client's on half of the processors, and its holders' on as
//! many.

use crate::fair::{ClientId, FairQueue, PerKey};
use numax_os::process::thread_time;
use std::cell::Cell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinError;

/// Processor time of one call from which on its module is heavy. Less than a tick: it is also how long a module can make
/// its neighbours wait with every call.
const HEAVY: Duration = Duration::from_millis(2);

/// How many times as long as a stall its module is not trusted again, however many short calls it makes.
const DISTRUST: u32 = 200;

/// Processor time of one poll that has missed a tick, from which on its module stalls.
const STALL: Duration = Duration::from_millis(50);

/// Calls for which a module stays heavy. Were it a time, one slow call a second would keep a fast and busy module heavy for ever.
const HEAVY_CALLS: usize = 200;

/// Polls of one module's connections in a round of their thread.
const BESIDE: usize = 16;

/// What a call holds while it has a processor.
type Slice = [Option<OwnedSemaphorePermit>; 2];

/// The processors, as the calls of one module share them.
#[derive(Debug)]
pub(crate) struct Processors {
    count: usize,
    /// Long calls that compute, or would.
    long: AtomicUsize,
    /// Time slices of long calls.
    slices: FairQueue,
    /// Time slices of new ones.
    first: FairQueue,
    /// Work on other threads. It does not yield, so it gets half of the processors.
    offloaded: FairQueue,
    /// Steps of handshakes, there too. Apart, so that none runs out of time behind a document.
    handshakes: FairQueue,
    /// See [`BESIDE`].
    beside: FairQueue,
    /// Nanoseconds of all calls.
    spent: AtomicU64,
    /// The most that one has had of its quota.
    longest: AtomicU64,
    /// New calls until the module is not heavy any more.
    heavy: AtomicUsize,
    /// Whether it counts as stalling, and until when.
    stalling: AtomicBool,
    distrusted: Mutex<Instant>,
    /// Its slices meanwhile.
    stalls: Arc<Semaphore>,
    /// No client has them all, or each short step of another's answer would wait for a stall.
    stalls_of: PerKey<ClientId>,
}

impl Default for Processors {
    fn default() -> Processors {
        let count = std::thread::available_parallelism().map_or(1, usize::from);
        Processors {
            count,
            long: AtomicUsize::new(0),
            slices: FairQueue::new(count),
            first: FairQueue::new(count),
            offloaded: FairQueue::new(count.div_ceil(2)),
            handshakes: FairQueue::new(count.div_ceil(2)),
            beside: FairQueue::new(BESIDE),
            spent: 0.into(),
            longest: 0.into(),
            heavy: 0.into(),
            stalling: false.into(),
            distrusted: Instant::now().into(),
            // A client's holders count as another one.
            stalls: Arc::new(Semaphore::new(2 * count.div_ceil(2) + 1)),
            stalls_of: PerKey::new(count.div_ceil(2)),
        }
    }
}

impl Processors {
    pub(crate) fn number(&self) -> usize {
        self.count
    }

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

    fn is_stalling(&self) -> bool {
        if !self.stalling.load(Ordering::Relaxed) {
            return false;
        }
        let until = self.distrusted();
        let goes_on = Instant::now() < *until;
        self.stalling.store(goes_on, Ordering::Relaxed);
        goes_on
    }

    async fn slice(&self, client: ClientId) -> Slice {
        if !self.is_stalling() {
            return [self.slices.acquire(client).await, None];
        }
        [self.stalls_of.acquire(client, 1).await, self.stalls.clone().acquire_owned().await.ok()]
    }

    fn stalled(&self, time: Duration) {
        let mut until = self.distrusted();
        *until = (Instant::now() + time * DISTRUST).max(*until);
        self.stalling.store(true, Ordering::Relaxed);
    }

    fn distrusted(&self) -> MutexGuard<'_, Instant> {
        self.distrusted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs what the host does for the module beside its calls, in polls that are short: they count as its time, and however many
    /// there are, its neighbours have their turn after a few.
    pub(crate) async fn beside<F: Future>(self: Arc<Self>, client: ClientId, work: F) -> F::Output {
        let mut work = pin!(work);
        loop {
            let turn = self.beside.acquire(client).await;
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
    pub(crate) async fn handshake<F>(self: Arc<Self>, client: ClientId, mut work: F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Unpin + Send + 'static,
    {
        let woken = Arc::new(Woken::default());
        loop {
            let waker = Waker::from(woken.clone());
            let poll = move || (Pin::new(&mut work).poll(&mut Context::from_waker(&waker)), work);
            let permit = self.handshakes.acquire(client).await;
            work = match self.offload(permit, poll).await.ok()?.0 {
                (Poll::Ready(done), _) => return Some(done),
                (Poll::Pending, work) => work,
            };
            woken.0.notified().await;
        }
    }

    /// Does work on another thread, and says how much processor time it took.
    async fn offload<T: Send + 'static>(
        self: &Arc<Self>,
        permit: Option<OwnedSemaphorePermit>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<(T, Duration), JoinError> {
        let processors = self.clone();
        let done = tokio::task::spawn_blocking(move || {
            // It goes on when its caller is dropped, so it keeps its permit and counts itself.
            let (_permit, began, done) = (permit, thread_time(), work());
            let time = thread_time().saturating_sub(began);
            processors.count(time, time);
            (done, time)
        });
        done.await
    }

    /// The slice of a new call, to be held while it is polled for the first time. It has to wait for it only if the module's
    /// long calls keep all processors busy.
    pub(crate) async fn first(&self, client: ClientId) -> Option<OwnedSemaphorePermit> {
        if !self.is_stalling() {
            // An error means that it is not heavy.
            let _ =
                self.heavy.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |calls| calls.checked_sub(1));
        }
        if self.long.load(Ordering::Relaxed) < self.count {
            return None;
        }
        let slice = self.first.acquire(client).await;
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

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Measures the calls of one instance.
#[derive(Debug)]
pub(crate) struct CpuMeter {
    quota: Option<Duration>,
    processors: Arc<Processors>,
    /// Whom the running call is for.
    client: AtomicUsize,
    /// Its turn is a [holder](crate::grant::Holder).
    is_holder: AtomicBool,
    /// The running call has outlasted a tick.
    long: AtomicBool,
    call: Mutex<Call>,
    /// The engine's ticks, and their number when the running poll began.
    ticks: Arc<AtomicU64>,
    polled: AtomicU64,
    /// Nanoseconds on the thread's CPU clock when it began.
    began: AtomicU64,
}

/// A long call.
#[derive(Debug, Default)]
struct Call {
    /// It is one of those that want a processor.
    computes: bool,
    used: Duration,
    /// Its slice on a processor.
    slice: Option<Slice>,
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
            client: ClientId::default().0.into(),
            is_holder: AtomicBool::new(false),
            long: AtomicBool::new(false),
            call: Mutex::default(),
            ticks,
            polled: 0.into(),
            began: 0.into(),
        }
    }

    /// The next calls are for this client.
    pub(crate) fn serve(&self, client: ClientId) {
        self.client.store(client.0, Ordering::Relaxed);
    }

    pub(crate) fn set_holder(&self, is_holder: bool) {
        self.is_holder.store(is_holder, Ordering::Relaxed);
    }

    /// In whose line the running call waits. A client's holders have one of their own, by a number that is no client's.
    pub(crate) fn client(&self) -> ClientId {
        let client = self.client.load(Ordering::Relaxed);
        ClientId(if self.is_holder.load(Ordering::Relaxed) { !client } else { client })
    }

    /// Waits until the module may have more work on another thread.
    pub(crate) async fn elsewhere(&self) -> Option<OwnedSemaphorePermit> {
        self.processors.offloaded.acquire(self.client()).await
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

    /// Whether the guest may go on only after a [tick](CpuMeter::tick). The host does not wait for that: what the call has been given
    /// there, such as room to commit, others need too.
    pub(crate) fn lacks_slice(&self) -> bool {
        self.processors.is_stalling() && self.call().slice.is_none()
    }

    /// Holds the running call to its quota from now on.
    ///
    /// # Errors
    /// The quota, if it is used up.
    pub(crate) fn check(&self) -> Result<(), Duration> {
        let (now, call) = (thread_time(), self.call());
        self.long.store(true, Ordering::Relaxed);
        let used = call.used + self.since_poll_began(now);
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
            let slice = me.processors.slice(me.client()).await;
            // Everybody else on this thread comes first, and so does what has arrived for them.
            tokio::task::yield_now().await;
            let mut call = me.call();
            (call.slice, call.queues) = (Some(slice), false);
        })
    }

    /// Does work for the running call that cannot be interrupted. It gets another thread, and the call pays for it.
    pub(crate) async fn offload<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        self.long.store(true, Ordering::Relaxed);
        self.call().queues = true;
        let (done, mut call) = (self.processors.offload(self.elsewhere().await, work).await, self.call());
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
    }

    fn since_poll_began(&self, now: Duration) -> Duration {
        now.saturating_sub(Duration::from_nanos(self.began.load(Ordering::Relaxed)))
    }

    /// Gives how much of its quota the call has now, after a poll of so long.
    fn poll_ends(&self, time: Duration) -> Duration {
        let mut call = self.call();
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
        let mut poll = || Pin::new(&mut *call).poll(cx);
        let result = if processors.is_stalling() { aside(poll) } else { poll() };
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
        assert!(processors.first(ClientId(1)).await.is_none());
        for meter in &meters {
            meter.tick().unwrap().await;
        }
        let mut slices = Vec::new();
        for _ in 0..processors.count {
            slices.push(processors.first(ClientId(1)).await.unwrap());
        }
        let mut one_more = std::pin::pin!(processors.first(ClientId(1)));
        let mut cx = Context::from_waker(Waker::noop());
        assert!(one_more.as_mut().poll(&mut cx).is_pending());
        drop(slices);
        assert!(one_more.await.is_some());
        drop(calls);
        assert!(processors.first(ClientId(1)).await.is_none());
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

    #[tokio::test]
    async fn work_beside_a_modules_calls_lets_others_go_after_a_few_polls() {
        let (processors, polls) = (Arc::new(Processors::default()), Arc::new(AtomicUsize::new(0)));
        let mut all = tokio::task::JoinSet::new();
        for _ in 0..1000 {
            let polls = polls.clone();
            all.spawn(processors.clone().beside(ClientId(1), async move {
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

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn another_client_is_served_while_all_calls_of_one_stall() {
        let processors = Arc::new(Processors::default());
        processors.stalled(Duration::from_secs(1));
        let call = |client, work: Box<dyn FnOnce() + Send>| {
            let meter = Arc::new(CpuMeter::new(None, processors.clone(), Arc::default()));
            meter.serve(ClientId(client));
            let own = meter.clone();
            let call = async move {
                assert!(own.lacks_slice());
                own.tick().unwrap().await;
                work();
            };
            tokio::spawn(metered(&meter, Box::pin(call)))
        };
        let (mut ends, mut stalls) = (Vec::new(), Vec::new());
        for _ in 0..10 * processors.count {
            let (end, ended) = std::sync::mpsc::channel();
            ends.push(end);
            stalls.push(call(1, Box::new(move || ended.recv_timeout(Duration::from_secs(20)).unwrap())));
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
        call(2, Box::new(move || ends.iter().for_each(|end| end.send(()).unwrap()))).await.unwrap();
        for stall in stalls {
            stall.await.unwrap();
        }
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
        assert_eq!(
            tokio::join!(Arc::<Processors>::default().handshake(ClientId(1), work), neighbour).0,
            Some(Ok(7))
        );
    }
}
