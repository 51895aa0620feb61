//! Metrics with a `module` label.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::format::Page;
use crate::meters::ModuleMeters;
use crate::views::ModuleVersion;
use crate::{ModuleFacts, QuotaFacts, TablesFacts};

pub(super) fn facts(page: &mut Page, modules: &[ModuleFacts]) {
    let each = |read: fn(&ModuleFacts) -> u64| {
        summed(modules.iter().map(move |module| (&module.name, read(module))))
    };
    page.gauge("numax_module_info", "The SHA-256 of a module's component; always 1. Label: `sha256`.");
    let hashes = modules.iter().filter_map(|module| Some((&module.name, module.sha256.as_ref()?)));
    for (module, sha256) in BTreeSet::from_iter(hashes) {
        page.sample(&[("module", module), ("sha256", sha256)], 1);
    }
    page.gauge("numax_module_instances", "Instances.").by("module", each(|module| module.instances));
    page.gauge(
        "numax_live_connections",
        "Open live connections. A hocuspocus socket and each of its documents count as one each.",
    )
    .by("module", each(|module| module.live_connections));
    page.gauge("numax_module_memory_bytes", "Memory of all instances.")
        .by("module", each(|module| module.memory));
    let help = "CPU time of all calls, including host calls.";
    page.counter("numax_module_cpu_ms", help).by("module", each(|module| module.cpu_ns / 1_000_000));
    page.counter("numax_module_cpu_seconds_total", help)
        .by("module", each(|module| module.cpu_ns).map(|(name, ns)| (name, ns as f64 / 1e9)));
    page.counter("numax_module_commits_total", "Batches committed.")
        .by("module", each(|module| module.commits));
    page.counter("numax_module_denials_total", "Calls that the policy denied.")
        .by("module", each(|module| module.denials));
    page.counter("numax_module_restarts_total", "Restarts after a failure.")
        .by("module", each(|module| module.restarts));
    page.counter("numax_module_reloads_total", "Successful reloads.")
        .by("module", each(|module| module.reloads));

    page.gauge("numax_module_quota_limit", "The limit of a quota. Label: `quota`.");
    quotas(page, modules, |quota| quota.limit);
    page.gauge(
        "numax_module_quota_guaranteed",
        "The part of the limit that is reserved for the module. Label: `quota`.",
    );
    quotas(page, modules, |quota| quota.guaranteed);
    page.gauge(
        "numax_module_quota_used",
        "Current use; for a quota per call or instance, the peak. Label: `quota`.",
    );
    quotas(page, modules, |quota| quota.used);
    page.counter("numax_module_quota_exceeded_total", "Times that a module reached a quota. Label: `quota`.");
    quotas(page, modules, |quota| Some(quota.exceeded));

    page.counter("numax_http_requests_total", "Responses by status class, `1xx` to `5xx`. Label: `class`.");
    let responses =
        modules.iter().filter(|module| module.kind.iter().any(|kind| kind == "http")).flat_map(|module| {
            ["1xx", "2xx", "3xx", "4xx", "5xx"]
                .map(|class| (&module.name, class))
                .into_iter()
                .zip(module.answers)
        });
    for ((module, class), count) in summed(responses) {
        page.sample(&[("module", module), ("class", class)], count);
    }
}

pub(super) fn releases(page: &mut Page, versions: &BTreeMap<String, ModuleVersion>) {
    page.gauge("numax_release_number", "The number of the release that the module runs.")
        .by("module", versions.iter().filter_map(|(name, version)| Some((name, version.release?))));
    page.gauge("numax_release_pending", "1 while the node has not switched to the module's current release.")
        .by("module", versions.iter().map(|(name, version)| (name, u8::from(version.pending.is_some()))));
}

pub(super) fn tables(page: &mut Page, modules: &[ModuleFacts]) {
    // Two runs of one command share their tables.
    let tables = BTreeMap::from_iter(
        modules.iter().filter_map(|module| Some((&module.name, module.tables.as_ref()?))),
    );
    let each = |read: fn(&TablesFacts) -> u64| tables.iter().map(move |(name, tables)| (*name, read(tables)));
    page.gauge("numax_sql_lag_seconds", "How far the tables are behind the node's values.")
        .by("module", each(|tables| tables.lag_ms).map(|(name, ms)| (name, ms as f64 / 1e3)));
    page.counter("numax_sql_rebuilds_total", "Rebuilds of the tables.")
        .by("module", each(|tables| tables.rebuilds));
    page.gauge("numax_sql_rebuilding", "1 while the tables are rebuilt.")
        .by("module", each(|tables| tables.rebuild.is_some().into()));
    page.gauge("numax_sql_misfits", "Values that do not fit their column's type.")
        .by("module", each(|tables| tables.misfits));
    page.gauge("numax_sql_rows_set_aside", "Rows of the database that break a rule of its schema.")
        .by("module", each(|tables| tables.set_aside));
    page.gauge("numax_sql_database_bytes", "Size of the tables' database.")
        .by("module", each(|tables| tables.bytes));
}

