//! What the node says of itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use numax_inspector::Report;
use numax_introspect::format::{counted, now_ms};
use numax_introspect::problem::unavailable;
use numax_introspect::views::{
    ClusterFacts, Comparison, Convergence, OperationPage, OperationQuery, Overview, Sample, SummaryPage,
    SummaryQuery, ValueDetail,
};
use numax_introspect::{
    Build, CheckResults, ChecksQuery, ClaimPage, ClaimQuery, JobDetail, JobPage, JobQuery, KeyPage, KeyQuery,
    ListedSnapshot, LockList, LogRecord, MemberFacts, ModuleFacts, NodeFacts, NodeState, Problem, QueueList,
    RuntimeIntrospection, SettingFacts, SnapshotFacts, SqlQuery, SqlResult, TelemetryReport, Trouble,
    ValueFacts, ValueQuery,
};
use numax_net::ca::days_left;
use numax_net::{NetHandle, Troubles};
use numax_replica::Health;
use numax_runtime::PeerState;
use numax_snapshots::{Found, Snapshot, quiet};
use numax_store_tools::DatastoreError;
use numax_store_tools::store::Store;
use numax_supervisor::{State, Status, needs_voters};

use crate::background::telemetry;
use crate::modules::Modules;
use crate::views::status::{failed_snapshot, misdated_writes};
use crate::views::{claims, jobs, locks, members};

const JOBS_TIMEOUT: Duration = Duration::from_millis(500);

fn of_datastore(trouble: numax_replica::Trouble) -> Trouble {
    use numax_replica::Trouble::{DiskFull, EngineBlocksWrites, EngineFails, RowsDamaged};
    let (what, next) = match trouble {
        DiskFull => (
            "its disk is nearly full, so it refuses writes",
            "free some space; the node then accepts writes again",
        ),
        RowsDamaged => (
            "rows are damaged, and it is fetching them from peers",
            "if this persists, restart the node to rebuild them from its log",
        ),
        EngineFails | EngineBlocksWrites => (
            "it cannot write rows to its storage engine",
            "its log says why; if this persists, restart the node",
        ),
    };
    Trouble { what: what.to_owned(), next: next.to_owned() }
}

fn of_network(net: &NetHandle, expects_peers: bool) -> Vec<Trouble> {
    let trouble = |what: &str, next: String| Trouble { what: what.to_owned(), next };
    let Troubles { files, ended, alone } = net.troubles();
    let ends = net.certificate_ends();
    let certificate = days_left(ends).map(|days| match ends > SystemTime::now() {
        true => format!("its certificate expires within {} days", days + 1),
        false => "its certificate has expired, so peers reject it".to_owned(),
    });
    let renew = "renew it with `numax ca renew`, or with a new `numax ca invite` and `numax join`";
    let all = [
        alone.filter(|_| expects_peers).map(|why| trouble("none of its peers is connected", why)),
        ended.map(|why| trouble("a peer has refused it", why)),
        certificate.map(|what| trouble(&what, renew.to_owned())),
        files.map(|why| trouble("it cannot load a changed file in its `identity` folder", why)),
    ];
    all.into_iter().flatten().collect()
}

impl Modules {
    /// The node's facts, with the problems that the peers' reports reveal.
    fn node_in(&self, cluster: &ClusterFacts) -> NodeFacts {
        let mut facts = RuntimeIntrospection::node(self);
        facts.troubles.extend(cluster.differences());
        if let Some(replica) = self.node().opened_replica() {
            facts.troubles.extend(misdated_writes(replica, cluster));
        }
        facts
    }
}

