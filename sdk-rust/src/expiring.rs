//! Values and counters that disappear by themselves: sessions, tokens and rate limits.
//!
//! A read ignores what is past its deadline by the cluster's time. The value and the counters of one key are independent.
//! A time to live and a window are between 1 ms and 3,650 days; any other duration is `Invalid`.
//!
//! ```
//! # use std::time::Duration;
//! use numax::expiring;
//!
//! expiring::set("session:4f2a", "ada", Duration::from_secs(900))?;
//! assert_eq!(expiring::get("session:4f2a")?.unwrap().text(), "ada");
//! assert_eq!(expiring::increment("logins:ada", 1, Duration::from_secs(60))?, 1);
//! # Ok::<(), numax::Error>(())
//! ```

use crate::duration::millis;
use crate::{IntoValue, Named, Result, Value, host};
use std::time::Duration;

/// Names an expiring value for [`live::recheck`](crate::live::recheck). It cannot be watched or followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key<'k>(pub &'k str);

impl Named for Key<'_> {
    const FAMILY: &'static str = "expiring";
    const IS_SINGLE: bool = true;

    fn keys(&self) -> String {
        self.0.to_owned()
    }
}

/// The value; `None` if there is none, or if it has expired.
pub fn get(key: impl AsRef<str>) -> Result<Option<Value>> {
    Ok(host::expiring::get(key.as_ref())?.map(Value))
}

/// Writes a value that expires after `ttl`. Of concurrent writes the later one wins, with its deadline.
pub fn set(key: impl AsRef<str>, value: impl IntoValue, ttl: Duration) -> Result {
    Ok(host::expiring::set(key.as_ref(), &value.into_value()?, millis(ttl))?)
}

/// Removes the key's value and resets its counters.
pub fn remove(key: impl AsRef<str>) -> Result {
    Ok(host::expiring::remove(key.as_ref())?)
}

/// Adds to the counter of the current window, and returns the window's total on this node, with other open turns. Windows are
/// aligned to the Unix epoch. Each window length has its own counter.
pub fn increment(key: impl AsRef<str>, by: u64, window: Duration) -> Result<u64> {
    Ok(host::expiring::increment(key.as_ref(), by, millis(window))?)
}

/// The total of the current window on this node, with other open turns.
pub fn count(key: impl AsRef<str>, window: Duration) -> Result<u64> {
    Ok(host::expiring::count(key.as_ref(), millis(window))?)
}
