//! Tells the cluster's task which batches sampled requests have written.

use numax_crdt::Dot;
use numax_traces::SpanRef;
use std::sync::OnceLock;
use tokio::sync::mpsc;

/// Writes that may wait for the cluster's task. A further one gets no spans on other nodes.
const WAITING: usize = 1024;

/// A batch, and the span of its commit.
pub type TracedWrite = (Dot, SpanRef);

/// The queue of sampled writes. A node without a cluster keeps none.
#[derive(Debug, Default)]
pub struct TracedWrites(OnceLock<mpsc::Sender<TracedWrite>>);

impl TracedWrites {
    /// The writes from now on. Only the first caller gets any.
    pub fn subscribe(&self) -> mpsc::Receiver<TracedWrite> {
        let (sender, receiver) = mpsc::channel(WAITING);
        self.0.get_or_init(|| sender);
        receiver
    }

    pub(crate) fn add(&self, write: TracedWrite) {
        if let Some(cluster) = self.0.get() {
            // A request never waits for its trace.
            let _ = cluster.try_send(write);
        }
    }
}
