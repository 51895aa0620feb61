//! The invariant `locks`: increments under one name never repeat a number, and nothing that a confirmed turn wrote or saw is lost.
//!
//! A name's counter is a set with one element for each increment, so a repeated number stays visible after a merge.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// One read-modify-write of a name's counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Increment {
    pub(crate) name: u64,
    /// One more than the highest number that the turn saw.
    pub(crate) number: u64,
    pub(crate) turn: u64,
}

impl Increment {
    pub(crate) fn element(self) -> Bytes {
        format!("{} {}", self.number, self.turn).into()
    }

    pub(crate) fn parse(name: u64, element: &[u8]) -> Option<Self> {
        let (number, turn) = std::str::from_utf8(element).ok()?.split_once(' ')?;
        Some(Self { name, number: number.parse().ok()?, turn: turn.parse().ok()? })
    }
}

/// What a turn read and wrote under its locks.
#[derive(Debug, Default)]
pub(crate) struct Observation {
    pub(crate) saw: BTreeSet<Increment>,
    pub(crate) wrote: Vec<Increment>,
    /// An increment that it did not see, although a client had been told of it before the read.
    missed: Option<Increment>,
}

/// What clients were told, and which turns the promise leaves out.
#[derive(Debug, Default)]
pub(crate) struct Increments {
    /// What confirmed turns wrote or saw, each with the first of those turns.
    promised: BTreeMap<Increment, u64>,
    /// Unconfirmed turns that were on no member's disk until a snapshot was restored. They are the design's one exception.
    revived: BTreeSet<u64>,
}

impl Increments {
    /// A turn has read the counters of its names.
    pub(crate) fn observe(&self, names: &[u64], saw: BTreeSet<Increment>) -> Observation {
        let missed = self.promised.keys().find(|it| names.contains(&it.name) && !saw.contains(it)).copied();
        Observation { saw, wrote: Vec::new(), missed }
    }

    /// A snapshot is restored. `present` is what the members' disks held just before. Returns how many increments come back.
    pub(crate) fn restored(&mut self, snapshot: &BTreeSet<Increment>, present: &BTreeSet<Increment>) -> u64 {
        let back = Vec::from_iter(snapshot.difference(present).filter(|it| !self.promised.contains_key(it)));
        self.revived.extend(back.iter().map(|it| it.turn));
        back.len() as u64
    }

    /// A turn's client gets its response.
    pub(crate) fn confirm(&mut self, turn: u64, observation: &Observation) -> Result<(), String> {
        if let Some(missed) = observation.missed {
            return Err(format!("turn {turn} is confirmed, but did not see the confirmed {missed:?}"));
        }
        for increment in
            observation.saw.iter().filter(|it| !self.revived.contains(&it.turn)).chain(&observation.wrote)
        {
            self.promised.entry(*increment).or_insert(turn);
        }
        first_repeat(self.promised.keys())
    }

    /// Checks all increments that a node holds once the nodes agree.
    pub(crate) fn check_end(&self, kept: &BTreeSet<Increment>) -> Result<(), String> {
        match self.promised.iter().find(|(increment, _)| !kept.contains(increment)) {
            Some((lost, turn)) => {
                Err(format!("{lost:?} is lost, which the confirmed turn {turn} wrote or saw"))
            }
            None => first_repeat(kept.iter().filter(|it| !self.revived.contains(&it.turn))),
        }
    }
}

fn first_repeat<'a>(sorted: impl Iterator<Item = &'a Increment> + Clone) -> Result<(), String> {
    match sorted.clone().zip(sorted.skip(1)).find(|(a, b)| (a.name, a.number) == (b.name, b.number)) {
        Some((a, b)) => {
            Err(format!("turns {} and {} both wrote number {} of name {}", a.turn, b.turn, a.number, a.name))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_by(turn: u64) -> Increment {
        Increment { name: 0, number: 1, turn }
    }

    #[test]
    fn what_a_confirmed_turn_saw_must_be_seen_by_later_turns_and_stay() {
        let mut increments = Increments::default();
        let reader = increments.observe(&[0], [first_by(1)].into());
        assert_eq!(increments.confirm(2, &reader), Ok(()));
        assert!(increments.check_end(&BTreeSet::new()).is_err());
        assert!(increments.confirm(3, &increments.observe(&[0], BTreeSet::new())).is_err());
        assert_eq!(increments.confirm(4, &increments.observe(&[1], BTreeSet::new())), Ok(()));
    }

    #[test]
    fn only_a_turn_that_no_member_had_may_come_back_and_repeat_a_number() {
        let mut increments = Increments::default();
        let both = BTreeSet::from([first_by(1), first_by(2)]);
        let snapshot = BTreeSet::from([first_by(1)]);
        assert_eq!(increments.restored(&snapshot, &snapshot), 0);
        assert!(increments.check_end(&both).is_err());
        assert_eq!(increments.restored(&snapshot, &BTreeSet::new()), 1);
        assert_eq!(increments.check_end(&both), Ok(()));
    }
}
