//! The processors, as the calls of one module and its clients share them.

use super::nanos;
use super::offload::{Offload, Place, Size};
use super::stopwatch::Stopwatch;
use crate::fair::{ClientId, FairQueue, PerKey};
use numax_os::process::thread_time;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinError;

/// Processor time of one call from which on its module is heavy. Less than a tick: it is also how long a module can make
/// its neighbours wait with every call.
const HEAVY: Duration = Duration::from_millis(2);

/// How many times as long as a stall its module is not trusted again, however many short calls it makes.
pub(super) const DISTRUST: u32 = 200;

/// Clients that are remembered for a stall, so that a few of them do not hold up each short step of all others.
const STALLERS: usize = 256;

/// Calls for which a module stays heavy. Were it a time, one slow call a second would keep a fast and busy module heavy for ever.
const HEAVY_CALLS: usize = 200;

/// The same in loads of rows.
const DEAR_LOADS: usize = 32;

/// Each sign that a module is heavy adds one part in so many to its score, and each call that ends takes as much of the score away.
const SCORE_PARTS: usize = 8;
const FULL_SCORE: usize = 64;

/// Polls of one module's connections in a round of their thread.
const BESIDE: usize = 16;

/// What a call holds while it has a processor.
pub(super) type Slice = [Option<OwnedSemaphorePermit>; 2];

/// The processors, as the calls of one module share them.
#[derive(Debug)]
pub(crate) struct Processors {
    count: usize,
    /// Long calls that compute, or would.
    pub(super) long: AtomicUsize,
    /// Time slices of long calls.
    slices: FairQueue,
    /// Time slices of new ones.
    first: FairQueue,
    /// Work on other threads.
    offload: Offload,
    /// Steps of handshakes, there too. Apart, so that none runs out of time behind a document.
    handshakes: FairQueue,
    /// Loads of rows while [they compute](Processors::load), and for how many more that is expected.
    loads: FairQueue,
    dear_loads: AtomicUsize,
    /// See [`BESIDE`].
    beside: FairQueue,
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
    /// The last clients whose calls have stalled.
    stallers: Mutex<VecDeque<ClientId>>,
    /// Its slices meanwhile: for all other clients, and for those.
    stalls: [Arc<Semaphore>; 2],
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
            offload: Offload::new(count),
            handshakes: FairQueue::new(count.div_ceil(2)),
            loads: FairQueue::new(count.div_ceil(2)),
            dear_loads: 0.into(),
            beside: FairQueue::new(BESIDE),
            spent: 0.into(),
            longest: 0.into(),
            heavy: 0.into(),
            score: 0.into(),
            stalling: false.into(),
            distrusted: Instant::now().into(),
            stallers: Mutex::default(),
            // A client's holders count as another one.
            stalls: [(); 2].map(|()| Arc::new(Semaphore::new(2 * count.div_ceil(2) + 1))),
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
    pub(super) fn count(&self, time: Duration, used: Duration) {
        self.spent.fetch_add(nanos(time), Ordering::Relaxed);
        crate::grant::raise(&self.longest, nanos(used));
        if used.max(time) >= HEAVY {
            self.make_heavy();
        }
    }

    /// Does work in this module's time, and in the quota of no call that may be running.
    pub(crate) fn pay_for<T>(&self, work: impl FnOnce() -> T) -> T {
        let (done, time) = super::stopwatch::unmetered(work);
        self.spent.fetch_add(nanos(time), Ordering::Relaxed);
        done
    }

