//! Publishes a release through this node, which is its canary.
//!
//! Everything happens in one request, so a client that dies leaves no staged state. Storing the record is the one step that decides.
//! Before it, the release has taken no traffic and a restart forgets it. After it, every node switches, this one included.
//!
//! Large files go to the peers before the new version starts. That can take minutes, and neither the module's event handlers nor
//! a rollback may wait so long.

use std::collections::BTreeMap;

use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, Publication, UploadMode, Uploaded};
use numax_releases::{Action, Catalog, Files, Layout, Record, Refusal, Release, needs_pacing};
use numax_replica::Replica;

use super::Releases;
use super::fetch::{Fetched, fetch};
use super::known::{Known, reference};
use super::send::not_stored;
use crate::deployments::{Change, module_name, not_vulnerable};

/// What the steps of one request share.
struct Attempt {
    /// The records at its start.
    catalog: Catalog,
    release: Release,
    replica: Replica,
    layout: Layout,
    mode: UploadMode,
    checks: Vec<String>,
}

impl Releases {
    /// Verifies a record, sends its files, starts its version, runs the checks, stores the record and switches. A removal is stored and then
    /// carried out. After an error, nothing is published and the old version keeps running, unless the message says otherwise.
    pub(super) async fn publish_now(
        &self,
        name: &str,
        publication: Publication,
        checks: Vec<String>,
    ) -> Result<Uploaded, Problem> {
        let Publication { record, files, dry_run } = publication;
        module_name(name)?;
        let catalog = self.read_catalog(None).await?;
        let release = verify(&catalog, name, &record)?;
        // A rollback sends no files, so it stays possible.
        files.iter().try_for_each(|file| not_vulnerable(file))?;
        if !self.host().is_caught_up() {
            return Err(unavailable(
                "the node is still fetching data from its peers; try again when it is ready",
            ));
        }
        let change = self.begin_publishing(&catalog, &release).await?;
        let replica = self.release_replica().await?;
        let mode = if dry_run { UploadMode::DryRun } else { UploadMode::Activate };
        let attempt = Attempt { catalog, release, replica, layout: self.await_layout().await, mode, checks };
        let Some(content) = attempt.release.content() else {
            return self.run_canary(change, &attempt, None).await;
        };
        let fetched = fetch(&attempt.replica, &attempt.release, content, files).await?;
        // A rollback must stay possible.
        if matches!(attempt.release.statement().action, Action::Release(_)) {
            change.check_for_cluster(&fetched.upload, &content.variables).await?;
        }
        let stored = Files::of(&attempt.replica, name);
        let sends_first = !dry_run
            && self.host().bus().flow().has_peers()
            && needs_pacing(&stored, &fetched.files, attempt.layout).await.map_err(unavailable)?;
        if sends_first {
            self.send_and_run_canary(change, &attempt, fetched).await
        } else {
            self.run_canary(change, &attempt, Some(fetched)).await
        }
    }

    /// Locks the module, and refuses a release that is not the newest.
    async fn begin_publishing(&self, earlier: &Catalog, release: &Release) -> Result<Change, Problem> {
        let name = &release.statement().module;
        let change = Change::begin_when_free(self.supervisor.clone(), name).await?;
        change.refuse_configured()?;
        let catalog = self.read_catalog(Some(earlier)).await?;
        let number = release.statement().number;
        let next = Known::read(self, &catalog, name).await?.next_number();
        if number < next {
            return Err(Problem::conflict(format!(
                "release {number} of {name} is refused, because this node already knows release {}; \
                 deploy again, or use `numax rollback` to return to an earlier version",
                next - 1
            )));
        }
        Ok(change)
    }

    /// Compiles the version first, so that no file is sent in vain. The module is not locked during the transfer.
    async fn send_and_run_canary(
        &self,
        mut change: Change,
        attempt: &Attempt,
        fetched: Fetched,
    ) -> Result<Uploaded, Problem> {
        let Attempt { catalog, release, replica, layout, .. } = attempt;
        let _compiled = change.try_release(fetched.upload.clone(), fetched.source.clone()).await?;
        drop(change);
        let result = async {
            self.send_files(replica, release, &fetched.files, *layout).await?;
            let change = self.begin_publishing(catalog, release).await?;
            self.run_canary(change, attempt, Some(fetched)).await
        }
        .await;
        if result.is_err() {
            self.abandon(replica, release).await;
        }
        result
    }

    /// Starts and checks the version, stores the record, and switches. A removal has no files.
    async fn run_canary(
        &self,
        mut change: Change,
        attempt: &Attempt,
        fetched: Option<Fetched>,
    ) -> Result<Uploaded, Problem> {
        let Attempt { catalog, release, replica, layout, mode, checks } = attempt;
        let name = &release.statement().module;
        let number = release.statement().number;
        change.set_checks(checks.clone());
        let mut is_published = false;
        let store = |files| async move {
            numax_releases::publish(replica, release, &files, *layout).await.map_err(not_stored)
        };
        let result = match fetched {
            Some(Fetched { upload, source, files }) => {
                let publish = async { store(files).await.inspect(|()| is_published = true) };
                change.release(upload, source, *mode, Some(Box::pin(publish))).await
            }
            None if *mode == UploadMode::DryRun => Ok(removed(name)),
            None => {
                store(BTreeMap::new()).await?;
                is_published = true;
                change.remove_uploaded().await.map(|()| removed(name))
            }
        };
        if !is_published {
            return result;
        }
        tracing::info!(module = name, release = %reference(release), key = %release.key(), "published a release");
        self.finish_publishing(catalog, release, result.is_ok()).await;
        let uploaded = result.map_err(|error| {
            unavailable(format!(
                "release {number} of {name} is published, but this node has not switched yet: {error}"
            ))
        })?;
        let module = change.status().ok().map(|status| self.supervisor.facts(name.to_owned(), &status));
        Ok(Uploaded { module, ..uploaded })
    }

    /// Failures are only logged: the module's follower accepts the release too, and the next release prunes again.
    async fn finish_publishing(&self, catalog: &Catalog, release: &Release, has_switched: bool) {
        let name = &release.statement().module;
        let finish = async {
            self.accept_release(release, has_switched && release.content().is_none()).await?;
            let catalog = self.read_catalog(Some(catalog)).await?;
            self.report_release(name, &Known::read(self, &catalog, name).await?);
            numax_releases::prune(&self.release_replica().await?, &catalog, name).await.map_err(unavailable)
        };
        if let Err(error) = finish.await {
            tracing::warn!(module = name, %error, "old releases were not deleted");
        }
    }
}

fn verify(catalog: &Catalog, name: &str, record: &[u8]) -> Result<Release, Problem> {
    let refused = |refusal: Refusal| {
        // The log must show attempts with a forged or an untrusted signature.
        tracing::warn!(module = name, %refusal, "refused a release");
        let status =
            if matches!(refusal, Refusal::Malformed(_) | Refusal::LaterFormat(_)) { 422 } else { 403 };
        Problem { status, detail: format!("the release of {name} is refused: {refusal}") }
    };
    let release = Record::parse(record).and_then(|record| catalog.trust().verify(record)).map_err(refused)?;
    match &release.statement().module {
        signed if signed == name => Ok(release),
        signed => {
            Err(Problem::invalid(format!("the release is signed for the module {signed:?}, not for {name}")))
        }
    }
}

fn removed(name: &str) -> Uploaded {
    Uploaded {
        name: name.to_owned(),
        sha256: String::new(),
        version: None,
        previous: None,
        gained: Vec::new(),
        lost: Vec::new(),
        changed: Vec::new(),
        module: None,
    }
}
