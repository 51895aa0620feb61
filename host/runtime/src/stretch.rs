//! A listing reads one granted stretch of keys after the other. What lies between them is a neighbour's, who decides how long it takes
//! to pass: removed rows are not seen, and are read all the same.

use bytes::Bytes;
use numax_crdt::Range;
use numax_crdt::rows::{next, past};
use numax_policy::{KeyPattern, KeyPatterns};

/// The first part of a range, in its direction, that one pattern covers, as far as any does from there; none if nothing is granted.
pub(crate) fn stretch(granted: &KeyPatterns, range: &Range) -> Option<Range> {
    let parts = granted.iter().filter_map(|pattern| {
        let start = pattern.start().as_bytes();
        let from = match start >= &range.from[..] {
            true => start,
            false => pattern.matches(&range.from).then_some(&range.from[..])?,
        };
        range.contains(from).then_some((from, pattern))
    });
    let to = |pattern| [end(pattern), range.to.clone()].into_iter().flatten().min();
    // No end is the greatest.
    let order = |to: Option<Bytes>| (to.is_none(), to);
    let (from, pattern) = match range.back {
        false => {
            let first = parts.clone().map(|(from, _)| from).min()?;
            parts.filter(|(from, _)| *from == first).max_by_key(|(_, pattern)| order(to(pattern)))?
        }
        true => {
            // Patterns are apart or within each other, so the last one to end is around the last one to begin.
            let last = parts.clone().map(|(from, _)| from).max()?;
            let around = parts.filter(|(_, pattern)| pattern.matches(last));
            around.max_by_key(|(from, pattern)| (order(to(pattern)), std::cmp::Reverse(*from)))?
        }
    };
    Some(Range { from: Bytes::copy_from_slice(from), to: to(pattern), back: range.back })
}

/// What is left of a range after a page of its stretch, which goes on behind `last` or has ended.
pub(crate) fn after(range: &Range, stretch: &Range, last: Option<&[u8]>) -> Option<Range> {
    match (last, range.back) {
        (Some(last), _) => Some(range.behind(last)),
        (None, false) if stretch.to != range.to => Some(Range { from: stretch.to.clone()?, ..range.clone() }),
        (None, true) if stretch.from != range.from => Some(range.behind(&stretch.from)),
        (None, _) => None,
    }
}

/// The first key behind all that a pattern covers, if there is one.
fn end(pattern: &KeyPattern) -> Option<Bytes> {
    let start = pattern.start();
    match *pattern == KeyPattern::below(start) {
        true => past(start.as_bytes()),
        false => Some(next(start.as_bytes())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stretches_have_each_granted_key_of_a_range_once_and_in_order_and_no_other() {
        let patterns = ["*", "a", "a*", "ab", "ab*", "b*", "ba", "c"];
        let keys = ["", "a", "aa", "ab", "aba", "ac", "b", "ba", "bb", "c", "ca", "d"].map(str::as_bytes);
        let ends = || keys.into_iter().map(Some).chain([None]);
        for chosen in 0..1 << patterns.len() {
            let chosen = patterns.iter().enumerate().filter(|(at, _)| chosen >> at & 1 == 1);
            let granted = KeyPatterns::new(chosen.map(|(_, it)| KeyPattern::parse(it).unwrap()).collect());
            for (from, to) in keys.into_iter().flat_map(|from| ends().map(move |to| (from, to))) {
                for back in [false, true] {
                    let range = Range { from: from.into(), to: to.map(Bytes::from), back };
                    let mut keys = keys;
                    keys.sort_by(|a, b| if back { b.cmp(a) } else { a.cmp(b) });
                    let (mut rest, mut found) = (Some(range.clone()), Vec::new());
                    while let Some(left) = rest
                        && let Some(stretch) = stretch(&granted, &left)
                    {
                        found.extend(keys.into_iter().filter(|key| stretch.contains(key)));
                        rest = after(&left, &stretch, None);
                    }
                    let wanted = keys.into_iter().filter(|key| range.contains(key) && granted.matches(key));
                    assert_eq!(found, wanted.collect::<Vec<_>>(), "{granted:?} {range:?}");
                }
            }
        }
    }
}
