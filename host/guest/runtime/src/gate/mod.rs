//! The output gate: what leaves the node waits until everything is durable that was written before it, and everything
//! that can have been seen before it.
//!
//! At a commit point the guest waits only until its batch has a place in the log; that takes microseconds. Other
//! guests see the batch from then on, before it is durable. Each piece of output therefore carries the log position
//! behind the last batch that its guest wrote or can have seen, and leaves when the log is durable up to there. So
//! one fsync releases the output of all turns that it covers.
//!
//! Unless `copies` is 1, a response also waits until other nodes store the last batch that its guest wrote.

pub(crate) mod body;
mod copies;
#[cfg_attr(not(feature = "wasi-03"), allow(dead_code, reason = "only WASI 0.3 guests make progress"))]
mod progress;
#[cfg_attr(not(feature = "wasi-03"), allow(dead_code, reason = "only WASI 0.3 services read ahead"))]
pub(crate) mod settled_body;

pub use copies::wait_for_copies;
pub(crate) use progress::Progress;

use crate::bus::Bus;
use crate::error::{RunError, TooFewCopies};
use copies::CopyGate;
use http::StatusCode;
use numax_crdt::Dot;
use numax_policy::{Policy, WasiVersion};
use numax_replica::Durable;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// Shared by an instance, the bodies that it writes and the server that sends them.
#[derive(Debug, Default)]
pub struct Gate {
    /// Position behind the last batch that this instance committed or can have seen; 0 before the first.
    reached: AtomicU64,
    /// A position that is known to be durable: what is before it is not asked for again.
    passed: AtomicU64,
    /// Known from the instance's first use of the datastore on.
    durable: OnceLock<watch::Receiver<Durable>>,
    /// The last batch that this instance committed, until an answer names it.
    written: Mutex<Option<Dot>>,
    copies: Option<Box<CopyGate>>,
    /// Whether a statement on the database has been `unavailable` in the current call.
    was_unavailable: AtomicBool,
    /// Only an instance of WASI 0.3 has it.
    progress: Option<Arc<Progress>>,
}

/// Position behind the last batch before a piece of output.
pub type Tag = u64;

impl Gate {
    /// A gate before any batch: everything passes.
    pub fn new() -> Arc<Gate> {
        Arc::default()
    }

    /// The gate of an instance, whose responses wait for the module's number of copies.
    pub(crate) fn for_module(bus: &Bus, policy: &Policy) -> Arc<Gate> {
        let progress = (policy.wasi() == WasiVersion::P3).then(Arc::default);
        Arc::new(Gate { copies: CopyGate::new(bus, policy), progress, ..Gate::default() })
    }

    /// How far the guest has run, if its output can start before a commit.
    pub(crate) fn progress(&self) -> Option<&Arc<Progress>> {
        self.progress.as_ref()
    }

