//! Gives out request permits, and selects the request to cancel when a module is full.

use crate::error::RunError;
use crate::grant::{ModuleGrant, Quota};
use crate::runtime::Runtime;
use numax_http::{Activity, Connections, Exchange, STALL_TIME};
use numax_limits::{EvictRequest, RequestPermit, RequestPool};
use numax_traces::Span;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// A request tries for 250 ms to get a permit. That lets an evicted request end, and slows clients that retry at once.
/// A longer wait would tie up the connections that other modules need.
const ATTEMPTS: u32 = 10;
const RETRY_INTERVAL: Duration = Duration::from_millis(25);

/// A guest that still runs after its response has ended.
struct BackgroundGuest {
    module: usize,
    cancel: oneshot::Sender<()>,
}

/// The admission control of one server.
pub(super) struct Admission {
    permits: Arc<RequestPool>,
    connections: Arc<Connections>,
    /// Oldest first.
    background: Mutex<Vec<BackgroundGuest>>,
}

impl Admission {
    pub(super) fn new(runtime: &Runtime, connections: Arc<Connections>) -> Arc<Admission> {
        let permits = RequestPool::new(connections.limit() as u64, &runtime.engine().config().guarantees);
        let admission = Arc::new(Admission { permits, connections, background: Mutex::default() });
        runtime.pools().set_evictor(Arc::<Admission>::downgrade(&admission));
        admission
    }

    /// Gives a request one of its module's permits, which it holds until its response is sent.
    pub(super) async fn admit(&self, grant: &Arc<ModuleGrant>, exchange: &Exchange) -> Result<(), RunError> {
        let mut queue = Span::default();
        for attempt in 0..ATTEMPTS {
            if let Some(permit) = self.permits.try_acquire(grant.account()) {
                exchange.admit(grant.identity(), permit);
                return Ok(());
            }
            if attempt == 0 {
                queue = Span::queue("connection");
                self.connections.evict(grant.identity(), |_| true);
            }
            sleep(RETRY_INTERVAL).await;
        }
        queue.fail("failed");
        // A client that keeps retrying is never idle, and would hold a connection beyond the module's share.
        exchange.disable_keep_alive();
        grant.exceeded(Quota::Connections);
        Err(RunError::Busy(format!("{} connections", self.connections.limit())))
    }

    /// A permit for a request that arrives over a live connection.
    pub(super) fn try_permit(&self, grant: &ModuleGrant) -> Option<RequestPermit> {
        self.permits.try_acquire(grant.account())
    }

    /// Returns when a guest whose response has just ended is evicted. Otherwise clients that are gone could fill a module.
    pub(super) async fn evicted_after_response(&self, grant: &ModuleGrant) {
        sleep(STALL_TIME).await;
        let (cancel, cancelled) = oneshot::channel();
        self.background.lock().retain(|guest| !guest.cancel.is_closed());
        self.background.lock().push(BackgroundGuest { module: grant.identity(), cancel });
        let _ = cancelled.await;
    }
}

impl EvictRequest for Admission {
    fn evict_request(&self, module: usize) -> bool {
        self.connections.evict(module, |activity| activity != Activity::Transfer)
            || self
                .background
                .lock()
                .extract_if(.., |guest| guest.module == module)
                .any(|guest| guest.cancel.send(()).is_ok())
    }
}
