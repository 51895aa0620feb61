//! The part of the gate that waits for other nodes. It holds back only what an instance wrote, never what it read.

use super::Gate;
use crate::backend::Backend;
use crate::bus::Bus;
use crate::error::TooFewCopies;
use numax_crdt::{CopyCount, Dot, VersionVector};
use numax_policy::Policy;
use numax_replica::{Mark, Replica};
use parking_lot::Mutex;
use std::time::Duration;

/// The pause between two waits for the same batches. Without a cluster each wait ends at once.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

type Outcome = Result<usize, TooFewCopies>;

/// The copies of one instance's writes, if it needs more than one.
#[derive(Debug)]
pub(super) struct CopyGate {
    bus: Bus,
    wanted: CopyCount,
    /// The batch of the last wait and its outcome. The headers and the body of a response usually share it.
    last: Mutex<Option<(Dot, Outcome)>>,
}

impl CopyGate {
    pub(super) fn new(bus: &Bus, policy: &Policy) -> Option<Box<CopyGate>> {
        let wanted = bus.copies().wanted(policy);
        (wanted != CopyCount::ONE)
            .then(|| Box::new(CopyGate { bus: bus.clone(), wanted, last: Mutex::default() }))
    }

    pub(super) async fn confirm(&self, batch: Dot) -> Outcome {
        let last = *self.last.lock();
        if let Some((later, Ok(copies))) = last
            && later.origin == batch.origin
            && later.seq >= batch.seq
        {
            return Ok(copies);
        }
        let batches = VersionVector::from_iter([(batch.origin, batch.seq)]);
        let outcome = self.bus.copies().confirm(batches, self.wanted).await;
        *self.last.lock() = Some((batch, outcome));
        outcome
    }

    /// Notes that so many nodes store a batch.
    pub(super) fn stored(&self, batch: Dot, copies: usize) {
        if copies >= self.wanted.enough() {
            *self.last.lock() = Some((batch, Ok(self.wanted.enough())));
        }
    }

    pub(super) fn expected(&self) -> usize {
        self.bus.copies().expected(self.wanted)
    }

    pub(super) fn failure(&self) -> Option<TooFewCopies> {
        self.last.lock().and_then(|(_, outcome)| outcome.err())
    }
}

/// Waits until everything that reads can see now is durable here and on a module's other copies, whoever wrote it.
///
/// For a number of copies there is no timeout, whatever `copies_short` says. Returns false if the log has failed or the node stops.
pub async fn wait_for_copies(backend: &dyn Backend, policy: &Policy) -> bool {
    let Ok(replica) = backend.replica().await else { return false };
    let copies = backend.bus().copies();
    let wanted = copies.wanted(policy);
    let is_alone = wanted == CopyCount::Auto && copies.available_auto() == 1;
    if wanted == CopyCount::ONE || is_alone {
        return is_durable(&replica).await;
    }
    let heads = replica.heads().await;
    let (Some(heads), true) = (heads, is_durable(&replica).await) else { return false };
    let CopyCount::Nodes(nodes) = wanted else {
        copies.wait(heads, wanted).await;
        return true;
    };
    while copies.wait(heads.clone(), wanted).await < nodes {
        if replica.is_closed() {
            return false;
        }
        copies.warn(nodes);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    true
}

/// Waits until the log is durable as far as reads can see. After a failure, reads may have seen more than it kept.
async fn is_durable(replica: &Replica) -> bool {
    let gate = Gate::default();
    let reader = replica.reader();
    gate.follow(replica.durable());
    gate.wait(reader.seen(Mark::default())).await
}
