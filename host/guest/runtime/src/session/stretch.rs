//! A listing reads one granted stretch of keys after the other. What lies between them is a neighbour's, who decides how long it takes
//! to pass: removed rows are not seen, and are read all the same.

use bytes::Bytes;
use numax_crdt::Range;
use numax_crdt::rows::{next, past};
use numax_policy::{KeyPattern, KeyPatterns};

/// The first part of a range, in its direction, that one pattern covers; none if nothing is granted.
pub(crate) fn stretch(granted: &KeyPatterns, range: &Range) -> Option<Range> {
    let all = granted.widest();
    let pattern = match range.back {
        false => all.get(
            all.partition_point(|it| it.start().as_bytes() < &range.from[..] && !it.matches(&range.from)),
        ),
        true => all
            [..all.partition_point(|it| range.to.as_ref().is_none_or(|to| it.start().as_bytes() < &to[..]))]
            .last(),
    }?;
    let from = pattern.start().as_bytes().max(&range.from);
    let to = [end(pattern), range.to.clone()].into_iter().flatten().min();
    (pattern.matches(from) && range.contains(from)).then(|| Range {
        from: Bytes::copy_from_slice(from),
        to,
        back: range.back,
    })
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
    match pattern.is_prefix() {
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
                    let mut rest = Some(range.clone());
                    let mut found = Vec::new();
                    while let Some(left) = rest
                        && let Some(stretch) = stretch(&granted, &left)
                    {
                        found.extend(keys.into_iter().filter(|key| stretch.contains(key)));
                        rest = after(&left, &stretch, None);
                    }
                    let is_granted = |key: &[u8]| granted.iter().any(|pattern| pattern.matches(key));
                    assert!(keys.iter().all(|key| granted.matches(key) == is_granted(key)), "{granted:?}");
                    let wanted = keys.into_iter().filter(|key| range.contains(key) && is_granted(key));
                    assert_eq!(found, wanted.collect::<Vec<_>>(), "{granted:?} {range:?}");
                }
            }
        }
    }
}
