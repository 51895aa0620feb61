//! Problems that show only when nodes are compared: wrong clocks, different versions of a module, and failed releases.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{ClusterFacts, ClusterNode};
use crate::Trouble;
use crate::format::span;
use crate::text::short_hash;

/// Clocks that differ by more than this are reported. It is the limit beyond which a node no longer adopts a peer's
/// time, and warns in its log. Measuring a peer's clock has an error of at most 2.5 s.
pub const MAX_CLOCK_SKEW_MS: u64 = 60_000;

/// Further nodes are only counted, so that a message stays short in a large cluster.
const MAX_NAMED: usize = 3;

impl ClusterFacts {
    /// The differences among the nodes that have reported. A node that has not reported causes none.
    pub fn differences(&self) -> Vec<Trouble> {
        let mut found = self.wrong_clocks();
        found.extend(self.failed_releases());
        found.extend(self.mixed_versions());
        found
    }

    /// Names each node whose clock differs from the majority. Without a majority, names the two that differ most.
    pub fn wrong_clocks(&self) -> Vec<Trouble> {
        let mut clocks =
            Vec::from_iter(self.nodes.iter().filter_map(|node| Some((node.clock_offset_ms?, node))));
        clocks.sort_by_key(|(offset, _)| *offset);
        let (Some(&(earliest, behind)), Some(&(median, _)), Some(&(latest, ahead))) =
            (clocks.first(), clocks.get(clocks.len() / 2), clocks.last())
        else {
            return Vec::new();
        };
        if latest.abs_diff(earliest) <= MAX_CLOCK_SKEW_MS {
            return Vec::new();
        }
        let wrong =
            Vec::from_iter(clocks.iter().filter(|(offset, _)| offset.abs_diff(median) > MAX_CLOCK_SKEW_MS));
        let trouble = |what, remedy: &str| Trouble {
            what,
            next: format!("{remedy}; until then, the later clock wins concurrent writes"),
        };
        if wrong.is_empty() || 2 * wrong.len() >= clocks.len() {
            let ahead = &ahead.name;
            let behind = &behind.name;
            let by = skew(latest.abs_diff(earliest));
            let what = format!("the clocks of {ahead} and {behind} differ: {ahead} is {by} ahead");
            return vec![trouble(what, "check both clocks")];
        }
        let describe = |&(offset, node): &(i64, &ClusterNode)| {
            let own = if node.is_self { " (this node)" } else { "" };
            let direction = if offset > median { "ahead of" } else { "behind" };
            let by = skew(offset.abs_diff(median));
            trouble(
                format!("the clock of {}{own} is {by} {direction} most other nodes", node.name),
                "correct that clock",
            )
        };
        wrong.into_iter().map(describe).collect()
    }

    /// The releases that peers cannot run. This node reports its own failures itself.
    fn failed_releases(&self) -> Vec<Trouble> {
        let mut failed = BTreeMap::<(&str, u64), Vec<&str>>::new();
        for node in self.nodes.iter().filter(|node| !node.is_self) {
            for (module, version) in node.versions.iter().flatten() {
                if let Some(pending) = version.pending.as_ref().filter(|pending| pending.has_failed()) {
                    failed.entry((module, pending.release)).or_default().push(&node.name);
                }
            }
        }
        let describe = |((module, release), nodes): ((&str, u64), Vec<&str>)| Trouble {
            what: format!("{} cannot run release {release} of {module}", list(&nodes, ", ")),
            next: "`numax status` on such a node says why".to_owned(),
        };
        failed.into_iter().map(describe).collect()
    }

    /// A module that runs on some nodes only is no problem, because nodes may have different roles.
    fn mixed_versions(&self) -> Vec<Trouble> {
        let mut modules = BTreeMap::<&str, BTreeMap<&str, Vec<&str>>>::new();
        for node in &self.nodes {
            for (module, hash) in node.modules.iter().flatten() {
                modules.entry(module).or_default().entry(hash).or_default().push(&node.name);
            }
        }
        let describe = |(module, versions): (&str, BTreeMap<&str, Vec<&str>>)| {
            let mut versions = Vec::from_iter(versions);
            versions.sort_by_key(|(_, nodes)| Reverse(nodes.len()));
            let version =
                |(hash, nodes): &(&str, Vec<&str>)| format!("{} on {}", short_hash(hash), list(nodes, ", "));
            let versions = Vec::from_iter(versions.iter().map(version));
            Trouble {
                what: format!("{module} runs in different versions: {}", list(&versions, "; ")),
                next: "deploy or reload the same version on all of these nodes".to_owned(),
            }
        };
        modules.into_iter().filter(|(_, versions)| versions.len() > 1).map(describe).collect()
    }
}

