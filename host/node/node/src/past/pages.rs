//! Keeps a past state between the pages of a listing, so that the log is read only once.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use numax_history::Past;

/// Listings that are kept at once. Each may hold a copy of a snapshot.
const MAX_KEPT: usize = 4;
/// How long a state waits for the next page. A later page builds it again.
const IDLE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Listings(Mutex<Vec<Kept>>);

struct Kept {
    prefix: Bytes,
    past: Past,
    since: Instant,
}

impl Listings {
    pub(super) fn take(&self, prefix: &[u8], at_ms: u64) -> Option<Past> {
        let mut kept = self.0.lock();
        let index = kept.iter().position(|kept| kept.prefix == prefix && kept.past.at_ms() == at_ms)?;
        Some(kept.remove(index).past)
    }

    /// Blocks, because it may remove the files of another state.
    pub(super) fn keep(&self, prefix: Bytes, past: Past) {
        let mut kept = self.0.lock();
        let oldest = (kept.len() >= MAX_KEPT).then(|| kept.remove(0));
        kept.push(Kept { prefix, past, since: Instant::now() });
        drop(kept);
        drop(oldest);
    }

    /// Drops the states that are kept now, unless they are used again in time.
    pub(super) fn expire_later(self: &Arc<Self>) {
        let listings = Arc::downgrade(self);
        numax_tasks::spawn(async move {
            tokio::time::sleep(IDLE).await;
            let Some(listings) = listings.upgrade() else { return };
            let _ = numax_tasks::spawn_blocking(move || {
                let idle =
                    Vec::from_iter(listings.0.lock().extract_if(.., |kept| kept.since.elapsed() >= IDLE));
                drop(idle);
            })
            .await;
        });
    }
}
