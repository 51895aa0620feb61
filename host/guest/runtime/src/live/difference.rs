//! Finds the fewest rows that turn one result of a keyed query into the next.

use std::collections::HashMap;

/// A row as JSON.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Row<'a> {
    pub(super) key: &'a [u8],
    pub(super) json: &'a [u8],
}

/// A client drops the rows with the keys of both lists, and then inserts those of `put` in order.
pub(super) struct Difference<'a> {
    /// The keys of the rows that are gone.
    pub(super) removed: Vec<&'a [u8]>,
    /// The rows that are new, changed or moved, each with its index in the new result.
    pub(super) put: Vec<(usize, Row<'a>)>,
}

impl<'a> Difference<'a> {
    /// The keys of each result must be unique.
    pub(super) fn between(old: &[Row<'a>], new: &[Row<'a>]) -> Difference<'a> {
        // Most changes leave both ends as they are, and those rows need no lookup.
        let start = old.iter().zip(new).take_while(|(old, new)| old == new).count();
        let ends = old[start..].iter().rev().zip(new[start..].iter().rev());
        let end = ends.take_while(|(old, new)| old == new).count();
        let old = &old[start..old.len() - end];
        let new = &new[start..new.len() - end];

        let mut unmatched: HashMap<_, _> = old.iter().map(|row| row.key).zip(0_usize..).collect();
        let mut origins = Vec::with_capacity(new.len());
        for row in new {
            origins.push(unmatched.remove(row.key).filter(|&index| old[index].json == row.json));
        }
        let stays = longest_increasing(&origins);
        let put = (0..new.len()).filter(|&index| !stays[index]).map(|index| (start + index, new[index]));
        let removed = old.iter().map(|row| row.key).filter(|key| unmatched.contains_key(key));
        Difference { removed: removed.collect(), put: put.collect() }
    }
}

/// Marks a longest increasing subsequence of the numbers that are present.
fn longest_increasing(numbers: &[Option<usize>]) -> Vec<bool> {
    // For each length, the index of the smallest number that ends a subsequence of that length.
    let mut ends: Vec<usize> = Vec::new();
    let mut previous = vec![None; numbers.len()];
    for (index, number) in numbers.iter().enumerate().filter(|(_, number)| number.is_some()) {
        let length = ends.partition_point(|&end| numbers[end] < *number);
        previous[index] = ends[..length].last().copied();
        match ends.get_mut(length) {
            Some(end) => *end = index,
            None => ends.push(index),
        }
    }
    let mut marks = vec![false; numbers.len()];
    for index in std::iter::successors(ends.last().copied(), |&index| previous[index]) {
        marks[index] = true;
    }
    marks
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};

    /// A row's first byte is its key.
    fn rows(pairs: &[[u8; 2]]) -> Vec<Row<'_>> {
        pairs.iter().map(|json| Row { key: &json[..1], json }).collect()
    }

    fn random_result(random: &mut StdRng) -> Vec<[u8; 2]> {
        let mut pairs: Vec<_> = (0..8).map(|key| [key, u8::from(random.random_bool(0.1))]).collect();
        pairs.retain(|_| random.random_bool(0.8));
        let shuffled = random.random_range(0..=pairs.len());
        pairs[shuffled..].shuffle(random);
        pairs
    }

    #[test]
    fn a_difference_turns_the_old_result_into_the_new_one() {
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..5000 {
            let old = random_result(&mut random);
            let new = random_result(&mut random);
            let mut built = rows(&old);
            let Difference { removed, put } = Difference::between(&built, &rows(&new));
            built.retain(|row| !removed.contains(&row.key) && put.iter().all(|(_, new)| new.key != row.key));
            for (index, row) in put {
                built.insert(index, row);
            }
            assert_eq!(built, rows(&new), "from {old:?}");
        }
    }

    #[test]
    fn one_moved_row_is_one_row() {
        let old: Vec<_> = (0..100).map(|key| [key, 0]).collect();
        for (steps, index) in [(1, 99), (99, 0)] {
            let mut new = old.clone();
            new.rotate_left(steps);
            let Difference { removed, put } = Difference::between(&rows(&old), &rows(&new));
            assert!(removed.is_empty());
            assert_eq!(put, [(index, rows(&new)[index])]);
        }
    }
}
