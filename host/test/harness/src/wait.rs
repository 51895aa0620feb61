//! Waits for a condition by polling it.

use anyhow::{Result, anyhow, ensure};
use std::fmt::Display;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How long nodes may take to agree. They need about a second, and more on a busy machine.
pub const AGREE: Duration = Duration::from_secs(60);

/// How long anything else may take. A first build fetches tools and compiles an interpreter.
pub const PATIENCE: Duration = Duration::from_secs(300);

/// The time to sleep between attempts.
///
/// It is at most a twentieth of the wait so far, so that a measured wait is about that exact. A cheap condition is polled at
/// least every 10 ms. An expensive one gets a longer pause, which leaves the processor to the nodes.
pub(crate) fn pause(waited: Duration, attempt: Duration) -> Duration {
    let longest = (attempt * 10).clamp(Duration::from_millis(10), Duration::from_millis(100));
    let by_wait = (waited / 20).clamp(Duration::from_millis(1), longest);
    by_wait.max(attempt / 2).min(Duration::from_secs(2))
}

/// Repeats `attempt` until it succeeds. After the timeout, returns its last error.
pub fn retry<T, E: Display>(timeout: Duration, mut attempt: impl FnMut() -> Result<T, E>) -> Result<T> {
    let start = Instant::now();
    loop {
        let began = Instant::now();
        match attempt() {
            Ok(value) => return Ok(value),
            Err(error) if start.elapsed() > timeout => return Err(anyhow!("after {timeout:?}, {error:#}")),
            Err(_) => sleep(pause(start.elapsed(), began.elapsed())),
        }
    }
}

/// Polls `find` until it returns a value. Unlike in [`retry`], an error ends the wait.
pub fn wait_for<T>(what: &str, timeout: Duration, mut find: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let start = Instant::now();
    loop {
        let began = Instant::now();
        if let Some(value) = find()? {
            return Ok(value);
        }
        ensure!(start.elapsed() < timeout, "timed out after {timeout:?} waiting until {what}");
        sleep(pause(start.elapsed(), began.elapsed()));
    }
}

/// Polls a condition until it holds. An error ends the wait.
pub fn wait_until(what: &str, timeout: Duration, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    wait_for(what, timeout, || Ok(holds()?.then_some(())))
}

/// Polls a condition in a `#[test]`.
///
/// # Panics
/// If it does not hold within [`PATIENCE`].
#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    assert!(wait_until(what, PATIENCE, || Ok(holds())).is_ok(), "timed out waiting until {what}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_returns_the_first_success_or_the_last_error() {
        let mut results = [Err("early"), Ok(2), Ok(3)].into_iter();
        assert_eq!(retry(PATIENCE, || results.next().unwrap()).unwrap(), 2);
        let error = retry(Duration::ZERO, || Err::<(), _>("no disk")).unwrap_err();
        assert!(error.to_string().ends_with("no disk"), "{error}");
    }

    #[test]
    fn a_wait_ends_with_an_error_or_names_its_condition() {
        let error = wait_until("it rains", PATIENCE, || Err(anyhow!("no sky"))).unwrap_err();
        assert_eq!(error.to_string(), "no sky");
        let error = wait_until("it rains", Duration::ZERO, || Ok(false)).unwrap_err();
        assert!(error.to_string().ends_with("waiting until it rains"), "{error}");
    }
}
