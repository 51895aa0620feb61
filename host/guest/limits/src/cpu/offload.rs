//! Permits for blocking work. It cannot yield, so a module has few permits, and large work queues apart from small work.

use crate::semaphores::Permits;
use std::sync::LazyLock;
use tokio::sync::OwnedSemaphorePermit;

/// Bytes of a document's memory from which on work on it is large: below, the dearest merge is about as long as a password.
const LARGE_DOCUMENT: u64 = 2 << 20;

/// Bytes of the machine for each large piece of work at a time; the first so many give no permit. One takes a hundred megabytes
/// and more while it lasts, which are in no module's share.
const MACHINE_FOR_LARGE: u64 = 256 << 20;

/// What is known of a piece of work before it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Size {
    /// It takes about as long as hashing a password, or less.
    Small,
    /// It can take a second and 100 MB.
    Large,
}

impl Size {
    /// Of work on a document that takes so many bytes of memory.
    pub fn of_document(bytes: u64) -> Size {
        if bytes < LARGE_DOCUMENT { Size::Small } else { Size::Large }
    }
}

/// What blocking work holds while it runs.
pub type BlockingPermit = [Option<OwnedSemaphorePermit>; 2];

/// The permits of one module.
#[derive(Debug)]
pub(super) struct Offload {
    small: Permits,
    large: Permits,
    /// For large work of all modules.
    machine: Permits,
}

impl Offload {
    pub(super) fn new(processors: usize) -> Offload {
        static MACHINE: LazyLock<Permits> = LazyLock::new(|| for_large(numax_os::memory::available()));
        let gib = usize::try_from(numax_os::memory::available() >> 30).unwrap_or(usize::MAX);
        Offload::with(gib.clamp(1, processors.div_ceil(2)), MACHINE.clone())
    }

    fn with(threads: usize, machine: Permits) -> Offload {
        Offload { small: Permits::new(threads), large: Permits::new(threads), machine }
    }

    pub(super) async fn acquire(&self, size: Size) -> BlockingPermit {
        match size {
            Size::Small => [self.small.acquire().await, None],
            // The module's permit comes first, so that one module cannot fill the machine's queue.
            Size::Large => [self.large.acquire().await, self.machine.acquire().await],
        }
    }
}

/// The permits for large work on a machine with `memory` bytes. Above 1 GiB one module cannot have them all.
fn for_large(memory: u64) -> Permits {
    Permits::new(usize::try_from(memory / MACHINE_FOR_LARGE).unwrap_or(usize::MAX).saturating_sub(1).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A permit, if there is one at once.
    async fn now(module: &Offload, size: Size) -> Option<BlockingPermit> {
        tokio::select! {
            biased;
            permit = module.acquire(size) => Some(permit),
            () = async {} => None,
        }
    }

    #[tokio::test]
    async fn a_small_machine_does_one_large_piece_of_work_at_a_time_and_small_ones_beside_it() {
        let machine = for_large(512 << 20);
        let [one, other] = [(); 2].map(|()| Offload::with(1, machine.clone()));
        let held = now(&one, Size::Large).await.unwrap();
        assert!(now(&other, Size::Large).await.is_none());
        assert!(now(&one, Size::Small).await.is_some() && now(&other, Size::Small).await.is_some());
        drop(held);
        assert!(now(&other, Size::Large).await.is_some());
    }
}
