//! What the system holds of answers. Left to itself it takes megabytes for each client that was fast for a moment, and a container is killed
//! for those. But no more than a buffer travels in a round trip: so some connections are left to it, and the others are bounded.
//!
//! Input is always bounded, by the listener: a client can make that buffer grow before anything is read.

use socket2::SockRef;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes that any connection may have in each direction. The system begins with about as many.
pub(crate) const LEAST_BUFFER: usize = 128 << 10;

/// Bytes that are written before a buffer may grow beyond that. Most connections end before.
const FIRST: usize = 64 << 10;

/// The memory for a server's buffers.
pub(crate) struct Buffers {
    /// KiB for those that grow.
    spare: Arc<Semaphore>,
    /// KiB to which the system lets one grow.
    largest: u32,
    /// Bytes of the others.
    pub(crate) bound: usize,
}

impl Buffers {
    pub(crate) fn new(spare: usize, bound: usize) -> Arc<Buffers> {
        let largest = numax_os::tcp::largest_send_buffer() >> 10;
        let bound = bound.clamp(LEAST_BUFFER, 1 << 30);
        Arc::new(Buffers { spare: Arc::new(Semaphore::new(spare >> 10)), largest, bound })
    }
}

/// The buffer of one connection.
pub(crate) struct Growth {
    of: Arc<Buffers>,
    written: AtomicUsize,
    /// Once that is decided: its part of the spare memory, or none if it is bounded.
    permit: OnceLock<Option<OwnedSemaphorePermit>>,
}

impl Growth {
    pub(crate) fn of(buffers: &Arc<Buffers>) -> Growth {
        Growth { of: buffers.clone(), written: AtomicUsize::new(0), permit: OnceLock::new() }
    }

    /// So many bytes more have been written.
    pub(crate) fn count(&self, socket: &TcpStream, bytes: usize) {
        let written = self.written.fetch_add(bytes, Relaxed).saturating_add(bytes);
        if written <= FIRST {
            return;
        }
        let all = &self.of;
        self.permit.get_or_init(|| {
            let permit = all.spare.clone().try_acquire_many_owned(all.largest).ok();
            if permit.is_none() {
                // Linux takes twice what it is told. Other systems refuse what is beyond their own limit, which then holds.
                let _ = SockRef::from(socket).set_send_buffer_size(all.bound / 2);
            }
            permit
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn buffers_grow_while_there_is_memory_and_are_bounded_then() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        // A size that the system does not choose.
        let bound = LEAST_BUFFER + 2000;
        let all = Buffers::new(numax_os::tcp::largest_send_buffer() as usize, bound);
        let is_bounded = async |growth: &Growth, bytes| {
            let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            growth.count(&socket, bytes);
            [bound, bound / 2].contains(&SockRef::from(&socket).send_buffer_size().unwrap())
        };
        let first = Growth::of(&all);
        assert!(!is_bounded(&first, FIRST + 1).await && !is_bounded(&Growth::of(&all), FIRST).await);
        assert!(is_bounded(&Growth::of(&all), FIRST + 1).await);
        drop(first);
        assert!(!is_bounded(&Growth::of(&all), FIRST + 1).await);
    }
}
