//! Counts what the host holds for a turn as its module's memory: the batch, arguments and results.

use super::{Session, SessionError};
use crate::error::RunError;
use numax_limits::{MemoryWait, Reservation};

/// Bytes in which a batch is counted as memory, so that the usual turn need not ask for any.
pub(super) const SMALL_BATCH: usize = 64 << 10;

/// Bytes of its turn, of arguments and of an answer that the instance with a module's handlers has beside the module's share: room
/// for the largest value or page. There is one such instance, two during a reload, and requests must not take that from it.
const HANDLER_ALLOWANCE: u64 = 2 << 20;

/// Not `quota`: no policy sets this limit, and reads meet it too.
pub(crate) fn no_memory() -> SessionError {
    SessionError::Unavailable("the module's share of the node's memory is used up; try again".to_owned())
}

/// Memory that the host holds for a call.
pub(crate) struct CallMemory(pub(super) Reservation);

impl CallMemory {
    pub(crate) fn resize(&mut self, bytes: usize) -> Result<(), SessionError> {
        if self.0.resize((bytes - bytes % SMALL_BATCH) as u64) { Ok(()) } else { Err(no_memory()) }
    }
}

impl Session {
    /// It is that of the instance with the module's handlers, and has not done anything yet.
    pub(crate) fn grant_handler_allowance(&mut self) {
        self.turn_memory = self.turn_memory.another_with(HANDLER_ALLOWANCE);
        self.answer = self.hold();
    }

    /// Counts what the turn has loaded, written and published as the module's memory.
    pub(super) fn count_memory(&mut self) -> Result<(), SessionError> {
        if self.turn_memory.resize(self.turn_bytes()) { Ok(()) } else { Err(no_memory()) }
    }

    /// The same, but a turn with a lock or a document gets room as its guest would to grow: all who wait for it would fail alike. Others
    /// do not, since they may wait for seconds, and what they have is in no count meanwhile.
    pub(super) async fn wait_for_memory(&mut self) -> Result<(), SessionError> {
        let mut wait = MemoryWait::default();
        while self.count_memory().is_err() {
            let more = self.turn_memory.short_of(self.turn_bytes());
            if !self.holds_lock() || !self.memory.wait_for(&mut wait, more).await {
                return Err(no_memory());
            }
        }
        Ok(())
    }

    fn turn_bytes(&self) -> u64 {
        let rows = self.open.as_ref().map_or(0, |open| open.draft.memory());
        let bytes = rows + self.outbox_memory() + self.database.memory();
        let texts = self.open.as_ref().map_or(0, |open| open.draft.texts_memory());
        texts + (bytes - bytes % SMALL_BATCH) as u64
    }

    /// Counts a call's list of arguments as the module's memory while this is held: its entries can all be one place in the guest's.
    ///
    /// # Errors
    /// If the module has no room for it.
    pub(crate) fn hold_list(&self, entries: impl Iterator<Item = usize>) -> Result<CallMemory, SessionError> {
        // An entry has its place in the list, and may be copied once more.
        let bytes: usize = entries.map(|bytes| 2 * (bytes + size_of::<String>())).sum();
        let mut held = self.hold();
        held.resize(bytes).map(|()| held)
    }

    /// The same for arguments of so many bytes, if those are more than a few: their call may wait, in each instance of the module.
    ///
    /// # Errors
    /// If the module has no room for them.
    pub(crate) fn hold_bytes(&self, bytes: usize) -> Result<Option<CallMemory>, SessionError> {
        if bytes <= SMALL_BATCH {
            return Ok(None);
        }
        let mut held = self.hold();
        held.resize(bytes).map(|()| Some(held))
    }

    /// The same for what grows while its call waits.
    pub(crate) fn hold(&self) -> CallMemory {
        CallMemory(self.turn_memory.another())
    }

    /// Counts an answer of so many bytes as the module's memory, until the next one or the turn's end. The host still has it while the
    /// guest's allocator makes room for it, and that can compute or wait, in each instance of the module.
    ///
    /// # Errors
    /// If the module has no room for it.
    pub(crate) fn hold_answer(&mut self, bytes: usize) -> Result<(), SessionError> {
        self.answer.resize(bytes)
    }

    /// The same for a call that has no error to answer with: its guest ends.
    pub(crate) fn must_hold_answer(&mut self, bytes: usize) -> Result<(), RunError> {
        self.hold_answer(bytes).map_err(|_| self.memory.used_up())
    }

    /// The same for an answer that is these bytes.
    pub(crate) fn give<T: AsRef<[u8]>>(&mut self, answer: T) -> Result<T, SessionError> {
        self.hold_answer(answer.as_ref().len()).map(|()| answer)
    }
}
