//! The invariant `locks`: the turns on a name are serial, a turn that counts is never lost, and a void turn never counts.
//!
//! A turn *counts* once it is confirmed, an unlocked reader on any node sees it, or a turn that counts has seen it.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// One read-modify-write of a name's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Increment {
    pub(crate) name: u64,
    /// One more than the number that the turn saw. An empty record has the number 0.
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

/// What a turn or an unlocked reader has read, and what the turn has written.
#[derive(Debug, Default)]
pub(crate) struct Observation {
    /// The last increment of each name.
    pub(crate) saw: Vec<Increment>,
    pub(crate) wrote: Vec<Increment>,
    /// What was wrong with the records. A turn whose session has ended may read anything, as long as it never counts.
    pub(crate) problem: Option<String>,
}

/// The turns whose result is known.
#[derive(Clone, Debug, Default)]
pub(crate) struct Results {
    counted: BTreeSet<u64>,
    void: BTreeSet<u64>,
    /// The turn that has written each number of each name, among those that count.
    writers: BTreeMap<(u64, u64), u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Increments {
    observations: BTreeMap<u64, Observation>,
    pub(crate) results: Results,
}

impl Increments {
    pub(crate) fn is_empty(&self) -> bool {
        self.observations.is_empty()
    }

    pub(crate) fn counts(&self, turn: u64) -> bool {
        self.results.counted.contains(&turn)
    }

    /// Names an increment that counts, and that is later than those which were seen.
    pub(crate) fn missed(&self, observation: &Observation) -> Option<String> {
        observation.saw.iter().find_map(|saw| {
            let mut later = self.results.writers.range((saw.name, saw.number + 1)..(saw.name + 1, 0));
            let ((name, number), turn) = later.next()?;
            Some(format!("number {number} of name {name} is missing, which turn {turn} wrote"))
        })
    }

    /// A turn has read the records of its names.
    pub(crate) fn observe(&mut self, turn: u64, mut observation: Observation) {
        observation.problem = self.missed(&observation).or(observation.problem);
        self.observations.insert(turn, observation);
    }

    /// An unlocked reader has read some records.
    pub(crate) fn show(&mut self, observation: &Observation) -> Result<(), String> {
        observation.saw.iter().filter(|saw| saw.number > 0).try_for_each(|saw| self.count(saw.turn))?;
        observation.problem.clone().map_or(Ok(()), Err)
    }

    /// A turn counts, and so do all that it has seen.
    pub(crate) fn count(&mut self, turn: u64) -> Result<(), String> {
        let mut open = vec![turn];
        while let Some(turn) = open.pop() {
            let Some(observation) = self.observations.get(&turn) else { continue };
            if !self.results.counted.insert(turn) {
                continue;
            }
            if self.results.void.contains(&turn) {
                return Err(format!("turn {turn} has taken effect after it was reported as void"));
            }
            if let Some(problem) = &observation.problem {
                return Err(format!("turn {turn} counts, but in what it has read, {problem}"));
            }
            for &Increment { name, number, .. } in &observation.wrote {
                if let Some(other) = self.results.writers.insert((name, number), turn) {
                    return Err(format!(
                        "turns {other} and {turn} both wrote number {number} of name {name}"
                    ));
                }
            }
            open.extend(observation.saw.iter().filter(|saw| saw.number > 0).map(|saw| saw.turn));
        }
        Ok(())
    }

    /// A turn's client is told that the turn never takes effect.
    pub(crate) fn void(&mut self, turn: u64) -> Result<(), String> {
        self.results.void.insert(turn);
        if self.counts(turn) {
            Err(format!("turn {turn} is reported as void, but has taken effect"))
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EMPTY: Increment = Increment { name: 0, number: 0, turn: 0 };

    fn reading(saw: Increment) -> Observation {
        Observation { saw: vec![saw], ..Observation::default() }
    }

    fn increment(increments: &mut Increments, turn: u64, saw: Increment) -> Increment {
        let next = Increment { number: saw.number + 1, turn, ..saw };
        increments.observe(turn, Observation { wrote: vec![next], ..reading(saw) });
        next
    }

    #[test]
    fn what_a_confirmed_turn_saw_must_be_seen_by_later_turns() {
        let mut increments = Increments::default();
        let first = increment(&mut increments, 1, EMPTY);
        increments.observe(2, reading(first));
        assert_eq!(increments.count(2), Ok(()));
        increments.observe(3, reading(EMPTY));
        increments.observe(4, reading(Increment { name: 1, ..EMPTY }));
        assert!(increments.count(3).is_err());
        assert_eq!(increments.count(4), Ok(()));
    }

    #[test]
    fn a_reader_sees_neither_a_repeated_number_nor_a_void_turn() {
        let mut increments = Increments::default();
        let [first, repeated] = [1, 2].map(|turn| increment(&mut increments, turn, EMPTY));
        let void = increment(&mut increments, 3, first);
        assert_eq!(increments.void(3), Ok(()));
        assert_eq!(increments.show(&reading(first)), Ok(()));
        assert!(increments.show(&reading(repeated)).is_err());
        assert!(increments.show(&reading(void)).is_err());
        assert!(increments.void(1).is_err());
    }
}
