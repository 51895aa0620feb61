//! Lets the local locks of an undecided turn outlast its process.
//!
//! A takeover can publish that turn after a restart. A turn under `lockHere` that had run meanwhile would not have seen it, and its
//! node-local writes would be overwritten.

use super::{Session, SessionError};
use crate::grant::deadlocks::Exclusive;
use std::time::Duration;

/// How often a waiting turn looks whether the decision has come. Turns wait only after a restart.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The local locks of a turn whose batch is a proposal.
#[derive(Default)]
pub(super) struct Guards {
    names: Vec<Vec<u8>>,
    /// Whether the turn has taken one of them without the cluster lock.
    has_local_lock: bool,
}

impl Guards {
    /// Most turns need none, and save the local row: their cluster locks protect all that they write.
    pub(super) fn add_to(self, batch: &mut numax_replica::LocalBatch) {
        if self.has_local_lock || batch.has_local_writes() {
            self.names.iter().for_each(|name| batch.guard(name));
        }
    }
}

impl Session {
    fn guard_name(&self, lock: &Exclusive) -> Option<Vec<u8>> {
        let Exclusive::Lock { name, .. } = lock else { return None };
        Some([self.grant.name().as_bytes(), b"/", name].concat())
    }

    /// The guards for the open turn's batch.
    pub(super) fn guards(&self) -> Guards {
        if self.lock_session().is_none() {
            return Guards::default();
        }
        let named = || self.locks.keys().filter(|lock| matches!(lock, Exclusive::Lock { .. }));
        Guards {
            names: named().filter_map(|lock| self.guard_name(lock)).collect(),
            has_local_lock: named().any(|lock| !self.has_share(*lock)),
        }
    }

    /// Waits until no undecided turn of an earlier process holds a local lock that this turn has just taken.
    pub(super) async fn wait_for_guard(&mut self, lock: Exclusive, name: &str) -> Result<(), SessionError> {
        if !self.grant.policy().takes_locks() {
            return Ok(());
        }
        let reader = self.open().await?.reader.clone();
        let Some(guard) = self.guard_name(&lock).filter(|guard| reader.is_guarded(guard)) else {
            return Ok(());
        };
        let decided = async {
            while reader.is_guarded(&guard) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        self.waiter(lock, name).wait(decided).await
    }
}
