//! A count that forgets, for limits on what is remembered elsewhere for a while. They allow a burst, and then an even rate.

use crate::fair::{ClientId, FairQueue};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Between two tries of a call that waits.
const PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(super) struct Recent {
    /// For how long one counts, on average.
    time: Duration,
    count: Mutex<(f64, Instant)>,
    turn: FairQueue,
}

impl Recent {
    pub(super) fn new(time: Duration) -> Recent {
        Recent { time, count: Mutex::new((0.0, Instant::now())), turn: FairQueue::new(1) }
    }

    /// Counts one more, if the count is below the `limit` for it. A limit that falls leaves no debt: its rate holds at once.
    pub(super) fn take(&self, now: Instant, limit: impl FnOnce(f64) -> u32) -> bool {
        let (count, at) = &mut *self.count.lock().unwrap_or_else(PoisonError::into_inner);
        *count *= (-now.duration_since(std::mem::replace(at, now)).div_duration_f64(self.time)).exp();
        let limit = f64::from(limit(*count));
        let taken = *count < limit;
        *count = (*count + f64::from(taken)).min(limit + 1.0);
        taken
    }

    /// Waits until it has room, and counts one more. Clients take turns.
    pub(super) async fn wait(&self, client: ClientId, limit: impl Fn(f64) -> u32, waits: impl FnOnce()) {
        let _turn = self.turn.acquire(client).await;
        if self.take(Instant::now(), &limit) {
            return;
        }
        waits();
        while !self.take(Instant::now(), &limit) {
            tokio::time::sleep(PAUSE).await;
        }
    }
}
