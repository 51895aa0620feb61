//! The host's objects (streams, bodies, timers) that an instance has handles to count as its module's memory.
//!
//! They stand in a table that gives out a free place before it grows, and never shrinks. So what is paid for is its length.

use crate::error::RunError;
use crate::session::Session;
use numax_limits::Reservation;
use std::sync::atomic::Ordering::Relaxed;
use wasmtime::component::ResourceTable;

/// Those of one instance. A guest that leaks them hits this, if its module's memory lasts.
pub(crate) const MAX_HANDLES: usize = 20_000;

/// Places that are not paid for: a request takes about ten.
pub(crate) const FREE_HANDLES: u32 = STEP;

/// Places that are paid for at once.
const STEP: u32 = 32;

/// Bytes of a place. The body of a message has more than two kilobytes; what has more than this pays for itself.
const PLACE: u64 = 4 << 10;

/// Places beyond those that are paid for: more than one call makes, which gives at most a hundred folders.
const AHEAD: usize = 128;

/// The payment for one table.
#[derive(Default)]
pub(crate) struct Handles(Vec<Reservation>);

impl Handles {
    /// Pays for the places that a call has added.
    ///
    /// # Errors
    /// If the module has no memory for them.
    pub(super) fn pay(&mut self, table: &mut ResourceTable, session: &Session) -> Result<(), RunError> {
        while table.get_any_mut(self.places()).is_ok() {
            self.0.push(session.memory.reserve(u64::from(STEP) * PLACE)?);
            session.grant().gauges().handles.fetch_max(self.places().into(), Relaxed);
        }
        // A call that had filled that place only for a moment would else let the table grow unseen.
        table.set_max_capacity(MAX_HANDLES.min(self.places() as usize + AHEAD));
        Ok(())
    }

    fn places(&self) -> u32 {
        u32::try_from(1 + self.0.len()).map_or(u32::MAX, |steps| steps * STEP)
    }
}
