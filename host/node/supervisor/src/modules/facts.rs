//! Describes a module for operators.

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use numax_api_types::{ModuleFacts, QuotaFacts, RebuildFacts, TablesFacts};
use numax_policy::tables::Table;
use numax_runtime::{Module, QuotaUse};

use super::{State, Status, Supervisor};

impl Supervisor {
    /// Describes a module for the API.
    pub fn facts(&self, name: String, status: &Status) -> ModuleFacts {
        let grant = status.module.as_ref().map(Module::grant);
        let counters = grant.map(|grant| grant.counters()).unwrap_or_default();
        let kind = status.module.as_ref().map(Module::kind).unwrap_or_default();
        let kinds = [
            (kind.command, "command"),
            (kind.http, "http"),
            (kind.reactive(), "reactive"),
            (kind.job, "jobs"),
        ];
        let routes = grant.filter(|_| kind.http).map(|grant| &grant.policy().http().routes);
        let quota = |QuotaUse { quota, used, limit, guaranteed, exceeded }| QuotaFacts {
            name: quota.name().to_owned(),
            used,
            limit,
            guaranteed,
            exceeded,
        };
        let tables = tables(self, &name, status.module.as_ref());
        let (requests_per_s, cpu_share) = self.host().rates_of(&name);
        let since = status.since.duration_since(UNIX_EPOCH).unwrap_or_default();
        ModuleFacts {
            name,
            sha256: self.sha256(status),
            version: status.config.as_ref().and_then(|config| config.version.clone()),
            kind: kinds.into_iter().filter_map(|(is, name)| is.then_some(name)).map(str::to_owned).collect(),
            state: status.state.name().to_owned(),
            since_ms: u64::try_from(since.as_millis()).unwrap_or(u64::MAX),
            trouble: status.trouble.clone(),
            refused: status.refused.clone(),
            warning: None,
            restarts: status.restarts,
            reloads: status.reloads,
            routes: routes.into_iter().flatten().map(ToString::to_string).collect(),
            instances: counters.instances,
            live_connections: counters.live_connections,
            memory: counters.memory,
            answers: counters.answers,
            commits: counters.commits,
            denials: counters.denials,
            cpu_ns: u64::try_from(counters.cpu.as_nanos()).unwrap_or(u64::MAX),
            quotas: status.module.iter().flat_map(Module::quotas).map(quota).collect(),
            calls: grant
                .iter()
                .flat_map(|grant| grant.calls())
                .map(|(name, calls)| (name.to_owned(), calls))
                .collect(),
            traps: grant.iter().flat_map(|grant| grant.traps()).map(|(_, traps)| traps).sum(),
            requests_per_s,
            cpu_share,
            tables,
        }
    }
}

/// `module` is `None` while the first version is loading. Its tables can already be under construction then.
fn tables(modules: &Supervisor, name: &str, module: Option<&Module>) -> Option<TablesFacts> {
    let tables = modules.tables(name)?;
    let status = tables.database;
    let declared = module.into_iter().flat_map(|module| module.grant().policy().tables());
    Some(TablesFacts {
        columns: declared.flat_map(columns).chain(tables.stored_columns).collect(),
        rebuild: status.rebuild.map(|rebuild| RebuildFacts {
            table: rebuild.table,
            tables_done: rebuild.tables_done,
            rows: rebuild.rows,
        }),
        lag_ms: u64::try_from(status.lag.as_millis()).unwrap_or(u64::MAX),
        misfits: status.misfits,
        set_aside: status.set_aside,
        rebuilds: status.rebuilds,
        bytes: status.file_bytes,
        failure: status.failure,
    })
}

/// The columns of a declared table, and of the tables that its `each` and `search` add.
fn columns(table: &Table) -> BTreeMap<String, Vec<String>> {
    let built_in = table.source.built_in_columns().iter().map(|name| (*name).to_owned());
    let own = built_in.clone().chain(table.columns.iter().map(|column| column.name.clone()));
    let mut all = BTreeMap::from([(table.name.clone(), own.collect())]);
    for column in &table.each {
        all.insert(table.each_table(column), built_in.clone().chain(["value".to_owned()]).collect());
    }
    all.extend(table.search_table().map(|name| (name, built_in.chain(table.search.clone()).collect())));
    all
}

impl Status {
    /// Whether the node is not ready without a module. Not for ever: one `init` that does not end would keep a balancer from all others.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        const INIT: Duration = Duration::from_secs(30);
        self.state == State::Loading
            || self.state == State::Starting && self.since.elapsed().unwrap_or_default() < INIT
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn an_init_that_does_not_end_is_not_waited_for_for_ever() {
        let since = |since| Status { since, ..Status::new(State::Starting) }.is_awaited();
        assert!(since(SystemTime::now()) && !since(UNIX_EPOCH));
    }
}
