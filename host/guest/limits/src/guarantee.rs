//! The capacity that a module gets whatever other modules do.
//!
//! A guarantee is set aside when the node starts and is never lent, so nothing has to be evicted to honour it.

/// Millionths, so that each of thousands of modules has some.
const WHOLE: u64 = 1_000_000;

/// By default a module is sure of a third of an equal part. More would stand idle beside the one module that is busy on most nodes.
const PARTS: u64 = 3;

/// The part of the node's instances, their memory, their sockets and files, and of its busy connections that is one module's alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Guarantee(u64);

impl Guarantee {
    /// That of a command that is sent to a running node, and by default of a module without neighbours.
    pub const NONE: Guarantee = Guarantee(0);

    /// What may be chosen for all modules together. The rest is for those that have none.
    pub const MOST_PERCENT: u64 = 90;

    /// One for each module of a node: the percentage that was `chosen` for it, or the default of what those leave.
    pub fn of_all(chosen: &[Option<u64>]) -> Vec<Guarantee> {
        let sum: u64 = chosen.iter().flatten().sum();
        // Together no more than the most, or the node could not keep them.
        let of_percent =
            |percent: u64| percent * (WHOLE / 100) * Self::MOST_PERCENT / sum.max(Self::MOST_PERCENT);
        let default =
            if chosen.len() > 1 { (WHOLE - of_percent(sum)) / PARTS / chosen.len() as u64 } else { 0 };
        chosen.iter().map(|percent| Guarantee(percent.map_or(default, of_percent))).collect()
    }

    pub(crate) fn of(self, total: u64) -> u64 {
        total / WHOLE * self.0 + total % WHOLE * self.0 / WHOLE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_a_third_of_an_equal_part_of_what_was_not_chosen() {
        let parts = |chosen: &[_]| Vec::from_iter(Guarantee::of_all(chosen).iter().map(|it| it.of(1000)));
        assert_eq!(parts(&[None]), [0]);
        assert_eq!(parts(&[None, None]), [166, 166]);
        assert_eq!(parts(&[Some(40), None, Some(0), None]), [400, 50, 0, 50]);
        assert_eq!(parts(&[Some(60), Some(60)]), [450, 450]);
        assert_eq!(Guarantee(WHOLE).of(u64::MAX), u64::MAX);
    }
}
