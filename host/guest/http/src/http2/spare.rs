//! Room that connections of HTTP/2 borrow for heads, which make h2 keep far more than a connection has by itself.

use http::HeaderMap;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes that are borrowed at once.
pub(super) const STEP: usize = 128 << 10;

/// Steps that a connection does not keep: they are for heads that are arriving.
pub(super) const RESERVE: usize = 2;

/// Bytes of a head that is sent without borrowing: more than proxies pass on.
const FREE: usize = 32 << 10;

/// What one connection may borrow, a permit for each step.
#[derive(Clone)]
pub(super) struct Spare {
    pub(super) all: Arc<Semaphore>,
    /// Steps of it that are for heads that are arriving.
    pub(super) reserve: usize,
    /// The part of it that this connection may have.
    pub(super) connection: Arc<Semaphore>,
}

/// One step; given back when it is dropped.
pub(super) type Borrowed = [OwnedSemaphorePermit; 2];

impl Spare {
    /// A step that may be kept as long as the connection.
    pub(super) fn borrow(&self) -> Option<Borrowed> {
        let has_more =
            self.connection.available_permits() > RESERVE && self.all.available_permits() > self.reserve;
        if has_more { self.borrow_briefly() } else { None }
    }

    pub(super) fn borrow_briefly(&self) -> Option<Borrowed> {
        Some([self.connection.clone().try_acquire_owned().ok()?, self.all.clone().try_acquire_owned().ok()?])
    }
}

/// Pays for the largest head that a connection has sent: h2 keeps two buffers of that size for as long as it lasts.
pub(super) struct SentHeads {
    spare: Spare,
    borrowed: Mutex<Vec<Borrowed>>,
}

impl SentHeads {
    pub(super) fn new(spare: Spare) -> SentHeads {
        SentHeads { spare, borrowed: Mutex::default() }
    }

    /// False if the connection cannot get the room to send these.
    pub(super) fn make_room(&self, headers: &HeaderMap) -> bool {
        let texts = || headers.iter().flat_map(|(name, value)| [name.as_ref(), value.as_bytes()]);
        if texts().map(<[u8]>::len).sum::<usize>() <= FREE / RARE {
            return true;
        }
        let bytes = texts().flatten().copied().map(encoded).sum::<usize>();
        let steps = if bytes > FREE { (2 * bytes).div_ceil(STEP) } else { 0 };
        let mut borrowed = self.borrowed.lock();
        let more: Option<Vec<_>> = (borrowed.len()..steps).map(|_| self.spare.borrow()).collect();
        more.map(|more| borrowed.extend(more)).is_some()
    }
}

/// Bytes that a rare one takes at most: h2 uses the Huffman code of HPACK also where that is longer (RFC 7541, appendix B).
const RARE: usize = 4;

fn encoded(byte: u8) -> usize {
    if byte.is_ascii_alphanumeric() || b" %&*,-./:;=_".contains(&byte) { 1 } else { RARE }
}

#[cfg(test)]
impl Spare {
    /// So many steps, all of which the connection may keep.
    pub(super) fn of(steps: usize) -> Spare {
        Spare {
            all: Arc::new(Semaphore::new(steps)),
            reserve: 0,
            connection: Arc::new(Semaphore::new(steps + RESERVE)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;
    use http::header::LOCATION;

    #[test]
    fn a_connection_pays_once_for_its_largest_head() {
        let spare = Spare::of(3);
        let heads = SentHeads::new(spare.clone());
        let send = |byte, length| {
            let value = HeaderValue::from_bytes(&vec![byte; length]).unwrap();
            (heads.make_room(&HeaderMap::from_iter([(LOCATION, value)])), spare.all.available_permits())
        };
        let sent = [
            send(b'a', 32_000),
            send(b'a', 60_000),
            send(0xdc, 60_000),
            send(0xdc, 30_000),
            send(b'a', 60_000),
        ];
        assert_eq!(sent, [(true, 3), (true, 2), (false, 2), (true, 1), (true, 1)]);
        drop(heads);
        assert_eq!(spare.all.available_permits(), 3);
    }

    #[test]
    fn what_connections_keep_leaves_room_for_heads_that_arrive() {
        let of_connection = Spare { all: Spare::of(100).all, ..Spare::of(3) };
        for spare in [of_connection, Spare { reserve: 2, ..Spare::of(5) }] {
            let kept = Vec::from_iter(std::iter::from_fn(|| spare.borrow()));
            assert!(kept.len() == 3 && spare.borrow_briefly().is_some());
        }
    }
}
