//! The clock and the settings of a node in memory.

use super::node::here;
use super::{grants, scheduler};
use std::env::VarError;
use std::time::{Duration, Instant, SystemTime};

pub fn now() -> SystemTime {
    here(|node| node.time())
}

pub fn id() -> String {
    if let Err(error) = grants::flag("time").and(grants::flag("random")) {
        panic!("{error}");
    }
    let now = now();
    here(|node| node.ids.next(now))
}

/// Ends the turn, and advances a clock that was set.
pub fn sleep(duration: Duration) {
    let began = Instant::now();
    let end = now().checked_add(duration);
    scheduler::wait("a sleep");
    std::thread::sleep(duration.saturating_sub(began.elapsed()));
    here(|node| node.now = node.now.map(|now| end.map_or(now, |end| end.max(now))));
}

pub fn var(name: &str) -> Result<String, VarError> {
    if !grants::can_read("env", name) {
        return Err(VarError::NotPresent);
    }
    here(|node| node.env.get(name).cloned()).map_or_else(|| std::env::var(name), Ok)
}
