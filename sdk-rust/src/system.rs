//! The clock and the settings of a real node. A test node has its own.

use crate::id::Ids;
use std::cell::RefCell;
use std::time::{SystemTime, UNIX_EPOCH};

pub(crate) use std::env::var;
pub(crate) use std::thread::sleep;

thread_local!(static IDS: RefCell<Ids> = RefCell::default());

pub(crate) fn now() -> SystemTime {
    SystemTime::now()
}

pub(crate) fn id() -> String {
    let now = now();
    assert!(now > UNIX_EPOCH, "denied: time = true");
    IDS.with_borrow_mut(|ids| ids.next(now))
}
