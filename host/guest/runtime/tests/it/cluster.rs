//! The other side of cluster locks for the test node. It records every share, and a test decides when a wait ends.

use crate::node::soon;
use numax_crdt::{Dot, Key, NodeId};
use numax_runtime::{ClusterHold, Confirmation};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::watch;

/// What the cluster does, and what it has been asked.
#[derive(Default)]
pub struct State {
    /// `ask`, `share`, `finish`, `finish+batch` or `drop`, each with a lock's name.
    pub events: Vec<String>,
    /// The keys that were asked for.
    pub keys: Vec<String>,
    pub last_batch: Option<Dot>,
    /// A name that another node holds.
    pub elsewhere: Option<&'static str>,
    /// A name that is refused at once.
    pub refused: Option<&'static str>,
    /// A name that an operator has released.
    pub released: Option<&'static str>,
    pub delays_confirmations: bool,
    pub fails_confirmations: bool,
    /// How far the clock of the only peer is ahead.
    pub peer_clock_offset_ms: i64,
    /// The first home of every job with a key.
    pub job_home: Option<NodeId>,
    pub stored_jobs: u64,
}

#[derive(Clone, Default)]
pub struct Cluster(Arc<watch::Sender<State>>);

impl Cluster {
    pub fn set(&self, change: impl FnOnce(&mut State)) {
        self.0.send_modify(change);
    }

    pub fn get<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.0.borrow())
    }

    /// Waits until an event has happened this many times.
    pub async fn seen(&self, event: &str, times: usize) {
        let has_happened = |state: &State| state.events.iter().filter(|it| *it == event).count() >= times;
        drop(soon(event, self.0.subscribe().wait_for(has_happened)).await.unwrap());
    }

    /// The events since the last call, without `ask`.
    pub fn take(&self) -> Vec<String> {
        let mut events = Vec::new();
        self.set(|state| events = std::mem::take(&mut state.events));
        events.retain(|event| !event.starts_with("ask "));
        events
    }

    fn record(&self, event: &str, name: &str) {
        self.set(|state| state.events.push(format!("{event} {name}")));
    }

    pub async fn lock(&self, key: Key, deadline: Instant) -> Result<Box<dyn ClusterHold>, String> {
        let key = key.as_str().unwrap().to_owned();
        let name = key.splitn(4, '/').last().unwrap().to_owned();
        self.set(|state| state.keys.push(key));
        self.record("ask", &name);
        if self.get(|state| state.refused == Some(&name)) {
            return Err("there is no majority; see `numax status`".to_owned());
        }
        let mut state = self.0.subscribe();
        let free = state.wait_for(|state| state.elsewhere != Some(&name));
        if tokio::time::timeout_at(deadline.into(), free).await.is_err() {
            return Err("the node \"two\" holds the lock".to_owned());
        }
        self.record("share", &name);
        Ok(Box::new(Share { cluster: self.clone(), name, end: "drop" }))
    }
}

struct Share {
    cluster: Cluster,
    name: String,
    end: &'static str,
}

impl ClusterHold for Share {
    fn check(&self) -> Confirmation {
        let is_released = self.cluster.get(|state| state.released == Some(self.name.as_str()));
        Box::pin(
            async move { if is_released { Err("an operator released the lock".to_owned()) } else { Ok(()) } },
        )
    }

    fn finish(mut self: Box<Self>, batch: Option<Dot>) -> Confirmation {
        self.end = if batch.is_some() { "finish+batch" } else { "finish" };
        self.cluster.set(|state| state.last_batch = batch.or(state.last_batch));
        let mut state = self.cluster.0.subscribe();
        Box::pin(async move {
            let fails =
                state.wait_for(|state| !state.delays_confirmations).await.unwrap().fails_confirmations;
            if fails { Err("the voters did not answer".to_owned()) } else { Ok(()) }
        })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.cluster.record(self.end, &self.name);
    }
}
