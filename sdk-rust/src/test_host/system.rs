//! The clock and the settings of a test node.

use super::session::Session;
use serde_json::json;
use std::env::VarError;
use std::time::{Duration, Instant, SystemTime};

pub fn now() -> SystemTime {
    Session::current().node.now()
}

pub fn id() -> String {
    let session = Session::current();
    if session.is_handler
        && let Err(error) = session.request(json!({ "op": "check", "grants": ["time", "random"] }))
    {
        panic!("{}", crate::Error::from(error));
    }
    let now = session.node.now();
    session.node.state().ids.next(now)
}

/// Ends the turn, and advances a stopped clock.
pub fn sleep(duration: Duration) {
    let began = Instant::now();
    let session = Session::current();
    let end = session.node.state().stopped_at.and_then(|time| time.checked_add(duration));
    session.wait("sleep");
    std::thread::sleep(duration.saturating_sub(began.elapsed()));
    if let Some(end) = end {
        session.node.set_clock(end.max(session.node.now()));
    }
}

pub fn var(name: &str) -> Result<String, VarError> {
    let session = Session::current();
    if session.is_handler && session.node.request(json!({ "op": "env", "names": [name] })) == json!([]) {
        return Err(VarError::NotPresent);
    }
    session.node.state().env.get(name).cloned().map_or_else(|| std::env::var(name), Ok)
}
