//! A token bucket for which callers wait.

use crate::bucket::Bucket;
use crate::semaphores::KeyedLock;
use std::time::Instant;
use tokio::sync::Mutex;

/// Tokens that one caller takes before the next, so that a small write does not wait for megabytes.
const PART: usize = 16 << 10;

/// Delays callers to the rate of a [`Bucket`].
#[derive(Debug)]
pub struct Rate {
    bucket: Bucket,
    /// Held by the caller that takes tokens.
    turn: Mutex<()>,
    /// Calls of similar size go one at a time. If they were interleaved, all of them would finish late.
    sizes: KeyedLock<u32>,
}

impl From<Bucket> for Rate {
    fn from(bucket: Bucket) -> Rate {
        Rate { bucket, turn: Mutex::default(), sizes: KeyedLock::default() }
    }
}

impl Rate {
    /// A rate with a burst of one second.
    pub fn new(per_second: u64, now: Instant) -> Rate {
        Bucket::new(per_second, now).into()
    }

    /// This rate, drawing on the tokens of the one that it replaces.
    pub fn after(self, before: &Rate) -> Rate {
        before.bucket.at_rate(self.bucket.per_second()).into()
    }

    /// Its tokens.
    pub fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// Waits until `units` may pass at `price` tokens each, or until the price is 0. Returns how many units were not paid for.
    pub async fn wait(&self, units: usize, price: impl Fn() -> usize) -> usize {
        let _only = self.sizes.lock(units.leading_zeros()).await;
        let mut owed = units;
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
        let rate = Rate::new(1 << 20, Instant::now());
        let asked = Cell::new(0);
        let price = || {
            asked.set(asked.get() + 1);
            1
        };
        tokio::select! {
            biased;
            _ = rate.wait(1_200_000, || 1) => assert_eq!(asked.get(), 0),
            _ = rate.wait(1_100_000, price) => panic!("the later one was first"),
        }
    }
}
