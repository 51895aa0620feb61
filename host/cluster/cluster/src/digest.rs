//! Digests of version vectors, by which two nodes find out where they differ without sending whole vectors.

use numax_crdt::{Origin, VersionVector, mix};

/// Up to so many origins a vector is sent as a whole when it differs at all.
const FEW: usize = 1_024;

/// Into how many parts a larger vector is divided at most. Each part costs 8 bytes a second, and its origins are sent when
/// one of them differs: so their number grows with the root of the origins'.
const PARTS: usize = 1_024;

/// The digests of a vector, one for each of its parts.
#[must_use]
pub fn digest(vector: &VersionVector) -> Vec<u64> {
    let parts = (2 * vector.len().isqrt()).next_power_of_two().min(PARTS);
    in_parts(vector, if vector.len() < FEW { 1 } else { parts })
}

/// The same for a number of parts that somebody else chose: a power of two.
pub(crate) fn in_parts(vector: &VersionVector, parts: usize) -> Vec<u64> {
    let mut sums = vec![0_u64; parts];
    for (origin, seq) in vector.iter() {
        if let Some(sum) = sums.get_mut(part(origin, parts)) {
            *sum = sum.wrapping_add(mix(mix(name(origin)).wrapping_add(seq)));
        }
    }
    sums
}

/// The part that an origin belongs to.
pub(crate) fn part(origin: &Origin, parts: usize) -> usize {
    usize::try_from(mix(name(origin)) % parts.max(1) as u64).unwrap_or(0)
}

fn name(origin: &Origin) -> u64 {
    let words =
        origin.node.0.chunks(8).map(|word| word.iter().fold(0, |all, byte| all << 8 | u64::from(*byte)));
    words.fold(origin.start, |all, word| mix(all ^ word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::NodeId;

    fn vector(origins: u64) -> VersionVector {
        (0..origins).map(|start| (Origin { node: NodeId([3; 32]), start }, start + 1)).collect()
    }

    #[test]
    fn digests_are_the_same_on_all_nodes_and_for_ever() {
        assert_eq!(digest(&vector(0)), [0]);
        assert_eq!(digest(&vector(2)), [0x3d36_6439_d088_fce6]);
        assert_eq!([1_024, 5_000, 300_000].map(|origins| digest(&vector(origins)).len()), [64, 256, PARTS]);
    }

    #[test]
    fn one_change_shows_in_one_part_and_parts_are_of_one_size() {
        let before = vector(20_000);
        let mut after = before.clone();
        let changed = Origin { node: NodeId([3; 32]), start: 77 };
        after.set_max(changed, 1_000);
        let a = in_parts(&before, PARTS);
        let b = in_parts(&after, PARTS);
        let differ: Vec<usize> = (0..PARTS).filter(|part| a[*part] != b[*part]).collect();
        assert_eq!(differ, [part(&changed, PARTS)]);
        let mut sizes = vec![0; PARTS];
        before.iter().for_each(|(origin, _)| sizes[part(origin, PARTS)] += 1);
        assert!(sizes.iter().all(|size| (2..60).contains(size)), "{sizes:?}");
    }
}
