//! Turns: what is written between two commit points is one batch, all of it or none.

use crate::duration::millis;
use crate::{Result, host};
use std::time::Duration;

/// How long [`once`] remembers a key.
const REMEMBER: Duration = Duration::from_secs(24 * 60 * 60);

/// What [`lock`] takes: one name, or an array, a slice or a vector of names.
pub trait Names {
    /// The names, in any order.
    fn names(&self) -> Vec<String>;
}

impl Names for str {
    fn names(&self) -> Vec<String> {
        vec![self.to_owned()]
    }
}

impl Names for String {
    fn names(&self) -> Vec<String> {
        self.as_str().names()
    }
}

impl<T: AsRef<str>> Names for [T] {
    fn names(&self) -> Vec<String> {
        self.iter().map(|name| name.as_ref().to_owned()).collect()
    }
}

impl<T: AsRef<str>, const N: usize> Names for [T; N] {
    fn names(&self) -> Vec<String> {
        self.as_slice().names()
    }
}

impl<T: AsRef<str>> Names for Vec<T> {
    fn names(&self) -> Vec<String> {
        self.as_slice().names()
    }
}

impl<T: Names + ?Sized> Names for &T {
    fn names(&self) -> Vec<String> {
        T::names(self)
    }
}

/// Locks one name or several in the whole cluster, until the turn ends. The turn then sees all that earlier holders wrote.
/// A name has 1 to 1,024 bytes. The call needs `locks = true` in the policy.
///
/// Pass all names in one call: the node sorts them, so two turns cannot wait for each other. Only [`commit`], the response and
/// the end of the call may end the turn. A request, a sleep, a claim or waiting for a body stops the guest and rolls the turn back.
///
/// ```
/// use numax::{PnCounter, turn};
///
/// turn::lock(["account:ada", "account:bob"])?;
/// if PnCounter("balance:ada").get()? >= 5 {
///     PnCounter("balance:ada").decrement(5)?;
///     PnCounter("balance:bob").increment(5)?;
/// }
/// # Ok::<(), numax::Error>(())
/// ```
///
/// # Errors
/// `Unavailable` without a majority of the voters, and after 5 s of waiting, or 10 s if the holder has failed.
/// `Invalid` for more than 100 locks in one turn, and if the turn has already edited a document.
pub fn lock(names: impl Names) -> Result {
    Ok(host::turn::lock(&names.names())?)
}

/// Returns true for the first turn with this key, on any node, and false for repeats in the next 24 hours.
///
/// It locks the key as [`lock`] does, and writes a receipt in the open turn. A rollback leaves no receipt.
///
/// # Errors
/// As [`lock`].
pub fn once(key: impl AsRef<str>) -> Result<bool> {
    once_for(key, REMEMBER)
}

/// Like [`once`], and remembers the key for this long.
///
/// # Errors
/// As [`lock`], and `Invalid` unless `remember` is between 1 ms and 3,650 days.
pub fn once_for(key: impl AsRef<str>, remember: Duration) -> Result<bool> {
    Ok(host::turn::once(key.as_ref(), millis(remember))?)
}

/// Waits until no other turn of this module on this node holds the lock of this name, and holds it until the turn ends: to
/// read, decide and write with nobody in between. Other nodes are not asked.
/// Waiting for a timer, a body or a response under the lock stops the guest, and rolls the turn back.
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
