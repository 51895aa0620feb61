//! Rule 4: the requests of a full module wait in its queue, and the first of them evicts stalled requests of the same module.

use crate::account::Account;
use crate::pools::Pools;
use crate::queue::{EVICTION_GRACE, POLL_INTERVAL, QUEUE_TIMEOUT};
use std::pin::pin;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// How often a request polls that is not first. It is normally woken when the queue moves.
const SLOW_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The pause after a failed attempt that woke the queue itself, by releasing what it had acquired.
const BACKOFF: Duration = Duration::from_millis(2);

/// Calls `attempt` again while its result says that the module `is_full`, in FIFO order with the module's other requests.
/// Returns `None` after the queue timeout.
pub async fn admit<T, F: Future<Output = T>>(
    pools: &Pools,
    account: &Account,
    mut attempt: impl FnMut() -> F,
    is_full: impl Fn(&T) -> bool,
) -> Option<T> {
    if account.shared.queue.is_empty()
        && let result = attempt().await
        && !is_full(&result)
    {
        return Some(result);
    }
    // Boxed, because every request holds this future and few of them queue.
    Box::pin(wait_in_queue(pools, account, attempt, is_full)).await
}

async fn wait_in_queue<T, F: Future<Output = T>>(
    pools: &Pools,
    account: &Account,
    mut attempt: impl FnMut() -> F,
    is_full: impl Fn(&T) -> bool,
) -> Option<T> {
    let deadline = Instant::now() + QUEUE_TIMEOUT;
    // Declared first, so that it is dropped after the ticket.
    let _wake_next = WakeOnDrop(pools, account);
    let ticket = account.shared.queue.join(deadline);
    loop {
        let now = Instant::now();
        let may_try = ticket.is_among_first(pools.vacancies(account).max(1), now);
        if may_try
            && let result = attempt().await
            && !is_full(&result)
        {
            return Some(result);
        }
        let left = deadline.checked_duration_since(Instant::now())?;
        let mut woken = pin!(ticket.woken.notified());
        let was_woken = woken.as_mut().enable();
        // A guest that waits for memory would get what is freed, and evicts for itself.
        let may_evict = may_try && account.growing() == 0 && ticket.is_among_first(1, now);
        // A timeout below only means that it is time to poll.
        if may_evict && pools.evict_request(account) {
            woken.set(ticket.woken.notified());
            let _ = timeout(EVICTION_GRACE, woken).await;
        } else if may_try && was_woken {
            sleep(BACKOFF).await;
        } else {
            let _ = timeout(left.min(if may_try { POLL_INTERVAL } else { SLOW_POLL_INTERVAL }), woken).await;
        }
    }
}

struct WakeOnDrop<'a>(&'a Pools, &'a Account);

impl Drop for WakeOnDrop<'_> {
    fn drop(&mut self) {
        self.0.wake_queue(self.1);
    }
}
