//! The facts about a node that `numax status` shows: its state, and the problems that its parts report.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use numax_api_types::format::now_ms;
use numax_api_types::{Build, LockTakeover, NodeFacts, NodeState, Trouble};
use numax_replica::Replica;
use numax_supervisor::{Status, needs_voters};

use crate::api::copies;
use crate::modules::Modules;
use crate::network;
use crate::views::{claims, jobs, locks, members, status};

/// The status of each module, by its name.
type Statuses = BTreeMap<String, Status>;

pub(crate) fn collect(modules: &Modules) -> NodeFacts {
    let node = modules.node();
    let config = modules.config();
    let open = node.datastore.opened();
    let statuses = modules.all();
    let state = state(modules, &statuses);
    let loaded = statuses.values().filter_map(|status| status.module.as_ref());
    let copies = copies::status(node, loaded.map(|module| module.grant().policy()));
    let voters = node.voters();
    let cluster = node.cluster_address().and_then(|address| address.listen);
    let http = modules.http_address().map(|address| config.http_url(config.http_front.unwrap_or(address)));
    let listeners = [("http", http), ("cluster", cluster.map(|address| address.to_string()))];
    let disk = numax_os::files::Space::of(node.datastore());
    NodeFacts {
        id: open.map(|open| open.node.to_string()),
        name: config.node_name.value.clone(),
        version: Build::current().version,
        commit: Build::current().commit,
        commit_date: Build::current().commit_date,
        started_ms: ms(modules.started()),
        state,
        troubles: troubles(modules, &statuses, state, copies.trouble, &voters),
        cluster: node.net().map(|net| net.cluster().to_string()),
        certificate_end_ms: node.net().map(|net| ms(net.certificate_ends())),
        listeners: listeners
            .into_iter()
            .filter_map(|(name, at)| Some((name, at?)))
            .collect::<BTreeMap<_, _>>(),
        datastore: std::path::absolute(node.datastore()).unwrap_or_default(),
        engine: open.map(|open| open.replica.engine().name()),
        durability: config.durability.value.to_string(),
        copies_wanted: copies.wanted,
        copies_available: copies.available,
        voters: claims::voters(&voters),
        majority_reachable: voters.has_majority,
        last_takeover: node.lock_status().last_takeover.map(|(node, time_ms)| LockTakeover { node, time_ms }),
        last_snapshot_ms: Some(node.snapshots().stats().last_success_ms).filter(|ms| *ms > 0),
        history: node.archiver().facts(),
        log_budget: open.map_or(config.op_log_budget.value.0, |open| open.log_budget),
        disk_free: disk.ok().map(|disk| disk.free),
    }
}

fn state(modules: &Modules, statuses: &Statuses) -> NodeState {
    let node = modules.node();
    let starts = modules.started().elapsed().is_ok_and(|up| up < modules.config().wait_before_run.value)
            || modules.is_in_startup()
            // A module that is added at run time must not take the others out of a load balancer.
            || statuses.iter().any(|(name, status)| status.is_awaited() && !modules.is_changing(name));
    let store_trouble = node.opened_replica().and_then(Replica::trouble);
    let for_releases = modules.releases().node_state(statuses);
    match store_trouble {
        _ if node.datastore.log_trouble().is_some() => NodeState::ReadOnly,
        _ if node.is_revoked() => NodeState::Revoked,
        _ if node.is_retiring() => NodeState::Retiring,
        Some(numax_replica::Trouble::DiskFull) => NodeState::DiskFull,
        Some(numax_replica::Trouble::EngineBlocksWrites) => NodeState::EngineFailing,
        _ if modules.is_stopping() => NodeState::Stopping,
        _ if !node.is_caught_up() => NodeState::CatchingUp,
        _ if starts => NodeState::Starting,
        _ if node.is_behind_after_restart() => NodeState::CatchingUp,
        _ if none_serves(statuses) && for_releases.is_none() => NodeState::Unavailable,
        _ => for_releases.unwrap_or(NodeState::Ready),
    }
}

fn none_serves(statuses: &Statuses) -> bool {
    !statuses.is_empty() && !statuses.values().any(Status::can_serve)
}

/// Asks each part for its problems, in the order in which an operator sees them.
fn troubles(
    modules: &Modules,
    statuses: &Statuses,
    state: NodeState,
    too_few_copies: Option<Trouble>,
    voters: &numax_claims::Status,
) -> Vec<Trouble> {
    let node = modules.node();
    let is_revoked = state == NodeState::Revoked;
    let queues = jobs::queues(modules);
    let mut troubles = Vec::new();
    troubles.extend(node.datastore.log_trouble());
    troubles.extend(node.waits_for_first_peer().then(members::no_first_peer));
    troubles.extend(is_revoked.then(members::revoked));
    troubles.extend(node.inspector().and_then(|inspector| members::differing_values(inspector)));
    troubles.extend(modules.releases().troubles(statuses));
    troubles
        .extend((state == NodeState::Unavailable && none_serves(statuses)).then(status::no_running_module));
    troubles.extend(node.datastore.storage_trouble());
    troubles.extend(too_few_copies);
    troubles.extend(claims::troubles(voters));
    troubles.extend(node.claim_conflicts.iter().flat_map(|conflicts| conflicts.troubles()));
    troubles.extend(locks::troubles(
        &locks::describe(&node.lock_status().locks),
        voters.has_majority,
        now_ms(),
    ));
    troubles.extend(queues.troubles(now_ms()));
    if let Some(net) = node.net() {
        troubles.extend(network::troubles(net, !node.has_only_retired_peers()));
    }
    troubles.extend(status::pending_settings(&node.settings().borrow()));
    troubles.extend(modules.audit_trouble());
    // A revoked node hears from no member, and must not advise to retire them.
    if !is_revoked {
        let own_name = modules.config().node_name.value.as_deref().unwrap_or_default();
        let is_peer_revoked = |id| node.net().is_some_and(|net| net.is_revoked(id));
        troubles.extend(members::down(&node.members(), own_name, is_peer_revoked));
    }
    for (name, status) in statuses {
        troubles.extend(status.lifecycle_troubles(name));
        if node.lacks_voters() && status.module.as_ref().is_some_and(needs_voters) {
            troubles.push(claims::no_voters(name));
        }
        troubles.extend(status.handler_troubles(&queues));
    }
    troubles.extend(statuses.keys().filter_map(|name| modules.tables_trouble(name)));
    troubles.extend(node.snapshots().troubles());
    troubles.extend(node.archiver().troubles());
    troubles
}

fn ms(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
