//! Joins the member list with the nodes' reports.

use std::collections::BTreeMap;
use std::sync::Arc;

use numax_api_types::MemberFacts;
use numax_api_types::views::{ClusterFacts, ClusterNode, LinkFacts};
use numax_peer_reports::Report;

/// `members` includes this node. `reports` are by node id.
pub(crate) fn describe(
    own_id: &str,
    members: Vec<MemberFacts>,
    reports: &BTreeMap<String, Arc<Report>>,
) -> ClusterFacts {
    let is_alone = members.len() == 1;
    let node = |member: MemberFacts| {
        let report = reports.get(&member.id);
        let lag = reports.values().filter_map(|report| report.lags.get(&member.id).copied()).max();
        let (lag_ms, lacks) = lag.or(is_alone.then_some((0, 0))).unzip();
        ClusterNode {
            name: if member.name.is_empty() {
                member.id.get(..8).unwrap_or("this node").to_owned()
            } else {
                member.name
            },
            is_self: member.id == own_id,
            id: member.id,
            state: member.state.to_owned(),
            address: member.address,
            transport: member.transport.map(str::to_owned),
            rtt_us: member.rtt_us,
            version: report.map(|report| report.version.clone()),
            commit: report.and_then(|report| report.commit.clone()),
            commit_date: report.and_then(|report| report.commit_date.clone()),
            started_ms: report.map(|report| report.started_ms),
            ops_per_s: report.map(|report| report.ops_per_s),
            vector: report.map(|report| report.vector.clone()),
            clock_offset_ms: report.and_then(|report| report.clock_offset_ms),
            modules: report.and_then(|report| report.modules.clone()),
            versions: report.and_then(|report| report.versions.clone()),
            storage_trouble: report.and_then(|report| report.storage_trouble.clone()),
            transfers: Vec::new(),
            lacks,
            lag_ms,
        }
    };
    let mut nodes: Vec<_> = members.into_iter().map(node).collect();
    nodes.sort_by_cached_key(|node| (node.severity(), node.name.clone()));

    let mut links = BTreeMap::new();
    // This node's own measurements come first, so that they match its member list.
    for (from, report) in reports.get_key_value(own_id).into_iter().chain(reports) {
        for (to, rtt_us) in &report.links {
            let link = || LinkFacts { from: from.clone(), to: to.clone(), rtt_us: *rtt_us };
            let known = links.entry((from.min(to), from.max(to))).or_insert_with(link);
            known.rtt_us = known.rtt_us.or(*rtt_us);
        }
    }
    ClusterFacts { nodes, links: links.into_values().collect() }
}
