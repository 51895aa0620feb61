//! What the system holds for connections. Left to itself it takes megabytes for each client that was fast for a moment, and a container is
//! killed for those. But no more than a buffer travels in a round trip: so some connections are left to it, and the others are bounded.

use socket2::SockRef;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes that any connection may have in each direction. The system begins with about as many.
pub(super) const LEAST_BUFFER: usize = 128 << 10;

/// Bytes that pass before a buffer grows beyond that. Most connections end before.
const FIRST: usize = 64 << 10;

#[derive(Clone, Copy)]
pub(super) enum Direction {
    In,
    Out,
}

/// The memory for a server's buffers.
pub(super) struct Buffers {
    /// KiB for those that grow.
    spare: Arc<Semaphore>,
    /// KiB to which the system lets them grow, by direction.
    largest: [u32; 2],
    /// Bytes of the others.
    bound: usize,
}

impl Buffers {
    pub(super) fn new(spare: usize, bound: usize) -> Arc<Buffers> {
        let largest = numax_os::tcp::largest_buffers().map(|bytes| bytes >> 10);
        let bound = bound.clamp(LEAST_BUFFER, 1 << 30);
        Arc::new(Buffers { spare: Arc::new(Semaphore::new(spare >> 10)), largest, bound })
    }
}

/// The two buffers of one connection.
#[derive(Default)]
pub(super) struct Growth {
    of: Option<Arc<Buffers>>,
    passed: [AtomicUsize; 2],
    /// Once that is decided: its part of the spare memory, or none if it is bounded.
    permits: [OnceLock<Option<OwnedSemaphorePermit>>; 2],
}

impl Growth {
    pub(super) fn of(buffers: &Arc<Buffers>) -> Growth {
        Growth { of: Some(buffers.clone()), ..Growth::default() }
    }

    /// So many bytes more have passed.
    pub(super) fn count(&self, socket: &TcpStream, direction: Direction, bytes: usize) {
        let at = direction as usize;
        let passed = self.passed[at].fetch_add(bytes, Relaxed).saturating_add(bytes);
        let Some(all) = self.of.as_ref().filter(|_| passed > FIRST) else { return };
        self.permits[at].get_or_init(|| {
            let permit = all.spare.clone().try_acquire_many_owned(all.largest[at]).ok();
            // Linux takes twice what it is told. Other systems refuse what is beyond their own limit, which then holds.
            let _ = match (&permit, direction) {
                (Some(_), _) => Ok(()),
                (None, Direction::In) => SockRef::from(socket).set_recv_buffer_size(all.bound / 2),
                (None, Direction::Out) => SockRef::from(socket).set_send_buffer_size(all.bound / 2),
            };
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
        for direction in [Direction::In, Direction::Out] {
            let all = Buffers::new(numax_os::tcp::largest_buffers()[direction as usize] as usize, bound);
            let is_bounded = async |growth: &Growth, bytes| {
                let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
                growth.count(&socket, direction, bytes);
                let socket = SockRef::from(&socket);
                let sizes = [socket.recv_buffer_size(), socket.send_buffer_size()].map(Result::unwrap);
                [bound, bound / 2].contains(&sizes[direction as usize])
            };
            let first = Growth::of(&all);
            assert!(!is_bounded(&first, FIRST + 1).await && !is_bounded(&Growth::of(&all), FIRST).await);
            assert!(is_bounded(&Growth::of(&all), FIRST + 1).await);
            drop(first);
            assert!(!is_bounded(&Growth::of(&all), FIRST + 1).await);
        }
    }
}
