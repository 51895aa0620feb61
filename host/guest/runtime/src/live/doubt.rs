//! Whether the handler's decision to admit a connection may be outdated.

use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
use tokio::sync::Notify;

/// What has changed since the latest check of a connection began. The greater cause includes the lesser.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Only tables that the handler queried. The results of its queries may be the same.
    Tables = 1,
    /// Anything else that the handler's response depends on.
    Values = 2,
}

/// While it is raised, the connection neither sends nor accepts data.
#[derive(Default)]
pub(crate) struct Doubt {
    cause: AtomicU8,
    wake: Notify,
}

impl Doubt {
    pub(crate) fn raise(&self, cause: Cause) {
        if self.cause.fetch_max(cause as u8, SeqCst) == 0 {
            self.wake.notify_one();
        }
    }

    pub(crate) fn is_raised(&self) -> bool {
        self.cause.load(SeqCst) != 0
    }

    /// Waits until it is raised anew. Cancel-safe.
    pub(crate) async fn raised(&self) {
        self.wake.notified().await;
    }

    /// Lowers it, at the start of a check.
    pub(crate) fn take(&self) -> Option<Cause> {
        let cause = self.cause.swap(0, SeqCst);
        [Cause::Tables, Cause::Values].into_iter().find(|known| *known as u8 == cause)
    }
}
