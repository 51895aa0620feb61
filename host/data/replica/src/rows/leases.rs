//! For how long a page that was read from the engine counts: until a flush takes rows of its range out of the overlays.
//!
//! If every flush ended that, whoever writes much anywhere would keep a long read from ever getting to its end.

use parking_lot::Mutex;
use std::sync::{
    Arc, Weak,
    atomic::{AtomicBool, Ordering},
};

use super::{scan::Want, state::State};

/// Kept with a page.
#[derive(Debug)]
pub(crate) struct Lease {
    want: Want,
    revoked: AtomicBool,
}

impl Lease {
    /// Whether the overlays of this state have all that is newer than the page. The state's lock keeps it so.
    pub(crate) fn holds(&self, _locked: &State) -> bool {
        !self.revoked.load(Ordering::Relaxed)
    }
}

/// Those of all readers.
#[derive(Default)]
pub(super) struct Leases(Mutex<Vec<Weak<Lease>>>);

impl Leases {
    /// One for a page that is about to be read. Under the state's lock no engine is being replaced.
    pub(super) fn grant(&self, want: &Want, _locked: &State) -> Arc<Lease> {
        let lease = Arc::new(Lease { want: want.clone(), revoked: false.into() });
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|lease| lease.strong_count() > 0);
            // Or the next one would look at all of them again.
            let living = all.len();
            all.reserve(living);
        }
        all.push(Arc::downgrade(&lease));
        lease
    }

    /// Ends some, before the state changes that they rest on.
    pub(super) fn revoke(&self, is_stale: impl Fn(&Want) -> bool) {
        let living: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        for lease in living.iter().filter(|lease| is_stale(&lease.want)) {
            lease.revoked.store(true, Ordering::Relaxed);
        }
    }
}
