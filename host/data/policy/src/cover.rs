//! Which entries of one list no entry of another covers.
//!
//! Comparing each with each would take seconds for the longest lists that a policy may have, and a node does it at every
//! reload. What covering means is said by the patterns and hosts themselves; the tests hold this file to them.

use std::collections::HashMap;
use std::net::IpAddr;

use ipnet::IpNet;

use crate::network::{Host, destination, specials_around};
use crate::parse::MAX_LIST;
use crate::pattern::{KeyPattern, KeyPatterns, TopicPattern};

/// Those of `own` that none of `others` covers, each taken as the keys that `as_keys` says.
pub(crate) fn keys<'a, T: 'a>(
    own: impl IntoIterator<Item = &'a T>,
    others: impl IntoIterator<Item = &'a T>,
    as_keys: impl Fn(&T) -> KeyPattern,
) -> Vec<&'a T> {
    let others = KeyPatterns::new(others.into_iter().map(&as_keys).collect());
    own.into_iter().filter(|one| !others.cover(&as_keys(one))).collect()
}

/// A host as [`keys`], so that a wider one is a prefix: names backwards, addresses as their bits. The special ranges come
/// before those, because no grant reaches into one from outside. `scope` is what else has to be the same.
pub(crate) fn host(scope: &str, host: &Host) -> KeyPattern {
    let backwards = |name: &str| name.chars().rev().collect::<String>();
    let bits = |range: IpNet| {
        let (family, bits) = match range.addr() {
            IpAddr::V4(address) => (4, format!("{:032b}", address.to_bits())),
            IpAddr::V6(address) => (6, format!("{:0128b}", address.to_bits())),
        };
        let specials: Vec<_> = specials_around(range).collect();
        format!("{scope} {specials:?} v{family} {}", &bits[..range.prefix_len().into()])
    };
    match host {
        Host::Name(name) => KeyPattern::exactly(format!("{scope} [] name {}", backwards(name))),
        Host::Below(domain) => KeyPattern::below(&format!("{scope} [] name {}.", backwards(domain))),
        Host::Address(address) => KeyPattern::exactly(bits(destination(*address).into())),
        Host::Range(range) => KeyPattern::below(&bits(*range)),
        Host::Public => KeyPattern::below(&format!("{scope} [] ")),
    }
}

/// Some entries of a list, by their places in it.
type Places = [u64; MAX_LIST.div_ceil(64)];

/// Those of `own` that none of `others` contains. A `*` can stand anywhere, so no order helps: all topics are read a
/// segment at a time, and each of `own` keeps the places of those that still fit it.
pub(crate) fn topics<'a>(own: &'a [TopicPattern], others: &[TopicPattern]) -> Vec<&'a TopicPattern> {
    let none = Places::default();
    let mut theirs: Vec<_> = others.iter().map(TopicPattern::segments).collect();
    let mut ours: Vec<_> = own.iter().map(|topic| (topic.segments(), none.map(|word| !word))).collect();
    // Those that have had their `>`.
    let mut open = none;
    let mut more = true;
    while std::mem::take(&mut more) {
        let mut having = HashMap::<Option<&[u8]>, Places>::new();
        for (place, segments) in theirs.iter_mut().enumerate() {
            having.entry(segments.next()).or_default()[place / 64] |= 1 << (place % 64);
        }
        let with = |segment| having.get(&segment).unwrap_or(&none);
        let star = with(Some(b"*"));
        let rest = with(Some(b">"));
        for (segments, fitting) in &mut ours {
            let segment = segments.next();
            more |= segment.is_some();
            let same = with(segment);
            for (word, fitting) in fitting.iter_mut().enumerate() {
                let wild = match segment {
                    None | Some(b">") => 0,
                    Some(_) => star[word] | rest[word],
                };
                *fitting &= open[word] | same[word] | wild;
            }
        }
        open.iter_mut().zip(rest).for_each(|(open, rest)| *open |= rest);
    }
    own.iter().zip(ours).filter(|(_, (_, fitting))| *fitting == none).map(|(topic, _)| topic).collect()
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use super::*;

    /// For all lists of up to two of these, and one of all, the answer is that of comparing each with each.
    fn agrees<T: Clone + Debug + PartialEq>(
        all: &[T],
        covers: impl Fn(&T, &T) -> bool,
        uncovered: impl for<'a> Fn(&'a [T], &'a [T]) -> Vec<&'a T>,
    ) {
        let pairs = all.iter().flat_map(|a| all.iter().map(|b| vec![a.clone(), b.clone()]));
        for others in pairs.chain([Vec::new(), all.to_vec()]) {
            let wanted: Vec<_> =
                all.iter().filter(|one| !others.iter().any(|other| covers(other, one))).collect();
            assert_eq!(uncovered(all, &others), wanted, "{others:?}");
        }
    }

    #[test]
    fn keys_are_covered_as_their_patterns_say() {
        let all = ["", "*", "a", "a*", "a!", "aa", "aa*", "ab", "ab*", "abc", "b", "b*"];
        let all = all.map(|text| KeyPattern::parse(text).unwrap());
        agrees(&all, KeyPattern::covers, |own, others| keys(own, others, Clone::clone));
    }

    #[test]
    fn hosts_are_covered_as_they_say() {
        let all = "* org *.org a.org *.a.org ba.org b.a.org a.org. *.org. *.0.0.1 0.0.0.0/0 1.0.0.0/8 1.1.1.1 1.1.1.1/32 \
                   8.0.0.0/6 10.0.0.0/8 10.0.0.0/24 10.0.0.1 169.254.0.0/16 169.254.1.1 169.254.169.254 \
                   169.254.169.254/32 ::/0 ::/3 ::1 ::ffff:10.0.0.1 64:ff9b::1.1.1.1 64:ff9b::/96 2606::/16 2606::1 \
                   100::/8 fd00::/8 fd00::1 fd00:ec2::254";
        let all: Vec<_> = all.split(' ').map(|text| Host::parse(text).unwrap()).collect();
        agrees(&all, |a, b| a == b || a.covers(b), |own, others| keys(own, others, |one| host("", one)));
    }

    #[test]
    fn topics_are_covered_as_their_patterns_say() {
        let heads = ["", "a.", "*.", "a.a.", "a.*.", "*.b.", "*.*."];
        let all = heads.map(|head| ["a", "b", "*", ">"].map(|last| format!("{head}{last}")));
        let all: Vec<_> = all.iter().flatten().map(|text| TopicPattern::parse(text).unwrap()).collect();
        agrees(&all, TopicPattern::contains, topics);
    }

    #[test]
    fn every_place_of_the_longest_list_counts() {
        let all: Vec<_> = (0..=MAX_LIST).map(|n| TopicPattern::parse(&format!("a.{n}")).unwrap()).collect();
        assert_eq!(topics(&all, &all[1..]), [&all[0]]);
    }
}
