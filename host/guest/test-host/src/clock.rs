//! The wall clock of a node. It is the machine's until the test sets it, and then stands still.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// The end of the year 9999, in Unix milliseconds.
const LATEST_MS: u64 = 253_402_300_799_999;

/// Clones are the same clock.
#[derive(Clone, Default)]
pub(crate) struct Clock(Arc<Mutex<Times>>);

#[derive(Default)]
struct Times {
    first: Option<u64>,
    current: Option<u64>,
}

impl Clock {
    pub(crate) fn now_ms(&self) -> u64 {
        self.0.lock().current.unwrap_or_else(|| {
            let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            u64::try_from(since.as_millis()).unwrap_or(LATEST_MS)
        })
    }

    pub(crate) fn set(&self, now_ms: u64) -> Result<(), String> {
        if now_ms > LATEST_MS {
            return Err(format!(
                "cannot set the clock to {now_ms} ms since 1970; check the unit of the time"
            ));
        }
        let mut times = self.0.lock();
        times.first.get_or_insert(now_ms);
        times.current = Some(now_ms);
        Ok(())
    }

    /// The first time that the test has set.
    pub(crate) fn first_ms(&self) -> Option<u64> {
        self.0.lock().first
    }
}
