//! What a node knows about one module's releases: the stored ones, and the highest that it has accepted.

use std::collections::BTreeSet;

use numax_introspect::{Problem, ReleaseRef};
use numax_releases::{Catalog, Hash, Ranking, Record, Release, Trust};
use numax_replica::Replica;

use super::accepted::Accepted;
use crate::modules::Modules;
use crate::problems::{blocking, unavailable};
use crate::uploads::is_module_name;

pub(super) struct Known {
    /// It includes the accepted release, if its key is still trusted.
    pub ranking: Ranking,
    pub accepted: Option<Accepted>,
}

pub(super) fn reference(record: &Record) -> ReleaseRef {
    ReleaseRef { number: record.statement().number, id: record.id().to_string() }
}

impl Known {
    /// The module name must have been validated.
    pub(super) async fn read(modules: &Modules, catalog: &Catalog, name: &str) -> Result<Self, Problem> {
        let (datastore, module) = (modules.node().datastore().to_owned(), name.to_owned());
        let (mut ranking, trust) = (catalog.ranking(name), catalog.trust().clone());
        blocking(move || {
            // A datastore that has moved to another cluster starts again at number 1.
            let accepted = Accepted::read(&datastore, &module)?;
            let accepted = accepted.filter(|it| it.record.statement().cluster == trust.cluster);
            if let Some(release) = accepted.as_ref().and_then(|it| trust.verify(it.record.clone()).ok()) {
                ranking.insert(release);
            }
            Ok::<_, std::io::Error>(Self { ranking, accepted })
        })
        .await
    }

    pub(super) fn next_number(&self) -> u64 {
        let current = self.ranking.current().map(|release| release.statement().number);
        let accepted = self.accepted.as_ref().map(|it| it.record.statement().number);
        current.max(accepted).unwrap_or(0) + 1
    }

    pub(super) fn has_accepted(&self, release: &Release) -> bool {
        self.accepted.as_ref().is_some_and(|it| it.record.id() == release.id())
    }

    /// Refuses a release below the accepted one. The current release is such a one after a key was removed from `trusted_keys`.
    pub(super) fn refuse_older(&self, release: &Release) -> Result<(), Problem> {
        match &self.accepted {
            Some(Accepted { record, .. }) if record.rank() > release.rank() => {
                Err(Problem::conflict(format!(
                    "it is older than release {}, whose key is no longer trusted; deploy a new release through this node",
                    reference(record)
                )))
            }
            _ => Ok(()),
        }
    }
}

impl Modules {
    pub(super) async fn release_replica(&self) -> Result<Replica, Problem> {
        self.node().open().await.map_err(unavailable)
    }

    /// The node's own key is not among the trusted keys. Otherwise a member could run code on itself by writing a row.
    pub(super) fn trusted_keys(&self) -> Vec<numax_crdt::NodeId> {
        self.node().settings().borrow().trusted_keys.value.clone()
    }

    /// A node that has neither a cluster nor a certificate uses its own id.
    async fn cluster_id(&self) -> Result<Hash, Problem> {
        if let Some(net) = self.node().net() {
            return Ok(Hash(net.cluster_id()));
        }
        let (config, own) = (self.config().clone(), self.release_replica().await?.node());
        let id =
            numax_tasks::spawn_blocking(move || crate::cluster_of(&config)).await.map_err(unavailable)?;
        Ok(id.and_then(|id| id.parse().ok()).unwrap_or(Hash(own.0)))
    }

    /// Reads the stored records. An earlier catalog saves verifying them again.
    pub(super) async fn read_catalog(&self, earlier: Option<&Catalog>) -> Result<Catalog, Problem> {
        let cluster = match earlier {
            Some(earlier) => earlier.trust().cluster,
            None => self.cluster_id().await?,
        };
        let trust = Trust { cluster, keys: self.trusted_keys() };
        Catalog::read(&self.release_replica().await?, trust, earlier).await.map_err(unavailable)
    }

    /// The modules that have a verified or an accepted release.
    pub(super) async fn released_modules(&self, catalog: &Catalog) -> BTreeSet<String> {
        let datastore = self.node().datastore().to_owned();
        let accepted = numax_tasks::spawn_blocking(move || Accepted::modules(&datastore)).await;
        let names = catalog.modules().into_iter().map(str::to_owned).chain(accepted.unwrap_or_default());
        names.filter(|name| is_module_name(name)).collect()
    }

    /// Records a release as the highest one. The caller holds the module's change.
    pub(super) async fn accept_release(&self, release: &Release, is_removed: bool) -> Result<(), Problem> {
        let accepted = Accepted { record: Record::clone(release), is_removed };
        let datastore = self.node().datastore().to_owned();
        blocking(move || accepted.write(&datastore)).await
    }
}
