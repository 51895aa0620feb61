//! The end of a turn that holds cluster locks. Its batch is only proposed, and the guest waits inside its commit point until that is
//! published, so no output can leave earlier.

use super::Session;
use super::cluster_locks::ClusterLocks;
use super::guards::Guards;
use crate::backend::{Confirmation, Unconfirmed};
use crate::error::RunError;
use numax_crdt::{Dot, Origin};
use numax_traces::Span;
use tokio::sync::oneshot;

/// The cluster locks of a turn whose batch is on its way to the committer. Dropping this gives them up.
pub(super) struct Ending {
    locks: Box<ClusterLocks>,
    pub(super) guards: Guards,
    finished: oneshot::Sender<(Option<Dot>, Vec<Confirmation>)>,
}

/// Receives the proposed batch and the confirmations of an [`Ending`].
pub(super) type Finished = oneshot::Receiver<(Option<Dot>, Vec<Confirmation>)>;

impl Ending {
    /// Ends the shares, so that the next turns can start.
    pub(super) fn finish(mut self, proposed: Option<Dot>) {
        // Each name stays held until the proposal is decided. Without one, a single confirmation covers all names.
        let needed = if proposed.is_some() { usize::MAX } else { 1 };
        let shares = self.locks.take_shares().take(needed);
        // The receiver is gone if the call was cancelled.
        let _ = self.finished.send((proposed, shares.map(|share| share.finish(proposed)).collect()));
    }

    /// None outside a cluster, where the batch is an ordinary one.
    pub(super) fn session(&self) -> Option<Origin> {
        self.locks.session()
    }
}

impl Session {
    /// Commits a turn that holds cluster locks, and waits until it is confirmed.
    pub(super) async fn commit_locked(
        &mut self,
        held: impl Send + 'static,
        kept: impl Send + 'static,
    ) -> Result<(), RunError> {
        let (ending, finished) = self.end_cluster_locks().unzip();
        self.decision = None;
        self.commit_batch(held, kept, ending).await?;
        self.wait_for_majority(finished).await
    }

    /// Hands the turn's cluster locks over to its commit.
    pub(super) fn end_cluster_locks(&mut self) -> Option<(Ending, Finished)> {
        let guards = self.guards();
        let locks = self.cluster_locks.take()?;
        let (sender, finished) = oneshot::channel();
        Some((Ending { locks, guards, finished: sender }, finished))
    }

    /// Waits until a committed turn is confirmed, if it had cluster locks.
    pub(super) async fn wait_for_majority(&mut self, finished: Option<Finished>) -> Result<(), RunError> {
        let Some(finished) = finished else { return Ok(()) };
        let (proposed, confirmations) =
            finished.await.map_err(|_| self.stopped("the commit was not reported"))?;
        if confirmations.is_empty() {
            return Ok(());
        }
        let span = Span::child("majority");
        let confirmed = futures_util::future::try_join_all(confirmations).await;
        span.end(&confirmed);
        let copies = confirmed.map_err(|failure| {
            self.grant.lock_metrics().unconfirmed.add(1);
            match failure {
                Unconfirmed::Unknown(why) => RunError::LockUnconfirmed(why),
                Unconfirmed::Void(why) => RunError::LockLost(why),
            }
        })?;
        if let Some((batch, copies)) = proposed.zip(copies.into_iter().min()) {
            self.gate.wrote_with_copies(batch, copies);
        }
        Ok(())
    }

    /// Waits without a limit for the decision on a turn that was not confirmed in time. False if it is void, or wrote nothing.
    pub(crate) async fn is_published(&mut self) -> bool {
        match self.decision.take() {
            Some(decision) => decision.await.is_ok(),
            None => false,
        }
    }

    /// Rolls back a turn that ends with a failure. The failure can depend on what the turn read under a cluster lock, so it
    /// waits for the confirmation like any other output.
    pub(crate) async fn fail_turn(&mut self) -> Result<(), RunError> {
        self.rollback();
        if self.holds_cluster_lock() { Box::pin(self.commit()).await } else { Ok(()) }
    }
}