/// A difference between clocks. It is rounded to a second, so that a measured hour does not show as `59 min`.
pub fn skew(ms: u64) -> String {
    span(ms.saturating_add(500))
}

fn list(items: &[impl AsRef<str>], separator: &str) -> String {
    let named = Vec::from_iter(items.iter().take(MAX_NAMED).map(AsRef::as_ref)).join(separator);
    match items.len().saturating_sub(MAX_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// The nodes are called a, b, c and so on. The first is this node.
    fn differences(nodes: impl IntoIterator<Item = ClusterNode>) -> Vec<String> {
        let named = |(name, node): (char, _)| ClusterNode { name: name.into(), is_self: name == 'a', ..node };
        let cluster = ClusterFacts { nodes: ('a'..).zip(nodes).map(named).collect(), links: Vec::new() };
        cluster.differences().into_iter().map(|trouble| trouble.what).collect()
    }

    fn clocks(offsets: &[i64]) -> Vec<String> {
        let node = |offset: &i64| ClusterNode { clock_offset_ms: Some(*offset), ..ClusterNode::default() };
        // The last node reports no clock.
        differences(offsets.iter().map(node).chain([ClusterNode::default()]))
    }

    #[test]
    fn the_clock_that_differs_from_most_others_is_named() {
        assert_eq!(clocks(&[0, 2 * HOUR - 3, 9]), ["the clock of b is 2 h ahead of most other nodes"]);
        assert_eq!(clocks(&[0, 5, -90_000, 0]), ["the clock of c is 90 s behind most other nodes"]);
        assert_eq!(
            clocks(&[0, HOUR, HOUR]),
            ["the clock of a (this node) is 60 min behind most other nodes"]
        );
        assert_eq!(clocks(&[0, HOUR, -HOUR, 0, 0]).len(), 2);
    }

    #[test]
    fn without_a_majority_no_node_is_blamed() {
        assert_eq!(clocks(&[0, 3 * HOUR]), ["the clocks of b and a differ: b is 3 h ahead"]);
        assert_eq!(clocks(&[0, -3 * HOUR]), ["the clocks of a and b differ: a is 3 h ahead"]);
        for offsets in
            [&[0, 0, HOUR, HOUR][..], &[0, HOUR, -HOUR], &[0, 50_000, 100_000], &[i64::MIN, i64::MAX]]
        {
            assert!(matches!(&clocks(offsets)[..], [what] if what.contains("differ:")), "{offsets:?}");
        }
        for offsets in [&[][..], &[0], &[0, 60_000], &[0, 900, -20_000]] {
            assert_eq!(clocks(offsets), [""; 0]);
        }
    }

    #[test]
    fn peers_that_cannot_run_a_release_are_named() {
        let node = |state: &str| {
            let version = serde_json::json!({ "shop": { "pending": { "release": 4, "state": state } } });
            ClusterNode { versions: serde_json::from_value(version).unwrap(), ..ClusterNode::default() }
        };
        assert_eq!(
            differences(["failed", "failed", "fetching", "failed"].map(node)),
            ["b, d cannot run release 4 of shop"]
        );
    }

    #[test]
    fn only_nodes_that_run_a_module_are_compared() {
        let runs = |module: &str, hash: &str| ClusterNode {
            modules: Some([(module.to_owned(), hash.to_owned())].into()),
            ..ClusterNode::default()
        };
        let same = [runs("shop", "1"), runs("shop", "1"), runs("blog", "2"), ClusterNode::default()];
        assert_eq!(differences(same), [""; 0]);
        assert_eq!(
            differences(["2", "1", "2", "2", "2", "2"].map(|hash| runs("shop", hash))),
            ["shop runs in different versions: 2 on a, c, d and 2 more; 1 on b"]
        );
    }
}
