//! Passes waits for copies to the protocol, and their results back.

use std::collections::BTreeMap;

use numax_cluster::{CopyRequest, Event};
use numax_runtime::CopyWait;
use tokio::sync::{mpsc, oneshot};

/// Waits that are handed to the protocol in one step.
const AT_ONCE: usize = 1024;

pub(super) struct CopyWaits {
    incoming: mpsc::UnboundedReceiver<CopyWait>,
    replies: BTreeMap<u64, oneshot::Sender<usize>>,
    last_id: u64,
}

impl CopyWaits {
    pub(super) fn new(incoming: mpsc::UnboundedReceiver<CopyWait>) -> Self {
        Self { incoming, replies: BTreeMap::new(), last_id: 0 }
    }

    /// The next waits, as one event. Cancelling the call loses none.
    pub(super) async fn next(&mut self) -> Option<Event> {
        let mut waits = Vec::new();
        if self.incoming.recv_many(&mut waits, AT_ONCE).await == 0 {
            return None;
        }
        let requests = waits.into_iter().map(|CopyWait { batches, copies, timeout, reply }| {
            self.last_id += 1;
            self.replies.insert(self.last_id, reply);
            let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
            CopyRequest { id: self.last_id, batches, copies, timeout_ms }
        });
        Some(Event::AwaitCopies(requests.collect()))
    }

    pub(super) fn finish(&mut self, id: u64, copies: usize) {
        if let Some(reply) = self.replies.remove(&id) {
            // The client may have left.
            let _ = reply.send(copies);
        }
    }
}
