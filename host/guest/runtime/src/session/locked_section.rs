//! The part of a turn in which the guest relies on its locks, whether local or cluster locks. A commit point that the guest has not
//! asked for would release them unnoticed, so it stops the guest. docs/guides/turns.md explains the rules.

use super::{Lost, Session};
use crate::error::RunError;

/// It begins with a lock, and ends with a commit, a rollback or the returned response.
pub(super) struct LockedSection {
    /// How many HTTP requests the guest had started when it began.
    requests: u64,
}

impl Session {
    /// Notes that the guest has taken a lock.
    pub(super) fn enter_locked_section(&mut self) {
        let requests = self.gate.requests();
        self.locked_section.get_or_insert(LockedSection { requests });
    }

    /// Notes that the guest no longer relies on its locks, so that any commit point may end the turn.
    pub(crate) fn leave_locked_section(&mut self) {
        self.locked_section = None;
    }

    /// Whether the guest relies on a lock.
    pub(crate) fn is_in_locked_section(&self) -> bool {
        self.locked_section.is_some()
    }

    /// Called before a commit point that the guest may not know to be one. `action` completes "the guest …".
    ///
    /// # Errors
    /// If that would release a lock. The turn is then rolled back, and the guest must be stopped.
    pub(crate) fn forbid_under_lock(&mut self, action: &'static str, call: &str) -> Result<(), RunError> {
        if !self.is_in_locked_section() {
            return Ok(());
        }
        self.grant.lock_metrics().interrupted.add(1);
        self.rollback();
        self.lost = Some(Lost::Lock);
        self.cluster_locks = None;
        self.locks.clear();
        Err(RunError::LockInterrupted { action, call: call.to_owned() })
    }

    /// Stops a WASI 0.3 guest that has started an HTTP request under its locks. The request would leave after this commit, which
    /// may come from another task than the one that waits for the response.
    pub(crate) fn forbid_requests_under_lock(&mut self) -> Result<(), RunError> {
        match &self.locked_section {
            Some(section) if section.requests != self.gate.requests() => {
                self.forbid_under_lock("sent an HTTP request", "wasi:http/client#send")
            }
            _ => Ok(()),
        }
    }
}