#[async_trait::async_trait]
impl RuntimeIntrospection for Modules {
    fn node(&self) -> NodeFacts {
        let (node, config) = (self.node(), self.config());
        let open = node.datastore.opened();
        let modules = self.all();
        let read_only = open.and_then(|open| match open.replica.health() {
            Health::ReadOnly(reason) => Some(reason),
            Health::Ok => None,
        });
        let starts = self.started().elapsed().is_ok_and(|up| up < config.wait_before_run.value)
            || self.is_in_startup()
            // A module that is added at run time must not take the others out of a load balancer.
            || modules.iter().any(|(name, status)| status.is_awaited() && !self.is_changing(name));
        let none_serves = !modules.is_empty() && !modules.values().any(Status::can_serve);
        let store_trouble = open.and_then(|open| open.replica.trouble());
        let for_releases = self.releases().node_state(&modules);
        let state = match store_trouble {
            _ if read_only.is_some() => NodeState::ReadOnly,
            _ if node.is_revoked() => NodeState::Revoked,
            _ if node.is_retiring() => NodeState::Retiring,
            Some(numax_replica::Trouble::DiskFull) => NodeState::DiskFull,
            Some(numax_replica::Trouble::EngineBlocksWrites) => NodeState::EngineFailing,
            _ if self.is_stopping() => NodeState::Stopping,
            _ if !node.is_caught_up() => NodeState::CatchingUp,
            _ if starts => NodeState::Starting,
            _ if node.is_behind_after_restart() => NodeState::CatchingUp,
            _ if none_serves && for_releases.is_none() => NodeState::Unavailable,
            _ => for_releases.unwrap_or(NodeState::Ready),
        };
        let mut troubles = Vec::new();
        if let Some(reason) = read_only {
            troubles.push(Trouble {
                what: format!("it refuses writes: {reason}"),
                next: "fix the cause, and restart the node".to_owned(),
            });
        }
        troubles.extend(node.waits_for_first_peer().then(members::no_first_peer));
        if state == NodeState::Revoked {
            troubles.push(Trouble {
                what: "it is revoked, so it refuses replicated writes".to_owned(),
                next: "stop it; the machine can rejoin with a new datastore and `numax join`".to_owned(),
            });
        }
        if let Some(differing @ 1..) = node.inspector().map(|inspector| inspector.differing_values()) {
            troubles.push(Trouble {
                what: format!("{} between nodes", counted(differing, "value differs", "values differ")),
                next: "`numax compare` shows the rows and what to do".to_owned(),
            });
        }
        troubles.extend(self.releases().troubles(&modules));
        if state == NodeState::Unavailable && none_serves {
            troubles.push(Trouble {
                what: "none of its modules is running".to_owned(),
                next: "`numax modules` shows why; `numax start` starts a stopped module".to_owned(),
            });
        }
        troubles.extend(store_trouble.map(of_datastore));
        let loaded = modules.values().filter_map(|status| status.module.as_ref());
        let copies = crate::api::copies::status(node, loaded.map(|module| module.grant().policy()));
        troubles.extend(copies.trouble);
        let voters = node.voters();
        troubles.extend(claims::troubles(&voters));
        troubles.extend(node.claim_conflicts.iter().flat_map(|conflicts| conflicts.troubles()));
        let lock_status = node.lock_status();
        troubles.extend(locks::troubles(&lock_status, now_ms()));
        let queues = jobs::queues(self);
        troubles.extend(queues.troubles(now_ms()));
        let expects_peers = !node.has_only_retired_peers();
        troubles.extend(node.net().into_iter().flat_map(|net| of_network(net, expects_peers)));
        troubles.extend(node.settings().borrow().pending.iter().map(|what| Trouble {
            // An error goes on to quote the file, which may hold secrets.
            what: what.lines().next().unwrap_or_default().to_owned(),
            next: "run `numax config validate`, then restart the node".to_owned(),
        }));
        troubles.extend(self.audit_failure().map(|why| Trouble {
            what: format!("its audit log is losing records: {why}"),
            next: "fix that file or its reader; logging then resumes".to_owned(),
        }));
        let own_name = config.node_name.value.as_deref().unwrap_or_default();
        // A revoked node hears from no member, and must not advise to retire them.
        if state != NodeState::Revoked {
            let is_revoked = |id| node.net().is_some_and(|net| net.is_revoked(id));
            troubles.extend(members::down(&node.members(), own_name, is_revoked));
        }
        for (name, status) in &modules {
            if status.state == State::Starting && !status.is_awaited() {
                let next = "its log may say what it waits for".to_owned();
                troubles.push(Trouble { what: format!("{name} is still in its `init`"), next });
            }
            if let (true, Some(why)) = (status.state.has_run(), &status.refused) {
                let next = format!(
                    "fix the cause and run `numax reload {name}`; after a restart, the old version would be gone"
                );
                let why = why.strip_prefix(&format!("{name}: ")).unwrap_or(why);
                troubles.push(Trouble { what: format!("{name} was not reloaded: {why}"), next });
            }
            if let (State::Restarting | State::Failing, Some(trouble)) = (status.state, &status.trouble) {
                let next = "the node keeps retrying; `numax modules` shows the module's state".to_owned();
                let trouble = trouble.strip_prefix(&format!("{name}: ")).unwrap_or(trouble);
                troubles.push(Trouble { what: format!("{name} has failed: {trouble}"), next });
            }
            if node.lacks_voters() && status.module.as_ref().is_some_and(needs_voters) {
                troubles.push(claims::no_voters(name));
            }
            troubles.extend(status.handler_troubles(&queues));
        }
        for name in modules.keys() {
            troubles.extend(self.tables(name).and_then(|tables| tables.database.failure).map(|why| {
                Trouble {
                    what: format!("{name} cannot update its tables, so its queries fail: {why}"),
                    next: "fix the cause; the node keeps retrying".to_owned(),
                }
            }));
        }
        let snapshots = node.snapshots().stats();
        troubles.extend(failed_snapshot(snapshots));
        troubles.extend(node.snapshots().troubles());
        troubles.extend(node.archiver().troubles());
        let cluster = node.cluster_address().and_then(|address| address.listen);
        let http = self.http_address().map(|address| config.http_url(config.http_front.unwrap_or(address)));
        let listeners = [("http", http), ("cluster", cluster.map(|address| address.to_string()))];
        let disk = numax_os::files::Space::of(node.datastore());
        NodeFacts {
            id: open.map(|open| open.node.to_string()),
            name: config.node_name.value.clone(),
            version: Build::current().version,
            commit: Build::current().commit,
            commit_date: Build::current().commit_date,
            started_ms: ms(self.started()),
            state,
            troubles,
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
            last_snapshot_ms: Some(snapshots.last_success_ms).filter(|ms| *ms > 0),
            history: node.archiver().facts(),
            log_budget: open.map_or(config.op_log_budget.value.0, |open| open.log_budget),
            disk_free: disk.ok().map(|disk| disk.free),
        }
    }

