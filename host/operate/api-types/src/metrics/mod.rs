//! The metrics of a node. Label values come from closed sets (modules, queues, members, states), never from keys or error texts.

mod format;
mod history;
mod jobs;
mod modules;

use std::time::Duration;

use crate::meters::{ClusterMeters, ProcessMeters, SnapshotMeters, StoreMeters};
use crate::{MemberFacts, NodeFacts, NodeState, RuntimeIntrospection};
use format::Page;

/// All metrics in Prometheus' text format.
#[must_use]
pub fn prometheus(source: &dyn RuntimeIntrospection) -> String {
    let mut page = Page::default();
    let facts = source.node();
    let meters = source.meters();
    node(&mut page, &facts);
    store(&mut page, &meters.store);
    snapshots(&mut page, &meters.snapshots);
    history::facts(&mut page, &facts.history);
    members(&mut page, &source.members());
    replication(&mut page, &meters.cluster);
    let modules = source.modules();
    modules::facts(&mut page, &modules);
    modules::releases(&mut page, &meters.versions);
    modules::tables(&mut page, &modules);
    modules::meters(&mut page, &meters.modules);
    jobs::facts(&mut page, &source.queues(), crate::format::now_ms());
    process(&mut page, &facts, &meters.process);
    page.text
}

fn node(page: &mut Page, node: &NodeFacts) {
    let id = node.id.as_deref().unwrap_or("");
    let engine = node.engine.unwrap_or("");
    let commit = node.commit;
    let date = node.commit_date.unwrap_or("");
    let labels =
        [("version", node.version), ("node", id), ("engine", engine), ("commit", commit), ("date", date)];
    page.gauge(
        "numax_info",
        "Describes the node; always 1. Labels: `version`, `commit`, `date`, `node`, `engine`.",
    )
    .sample(&labels, 1);
    page.gauge("numax_start_time_seconds", "Unix time at which the node started.")
        .value(node.started_ms / 1000);
    page.gauge("numax_ready", "1 if the node is ready for requests.")
        .value(u8::from(node.state == NodeState::Ready));
    page.gauge("numax_read_only", "1 if the node rejects writes.")
        .value(u8::from(node.state.rejects_writes()));
    let help = "The highest number of copies that the node or a module needs; `auto` counts as 2 if the \
                cluster has another member.";
    page.gauge("numax_copies_wanted", help).value(node.copies_wanted);
    page.gauge("numax_copies_available", "Nodes that can store a write; 1 if only one copy is wanted.")
        .value(node.copies_available.unwrap_or(1));
    page.gauge("numax_voters", "Voters of claims in the node's settings.").value(node.voters.len());
    page.gauge("numax_voters_reachable", "Voters that the node can reach and that vote.")
        .value(node.voters.iter().filter(|voter| voter.is_voting()).count());
    page.gauge(
        "numax_majority_reachable",
        "1 if this node can reach a majority of the voters; absent in a cluster without voters.",
    )
    .optional(node.majority_reachable.map(u8::from));
    page.gauge("numax_log_budget_bytes", "Size at which the log is trimmed.").value(node.log_budget);
    page.gauge("numax_disk_free_bytes", "Free space on the datastore's disk.").optional(node.disk_free);
    page.gauge("numax_certificate_end_timestamp_seconds", "When the node's certificate expires.")
        .optional(node.certificate_end_ms.map(|ms| ms / 1000));
}

fn store(page: &mut Page, store: &StoreMeters) {
    page.counter(
        "numax_ops_total",
        "Changes of values; a batch counts once for each value. Labels: `family`, `source`.",
    );
    for (family, meters) in &store.families {
        page.sample(&[("family", family), ("source", "local")], meters.local_ops);
        page.sample(&[("family", family), ("source", "remote")], meters.remote_ops);
    }
    page.counter(
        "numax_batches_total",
        "Batches that were `applied`, `duplicate`, `pending` or `rejected`. Labels: `source`, `result`.",
    )
    .sample(&[("source", "local"), ("result", "applied")], store.local_batches);
    for (result, count) in &store.remote_batches {
        page.sample(&[("source", "remote"), ("result", result)], count);
    }
    let second = Duration::from_secs(1);
    page.histogram("numax_commit_duration_seconds", "Time until a local batch is in the log.").buckets(
        &[],
        &store.commit,
        second,
    );
    page.histogram("numax_log_sync_duration_seconds", "Time of one sync of the log to disk.").buckets(
        &[],
        &store.log_sync,
        second,
    );
    let help = "Time from the arrival of a peer's batch until it is visible.";
    page.histogram("numax_op_apply_duration_ms", help).buckets(&[], &store.apply, Duration::from_millis(1));
    page.histogram("numax_op_apply_duration_seconds", help).buckets(&[], &store.apply, second);
    page.histogram("numax_replication_delay_seconds", "Age of a peer's batch when it is applied here.")
        .buckets(&[], &store.replication_delay, second);
    page.gauge("numax_log_bytes", "Size of the log.").value(store.log_bytes);
    page.gauge("numax_store_keys", "Keys at the last background scan. Label: `family`.")
        .by("family", store.families.iter().filter_map(|(name, family)| Some((name, family.keys?))));
    page.gauge("numax_store_bytes", "Bytes of rows at the last background scan. Label: `family`.")
        .by("family", store.families.iter().filter_map(|(name, family)| Some((name, family.bytes?))));
}

