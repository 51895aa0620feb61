//! Which members a node keeps links with.
//!
//! All living members stand on some rings, on each in another order, which hangs on their ids alone. A node's neighbours
//! are those before and behind it on every ring. So all who know the same members compute the same graph without agreeing on
//! it, a member that comes or goes moves a handful of links, and any half of a cluster has many links to the other half.
//!
//! Two members that do not listen can have no link, so each of them is a neighbour of the nearest ones that do.

use numax_crdt::{NodeId, mix};
use std::collections::BTreeSet;

/// Up to so many nodes each is everybody's neighbour.
const ALL: usize = 12;

/// The neighbours of `own` among `others`, who do not include it. Each comes with whether it listens.
#[must_use]
pub fn neighbours((own, listens): (NodeId, bool), others: &[(NodeId, bool)]) -> BTreeSet<NodeId> {
    let possible = || others.iter().filter(|(_, other_listens)| listens || *other_listens);
    if others.len() < ALL {
        return possible().map(|(other, _)| *other).collect();
    }
    let mut found = BTreeSet::new();
    for ring in 0..rings(others.len() + 1) {
        let own = place(own, ring);
        // Going round: who stands before us comes after all who stand behind us.
        let distance = |other: NodeId| place(other, ring).wrapping_sub(own);
        let listeners = others.iter().filter(|(_, listens)| *listens).map(|(other, _)| distance(*other));
        let (next, last) = listeners.fold((u64::MAX, 0), |(next, last), at| (next.min(at), last.max(at)));
        let near = |other: &NodeId| distance(*other) <= next || distance(*other) >= last;
        found.extend(possible().map(|(other, _)| *other).filter(near));
    }
    found
}

/// 8 for 50 nodes, 10 for 200, 12 for 1,000.
fn rings(nodes: usize) -> u32 {
    nodes.next_power_of_two().trailing_zeros() + 2
}

/// Where a node stands on a ring.
fn place(node: NodeId, ring: u32) -> u64 {
    mix(name(node) ^ mix(u64::from(ring) + 1))
}

/// A number for a node. Ids are hashes, so eight bytes of one will do.
pub(crate) fn name(node: NodeId) -> u64 {
    node.0.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn nodes(count: u64) -> Vec<NodeId> {
        let id = |number: u64| {
            let mut id = [0; 32];
            id[..8].copy_from_slice(&mix(number + 1).to_be_bytes());
            NodeId(id)
        };
        (0..count).map(id).collect()
    }

    fn graph(nodes: &[NodeId]) -> BTreeMap<NodeId, BTreeSet<NodeId>> {
        graph_with(nodes, nodes.len())
    }

    /// Only the first so many listen.
    fn graph_with(nodes: &[NodeId], listeners: usize) -> BTreeMap<NodeId, BTreeSet<NodeId>> {
        let all = || nodes.iter().enumerate().map(|(at, node)| (*node, at < listeners));
        let others = |own| all().filter(|node| *node != own).collect::<Vec<_>>();
        all().map(|own| (own.0, neighbours(own, &others(own)))).collect()
    }

    #[test]
    fn who_does_not_listen_has_neighbours_that_do() {
        let nodes = nodes(100);
        for listeners in [1, 3, 30] {
            let graph = graph_with(&nodes, listeners);
            for (own, theirs) in &graph {
                assert!(!theirs.is_empty() && theirs.iter().all(|other| graph[other].contains(own)));
                let listens = |node| nodes[..listeners].contains(node);
                assert!(listens(own) || theirs.iter().all(listens));
            }
        }
    }

    #[test]
    fn everybody_is_a_neighbour_in_a_small_cluster_and_few_are_in_a_large_one() {
        for (count, least, most) in [(1, 0, 0), (2, 1, 1), (12, 11, 11), (50, 13, 15), (200, 18, 20)] {
            let graph = graph(&nodes(count));
            let links: usize = graph.values().map(BTreeSet::len).sum();
            let mean = links / graph.len();
            assert!((least..=most).contains(&mean), "{count} nodes have {mean} links each");
        }
    }

    #[test]
    fn neighbours_are_mutual_and_a_death_moves_few_links() {
        let nodes = nodes(100);
        let before = graph(&nodes);
        for (own, theirs) in &before {
            assert!(theirs.iter().all(|other| before[other].contains(own)));
        }
        let after = graph(&nodes[1..]);
        let moved: usize = after.iter().map(|(own, theirs)| theirs.difference(&before[own]).count()).sum();
        assert!(moved <= 2 * 2 * 9, "{moved} ends of links are new");
    }

    #[test]
    fn all_versions_find_the_same_rings() {
        assert_eq!(place(NodeId([7; 32]), 0), 0x5909_8828_f206_5a15);
    }
}