    async fn diagnose(&self) -> NodeFacts {
        self.node().archiver().refresh().await;
        self.node().snapshots().refresh().await;
        // A node that is still reading many jobs reports those that it has.
        let _ = tokio::time::timeout(JOBS_TIMEOUT, self.node().jobs().load()).await;
        if let Some(inspector) = self.node().inspector() {
            inspector.refresh_reports().await;
        }
        self.node_in(&self.cluster().await)
    }

    async fn overview(&self) -> Overview {
        let (cluster, convergence) = (self.cluster().await, self.convergence().await);
        Overview::new(self.node_in(&cluster), &cluster, &convergence, self.throughput(1).last())
    }

    fn members(&self) -> Vec<MemberFacts> {
        let net = self.node().net();
        let links = net.map(NetHandle::links).unwrap_or_default();
        let link = |node| links.iter().find(|link| link.peer == node);
        let member = |peer: numax_runtime::PeerView| MemberFacts {
            id: peer.id.to_string(),
            name: peer.name,
            address: peer.addresses.into_iter().next().unwrap_or_default(),
            state: match peer.state {
                PeerState::Alive => "alive",
                PeerState::Suspect => "suspect",
                PeerState::Dead => "dead",
                PeerState::Left => "left",
            },
            transport: link(peer.id).map(|link| link.protocol.name()),
            certificate_days_left: link(peer.id).and_then(|link| days_left(link.certificate_ends?)),
            revoked: net.is_some_and(|net| net.is_revoked(peer.id)),
            rtt_us: peer.rtt.map(|rtt| u64::try_from(rtt.as_micros()).unwrap_or(u64::MAX)),
            ..MemberFacts::default()
        };
        self.node().members().into_iter().map(member).collect()
    }