pub(super) fn meters(page: &mut Page, modules: &BTreeMap<String, ModuleMeters>) {
    page.histogram(
        "numax_sql_query_duration_seconds",
        "Time of one of the module's queries; an operator's queries do not count.",
    );
    for (name, queries) in modules.iter().filter_map(|(name, module)| Some((name, module.queries.as_ref()?)))
    {
        page.buckets(&[("module", name)], queries, Duration::from_secs(1));
    }
    page.histogram("numax_http_request_duration_seconds", "Time from request to response headers.");
    for (name, latency) in modules.iter().filter_map(|(name, module)| Some((name, module.latency.as_ref()?)))
    {
        page.buckets(&[("module", name)], latency, Duration::from_secs(1));
    }
    page.gauge("numax_http_in_flight", "Requests in progress.")
        .by("module", modules.iter().filter_map(|(name, module)| Some((name, module.in_flight?))));
    page.counter("numax_module_calls_total", "Host calls. Label: `interface`.");
    for (name, module) in modules {
        for (interface, count) in &module.calls {
            page.sample(&[("module", name), ("interface", interface)], count);
        }
    }
    page.counter(
        "numax_module_traps_total",
        "Calls into the module that ended with a trap. Label: `reason`.",
    );
    for (name, module) in modules {
        for (reason, count) in &module.traps {
            page.sample(&[("module", name), ("reason", reason)], count);
        }
    }
    page.counter("numax_module_handler_failures_total", "Calls of event handlers that failed.")
        .by("module", modules.iter().map(|(name, module)| (name, module.handler_failures)));
    page.counter("numax_module_messages_dropped_total", "Messages that did not fit the module's queue.")
        .by("module", modules.iter().map(|(name, module)| (name, module.messages_dropped)));
    page.counter(
        "numax_module_allocated_bytes_total",
        "Memory that instances got when they started or grew.",
    )
    .by("module", modules.iter().map(|(name, module)| (name, module.allocated_bytes)));
    locks(page, modules);
}

fn locks(page: &mut Page, modules: &BTreeMap<String, ModuleMeters>) {
    let each = || modules.iter().filter_map(|(name, module)| Some((name, module.locks.as_ref()?)));
    page.histogram("numax_lock_wait_duration_seconds", "Time that a call of lock or once waited.");
    for (name, locks) in each() {
        page.buckets(&[("module", name)], &locks.waits, Duration::from_secs(1));
    }
    page.histogram("numax_lock_hold_duration_seconds", "Time that a turn held its locks.");
    for (name, locks) in each() {
        page.buckets(&[("module", name)], &locks.holds, Duration::from_secs(1));
    }
    page.counter(
        "numax_lock_calls_total",
        "Calls of `lock` and `once`: `acquired` or `unavailable`. Label: `result`.",
    );
    for (name, locks) in each() {
        for (result, count) in &locks.results {
            page.sample(&[("module", name), ("result", result)], count);
        }
    }
    let help = "Turns that failed with a lock: `unconfirmed` by a majority or taken over, or \
                `interrupted` by a commit point. Label: `reason`.";
    page.counter("numax_lock_failed_turns_total", help);
    for (name, locks) in each() {
        for (reason, count) in &locks.failures {
            page.sample(&[("module", name), ("reason", reason)], count);
        }
    }
}

fn quotas(page: &mut Page, modules: &[ModuleFacts], read: fn(&QuotaFacts) -> Option<u64>) {
    let all = modules.iter().flat_map(|module| {
        module
            .quotas
            .iter()
            .filter_map(move |quota| Some(((&module.name, quota.name.as_str()), read(quota)?)))
    });
    for ((module, quota), value) in summed(all) {
        page.sample(&[("module", module), ("quota", quota)], value);
    }
}

/// Adds up samples with equal labels: a command can run twice at once, but a series must appear only once.
fn summed<K: Ord>(samples: impl Iterator<Item = (K, u64)>) -> impl Iterator<Item = (K, u64)> {
    let mut sums = BTreeMap::new();
    for (labels, value) in samples {
        let sum: &mut u64 = sums.entry(labels).or_default();
        *sum = sum.saturating_add(value);
    }
    sums.into_iter()
}
