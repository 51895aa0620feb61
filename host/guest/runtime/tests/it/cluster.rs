//! The other side of cluster locks for the test node. It records every share, and a test decides when a wait ends.

use crate::node::soon;
use numax_crdt::{Dot, NodeId, Origin};
use numax_replica::{Draft, Replica};
use numax_runtime::{ClusterHold, Confirmation, LockRefusal, LockRequest, Unconfirmed};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// What the cluster does, and what it has been asked.
#[derive(Default)]
pub struct State {
    /// `ask`, `share`, `finish`, `finish+batch` or `drop`, each with a lock's name.
    pub events: Vec<String>,
    /// The keys that were asked for.
    pub keys: Vec<String>,
    /// The keys that turns hold.
    held: Vec<String>,
    session: u64,
    /// A name that another node holds.
    pub elsewhere: Option<&'static str>,
    /// A name that is refused at once.
    pub refused: Option<&'static str>,
    /// A name whose holder is down.
    pub down: Option<&'static str>,
    /// Turns that end are void, as after a takeover.
    pub is_taken_over: bool,
    pub delays_confirmations: bool,
    /// Turns get no confirmation, and are published all the same.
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

    pub async fn lock(
        &self,
        request: LockRequest,
        replica: Replica,
    ) -> Result<Box<dyn ClusterHold>, LockRefusal> {
        let LockRequest { key, deadline, awaits_takeover } = request;
        let key = key.as_str().unwrap().to_owned();
        let name = key.splitn(4, '/').last().unwrap().to_owned();
        self.set(|state| state.keys.push(key.clone()));
        self.record("ask", &name);
        if self.get(|state| state.refused == Some(&name)) {
            return Err("there is no majority; see `numax status`".to_owned().into());
        }
        if !awaits_takeover && self.get(|state| state.down == Some(&name)) {
            return Err(LockRefusal::HolderDown);
        }
        let is_free = |state: &State| {
            ![state.elsewhere, state.down].contains(&Some(&name)) && !state.held.contains(&key)
        };
        let take = |state: &mut State| {
            let takes = is_free(state);
            state.held.extend(takes.then(|| key.clone()));
            takes
        };
        let mut state = self.0.subscribe();
        while !self.0.send_if_modified(take) {
            if tokio::time::timeout_at(deadline.into(), state.wait_for(is_free)).await.is_err() {
                return Err("the node \"two\" holds the lock".to_owned().into());
            }
        }
        self.record("share", &name);
        let session = Origin { node: replica.node(), start: self.get(|state| state.session) };
        Ok(Box::new(Share {
            cluster: self.clone(),
            key,
            name,
            end: "drop",
            session,
            replica,
            runtime: Handle::current(),
        }))
    }
}

struct Share {
    cluster: Cluster,
    key: String,
    name: String,
    end: &'static str,
    session: Origin,
    replica: Replica,
    runtime: Handle,
}

impl ClusterHold for Share {
    fn session(&self) -> Origin {
        self.session
    }

    fn finish(mut self: Box<Self>, proposed: Option<Dot>) -> Confirmation {
        self.end = if proposed.is_some() { "finish+batch" } else { "finish" };
        let session = self.session;
        let replica = self.replica.clone();
        let cluster = self.cluster.clone();
        let last = replica.reader().undecided(session).unwrap().map_or(0, |last| last.number);
        let decided = self.runtime.spawn(async move {
            drop(cluster.0.subscribe().wait_for(|state| !state.delays_confirmations).await);
            if cluster.get(|state| state.is_taken_over) {
                cluster.set(|state| state.session = session.start + 1);
                let mut draft = Draft::new(replica.reader(), 0);
                draft.load_inline(true);
                draft.remove_proposals(session).unwrap();
                replica.commit(draft.take()).await.unwrap();
                return Err(Unconfirmed::Void("the locks were taken over".to_owned()));
            }
            replica.publish(Dot { origin: session, seq: last }).await.unwrap();
            match cluster.get(|state| state.fails_confirmations) {
                true => Err(Unconfirmed::Unknown("the voters did not answer".to_owned())),
                false => Ok(2),
            }
        });
        Box::pin(async { decided.await.unwrap() })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.cluster.record(self.end, &self.name);
        self.cluster.set(|state| state.held.retain(|key| *key != self.key));
    }
}