    fn modules(&self) -> Vec<ModuleFacts> {
        let command = |status: Status| Some((status.module.as_ref()?.name().to_owned(), status));
        let all = self.all().into_iter().chain(self.commands().into_iter().filter_map(command));
        let mut facts: Vec<_> = all.map(|(name, status)| self.facts(name, &status)).collect();
        facts.sort_by_key(|module| module.trouble.is_none() && module.refused.is_none());
        facts
    }

    fn meters(&self) -> numax_introspect::meters::Meters {
        crate::api::meters::collect(self)
    }

    fn telemetry(&self) -> TelemetryReport {
        telemetry::report(self, &self.node().mean_peers)
    }

    fn settings(&self) -> Vec<SettingFacts> {
        self.node().settings().borrow().facts(true)
    }

    fn added_peers(&self) -> Vec<String> {
        self.node().added_peers.iter().flat_map(|added| added.list()).collect()
    }

    fn logs(&self, after: u64) -> Vec<LogRecord> {
        crate::logs::after(after)
    }

    async fn snapshots(&self, verify: bool) -> Result<Vec<ListedSnapshot>, Problem> {
        let found = self.node().snapshots().list().await.map_err(unavailable)?;
        let describe = move |Found { id, snapshot }| match snapshot
            .and_then(|it| if verify { it.verify(&quiet).map(|_| it) } else { Ok(it) })
        {
            Ok(snapshot) => ListedSnapshot::Intact(snapshot_facts(&snapshot)),
            Err(error) => ListedSnapshot::Damaged { id, error: error.to_string() },
        };
        numax_tasks::spawn_blocking(move || found.into_iter().map(describe).collect())
            .await
            .map_err(unavailable)
    }

    async fn keys(&self, query: KeyQuery) -> Result<KeyPage, Problem> {
        if query.at.is_some() {
            return self.node().past().keys(query).await;
        }
        let replica = self.node().open_with_data().await.map_err(unavailable)?;
        numax_store_tools::listing::list_keys(replica, self.node().exported_files.clone(), query).await
    }

    async fn values(&self, key: String, query: ValueQuery) -> Result<ValueFacts, Problem> {
        if query.at.is_some() {
            return self.node().past().values(key, query).await;
        }
        look(self, move |store| numax_store_tools::look::values(store, &key, &query)).await
    }

    async fn key_history(
        &self,
        query: numax_introspect::HistoryQuery,
    ) -> Result<numax_introspect::KeyHistory, Problem> {
        self.node().past().changes(query).await
    }

    async fn sql(&self, module: String, query: SqlQuery) -> Result<SqlResult, Problem> {
        self.node().open_with_data().await.map_err(unavailable)?;
        crate::views::sql::query(self, &module, query).await
    }

    async fn checks(&self, module: String, query: ChecksQuery) -> Result<CheckResults, Problem> {
        crate::views::sql::checks(self, &module, query).await
    }

    async fn claims(&self, query: ClaimQuery) -> Result<ClaimPage, Problem> {
        let replica = self.node().open_with_data().await.map_err(unavailable)?;
        let names = self.node().names();
        numax_tasks::spawn_blocking(move || claims::page(&replica, &names(), &query))
            .await
            .map_err(unavailable)?
    }

    async fn locks(&self) -> Result<LockList, Problem> {
        Ok(LockList { locks: locks::describe(&self.node().locks().await.map_err(unavailable)?) })
    }

    fn queues(&self) -> QueueList {
        jobs::queues(self)
    }

    async fn current_queues(&self) -> QueueList {
        jobs::current_queues(self).await
    }

    async fn jobs(&self, module: String, queue: String, query: JobQuery) -> Result<JobPage, Problem> {
        jobs::page(self, &jobs::find_queue(self, &module, &queue).await?, query).await
    }

