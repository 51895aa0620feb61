//! Reading sorted layers as one.

use std::{cmp::Ordering, iter};

/// The entries of two layers in one order; of two under one name, the upper one. Both are sorted by name, with `back` the
/// greatest first. A removal is an entry like any other, so that it hides what lies in further layers below.
pub fn overlaid<K: Ord, V>(
    upper: impl IntoIterator<Item = (K, V)>,
    lower: impl IntoIterator<Item = (K, V)>,
    back: bool,
) -> impl Iterator<Item = (K, V)> {
    let mut upper = upper.into_iter().peekable();
    let mut lower = lower.into_iter().peekable();
    iter::from_fn(move || {
        let (Some((above, _)), Some((below, _))) = (upper.peek(), lower.peek()) else {
            return upper.next().or_else(|| lower.next());
        };
        match if back { below.cmp(above) } else { above.cmp(below) } {
            Ordering::Less => upper.next(),
            Ordering::Equal => lower.next().and(upper.next()),
            Ordering::Greater => lower.next(),
        }
    })
}

/// Items from the first on, or with `back` from the last.
pub fn directed<T>(mut items: impl DoubleEndedIterator<Item = T>, back: bool) -> impl Iterator<Item = T> {
    iter::from_fn(move || if back { items.next_back() } else { items.next() })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn layers_read_like_one_written_over_the_other(upper: BTreeMap<u8, u8>, lower: BTreeMap<u8, u8>, back: bool) {
            let mut one = lower.clone();
            one.extend(&upper);
            let read = overlaid(directed(upper.iter(), back), directed(lower.iter(), back), back);
            prop_assert!(read.eq(directed(one.iter(), back)));
        }
    }
}
