//! Bytes a second for which calls of a module wait, and at which its clients take turns.

use super::bucket::Bucket;
use crate::fair::{ClientId, PerKey};
use std::time::Instant;
use tokio::sync::Mutex;

/// Bytes that one client gets before the next, so that nobody waits for another's megabytes.
const PART: usize = 16 << 10;

#[derive(Debug)]
pub(crate) struct Rate {
    bucket: Bucket,
    /// Held by whoever takes from it.
    turn: Mutex<()>,
    /// One call of a client at a time waits for that.
    lines: PerKey<ClientId>,
    /// And one of about each size. Many that took turns at parts would all be through at the same moment, and late.
    sizes: PerKey<u32>,
}

impl Rate {
    pub(crate) fn new(per_second: u64, now: Instant) -> Rate {
        Rate {
            bucket: Bucket::new(per_second, now),
            turn: Mutex::default(),
            lines: PerKey::new(1),
            sizes: PerKey::new(1),
        }
    }

    /// The same with what another has left, and takes from now on.
    pub(super) fn after(self, before: &Rate) -> Rate {
        Rate { bucket: before.bucket.at_rate(self.bucket.per_second()), ..self }
    }

    pub(crate) fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// Waits until so many bytes may pass, each counting `price` times, or until that is 0. Returns how many have not been
    /// waited for.
    pub(crate) async fn wait(&self, client: ClientId, bytes: usize, price: impl Fn() -> usize) -> usize {
        let _first = self.lines.acquire(client, 1).await;
        let _only = self.sizes.acquire(bytes.leading_zeros(), 1).await;
        let mut owed = bytes;
        while owed > 0 {
            let _turn = self.turn.lock().await;
            owed -= loop {
                let price @ 1.. = price() else { return owed };
                let part = owed.min(PART.div_ceil(price));
                let Err(wait) = self.bucket.take((part * price) as u64, Instant::now()) else { break part };
                tokio::time::sleep(wait).await;
            };
        }
        0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test]
    async fn calls_of_one_size_pay_one_after_the_other() {
        let (rate, asked) = (Rate::new(1 << 20, Instant::now()), Cell::new(0));
        let price = || {
            asked.set(asked.get() + 1);
            1
        };
        tokio::select! {
            biased;
            _ = rate.wait(ClientId(1), 1_200_000, || 1) => assert_eq!(asked.get(), 0),
            _ = rate.wait(ClientId(2), 1_100_000, price) => panic!("the later one was first"),
        }
    }
}
