//! Joins a node with the supervisor of its modules.

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_api_types::views::{KnownMember, SAMPLE_SECONDS};
use numax_config::{NodeConfig, Setting};
use numax_crdt::NodeId;
use numax_jobs_driver::Jobs;
use numax_peer_reports::Totals;
use numax_releases::Hash;
use numax_replica::Replica;
use numax_supervisor::{Host, HostError, ModuleError, Releases, Supervisor, start_deployed};
use tokio_util::task::AbortOnDropHandle;

use crate::background::telemetry::Telemetry;
use crate::identity::cluster_id::release_cluster_id;
use crate::{Node, NodeError};

/// A node with its modules. It dereferences to their [`Supervisor`], and implements the traits of [`numax_api_types`].
/// Clones share their state.
#[derive(Clone)]
pub struct Modules(Arc<Parts>);

struct Parts {
    node: Node,
    supervisor: Supervisor,
    releases: Releases,
}

impl Modules {
    /// Starts without modules. Compiled code is kept in the folder `cache`, if there is one. Needs a tokio runtime.
    #[must_use]
    pub fn new(node: &Node, config: &NodeConfig, cache: Option<PathBuf>) -> Self {
        let supervisor = Supervisor::new(Arc::new(node.clone()), config, cache);
        let releases = Releases::new(supervisor.clone());
        let parts = Arc::new(Parts { node: node.clone(), supervisor, releases });
        numax_tasks::spawn(record_throughput(Arc::downgrade(&parts)));
        if let Some(inspector) = node.inspector() {
            let parts = Arc::downgrade(&parts);
            let versions = move || parts.upgrade().map(|parts| parts.releases.versions()).unwrap_or_default();
            inspector.set_module_versions(Arc::new(versions));
        }
        Self(parts)
    }

    /// Starts the modules that were uploaded before the last shutdown, and ends [`Supervisor::begin_startup`].
    /// From then on, the node follows releases.
    pub async fn start_uploaded(&self) {
        start_deployed(self.supervisor()).await;
        self.releases().follow().await;
        self.end_startup();
    }

    /// Sends telemetry reports until the returned handle is dropped.
    pub fn start_telemetry(&self, telemetry: Telemetry) -> AbortOnDropHandle<()> {
        AbortOnDropHandle::new(numax_tasks::spawn(
            telemetry.run(self.clone(), self.node().mean_peers.clone()),
        ))
    }

    /// The releases that the node follows.
    #[must_use]
    pub fn releases(&self) -> &Releases {
        &self.0.releases
    }

    pub(crate) fn supervisor(&self) -> &Supervisor {
        &self.0.supervisor
    }

    pub(crate) fn node(&self) -> &Node {
        &self.0.node
    }
}

impl Deref for Modules {
    type Target = Supervisor;

    fn deref(&self) -> &Supervisor {
        self.supervisor()
    }
}

async fn record_throughput(parts: Weak<Parts>) {
    loop {
        tokio::time::sleep(Duration::from_secs(SAMPLE_SECONDS)).await;
        let Some(parts) = parts.upgrade() else { return };
        let node = &parts.node;
        let all = parts.supervisor.all();
        let totals =
            Totals::read(node.opened_replica(), all.values().filter_map(|status| status.module.clone()));
        node.throughput.record(totals, |name| all.contains_key(name));
    }
}

#[async_trait::async_trait]
impl Host for Node {
    fn datastore(&self) -> &Path {
        Node::datastore(self)
    }

    async fn open(&self) -> Result<Replica, HostError> {
        Node::open(self).await.map_err(HostError::new)
    }

    fn opened_replica(&self) -> Option<&Replica> {
        Node::opened_replica(self)
    }

    fn jobs(&self) -> &Jobs {
        Node::jobs(self)
    }

    fn is_caught_up(&self) -> bool {
        Node::is_caught_up(self)
    }

    fn is_behind_after_restart(&self) -> bool {
        Node::is_behind_after_restart(self)
    }

    fn trusted_keys(&self) -> Setting<Vec<NodeId>> {
        self.settings().borrow().trusted_keys.clone()
    }

    async fn cluster_id(&self) -> Result<Hash, Problem> {
        if let Some(net) = self.net() {
            return Ok(Hash(net.cluster_id()));
        }
        let own = Node::open(self).await.map_err(unavailable)?.node();
        let config = self.settings().borrow().clone();
        numax_tasks::spawn_blocking(move || release_cluster_id(&config, own)).await.map_err(unavailable)
    }

    fn known_members(&self) -> Vec<KnownMember> {
        let (Some(net), Some(known)) = (self.net(), self.known_nodes()) else { return Vec::new() };
        let member = |id: NodeId, name: String| KnownMember {
            id: id.to_string(),
            name: if name.is_empty() { id.short() } else { name },
            revoked: net.is_revoked(id) || known.is_gone(id, net),
        };
        let members = known.all().into_iter().filter(|(_, entry)| entry.serves());
        members.map(|(id, entry)| member(id, entry.name)).collect()
    }

    fn lacks_voters(&self) -> bool {
        Node::lacks_voters(self)
    }

    async fn peers_without_voters(&self) -> Vec<String> {
        let Some(inspector) = self.inspector() else { return Vec::new() };
        let reports = inspector.reports().await;
        let names = self.names()();
        reports
            .into_iter()
            .filter(|(_, report)| report.lacks_voters)
            .map(|(peer, _)| names.of(peer))
            .collect()
    }

    fn unavailable_claims(&self) -> u64 {
        let [_won, _taken, unavailable] = self.claim_results();
        unavailable
    }

    fn is_asking_about_pieces(&self) -> bool {
        self.inspector().is_some_and(|inspector| inspector.is_asking_about_pieces())
    }

    fn has_peer_without_pieces(&self) -> bool {
        self.inspector().is_some_and(|inspector| inspector.has_peer_without_pieces())
    }

    fn rates_of(&self, module: &str) -> (f64, f64) {
        let rates = self.throughput.rates_of(module);
        (rates.requests_per_s, rates.cpu_share)
    }
}

impl From<NodeError> for ModuleError {
    fn from(error: NodeError) -> Self {
        Self::Node(HostError::new(error))
    }
}
