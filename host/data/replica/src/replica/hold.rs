//! Support for a reader that copies the whole log, such as the archiver.

use super::Replica;

impl Replica {
    /// The first log position that has not been trimmed. Blocks for a moment.
    pub fn log_start_position(&self) -> u64 {
        let core = &self.inner.machine.lock().core;
        core.position().saturating_sub(core.log_bytes())
    }

    /// The log position up to which [`Read::Log`](crate::Read::Log) returns batches. Blocks for a moment.
    pub fn readable_position(&self) -> u64 {
        self.inner.machine.lock().core.leaves()
    }

    /// See [`Core::hold_log`](crate::Core::hold_log). Blocks for a moment.
    pub fn hold_log(&self, from: Option<u64>) {
        self.inner.machine.lock().core.hold_log(from);
    }
}
