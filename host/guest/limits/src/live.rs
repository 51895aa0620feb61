//! The pool of live connections.

use crate::account::Account;
use crate::guarantee::Guarantee;
use crate::pool::Pool;
use std::sync::Arc;

/// The WebSockets and event streams that one server holds for its modules.
pub struct LivePool(Pool);

/// A permit for one live connection.
pub struct LivePermit {
    pool: Arc<LivePool>,
    account: Arc<Account>,
}

impl LivePool {
    /// Creates a pool of `total` permits, and sets the guarantees aside.
    pub fn new(total: u64, guarantees: &[Guarantee]) -> Arc<LivePool> {
        Arc::new(LivePool(Pool::new(total, guarantees)))
    }

    /// Acquires a permit within the module's share.
    pub fn try_acquire(self: &Arc<Self>, account: &Arc<Account>) -> Option<LivePermit> {
        let acquired = self.0.acquire(account, &account.shared.live_connections, 1);
        acquired.then(|| LivePermit { pool: self.clone(), account: account.clone() })
    }
}

impl Drop for LivePermit {
    fn drop(&mut self) {
        self.pool.0.release(&self.account, &self.account.shared.live_connections, 1);
    }
}
