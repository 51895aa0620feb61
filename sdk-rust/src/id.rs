//! Ids: 12 hexadecimal digits of time, 4 of a counter, and 16 random ones.

use crate::host;
use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher as _, Hasher as _};
use std::time::{SystemTime, UNIX_EPOCH};

/// A new id: a text that sorts by time and that nobody else makes. It is greater than the earlier ids of this instance.
///
/// # Panics
/// Without `time = true` in the policy. The clock stands still then: ids would not sort, and be stored like that for good.
pub fn id() -> String {
    host::system::id()
}

/// What the ids of this time begin with: a bound for a [`Range`](crate::Range).
pub fn id_at(time: SystemTime) -> String {
    format!("{:012x}", time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis())
}

/// The time and the counter of the last id. A counter that overflows carries into the time.
#[derive(Default)]
pub(crate) struct Ids(u64);

impl Ids {
    /// An id that is greater than all earlier ones, even if the clock stands still or goes back.
    pub(crate) fn next(&mut self, now: SystemTime) -> String {
        // Keys for hash tables: random, and never the same twice.
        let random = || RandomState::new().build_hasher().finish();
        let milliseconds = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        self.0 =
            if milliseconds > self.0 >> 16 { milliseconds << 16 | random() & 0x7fff } else { self.0 + 1 };
        format!("{:016x}{:016x}", self.0, random())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn ids_increase_when_the_clock_goes_back() {
        let mut ids = Ids::default();
        let [first, second] = [9, 5].map(|seconds| ids.next(UNIX_EPOCH + Duration::from_secs(seconds)));
        assert!(first < second && first[..12] == second[..12], "{first} {second}");
    }
}
