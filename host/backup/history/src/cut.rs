//! Decides which batches of a log belong to the state at a time, and finds the batches that the log lacks.

use numax_crdt::{BatchHeader, NodeId, VersionVector};

/// Follows a log from a base. A batch belongs to the state if it is not dated after the time, and all batches that it
/// depends on belong to it too.
pub(crate) struct Cut {
    until_ms: u64,
    /// The node whose log it is.
    node: Option<NodeId>,
    base: VersionVector,
    /// The batches of the state.
    pub included: VersionVector,
    /// The batches that the base and the log have, with all that they depend on.
    logged: VersionVector,
    /// The time up to which the log is taken to have the batches of peers.
    heard_ms: u64,
    /// The lowest value of `heard_ms`.
    floor_ms: u64,
    hole: Option<Hole>,
    /// The latest time of a batch in the base, as far as the log still has those.
    pub base_ms: u64,
    /// The latest time of any batch.
    pub latest_ms: u64,
    /// Batches that are dated early enough, but depend on one that is not.
    pub held_back: u64,
}

/// Batches that the node knew and its log lacks. A state transfer brought them, or the log was trimmed.
struct Hole {
    missing: VersionVector,
    after_ms: u64,
}

impl Cut {
    pub(crate) fn new(base: &VersionVector, base_time_ms: u64, until_ms: u64, node: Option<NodeId>) -> Self {
        Self {
            until_ms,
            node,
            base: base.clone(),
            included: base.clone(),
            logged: base.clone(),
            heard_ms: base_time_ms,
            floor_ms: base_time_ms,
            hole: None,
            base_ms: 0,
            latest_ms: 0,
            held_back: 0,
        }
    }

    /// Takes the next batch of the log. Returns whether it is to be applied.
    pub(crate) fn take(&mut self, header: &BatchHeader) -> bool {
        let dot = header.dot();
        let ms = header.hlc.ms();
        self.latest_ms = self.latest_ms.max(ms);
        if self.logged.covers(dot) {
            if self.base.covers(dot) {
                self.base_ms = self.base_ms.max(ms);
            }
            return false;
        }
        if let Some(missing) = header.missing(&self.logged) {
            if self.hole.is_none() {
                self.expect(&VersionVector::from_iter([(missing.origin, missing.seq)]));
            }
            return false;
        }
        self.logged.set(dot.origin, dot.seq);
        // The node's own batches prove nothing about its peers: it writes during a partition too.
        if self.node != Some(dot.origin.node) {
            self.heard_ms = self.floor_ms.max(ms);
        }
        // After an abandoned state transfer, the log gets the missing batches after all.
        self.hole.take_if(|hole| self.logged.covers_vector(&hole.missing));
        if ms > self.until_ms {
            return false;
        }
        if header.missing(&self.included).is_some() {
            self.held_back += 1;
            return false;
        }
        self.included.set(dot.origin, dot.seq);
        true
    }

    /// Notes that the node knew these batches at this point of the log.
    pub(crate) fn expect(&mut self, known: &VersionVector) {
        if self.hole.is_none() && !self.logged.covers_vector(known) {
            self.hole = Some(Hole { missing: known.clone(), after_ms: self.heard_ms });
        }
    }

    /// Notes the end of an archived log, of which batches after the time may have been left out. The archive has the
    /// batches of peers up to `heard_ms`.
    pub(crate) fn end_archive(&mut self, archived: &VersionVector, heard_ms: u64) {
        self.logged.merge(archived);
        self.hole.take_if(|hole| self.logged.covers_vector(&hole.missing));
        (self.floor_ms, self.heard_ms) = (heard_ms, heard_ms);
    }

    /// The time after which the log lacks batches, if it lacks any.
    pub(crate) fn gap_after_ms(&self) -> Option<u64> {
        self.hole.as_ref().map(|hole| hole.after_ms)
    }
}