    async fn job(&self, module: String, queue: String, id: String) -> Result<JobDetail, Problem> {
        jobs::detail(self, &jobs::find_queue(self, &module, &queue).await?, &id).await
    }

    async fn cluster(&self) -> ClusterFacts {
        let node = self.node();
        let (of_peers, own_report) = match node.inspector() {
            Some(inspector) => (inspector.reports().await, inspector.own_report()),
            None => {
                let own = Report::local(node.opened_replica(), &node.throughput);
                (BTreeMap::new(), own.with_modules(self.releases().versions()))
            }
        };
        let id = node.opened_replica().map(|replica| replica.node().to_string()).unwrap_or_default();
        let reports = of_peers.into_iter().map(|(peer, report)| (peer.to_string(), report));
        let reports = reports.chain([(id.clone(), Arc::new(own_report))]).collect();
        let mut members = self.members();
        members.push(MemberFacts {
            id: id.clone(),
            name: self.config().node_name.value.clone().unwrap_or_default(),
            address: node.cluster_address().and_then(|own| Some(own.listen?.to_string())).unwrap_or_default(),
            state: "alive",
            ..MemberFacts::default()
        });
        crate::views::cluster::describe(&id, members, &reports)
    }

    async fn convergence(&self) -> Convergence {
        match self.node().inspector() {
            Some(inspector) => inspector.convergence().await,
            None => {
                let without_peers = Comparison { ended_ms: now_ms(), ..Comparison::default() };
                Convergence { last: Some(without_peers), ..Convergence::default() }
            }
        }
    }

    async fn compare(&self) -> Convergence {
        if let Some(inspector) = self.node().inspector() {
            inspector.compare().await;
        }
        self.convergence().await
    }

    async fn summaries(&self, query: SummaryQuery) -> Result<SummaryPage, Problem> {
        let replica = self.node().open().await.map_err(unavailable)?;
        let (explorer, names) = (self.node().explorer.clone(), self.node().names());
        numax_tasks::spawn_blocking(move || explorer.page(&replica, &names(), &query))
            .await
            .map_err(unavailable)?
    }

    async fn value_detail(&self, family: String, key: String) -> Result<ValueDetail, Problem> {
        let replica = self.node().open().await.map_err(unavailable)?;
        let (explorer, names) = (self.node().explorer.clone(), self.node().names());
        numax_tasks::spawn_blocking(move || explorer.detail(&replica, &names(), &family, &key))
            .await
            .map_err(unavailable)?
    }

    fn operations(&self, query: &OperationQuery) -> Result<OperationPage, Problem> {
        self.node().tap.poll(query, self.node().opened_replica(), self.node().names())
    }

    fn throughput(&self, limit: usize) -> Vec<Sample> {
        self.node().throughput.last(limit)
    }
}

/// Reads of the datastore as it is now, on a thread that may block.
pub(crate) async fn look<T: Send + 'static>(
    modules: &Modules,
    read: impl FnOnce(&Store) -> Result<T, DatastoreError> + Send + 'static,
) -> Result<T, Problem> {
    let node = modules.node();
    let replica = node.open_with_data().await.map_err(unavailable)?;
    let dir = node.datastore().to_path_buf();
    let found = numax_tasks::spawn_blocking(move || read(&Store::of(&replica, &dir)?)).await;
    found.map_err(unavailable)?.map_err(Problem::from)
}

/// Describes a snapshot for the API and for `--json`.
#[must_use]
pub fn snapshot_facts(snapshot: &Snapshot) -> SnapshotFacts {
    let manifest = snapshot.manifest().clone();
    SnapshotFacts {
        path: snapshot.place().to_string(),
        bytes: manifest.bytes(),
        id: manifest.id,
        created_ms: manifest.created_ms,
        node: manifest.node,
        cluster: manifest.cluster,
        engine: manifest.engine,
        rows: manifest.rows,
        row_bytes: manifest.row_bytes,
        program: manifest.program,
    }
}

fn ms(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
