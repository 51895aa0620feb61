//! Notices new records, and starts a follower for each module that has a release.
//!
//! The task polls. Change notices would wake it for every batch, and they do not list the changes of a state transfer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use numax_api_types::Problem;
use numax_releases::Catalog;
use numax_replica::Moment;
use tokio::sync::watch;

use super::Releases;
use super::follow::follow;
use super::known::Known;

/// The pause between two looks. A look reads nothing unless a batch was applied.
const INTERVAL: Duration = Duration::from_millis(200);

/// The pause while the node's readiness waits for the first look.
const FIRST_INTERVAL: Duration = Duration::from_millis(20);

/// The pause on a node without trusted keys, which only reports the records that it ignores.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

/// Ignored records that one look logs. Any member can write any number of them.
const MAX_LOGGED: usize = 10;

struct Scanner {
    releases: Releases,
    catalog: Option<watch::Sender<Arc<Catalog>>>,
    /// The state of the datastore before the last look.
    moment: Option<Moment>,
    followed: BTreeSet<String>,
    last_error: Option<Problem>,
}

impl Releases {
    /// Follows the releases of the cluster until the modules are shut down.
    pub async fn follow(&self) {
        self.set_unread(true);
        let releases = self.clone();
        let followed = BTreeSet::new();
        let mut scanner = Scanner { releases, catalog: None, moment: None, followed, last_error: None };
        // A node that does not use releases is then ready as soon as its start-up ends.
        if self.trusted_keys().is_empty() {
            scanner.step().await;
        }
        numax_tasks::spawn(scanner.run());
    }

    /// Whether the node has what its peers had when it started.
    pub(super) fn has_current_data(&self) -> bool {
        self.host().is_caught_up() && !self.host().is_behind_after_restart()
    }
}

impl Scanner {
    async fn run(mut self) {
        while !self.releases.supervisor.is_stopping() {
            self.step().await;
            let pause = match self.releases.trusted_keys().is_empty() {
                _ if self.releases.are_unread() => FIRST_INTERVAL,
                true => IDLE_INTERVAL,
                false => INTERVAL,
            };
            tokio::time::sleep(pause).await;
        }
    }

    async fn step(&mut self) {
        let is_current = self.releases.has_current_data();
        // An empty node would otherwise run each release of the history in turn.
        if self.releases.host().is_caught_up() {
            let error = self.look().await.err();
            if let Some(error) = error.as_ref().filter(|_| error != self.last_error) {
                tracing::warn!(%error, "cannot read the releases; the node keeps trying");
            }
            self.last_error = error;
        }
        if is_current {
            self.releases.set_unread(false);
        }
    }

    async fn look(&mut self) -> Result<(), Problem> {
        let moment = Some(self.releases.release_replica().await?.reader().moment());
        let earlier = self.catalog.as_ref().map(|sender| sender.borrow().clone());
        let has_same_keys =
            earlier.as_ref().is_some_and(|it| it.trust().keys == self.releases.trusted_keys());
        if has_same_keys && moment == self.moment {
            return Ok(());
        }
        let catalog = Arc::new(self.releases.read_catalog(earlier.as_deref()).await?);
        self.moment = moment;
        if earlier.as_ref() == Some(&catalog) {
            return Ok(());
        }
        log_ignored(&catalog, earlier.as_deref());
        let sender = self.catalog.get_or_insert_with(|| watch::Sender::new(catalog.clone()));
        sender.send_replace(catalog.clone());
        let mut ignored = BTreeMap::new();
        for name in self.releases.known_modules(&catalog).await? {
            // The follower may be busy with an earlier release, and readiness must not wait for it. It reports errors.
            let known = Known::read(&self.releases, &catalog, &name).await.ok();
            if let Some(known) = &known {
                self.releases.report_release(&name, known);
                ignored.extend(known.newest_ignored().map(|newest| (name.clone(), newest.clone())));
            }
            let needs_follower = known.is_none_or(|known| known.ranking.current().is_some());
            if needs_follower && self.followed.insert(name.clone()) {
                numax_tasks::spawn(follow(self.releases.clone(), name, sender.subscribe()));
            }
        }
        *self.releases.shared.ignored.lock() = ignored;
        Ok(())
    }
}

fn log_ignored(catalog: &Catalog, earlier: Option<&Catalog>) {
    let logged = BTreeSet::from_iter(earlier.into_iter().flat_map(Catalog::ignored));
    for (_, why) in catalog.ignored().filter(|it| !logged.contains(it)).take(MAX_LOGGED) {
        tracing::warn!("{why}");
    }
}
