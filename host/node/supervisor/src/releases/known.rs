//! What a node knows about one module's releases: the stored ones, and the highest that it has accepted.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use numax_api_types::problem::{blocking, unavailable};
use numax_api_types::{Problem, ReleaseRef};
use numax_crdt::NodeId;
use numax_releases::{Catalog, Ignored, Ranking, Record, Release, Trust};
use numax_replica::Replica;

use super::Releases;
use super::accepted::Accepted;
use crate::deployments::is_module_name;

/// The limit for each list of ignored records, and for the modules that have only such records. Any member can write any number.
pub(super) const MAX_IGNORED: usize = 100;

pub(super) struct Known {
    /// It includes the accepted release, if that still passes verification.
    pub ranking: Ranking,
    /// The releases of an untrusted key or another cluster id, with the highest first. The accepted release may be among them.
    pub ignored: Vec<Ignored>,
    /// `None` also if it was signed for another cluster id.
    pub accepted: Option<Accepted>,
}

pub(super) fn reference(record: &Record) -> ReleaseRef {
    ReleaseRef { number: record.statement().number, id: record.id().to_string() }
}

/// The modules that have a verified, an accepted or an ignored release. Blocks.
pub(super) fn known_modules(catalog: &Catalog, datastore: &Path) -> BTreeSet<String> {
    let ignored = catalog.modules_with_ignored_releases().into_iter().take(MAX_IGNORED);
    let stored = catalog.modules().into_iter().chain(ignored).map(str::to_owned);
    stored.chain(Accepted::modules(datastore)).filter(|name| is_module_name(name)).collect()
}

impl Known {
    /// What the rows say about a module.
    pub(super) fn stored(catalog: &Catalog, name: &str) -> Self {
        let mut ignored = Vec::from_iter(catalog.ignored_releases(name).cloned());
        ignored.sort_by_key(|it| Reverse(it.rank()));
        ignored.truncate(MAX_IGNORED);
        Self { ranking: catalog.ranking(name), ignored, accepted: None }
    }

    /// Adds the accepted release. The module name must have been validated. Blocks.
    pub(super) fn with_accepted(mut self, trust: &Trust, datastore: &Path, name: &str) -> io::Result<Self> {
        let Some(accepted) = Accepted::read(datastore, name)? else { return Ok(self) };
        match trust.judge(accepted.record.clone()) {
            Ok(Ok(release)) => self.ranking.insert(release),
            Ok(Err(ignored)) => {
                if let Err(at) =
                    self.ignored.binary_search_by_key(&Reverse(ignored.rank()), |it| Reverse(it.rank()))
                {
                    self.ignored.insert(at, ignored);
                }
            }
            Err(_) => {}
        }
        // A datastore that has joined another cluster must follow that cluster's releases, whatever their numbers.
        self.accepted = Some(accepted).filter(|it| it.record.statement().cluster == trust.cluster);
        Ok(self)
    }

    /// The module name must have been validated.
    pub(super) async fn read(releases: &Releases, catalog: &Catalog, name: &str) -> Result<Self, Problem> {
        let datastore = releases.host().datastore().to_owned();
        let module = name.to_owned();
        let stored = Self::stored(catalog, name);
        let trust = catalog.trust().clone();
        blocking(move || stored.with_accepted(&trust, &datastore, &module)).await
    }

    /// Ignored releases count, because other nodes may have accepted them, and those nodes refuse a lower number.
    pub(super) fn next_number(&self) -> u64 {
        let current = self.ranking.current().map(|release| release.statement().number);
        let ignored = self.ignored.first().map(|ignored| ignored.statement().number);
        let accepted = self.accepted.as_ref().map(|it| it.record.statement().number);
        current.max(ignored).max(accepted).unwrap_or(0) + 1
    }

    /// The newest release of the module, if the node ignores it.
    pub(super) fn newest_ignored(&self) -> Option<&Ignored> {
        let Some(current) = self.ranking.current() else { return self.ignored.first() };
        // Numbers under different cluster ids may be unrelated, so the time of signing must agree.
        let is_later = |it: &Ignored| it.statement().created_ms > current.statement().created_ms;
        self.ignored.iter().find(|it| it.rank() > current.rank() && (it.is_for_this_cluster || is_later(it)))
    }

    /// Whether a verified or an ignored release was signed with knowledge of this one.
    pub(super) fn is_superseded(&self, record: &Record) -> bool {
        let verified = self.ranking.all().iter().map(|it| it.statement());
        let mut all = verified.chain(self.ignored.iter().map(|it| it.statement()));
        all.any(|it| it.supersedes.contains(&record.id()))
    }

    /// The verified releases that lost against a concurrent one.
    pub(super) fn lost(&self) -> impl Iterator<Item = &Release> {
        self.ranking.lost().filter(|release| !self.is_superseded(release))
    }

    pub(super) fn has_accepted(&self, release: &Release) -> bool {
        self.accepted.as_ref().is_some_and(|it| it.record.id() == release.id())
    }

    /// Refuses a release below the accepted one. The current release is such a one after a key was removed from `trusted_keys`.
    pub(super) fn refuse_older(&self, release: &Release) -> Result<(), Problem> {
        match &self.accepted {
            Some(Accepted { record, .. }) if record.rank() > release.rank() => {
                Err(Problem::conflict(format!(
                    "it is older than release {}, whose key is no longer trusted; deploy a new release",
                    reference(record)
                )))
            }
            _ => Ok(()),
        }
    }
}

impl Releases {
    pub(super) async fn release_replica(&self) -> Result<Replica, Problem> {
        self.host().open().await.map_err(unavailable)
    }

    /// The node's own key is not among the trusted keys. Otherwise a member could run code on itself by writing a row.
    pub(super) fn trusted_keys(&self) -> Vec<NodeId> {
        self.host().trusted_keys().value
    }

    /// Reads the stored records. An earlier catalog saves verifying them again.
    pub(super) async fn read_catalog(&self, earlier: Option<&Catalog>) -> Result<Catalog, Problem> {
        let cluster = match earlier {
            Some(earlier) => earlier.trust().cluster,
            None => self.host().cluster_id().await?,
        };
        let trust = Trust { cluster, keys: self.trusted_keys() };
        Catalog::read(&self.release_replica().await?, trust, earlier).await.map_err(unavailable)
    }

    /// See [`known_modules`].
    pub(super) async fn known_modules(&self, catalog: &Catalog) -> Result<BTreeSet<String>, Problem> {
        let catalog = catalog.clone();
        let datastore = self.host().datastore().to_owned();
        numax_tasks::spawn_blocking(move || known_modules(&catalog, &datastore)).await.map_err(unavailable)
    }

    /// Records a release as the highest one. The caller holds the module's change.
    pub(super) async fn accept_release(&self, release: &Release, is_removed: bool) -> Result<(), Problem> {
        let accepted = Accepted { record: Record::clone(release), is_removed };
        let datastore = self.host().datastore().to_owned();
        blocking(move || accepted.write(&datastore)).await
    }
}
