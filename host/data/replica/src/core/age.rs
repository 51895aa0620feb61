//! Trims the log by age. The caller measures the age, and names the position before which the log has expired.

use super::Core;
use crate::error::LogError;

impl Core {
    /// Starts a new segment unless the last one is empty. All records so far are then before the last of the
    /// [`log_boundaries`](Self::log_boundaries).
    ///
    /// # Errors
    /// The log cannot be synced, or the segment cannot be created.
    pub fn seal_log(&mut self) -> Result<(), LogError> {
        if self.is_broken() {
            return Ok(());
        }
        let sealed = self.log.seal(&self.knows().clone());
        self.take_back();
        self.advertise();
        sealed
    }

    /// The positions at which one segment ends and the next begins, in ascending order. The log can be trimmed only there.
    pub fn log_boundaries(&self) -> Vec<u64> {
        self.log.reader().segments().iter().skip(1).map(|segment| segment.start).collect()
    }

    /// Makes [`tidy`](Self::tidy) trim the log up to a position, however short it is, and replace an older checkpoint. This never
    /// passes a [hold](Self::hold_log).
    pub fn expire_log(&mut self, before: u64) {
        self.saved.expired = before;
    }

    /// The boundary up to which the log has expired and is not held. None if there is nothing to trim.
    pub(super) fn expired_boundary(&self) -> Option<u64> {
        let limit = self.saved.expired.min(self.saved.hold.unwrap_or(u64::MAX));
        if limit <= self.log.first() {
            return None;
        }
        self.log_boundaries().into_iter().rfind(|boundary| *boundary <= limit)
    }
}
