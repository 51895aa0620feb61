//! The clocks of a module: the cluster's time, or none without the grant.

use crate::backend::Backend;
use crate::grant::{Cost, ModuleGrant};
use numax_policy::Capability;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use wasmtime_wasi::{HostMonotonicClock, HostWallClock};

/// The machine's wall clock, corrected to the time of the majority. Guests store deadlines and delete data by it, for all nodes.
pub(super) struct ClusterClock(pub(super) Arc<dyn Backend>);

impl HostWallClock for ClusterClock {
    fn resolution(&self) -> Duration {
        Duration::from_nanos(1)
    }

    fn now(&self) -> Duration {
        let own = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let correction_ms = self.0.clock_correction_ms();
        let correction = Duration::from_millis(correction_ms.unsigned_abs());
        if correction_ms < 0 { own.saturating_sub(correction) } else { own.saturating_add(correction) }
    }
}

/// Stands still at zero, and notes the denial when it is read.
pub(super) struct Stopped(pub(super) Arc<ModuleGrant>);

impl HostWallClock for Stopped {
    fn resolution(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn now(&self) -> Duration {
        let _denied = self.0.authorise(Capability::Time, "", Cost::Free);
        Duration::ZERO
    }
}

impl HostMonotonicClock for Stopped {
    fn resolution(&self) -> u64 {
        1_000_000_000
    }

    fn now(&self) -> u64 {
        let _denied = self.0.authorise(Capability::Time, "", Cost::Free);
        0
    }
}