    /// Notes that a WASI 0.3 guest has started an HTTP request, which it does without a commit.
    pub(crate) fn count_request(&self) {
        if let Some(progress) = &self.progress {
            progress.requests.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// How many it has started.
    pub(crate) fn requests(&self) -> u64 {
        self.progress.as_ref().map_or(0, |progress| progress.requests.load(Ordering::Relaxed))
    }

    /// Notes a commit, also that of an empty turn.
    pub(crate) fn settle(&self) {
        if let Some(progress) = &self.progress {
            progress.settle();
        }
    }

    /// The tag for output that starts now, once the guest code before it is committed. None if the instance ends first.
    pub(crate) fn settled(self: &Arc<Self>) -> impl Future<Output = Option<Tag>> + Send + use<> {
        let steps = self.progress.as_ref().map(|progress| (progress, progress.steps()));
        let open = steps.filter(|(progress, steps)| !progress.is_committed(*steps)).map(|(_, steps)| steps);
        let gate = self.clone();
        let tag = self.tag();
        async move {
            match (&gate.progress, open) {
                (Some(progress), Some(steps)) => progress.committed(steps).await.then(|| gate.tag()),
                _ => Some(tag),
            }
        }
    }

    /// The batch whose copies a part of a response body must wait for, if it is written now.
    fn needs_copies(&self) -> Option<Dot> {
        self.copies.as_ref().and_then(|_| *self.written.lock())
    }

    /// Waits for the copies of a batch, and counts this node as one. Returns their number, or none if no peer was needed.
    pub(crate) async fn confirm(&self, written: Option<Dot>) -> Result<Option<usize>, TooFewCopies> {
        match (&self.copies, written) {
            // Boxed, since every request holds this future.
            (Some(copies), Some(batch)) => Box::pin(copies.confirm(batch)).await.map(Some),
            _ => Ok(None),
        }
    }

    /// Waits for the local sync and for the copies side by side.
    pub(crate) async fn wait_and_confirm(
        &self,
        tag: Tag,
        written: Option<Dot>,
    ) -> Result<Option<usize>, RunError> {
        let durable = async {
            if self.wait(tag).await { Ok(()) } else { Err(RunError::Commit("the log failed".to_owned())) }
        };
        let confirmed = async { Ok(self.confirm(written).await?) };
        let ((), copies) = tokio::try_join!(biased; durable, confirmed)?;
        Ok(copies)
    }

    /// What [`confirm`](Self::confirm) would return for a write that the instance made now.
    pub(crate) fn expected_copies(&self) -> Option<usize> {
        self.copies.as_ref().map(|copies| copies.expected())
    }

    /// Why the last wait for copies failed, if it did.
    pub(crate) fn unconfirmed(&self) -> Option<TooFewCopies> {
        self.copies.as_ref()?.failure()
    }

    /// The tag that output made now must carry.
    pub fn tag(&self) -> Tag {
        self.reached.load(Ordering::Acquire)
    }

    /// Tells where to learn how much is durable. Before the first position.
    pub(crate) fn follow(&self, durable: watch::Receiver<Durable>) {
        self.durable.get_or_init(|| durable);
    }

    /// A batch was appended, or can have been seen, that ends at this position: output from here on waits for it.
    pub(crate) fn reach(&self, position: u64) {
        if position > self.reached.load(Ordering::Relaxed) {
            self.reached.fetch_max(position, Ordering::AcqRel);
        }
    }

    /// The instance has committed this batch.
    pub(crate) fn wrote(&self, batch: Dot) {
        *self.written.lock() = Some(batch);
    }

    /// The same for a batch that so many nodes are known to store.
    pub(crate) fn wrote_with_copies(&self, batch: Dot, copies: usize) {
        self.wrote(batch);
        self.copies.iter().for_each(|gate| gate.stored(batch, copies));
    }

    /// The last batch that it has committed since this was last asked.
    pub(crate) fn take_written(&self) -> Option<Dot> {
        self.written.lock().take()
    }

    /// Notes whether the current call could not use its database.
    pub(crate) fn set_unavailable(&self, was_unavailable: bool) {
        self.was_unavailable.store(was_unavailable, Ordering::Relaxed);
    }

    /// The status that the client gets for a guest's. Libraries wrap the database's errors, so most apps respond with 500 if there is
    /// no majority. The client should try again, unless a part of the request has been committed.
    pub(crate) fn status_for_client(&self, status: StatusCode) -> StatusCode {
        let may_retry = || self.was_unavailable.load(Ordering::Relaxed) && self.written.lock().is_none();
        if status == StatusCode::INTERNAL_SERVER_ERROR && may_retry() {
            StatusCode::SERVICE_UNAVAILABLE
        } else {
            status
        }
    }

    /// Whether output with this tag may leave (`Some(true)`), never will (`Some(false)`), or has to wait.
    pub fn now(&self, tag: Tag) -> Option<bool> {
        if tag <= self.passed.load(Ordering::Relaxed) {
            return Some(true);
        }
        let durable = self.durable.get()?.borrow();
        if durable.position >= tag {
            self.passed.fetch_max(durable.position, Ordering::Relaxed);
            Some(true)
        } else if durable.failed.is_some() {
            Some(false)
        } else {
            None
        }
    }

    /// Whether the log has failed before what this instance committed or saw last: then it must not run on.
    pub fn failed(&self) -> bool {
        self.now(self.tag()) == Some(false)
    }

    /// Waits until output with this tag may leave. False: it never will, because the log failed before it.
    pub async fn wait(&self, tag: Tag) -> bool {
        if let Some(known) = self.now(tag) {
            return known;
        }
        let _span = numax_traces::Span::child("sync");
        let Some(receiver) = self.durable.get() else { return false };
        let mut receiver = receiver.clone();
        // An error means that the replica is gone; what was durable by then is all that will be.
        receiver.wait_for(|d| d.position >= tag || d.failed.is_some()).await.is_ok_and(|d| d.position >= tag)
    }

    /// [`Gate::wait`] as a future that holds the gate.
    pub(crate) async fn wait_owned(self: Arc<Self>, tag: Tag) -> bool {
        self.wait(tag).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn durable(position: u64, failed: Option<&str>) -> Durable {
        Durable { position, failed: failed.map(str::to_owned) }
    }

    #[tokio::test]
    async fn output_before_any_batch_passes() {
        assert_eq!(Gate::new().now(0), Some(true));
        assert!(Gate::new().wait(0).await);
    }

    #[tokio::test]
    async fn output_waits_for_its_batch_and_no_longer() {
        let (tx, rx) = watch::channel(durable(0, None));
        let gate = Gate::new();
        gate.follow(rx);
        gate.reach(5);
        let first = gate.tag();
        gate.reach(9);
        let second = gate.tag();
        assert_eq!((gate.now(first), gate.now(second)), (None, None));
        let waiting = tokio::spawn(gate.clone().wait_owned(first));
        tx.send_replace(durable(5, None));
        assert!(waiting.await.unwrap());
        assert_eq!(gate.now(second), None);
    }

    #[tokio::test]
    async fn a_failed_log_lets_out_what_was_durable_and_nothing_else() {
        let (tx, rx) = watch::channel(durable(5, None));
        let gate = Gate::new();
        gate.follow(rx);
        gate.reach(9);
        let waiting = tokio::spawn(gate.clone().wait_owned(9));
        tx.send_replace(durable(5, Some("disk full")));
        assert!(!waiting.await.unwrap());
        assert_eq!((gate.now(5), gate.now(9), gate.failed()), (Some(true), Some(false), true));
    }

    #[tokio::test]
    async fn what_was_seen_earlier_does_not_lower_the_gate() {
        let (_tx, rx) = watch::channel(durable(7, None));
        let gate = Gate::new();
        gate.follow(rx);
        gate.reach(9);
        gate.reach(7);
        assert_eq!((gate.tag(), gate.now(7), gate.now(9)), (9, Some(true), None));
    }

    #[tokio::test]
    async fn a_replica_that_goes_away_ends_the_wait() {
        let (tx, rx) = watch::channel(durable(0, None));
        let gate = Gate::new();
        gate.follow(rx);
        gate.reach(1);
        drop(tx);
        assert!(!gate.wait(1).await);
    }
}
