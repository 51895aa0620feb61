//! Support for trimming the log by age.

use super::Replica;
use crate::{core::machine::Event, error::LogError};

impl Replica {
    /// See [`Core::seal_log`](crate::Core::seal_log). Blocks.
    ///
    /// # Errors
    /// As there.
    pub fn seal_log(&self) -> Result<(), LogError> {
        let mut machine = self.inner.machine.lock();
        // A closed datastore may belong to another process by now.
        if self.inner.queue.is_closed() {
            return Ok(());
        }
        let before = machine.core.position();
        let sealed = machine.core.seal_log();
        let has_changed = sealed.is_err() || machine.core.position() != before;
        drop(machine);
        if has_changed {
            self.inner.step(Event::Hurry);
        }
        sealed
    }

    /// See [`Core::log_boundaries`](crate::Core::log_boundaries). Blocks for a moment.
    pub fn log_boundaries(&self) -> Vec<u64> {
        self.inner.machine.lock().core.log_boundaries()
    }

    /// See [`Core::expire_log`](crate::Core::expire_log). The log is trimmed in the background. Blocks for a moment.
    pub fn expire_log(&self, before: u64) {
        self.inner.machine.lock().core.expire_log(before);
        self.inner.step(Event::Hurry);
    }
}
