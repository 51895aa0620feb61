//! A turn's place in the protocol, from its request for a lock to its end.

use std::sync::atomic::{AtomicU64, Ordering};

use numax_crdt::{Dot, Origin};
use numax_locks::{Ending, Failure, Refusal, Request};
use numax_replica::{Proposal, Reader};
use numax_runtime::{ClusterHold, Confirmation, LockRefusal, Unconfirmed};
use tokio::sync::{mpsc, oneshot};

use crate::STOPPED;
use crate::lock_driver::LockCall;
use crate::task::Call;

/// Numbers the turns of all nodes in this process.
static LAST_TURN: AtomicU64 = AtomicU64::new(0);

pub(super) struct Share {
    turn: u64,
    /// The default until the lock is granted.
    session: Origin,
    reader: Reader,
    /// How many voters confirm a turn.
    majority: usize,
    calls: mpsc::UnboundedSender<Call>,
    is_finished: bool,
}

impl Share {
    pub(super) async fn acquire(
        calls: mpsc::UnboundedSender<Call>,
        request: Request,
        reader: Reader,
        majority: usize,
    ) -> Result<Self, LockRefusal> {
        let turn = LAST_TURN.fetch_add(1, Ordering::Relaxed);
        let mut share =
            Self { turn, session: Origin::default(), reader, majority, calls, is_finished: false };
        let (reply, granted) = oneshot::channel();
        share.send(LockCall::Lock(turn, request, reply));
        share.session = granted.await.map_err(|_| STOPPED.to_owned())?.map_err(|refusal| match refusal {
            Refusal::HolderDown => LockRefusal::HolderDown,
            Refusal::Unavailable(why) => LockRefusal::Unavailable(why),
        })?;
        Ok(share)
    }

    /// A task that has ended drops the call's reply.
    fn send(&self, call: LockCall) {
        let _ = self.calls.send(Call::Lock(call));
    }

    /// The last proposal that the turn can have read. If the session is broken, this ends it before any of its names is released.
    fn undecided(&self) -> Option<Proposal> {
        let undecided = self.reader.undecided(self.session);
        undecided.inspect_err(|_| self.send(LockCall::TakeOver(self.session))).ok()?
    }
}

impl ClusterHold for Share {
    fn session(&self) -> Origin {
        self.session
    }

    fn finish(mut self: Box<Self>, proposed: Option<Dot>) -> Confirmation {
        let wrote = proposed.map(|batch| batch.seq);
        let ending = Ending { session: self.session, wrote, undecided: self.undecided() };
        let (reply, decision) = oneshot::channel();
        self.send(LockCall::Finish(self.turn, ending, reply));
        self.is_finished = true;
        let majority = self.majority;
        Box::pin(async move {
            match decision.await {
                Ok(Ok(())) => Ok(majority),
                Ok(Err(Failure::Void(why))) => Err(Unconfirmed::Void(why)),
                Ok(Err(Failure::Unknown(why))) => Err(Unconfirmed::Unknown(why)),
                Err(_) => Err(Unconfirmed::Unknown(STOPPED.to_owned())),
            }
        })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if !self.is_finished {
            self.undecided();
            self.send(LockCall::Cancel(self.turn));
        }
    }
}
