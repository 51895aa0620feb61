//! Why jobs do not start although an operator's command has succeeded. The command line and the dashboard say the same.

use super::{QueueFacts, QueueList, QueueState};
use crate::Trouble;

fn warning(what: &str, next: &str) -> Trouble {
    Trouble { what: what.to_owned(), next: next.to_owned() }
}

impl QueueList {
    /// Why this node starts no job at all, if that is so.
    pub fn restore_warning(&self) -> Option<Trouble> {
        self.paused_after_restore.then(|| {
            warning(
                "this node was restored from a backup, so it runs no jobs",
                "connect it to a peer that was not restored, or run `numax jobs resume`",
            )
        })
    }

    /// Why this node starts no job that is stored already. It is empty if the node starts them.
    pub fn warnings(&self) -> Vec<Trouble> {
        let no_majority = self.held_without_majority.then(|| {
            warning(
                "this node cannot reach a majority of the voters, so its jobs are held",
                "start or reconnect the voters; until then, only newly enqueued jobs run",
            )
        });
        self.restore_warning().into_iter().chain(no_majority).collect()
    }
}

impl QueueFacts {
    /// Why no node starts its jobs, if that is so.
    pub fn warning(&self) -> Option<Trouble> {
        let (reason, next) = match self.state {
            QueueState::Active => return None,
            QueueState::Paused => ("the queue is paused", "resume the queue"),
            QueueState::Dropped => ("the queue is no longer declared", "deploy a version that declares it"),
            QueueState::NotLoaded => ("no live node runs the queue's module", "start the module on a node"),
        };
        Some(warning(&format!("{reason}, so its jobs wait"), next))
    }
}
