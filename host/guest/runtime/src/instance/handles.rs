//! Counts the host objects that an instance has handles to, such as streams, bodies and timers, as its module's memory.
//!
//! The objects are in a resource table, which reuses a free slot before it grows, and never shrinks. Memory is therefore
//! reserved for the table's length, and not for the number of live objects.

use crate::error::RunError;
use crate::session::Session;
use numax_limits::Reservation;
use std::sync::atomic::Ordering::Relaxed;
use wasmtime::component::ResourceTable;

/// The most handles of one instance. A guest that leaks handles reaches this limit, unless its module runs out of memory first.
pub(crate) const MAX_HANDLES: usize = 20_000;

/// The number of slots that need no reservation. A request uses about ten.
pub(crate) const FREE_HANDLES: u32 = SLOTS_PER_RESERVATION;

const SLOTS_PER_RESERVATION: u32 = 32;

/// The bytes that are reserved for one slot. An HTTP body takes over 2 KiB. Larger objects reserve their own memory.
const SLOT_BYTES: u64 = 4 << 10;

/// How far the table may grow beyond the reserved slots. One host call creates at most 100 handles, for preopened folders.
const SPARE_SLOTS: usize = 128;

/// The memory that is reserved for one resource table.
#[derive(Default)]
pub(crate) struct Handles(Vec<Reservation>);

impl Handles {
    /// Reserves memory for the slots that a host call has added.
    ///
    /// # Errors
    /// If the module has no memory for them.
    pub(super) fn reserve(&mut self, table: &mut ResourceTable, session: &Session) -> Result<(), RunError> {
        while table.get_any_mut(self.covered_slots()).is_ok() {
            self.0.push(session.memory.reserve(u64::from(SLOTS_PER_RESERVATION) * SLOT_BYTES)?);
            session.grant().gauges().handles.fetch_max(self.covered_slots().into(), Relaxed);
        }
        // The loop misses growth if a call has filled the first uncovered slot and freed it again. This limit bounds that growth.
        table.set_max_capacity(MAX_HANDLES.min(self.covered_slots() as usize + SPARE_SLOTS));
        Ok(())
    }

    /// The number of slots that are reserved or need no reservation. It is also the index of the first uncovered slot.
    fn covered_slots(&self) -> u32 {
        u32::try_from(1 + self.0.len()).map_or(u32::MAX, |groups| groups * SLOTS_PER_RESERVATION)
    }
}
