//! Circles of turns that wait for each other's locks and documents, in one module or across several.
//!
//! A time limit does not end one: the next turn in the queue takes the place of who gives up, and closes it again.

use numax_crdt::Key;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A lock or a document, by a hash: their names can have kilobytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Exclusive {
    Lock { module: usize, name: [u8; 32] },
    Document([u8; 32]),
}

impl Exclusive {
    pub(crate) fn lock(module: usize, name: &str) -> Exclusive {
        Exclusive::Lock { module, name: blake3::hash(name.as_bytes()).into() }
    }

    pub(crate) fn document(key: &Key) -> Exclusive {
        Exclusive::Document(blake3::hash(key.as_bytes()).into())
    }
}

/// For all that waiting turns hold, what its holder waits for. It has no circle.
#[derive(Default)]
pub(crate) struct Waits(Mutex<BTreeMap<Exclusive, Exclusive>>);

/// A turn waits until this is dropped.
pub(crate) struct Waiting<'a> {
    all: &'a Waits,
    holds: BTreeSet<Exclusive>,
}

impl Waits {
    fn table(&self) -> MutexGuard<'_, BTreeMap<Exclusive, Exclusive>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// None if the turn would wait for itself.
    pub(crate) fn begin(&self, holds: BTreeSet<Exclusive>, wants: Exclusive) -> Option<Waiting<'_>> {
        let mut table = self.table();
        if std::iter::successors(Some(&wants), |held| table.get(held)).any(|next| holds.contains(next)) {
            return None;
        }
        table.extend(holds.iter().map(|held| (*held, wants)));
        Some(Waiting { all: self, holds })
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut table = self.all.table();
        for held in &self.holds {
            table.remove(held);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_closes_a_circle_is_refused_and_only_while_the_others_wait() {
        let (waits, [one, other]) = (Waits::default(), [1, 2].map(|module| Exclusive::lock(module, "a")));
        let document = Exclusive::document(&Key::new("a".to_owned()).unwrap());
        let _first = waits.begin([one].into(), document).unwrap();
        let second = waits.begin([document].into(), other).unwrap();
        assert!(waits.begin([].into(), one).is_some() && waits.begin([other].into(), one).is_none());
        drop(second);
        assert!(waits.begin([other].into(), one).is_some());
    }
}
