//! Places for work on other threads. It does not yield, so a module has few, and what is long queues apart from what is short.

use crate::fair::{ClientId, FairQueue};
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Processor time of one piece of work from which on its client's next ones queue apart; and how many times as long. More than a
/// password takes.
const LONG: Duration = Duration::from_millis(200);
const APART: u32 = 50;

/// Clients that are remembered for that.
const HOGS: usize = 256;

/// Bytes of a document's memory from which on work on it is large: below, the dearest merge is about as long as a password.
const LARGE_DOCUMENT: u64 = 2 << 20;

/// Bytes of the machine for each large piece of work at a time; the first so many give no place. One takes a hundred megabytes
/// and more while it lasts, which are in no module's share.
const MACHINE_FOR_LARGE: u64 = 256 << 20;

/// What is known of a piece of work before it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Size {
    Small,
    Large,
}

impl Size {
    /// Of work on a document that takes so many bytes of memory.
    pub(crate) fn of_document(bytes: u64) -> Size {
        if bytes < LARGE_DOCUMENT { Size::Small } else { Size::Large }
    }
}

/// What work holds while it runs.
pub(crate) type Place = [Option<OwnedSemaphorePermit>; 2];

/// The places of one module.
#[derive(Debug)]
pub(super) struct Offload {
    small: FairQueue,
    large: FairQueue,
    /// For all work of clients whose last has taken long.
    of_hogs: FairQueue,
    /// Those clients, and until when.
    hogs: Mutex<VecDeque<(ClientId, Instant)>>,
    /// Large work of all modules.
    machine: Arc<Semaphore>,
}

impl Offload {
    /// On this machine, which has so many processors.
    pub(super) fn new(processors: usize) -> Offload {
        static MACHINE: LazyLock<Arc<Semaphore>> = LazyLock::new(|| for_large(numax_os::memory::available()));
        let gib = usize::try_from(numax_os::memory::available() >> 30).unwrap_or(usize::MAX);
        Offload::with(gib.clamp(1, processors.div_ceil(2)), MACHINE.clone())
    }

    fn with(threads: usize, machine: Arc<Semaphore>) -> Offload {
        let [small, large, of_hogs] = [threads; 3].map(FairQueue::new);
        Offload { small, large, of_hogs, hogs: Mutex::default(), machine }
    }

    /// Waits until a client may have such work done.
    pub(super) async fn place(&self, client: ClientId, size: Size) -> Place {
        // Who has written a dear document will read it.
        let is_hog =
            self.hogs().iter().any(|(hog, until)| hog.itself() == client.itself() && Instant::now() < *until);
        let queue = match size {
            _ if is_hog => &self.of_hogs,
            Size::Small => &self.small,
            Size::Large => &self.large,
        };
        // The module's first, so that few of each stand before another module.
        let of_module = queue.acquire(client).await;
        match size {
            Size::Small => [of_module, None],
            Size::Large => [of_module, self.machine.clone().acquire_owned().await.ok()],
        }
    }

    /// A client's work has taken so much processor time.
    pub(super) fn worked(&self, client: ClientId, time: Duration) {
        if time >= LONG {
            let mut hogs = self.hogs();
            hogs.retain(|(hog, _)| *hog != client);
            hogs.push_front((client, Instant::now() + time * APART));
            hogs.truncate(HOGS);
        }
    }

    fn hogs(&self) -> MutexGuard<'_, VecDeque<(ClientId, Instant)>> {
        self.hogs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The places for large work on a machine with so much memory. Above 1 GiB one module cannot have them all.
fn for_large(memory: u64) -> Arc<Semaphore> {
    let places = usize::try_from(memory / MACHINE_FOR_LARGE).unwrap_or(usize::MAX).saturating_sub(1);
    Arc::new(Semaphore::new(places.clamp(1, Semaphore::MAX_PERMITS)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A place, if there is one at once.
    async fn now(module: &Offload, client: usize, size: Size) -> Option<Place> {
        tokio::select! {
            biased;
            place = module.place(ClientId(client), size) => Some(place),
            () = async {} => None,
        }
    }

    #[tokio::test]
    async fn clients_whose_work_takes_long_queue_apart() {
        let module = Offload::with(1, for_large(1 << 30));
        module.worked(ClientId(0), 10 * LONG);
        let _held = now(&module, 0, Size::Small).await.unwrap();
        assert!(now(&module, 0, Size::Small).await.is_none(), "they have all of their places");
        assert!(now(&module, !0, Size::Small).await.is_none(), "their holders count as they do");
        assert!(now(&module, 1, Size::Small).await.is_some() && now(&module, 1, Size::Large).await.is_some());
    }

    #[tokio::test]
    async fn a_small_machine_does_one_large_piece_of_work_at_a_time_and_small_ones_beside_it() {
        let machine = for_large(512 << 20);
        let [one, other] = [(); 2].map(|()| Offload::with(1, machine.clone()));
        let held = now(&one, 0, Size::Large).await.unwrap();
        assert!(now(&other, 1, Size::Large).await.is_none());
        assert!(now(&one, 1, Size::Small).await.is_some() && now(&other, 1, Size::Small).await.is_some());
        drop(held);
        assert!(now(&other, 1, Size::Large).await.is_some());
    }
}
