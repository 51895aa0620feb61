//! Turns: what is written between two commit points is one batch, all of it or none.

use crate::{Result, host};

/// Waits until no other turn of this module on this node holds the lock of this name, and holds it until the turn ends: to
/// read, decide and write with nobody in between. Other nodes are not asked.
///
/// # Errors
/// `Unavailable` after 10 s, and when two wait for each other. `Invalid` for more than 100 locks in one turn.
pub fn lock_here(name: impl AsRef<str>) -> Result {
    Ok(host::turn::lock_here(name.as_ref())?)
}

/// Ends the turn and begins another: for work that is larger than one batch.
pub fn commit() {
    host::turn::commit();
}

/// Takes back what the turn has written and published so far, and goes on.
pub fn rollback() {
    host::turn::rollback();
}

/// How much the turn has used of its closest limit, in percent: operations, bytes, locks, messages or document edits.
pub fn usage() -> u8 {
    host::turn::usage()
}

/// The most items that [`in_turns`] puts into one turn.
const IN_TURN: usize = 1000;

/// The same items, for work that is too large for one turn. It commits before an item if the turn has used half of any limit,
/// and after every 1,000 items. So one item may use up to half of each limit. A commit releases the turn's locks.
pub fn in_turns<I: IntoIterator>(items: I) -> impl Iterator<Item = I::Item> {
    items.into_iter().enumerate().map(|(at, item)| {
        if (at > 0 && at % IN_TURN == 0) || usage() >= 50 {
            commit();
        }
        item
    })
}