fn snapshots(page: &mut Page, snapshots: &SnapshotMeters) {
    page.gauge("numax_snapshot_timestamp_seconds", "Time of the last good snapshot, or 0.")
        .value(snapshots.last_success_ms / 1000);
    page.gauge("numax_snapshot_failure_timestamp_seconds", "Time of the last failed snapshot, or 0.")
        .value(snapshots.last_failure_ms / 1000);
    page.counter("numax_snapshot_failures_total", "Snapshots that failed.").value(snapshots.failures);
}

fn members(page: &mut Page, members: &[MemberFacts]) {
    page.gauge("numax_peers_connected", "Members with a link to this node.").value(linked(members));
    let count = |state| (state, members.iter().filter(|member| member.state == state).count());
    page.gauge(
        "numax_members",
        "Other members that are `alive`, `suspect`, `dead` or `left`. Label: `state`.",
    )
    .by("state", ["alive", "suspect", "dead", "left"].map(count));
    page.gauge("numax_peer_rtt_seconds", "Round-trip time to a peer. Label: `peer`.")
        .by("peer", members.iter().filter_map(|member| Some((&member.id, member.rtt_us? as f64 / 1e6))));
}

/// In a large cluster most members live without a link to this node.
fn linked(members: &[MemberFacts]) -> usize {
    members.iter().filter(|member| member.transport.is_some()).count()
}

fn replication(page: &mut Page, cluster: &ClusterMeters) {
    let peers = || cluster.peers.iter();
    page.gauge(
        "numax_peer_lag_seconds",
        "Age of the oldest batch that a peer has not confirmed. Label: `peer`.",
    )
    .by("peer", peers().filter_map(|(id, peer)| Some((id, peer.lag?.as_secs_f64()))));
    page.gauge("numax_peer_lacks_batches", "Batches that a peer has not confirmed. Label: `peer`.")
        .by("peer", peers().filter_map(|(id, peer)| Some((id, peer.lacks?))));
    page.counter(
        "numax_peer_bytes_total",
        "Bytes `sent` and `received`, before compression. Labels: `peer`, `direction`.",
    );
    for (id, peer) in peers() {
        page.sample(&[("peer", id), ("direction", "sent")], peer.sent_bytes);
        page.sample(&[("peer", id), ("direction", "received")], peer.received_bytes);
    }
    page.counter("numax_peer_connects_total", "Links established with a peer. Label: `peer`.")
        .by("peer", peers().map(|(id, peer)| (id, peer.connects)));
    page.counter("numax_peer_disconnects_total", "Links with a peer that ended. Label: `peer`.")
        .by("peer", peers().map(|(id, peer)| (id, peer.disconnects)));
    page.counter("numax_sync_errors_total", "Errors between nodes. Label: `error`.")
        .by("error", &cluster.errors);
    let help = "Writes that should have had more than one copy, except those of editors: `confirmed`, \
                `unconfirmed` or `refused`. Label: `result`.";
    page.counter("numax_copies_writes_total", help).by("result", &cluster.copy_results);
    page.counter(
        "numax_claims_total",
        "Claims made on this node: `won`, `taken` or `unavailable`. Label: `result`.",
    )
    .by("result", &cluster.claim_results);
    page.gauge("numax_claim_conflicts", "Claimed keys that have more than one owner, up to 10,000.")
        .value(cluster.claim_conflicts);
    page.gauge("numax_locks_held", "Holds on cluster locks, by any node.").value(cluster.lock_holds);
    page.gauge("numax_lock_oldest_hold_seconds", "Age of the oldest hold on a cluster lock; 0 without any.")
        .value(cluster.oldest_lock_hold.as_secs_f64());
    page.counter(
        "numax_lock_takeovers_total",
        "Takeovers that this node has run. Several nodes can count the same one.",
    )
    .value(cluster.lock_takeovers);
    page.counter("numax_pushes_dropped_total", "Batches that did not fit a queue and are fetched later.")
        .value(cluster.pushes_dropped);
    page.counter("numax_messages_dropped_total", "Published messages that did not fit a link's queue.")
        .value(cluster.messages_dropped);
    page.counter("numax_state_transfers_total", "State transfers received.").value(cluster.state_transfers);
    page.counter("numax_divergences_total", "Comparisons that found different rows on a peer.")
        .value(cluster.divergences);
    page.gauge(
        "numax_differing_values",
        "Values that this node has found to differ on a peer and that have not healed; at most 50.",
    )
    .value(cluster.differing_values);
    page.gauge("numax_compared_timestamp_seconds", "Time of the last comparison with a peer, or 0.")
        .value(cluster.compared_ms / 1000);
}

fn process(page: &mut Page, node: &NodeFacts, process: &ProcessMeters) {
    page.gauge("process_start_time_seconds", "Unix time at which the process started.")
        .value(node.started_ms / 1000);
    page.counter("process_cpu_seconds_total", "CPU time of the process.")
        .optional(process.cpu.map(|cpu| cpu.as_secs_f64()));
    page.gauge("process_resident_memory_bytes", "Resident memory.").optional(process.resident_bytes);
    page.gauge("process_open_fds", "Open file descriptors.").optional(process.open_files);
    page.gauge("process_max_fds", "Limit on open file descriptors.").optional(process.max_files);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_connected_by_its_link_and_not_by_its_state() {
        let member = |state, transport| MemberFacts { state, transport, ..MemberFacts::default() };
        assert_eq!(
            linked(&[member("alive", None), member("alive", None), member("suspect", Some("tcp"))]),
            1
        );
    }
}
