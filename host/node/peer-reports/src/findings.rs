//! The latest findings of this node. They are kept in memory only.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use numax_api_types::format::now_ms;
use numax_api_types::views::Finding;
use numax_crdt::NodeId;

use crate::pair::Outcome;

const MAX_KEPT: usize = 200;
const MAX_LISTED: usize = 50;

/// By peer and row id.
#[derive(Default)]
pub(crate) struct Findings(BTreeMap<(NodeId, u64), Finding>);

impl Findings {
    pub(crate) fn record(&mut self, peer: NodeId, outcome: &Outcome) {
        for ((_, id), finding) in self.0.range_mut((peer, 0)..=(peer, u64::MAX)) {
            if outcome.is_equal(*id) {
                finding.healed_ms.get_or_insert_with(now_ms);
            }
        }
        for (id, finding) in &outcome.findings {
            if self.0.get(&(peer, *id)).is_none_or(|known| known.healed_ms.is_some()) {
                tracing::error!(peer = %peer.short(), row = finding.title(), "a row differs on a peer; `numax compare` explains it");
                self.0.insert((peer, *id), finding.clone());
            }
        }
        while self.0.len() > MAX_KEPT
            && let Some((&least, _)) = self.0.iter().max_by_key(|(_, finding)| rank(finding))
        {
            self.0.remove(&least);
        }
    }

    /// Adds a peer to the open findings in which it has the same row as this node.
    pub(crate) fn add_witness(&mut self, peer: NodeId, name: &str, outcome: &Outcome) {
        for ((_, row), finding) in self.0.iter_mut().filter(|(_, finding)| finding.healed_ms.is_none()) {
            if outcome.is_equal(*row)
                && finding.sides.iter().all(|side| side.id != peer.to_string())
                && let Some(mut side) = finding.sides.first().cloned()
            {
                (side.id, side.name, side.damaged) = (peer.to_string(), name.to_owned(), false);
                finding.sides.push(side);
            }
        }
    }

    /// The peers with a finding that has not healed.
    pub(crate) fn differing_peers(&self) -> BTreeSet<NodeId> {
        self.0.iter().filter(|(_, finding)| finding.healed_ms.is_none()).map(|((peer, _), _)| *peer).collect()
    }

    /// Drops the open findings about a node that is no longer a member. They could never heal.
    pub(crate) fn forget(&mut self, gone: NodeId) {
        self.0.retain(|(peer, _), finding| *peer != gone || finding.healed_ms.is_some());
    }

    /// One finding per row, merged with those of other nodes. A row has healed when it has for every pair of nodes.
    pub(crate) fn merged(&self, mut all: Vec<Finding>) -> Vec<Finding> {
        all.extend(self.0.values().cloned());
        all.sort_by_key(rank);
        let mut merged: Vec<Finding> = Vec::new();
        for finding in all {
            match merged.iter().position(|first| first.id == finding.id) {
                Some(at) if merged[at].healed_ms.is_some() == finding.healed_ms.is_some() => {
                    let first = &mut merged[at];
                    first.cause = first.cause.min(finding.cause);
                    first.found_ms = first.found_ms.min(finding.found_ms);
                    first.sides.extend(finding.sides);
                }
                None if merged.len() < MAX_LISTED => merged.push(finding),
                _ => {}
            }
        }
        for finding in &mut merged {
            let mut nodes = BTreeSet::new();
            finding.sides.retain(|side| nodes.insert(side.id.clone()));
            finding.sides.sort_by(|a, b| a.name.cmp(&b.name));
            finding.explain();
        }
        merged
    }
}

/// Open findings first, then the newest.
fn rank(finding: &Finding) -> (bool, Reverse<u64>) {
    (finding.healed_ms.is_some(), Reverse(finding.found_ms))
}