    /// Loads rows on another thread, in the module's time. That is in no call's quota: whether rows are in memory depends on its neighbours.
    /// Most loads wait for the disk, and many can at once. After one that has computed long, the next ones get half of the processors.
    pub(crate) async fn load<T: Send + 'static>(
        self: &Arc<Self>,
        client: ClientId,
        load: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let is_dear =
            self.dear_loads.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        let place = if is_dear.is_ok() { self.loads.acquire(client).await } else { None };
        let processors = self.clone();
        let loading = tokio::task::spawn_blocking(move || {
            let (_place, (loaded, time)) = (place, super::stopwatch::unmetered(load));
            processors.spent.fetch_add(nanos(time), Ordering::Relaxed);
            if time >= HEAVY {
                processors.dear_loads.store(DEAR_LOADS, Ordering::Relaxed);
            }
            loaded
        });
        loading.await
    }

    /// Whether the module's calls are better kept away from those of others.
    pub(crate) fn is_heavy(&self) -> bool {
        self.heavy.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn make_heavy(&self) {
        self.heavy.store(HEAVY_CALLS, Ordering::Relaxed);
        self.rescore(|score| FULL_SCORE.min(score + FULL_SCORE / SCORE_PARTS));
    }

    /// Whether most of its last calls were heavy, or one is very long; not if it only collects its garbage now and then.
    pub(crate) fn is_computing(&self) -> bool {
        self.score.load(Ordering::Relaxed) > FULL_SCORE * 2 / 3
    }

    /// Not when it begins, or many that begin together would look like short ones.
    pub(crate) fn call_has_ended(&self) {
        self.rescore(|score| score - score.div_ceil(SCORE_PARTS));
    }

    fn rescore(&self, next: impl Fn(usize) -> usize) {
        // That of a light module is 0, and is not written.
        let _ = self.score.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |score| {
            Some(next(score)).filter(|next| *next != score)
        });
    }

    pub(crate) fn is_stalling(&self) -> bool {
        if !self.stalling.load(Ordering::Relaxed) {
            return false;
        }
        let until = self.distrusted();
        let goes_on = Instant::now() < *until;
        self.stalling.store(goes_on, Ordering::Relaxed);
        goes_on
    }

    pub(super) async fn slice(&self, client: ClientId) -> Slice {
        if !self.is_stalling() {
            return [self.slices.acquire(client).await, None];
        }
        let of_client = self.stalls_of.acquire(client, 1).await;
        let [for_others, for_stallers] = &self.stalls;
        let stalls = if self.stallers().contains(&client) { for_stallers } else { for_others };
        [of_client, stalls.clone().acquire_owned().await.ok()]
    }

    pub(super) fn stalled(&self, client: ClientId, time: Duration) {
        let mut stallers = self.stallers();
        stallers.retain(|other| *other != client);
        stallers.push_front(client);
        stallers.truncate(STALLERS);
        let mut until = self.distrusted();
        *until = (Instant::now() + time * DISTRUST).max(*until);
        self.stalling.store(true, Ordering::Relaxed);
    }

    fn stallers(&self) -> MutexGuard<'_, VecDeque<ClientId>> {
        self.stallers.lock().unwrap_or_else(PoisonError::into_inner)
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
            work = match self.offload(client, permit, poll).await.ok()?.0 {
                (Poll::Ready(done), _) => return Some(done),
                (Poll::Pending, work) => work,
            };
            woken.0.notified().await;
        }
    }

    /// Waits until a client may have work on another thread.
    pub(super) async fn elsewhere(&self, client: ClientId, size: Size) -> Place {
        self.offload.place(client, size).await
    }

    /// Does work on another thread, and says how much processor time it took.
    pub(super) async fn offload<T: Send + 'static>(
        self: &Arc<Self>,
        client: ClientId,
        permit: impl Send + 'static,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<(T, Duration), JoinError> {
        let processors = self.clone();
        let done = tokio::task::spawn_blocking(move || {
            // It goes on when its caller is dropped, so it keeps its permit and counts itself.
            let (_permit, began, done) = (permit, thread_time(), work());
            let time = thread_time().saturating_sub(began);
            processors.count(time, Duration::ZERO);
            processors.offload.worked(client, time);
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

    #[tokio::test]
    async fn after_a_load_that_computes_the_next_ones_have_half_of_the_processors() {
        let (processors, client) = (Arc::new(Processors::default()), ClientId(1));
        let half = u32::try_from(processors.number().div_ceil(2)).unwrap();
        let taken = processors.loads.acquire_many(client, half).await;
        let compute = || {
            let until = thread_time() + HEAVY;
            while thread_time() < until {}
        };
        processors.load(client, compute).await.unwrap();
        let mut next = pin!(processors.load(client, || ()));
        assert!(tokio::time::timeout(Duration::from_millis(50), &mut next).await.is_err());
        drop(taken);
        next.await.unwrap();
    }
}
