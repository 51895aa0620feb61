//! The snapshots that this node holds open for comparisons.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_crdt::NodeId;
use numax_replica::Replica;
use serde_json::Value;
use tokio::sync::Mutex;

use crate::snapshot::{Snapshot, Step};

/// Each one can occupy a thread with a scan.
const MAX_SESSIONS: usize = 8;
/// How long one step may take, and so how long a snapshot is kept between two steps.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(300);

/// A snapshot that is taken by the first step.
#[derive(Clone, Default)]
pub(crate) struct Session(Arc<Mutex<Option<Snapshot>>>);

impl Session {
    pub(crate) async fn run(&self, replica: &Replica, step: Step) -> Result<Value, String> {
        let mut slot = self.0.clone().lock_owned().await;
        let replica = replica.clone();
        let work = move || match &mut *slot {
            Some(snapshot) => snapshot.run(step),
            none if matches!(step, Step::Vector) => none.insert(Snapshot::take(replica)?).run(step),
            None => Err("the comparison was interrupted; compare again".into()),
        };
        let done = numax_tasks::spawn_blocking(move || work().map_err(|error| error.to_string())).await;
        done.map_err(|error| error.to_string())?
    }
}

/// The sessions of peers, by peer and number, with the time of their last step.
#[derive(Default)]
pub(crate) struct Sessions(BTreeMap<(NodeId, u64), (Session, Instant)>);

impl Sessions {
    pub(crate) fn open(&mut self, peer: NodeId, number: u64) -> Result<Session, String> {
        let session = match self.0.remove(&(peer, number)) {
            Some((session, _)) => session,
            None if self.0.len() < MAX_SESSIONS => Session::default(),
            None => return Err("it is busy with other comparisons; compare again later".to_owned()),
        };
        self.0.insert((peer, number), (session.clone(), Instant::now()));
        Ok(session)
    }

    /// Closes the selected sessions, and those that were abandoned.
    pub(crate) fn close(&mut self, selected: impl Fn(NodeId, u64) -> bool) {
        self.0.retain(|(peer, number), (_, used)| !selected(*peer, *number) && used.elapsed() < STEP_TIMEOUT);
    }
}
