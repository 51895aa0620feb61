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

    /// Counts one more, if the count so far `has_room`.
    pub(super) fn take(&self, now: Instant, has_room: impl FnOnce(f64) -> bool) -> bool {
        let (count, at) = &mut *self.count.lock().unwrap_or_else(PoisonError::into_inner);
        *count *= (-now.duration_since(std::mem::replace(at, now)).div_duration_f64(self.time)).exp();
        let taken = has_room(*count);
        *count += f64::from(taken);
        taken
    }

    /// Waits until it has room, and counts one more. Clients take turns.
    pub(super) async fn wait(&self, client: ClientId, has_room: impl Fn(f64) -> bool, waits: impl Fn()) {
        let _turn = self.turn.acquire(client).await;
        while !self.take(Instant::now(), &has_room) {
            waits();
            tokio::time::sleep(PAUSE).await;
        }
    }
}
