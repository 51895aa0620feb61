//! Bodies of requests that an instance keeps after their calls: by mistake, or until its collector runs. While a request lasts, its body is
//! in its connection's room; after that it counts as the module's memory.

use crate::session::MemoryLimit;
use numax_limits::Reservation;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Bytes that the bodies of one instance may have; beyond that it does not serve again.
const MOST: usize = 1 << 20;

/// Bytes that a body takes beside what it holds.
const BESIDE: usize = 1 << 10;

/// How many bytes a body holds, [`usize::MAX`] if it must not be kept at all; none once it is gone. It travels with its request.
#[derive(Clone)]
pub(super) struct Footprint(Arc<AtomicUsize>);

/// The part of that which is in the body.
pub(super) struct Holding {
    footprint: Footprint,
    /// They go to the guest's handle for them, and nothing tells when that is dropped.
    pub(super) had_trailers: bool,
}

impl Holding {
    pub(super) fn of(bytes: usize) -> (Holding, Footprint) {
        let footprint = Footprint(Arc::new(bytes.saturating_add(BESIDE).into()));
        (Holding { footprint: footprint.clone(), had_trailers: false }, footprint)
    }
}

impl Drop for Holding {
    fn drop(&mut self) {
        if !self.had_trailers {
            self.footprint.0.store(0, Relaxed);
        }
    }
}

/// Those of one instance.
#[derive(Default)]
pub(super) struct Kept {
    bodies: Vec<Footprint>,
    memory: Option<Reservation>,
}

impl Kept {
    /// A call is over, whose request had this `body`. Pays for all that are still there; false if the instance has to end instead.
    pub(super) fn pay(&mut self, body: Option<Footprint>, limit: &MemoryLimit) -> bool {
        self.bodies.extend(body);
        self.bodies.retain(|body| body.0.load(Relaxed) > 0);
        let bytes = self.bodies.iter().map(|body| body.0.load(Relaxed)).fold(0, usize::saturating_add);
        self.memory = None;
        if (1..=MOST).contains(&bytes) {
            self.memory = limit.reserve(bytes as u64).ok();
        }
        bytes == 0 || self.memory.is_some()
    }
}
