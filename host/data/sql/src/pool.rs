//! The read connections of one database.

use parking_lot::{Condvar, Mutex};

use crate::connection::Connection;

/// The queries that one database runs at once. With the heap limit of a query, this bounds a module's memory.
const MAX_QUERIES: usize = 8;

#[derive(Default)]
pub(crate) struct Pool {
    state: Mutex<State>,
    returned: Condvar,
}

#[derive(Default)]
struct State {
    /// The last one is used first, because its caches are warm.
    idle: Vec<Connection>,
    lent: usize,
}

/// The right to run one query. Its connection goes back to the pool when it is dropped.
pub(crate) struct Slot<'a> {
    pool: &'a Pool,
    /// `None` if the pool had no idle connection.
    pub connection: Option<Connection>,
}

impl Pool {
    /// Blocks until fewer than [`MAX_QUERIES`] are running. Returns `None` if it would have to wait and may not.
    pub(crate) fn take(&self, may_wait: bool) -> Option<Slot<'_>> {
        let mut state = self.state.lock();
        self.returned.wait_while(&mut state, |state| may_wait && state.lent >= MAX_QUERIES);
        if state.lent >= MAX_QUERIES {
            return None;
        }
        state.lent += 1;
        Some(Slot { pool: self, connection: state.idle.pop() })
    }

    /// Closes the idle connections, so that a removed file frees its space.
    pub(crate) fn close_idle(&self) {
        self.state.lock().idle.clear();
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut state = self.pool.state.lock();
        state.idle.extend(self.connection.take());
        state.lent -= 1;
        self.pool.returned.notify_one();
    }
}
