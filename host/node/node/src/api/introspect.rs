//! What the node says of itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use numax_api_types::format::now_ms;
use numax_api_types::problem::unavailable;
use numax_api_types::views::{
    ClusterFacts, Comparison, Convergence, OperationPage, OperationQuery, Overview, Sample, SummaryPage,
    SummaryQuery, ValueDetail,
};
use numax_api_types::{
    CheckResults, ChecksQuery, ClaimPage, ClaimQuery, JobDetail, JobPage, JobQuery, KeyPage, KeyQuery,
    ListedSnapshot, LockList, LogRecord, MemberFacts, ModuleFacts, NodeFacts, Problem, QueueList,
    RuntimeIntrospection, SettingFacts, SnapshotFacts, SqlQuery, SqlResult, TelemetryReport, ValueFacts,
    ValueQuery,
};
use numax_net::NetHandle;
use numax_net::ca::days_left;
use numax_peer_reports::Report;
use numax_runtime::PeerState;
use numax_snapshots::{Found, Snapshot, quiet};
use numax_store_tools::DatastoreError;
use numax_store_tools::store::Store;
use numax_supervisor::Status;

use crate::api::node_facts;
use crate::background::telemetry;
use crate::modules::Modules;
use crate::views::status::misdated_writes;
use crate::views::{claims, jobs, locks};

const JOBS_TIMEOUT: Duration = Duration::from_millis(500);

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
        node_facts::collect(self)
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
        let cluster = self.cluster().await;
        let convergence = self.convergence().await;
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

    fn meters(&self) -> numax_api_types::meters::Meters {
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
        query: numax_api_types::HistoryQuery,
    ) -> Result<numax_api_types::KeyHistory, Problem> {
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
        let mut cluster = crate::views::cluster::describe(&id, members, &reports);
        for node in &mut cluster.nodes {
            if let Some(vector) = &node.vector {
                node.transfers = self.releases().transfers(vector.get(&id).copied().unwrap_or(0));
            }
        }
        cluster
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
        let explorer = self.node().explorer.clone();
        let names = self.node().names();
        numax_tasks::spawn_blocking(move || explorer.page(&replica, &names(), &query))
            .await
            .map_err(unavailable)?
    }

    async fn value_detail(&self, family: String, key: String) -> Result<ValueDetail, Problem> {
        let replica = self.node().open().await.map_err(unavailable)?;
        let explorer = self.node().explorer.clone();
        let names = self.node().names();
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
