//! The node's log mostly ends in a file on the datastore's disk, and often nobody rotates it. At a module's usual rate that is tens of
//! gigabytes a day. So when the disk is nearly full, a module that has logged much is held to a trickle.

use crate::backend::Backend;
use crate::wasi::usual_reserve;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::{Duration, Instant};

/// The time that a byte costs: a line a second.
const BYTE: Duration = Duration::from_millis(4);

/// How far a module may be ahead of that: about a megabyte.
const BURST: Duration = Duration::from_secs(3600);

/// For how long a look at the disk holds.
pub(crate) const LOOK_AGAIN: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct LogRoom {
    backend: OnceLock<Weak<dyn Backend>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// When all that was logged is paid for.
    paid: Option<Instant>,
    /// When the disk was last looked at, and whether it was nearly full.
    looked: Option<(Instant, bool)>,
}

impl LogRoom {
    /// The module runs on this node.
    pub(crate) fn on(&self, backend: &Arc<dyn Backend>) {
        self.backend.get_or_init(|| Arc::downgrade(backend));
    }

    pub(crate) fn count(&self, bytes: usize, now: Instant) {
        let paid = &mut self.state.lock().unwrap_or_else(PoisonError::into_inner).paid;
        *paid = Some(
            paid.unwrap_or(now).clamp(now, now + BURST) + BYTE * u32::try_from(bytes).unwrap_or(u32::MAX),
        );
    }

    pub(crate) fn is_used_up(&self, now: Instant) -> bool {
        let State { paid, looked } = &mut *self.state.lock().unwrap_or_else(PoisonError::into_inner);
        looked.take_if(|(at, _)| *at + LOOK_AGAIN <= now);
        let disk = || self.backend.get()?.upgrade()?.disk();
        let look = || (now, disk().is_some_and(|disk| disk.free < usual_reserve(disk)));
        *paid > Some(now + BURST) && looked.get_or_insert_with(look).1
    }
}
