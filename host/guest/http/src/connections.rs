//! The connection limit, and the choice of what to close when the server or a group of requests is full.
//!
//! A choice scans all connections. That happens only at a limit, and spares ordinary requests the lock of an LRU list.

use crate::connection::{Activity, Connection, now};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How often a full server looks for connections that have become idle.
const SCAN_INTERVAL: Duration = Duration::from_millis(20);

/// A full server closes one in this many connections at once, because each close waits for a round of its worker.
const CLOSE_ONE_IN: usize = 128;

/// A permit for one connection or stream.
pub(crate) type Slot = OwnedSemaphorePermit;

/// The open connections and HTTP/2 streams of a server.
pub struct Connections {
    limit: usize,
    slots: Arc<Semaphore>,
    /// Tasks that wait for a slot queue here, so that only the first one scans.
    queue: tokio::sync::Mutex<()>,
    /// By memory address.
    open: Mutex<HashMap<usize, Arc<Connection>>>,
}

impl Connections {
    pub(crate) fn new(limit: usize) -> Arc<Connections> {
        let slots = Arc::new(Semaphore::new(limit));
        Arc::new(Connections { limit, slots, queue: tokio::sync::Mutex::default(), open: Mutex::default() })
    }

    /// The effective connection limit.
    pub fn limit(&self) -> usize {
        self.limit
    }

    pub(crate) fn try_acquire(&self) -> Option<Slot> {
        self.slots.clone().try_acquire_owned().ok()
    }

    /// Waits for a slot, and closes idle connections while there is none.
    pub(crate) async fn acquire(&self) -> Slot {
        let _first = self.queue.lock().await;
        loop {
            if let Some(slot) = self.try_acquire() {
                return slot;
            }
            self.close_idle();
            let freed = self.slots.clone().acquire_owned();
            if let Ok(Ok(slot)) = tokio::time::timeout(SCAN_INTERVAL, freed).await {
                return slot;
            }
        }
    }

    pub(crate) fn register(self: &Arc<Self>, connection: Connection) -> Registration {
        let connection = Arc::new(connection);
        self.open.lock().insert(Arc::as_ptr(&connection).addr(), connection.clone());
        Registration { all: self.clone(), connection }
    }

    /// Closes the connections that have been idle longest.
    pub(crate) fn close_idle(&self) {
        let open = self.open.lock();
        let now = now();
        let mut wanted = self.limit.div_ceil(CLOSE_ONE_IN);
        let mut idle = Vec::new();
        for connection in open.values() {
            if connection.is_closing() {
                wanted = wanted.saturating_sub(1);
            } else if let Some(time) = connection.closable_at().filter(|time| *time <= now) {
                idle.push((time, connection));
            }
        }
        if wanted < idle.len() {
            idle.select_nth_unstable_by_key(wanted, |(time, _)| *time);
        }
        idle.iter().take(wanted).for_each(|(_, connection)| connection.request_close());
    }

    /// Cancels one request of a group whose activity passes the filter: the one stalled longest on its client, or else
    /// the oldest event stream. Returns false if there is neither.
    pub fn evict(&self, group: usize, filter: fn(Activity) -> bool) -> bool {
        let open = self.open.lock();
        let now = now();
        let live = open.values().filter(|connection| !connection.is_evicted());
        let candidates = live.filter_map(|it| Some((it.evictable(group, filter, now)?, it)));
        candidates.min_by(|a, b| a.0.cmp(&b.0)).inspect(|(_, connection)| connection.evict()).is_some()
    }
}

/// Keeps a connection among the open ones until it is dropped.
pub(crate) struct Registration {
    all: Arc<Connections>,
    pub(crate) connection: Arc<Connection>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.all.open.lock().remove(&Arc::as_ptr(&self.connection).addr());
        // A request body can keep the state alive. It must not keep the permit.
        self.connection.become_idle();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::{Direction, STALL_TIME};

    /// Connections that have been idle for a long time, the first one longest.
    fn idle<const N: usize>(all: &Arc<Connections>) -> [Registration; N] {
        std::thread::sleep((STALL_TIME + SCAN_INTERVAL).saturating_sub(now()));
        std::array::from_fn(|index| {
            let entry = all.register(Connection::default());
            entry.connection.last_active.set(Duration::from_millis(index as u64));
            entry
        })
    }

    #[test]
    fn the_connection_idle_longest_is_closed_and_never_one_with_an_admitted_request() {
        let all = Connections::new(3);
        let entries = idle::<3>(&all);
        entries[0].connection.begin_request().admit(1, ());
        entries[0].connection.waiting_since(Direction::Request).set(Duration::ZERO);
        all.close_idle();
        all.close_idle();
        assert_eq!(entries.each_ref().map(|it| it.connection.is_closing()), [false, true, false]);
    }

    #[test]
    fn a_group_evicts_its_stalled_requests_then_its_event_streams_and_nothing_else() {
        use Activity::{Application, EventStream};
        let all = Connections::new(4);
        let entries = idle::<4>(&all);
        let requests = [(2, EventStream), (1, Application), (1, EventStream), (1, Application)];
        for (entry, (group, activity)) in entries.iter().zip(requests) {
            let exchange = entry.connection.begin_request();
            exchange.admit(group, ());
            exchange.set_activity(activity);
        }
        entries[3].connection.waiting_since(Direction::Response).set(Duration::ZERO);
        for evicted in [[false, false, false, true], [false, false, true, true]] {
            assert!(all.evict(1, |_| true));
            assert_eq!(entries.each_ref().map(|it| it.connection.is_evicted()), evicted);
        }
        assert!(!all.evict(1, |_| true));
    }
}
