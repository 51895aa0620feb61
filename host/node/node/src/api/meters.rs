//! Collects the meters of a node's parts.

use std::time::Duration;

use numax_api_types::format::now_ms;
use numax_api_types::meters::{
    ClusterMeters, FamilyMeters, LockMeters, Meters, ModuleMeters, ProcessMeters, SnapshotMeters, StoreMeters,
};
use numax_crdt::Kind;
use numax_metrics::Histogram;
use numax_runtime::{LockMetrics, Module};

use crate::backups::snapshots::SnapshotStats;
use crate::modules::Modules;
use crate::node::Node;
use crate::views::locks;

pub(crate) fn collect(modules: &Modules) -> Meters {
    let node = modules.node();
    let SnapshotStats { last_success_ms, last_failure_ms, failures } = node.snapshots().stats();
    let loaded = modules.list().into_iter().filter_map(|(_, status)| status.module);
    let lock_status = node.lock_status();
    let holds = Vec::from_iter(lock_status.locks.iter().filter(|lock| lock.is_held));
    let oldest_ms = holds.iter().map(|hold| now_ms().saturating_sub(hold.since_ms)).max();
    Meters {
        store: store(node),
        cluster: ClusterMeters {
            claim_results: ["won", "taken", "unavailable"].into_iter().zip(node.claim_results()).collect(),
            claim_conflicts: node.claim_conflicts.as_ref().map_or(0, |conflicts| conflicts.keys()),
            lock_holds: holds.len() as u64,
            oldest_lock_hold: Duration::from_millis(oldest_ms.unwrap_or(0)),
            lock_takeovers: lock_status.counters.takeovers,
            ..node.cluster_meters()
        },
        snapshots: SnapshotMeters { last_success_ms, last_failure_ms, failures },
        process: process(),
        versions: modules.releases().versions(),
        modules: loaded.map(|module| (module.name().to_owned(), of_module(modules, &module))).collect(),
    }
}

fn of_module(modules: &Modules, module: &Module) -> ModuleMeters {
    let grant = module.grant();
    let serves_http = module.kind().http;
    let counters = grant.counters();
    ModuleMeters {
        latency: serves_http.then(|| grant.latency().clone()),
        in_flight: serves_http.then_some(counters.requests),
        calls: grant.calls().collect(),
        traps: grant.traps().collect(),
        handler_failures: counters.handler_failures,
        messages_dropped: counters.messages_dropped,
        allocated_bytes: counters.allocated,
        queries: modules.tables(module.name()).map(|tables| Histogram::clone(&tables.query_time)),
        locks: locks::are_granted(module).then(|| of_locks(grant.lock_metrics())),
    }
}

fn of_locks(locks: &LockMetrics) -> LockMeters {
    LockMeters {
        waits: locks.waits.clone(),
        holds: locks.holds.clone(),
        results: [("acquired", locks.acquired.get()), ("unavailable", locks.unavailable.get())].into(),
        failures: [("unconfirmed", locks.unconfirmed.get()), ("interrupted", locks.interrupted.get())].into(),
    }
}

fn store(node: &Node) -> StoreMeters {
    let replica = node.datastore.opened().map(|open| &open.replica);
    let zero = numax_replica::Meters::default();
    let meters = replica.map_or(&zero, |replica| replica.meters());
    let sizes = replica.and_then(|replica| node.sizes.get(replica));
    let family = |(index, kind): (usize, Kind)| {
        let (keys, bytes) = sizes.map(|sizes| sizes[index]).unzip();
        let local_ops = meters.local.changes[index].get();
        let remote_ops = meters.remote.changes[index].get();
        (kind.config_name(), FamilyMeters { local_ops, remote_ops, keys, bytes })
    };
    let results = [
        ("applied", &meters.remote.batches),
        ("duplicate", &meters.duplicates),
        ("pending", &meters.pending),
        ("rejected", &meters.rejected),
    ];
    StoreMeters {
        families: Kind::ALL.into_iter().chain(Kind::EXTENDED).enumerate().map(family).collect(),
        local_batches: meters.local.batches.get(),
        remote_batches: results.map(|(result, count)| (result, count.get())).into(),
        commit: meters.commit.clone(),
        log_sync: meters.log_sync.clone(),
        apply: meters.apply.clone(),
        replication_delay: meters.replication_delay.clone(),
        log_bytes: meters.log_bytes(),
    }
}

fn process() -> ProcessMeters {
    let numax_os::process::Resources { cpu, open_files, max_files } = numax_os::process::resources();
    let resident_bytes = Some(numax_os::memory::resident()).filter(|bytes| *bytes > 0);
    ProcessMeters { cpu, resident_bytes, open_files, max_files }
}
