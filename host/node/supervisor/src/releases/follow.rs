//! The task that brings one module to its current release, and retries until that succeeds.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_api_types::{Problem, UploadMode};
use numax_releases::{Catalog, Files, Hash, Layout, Release};
use numax_replica::{Moment, Replica};
use tokio::sync::watch;

use super::Releases;
use super::fetch::{Fetched, fetch};
use super::known::{Known, reference};
use super::repair::{pin_concurrent_releases, repair};
use crate::deployments::Change;
use crate::modules::problems::of_upload;

/// How often the task looks at the module's files and its retry time. It is also the first pause after a failure.
const TICK: Duration = Duration::from_secs(1);

/// The longest pause between attempts. An attempt writes the files to disk and runs `init`, so the pause doubles up to this.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Why an attempt failed.
enum Failure {
    /// A variable is missing. That is cheap to test, so the pause does not grow.
    Variable(Problem),
    Other(Problem),
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::Other(problem)
    }
}

/// Runs until the scanner ends.
pub(super) async fn follow(releases: Releases, name: String, mut catalogs: watch::Receiver<Arc<Catalog>>) {
    let mut pause = TICK;
    while !releases.supervisor.is_stopping() {
        let catalog = catalogs.borrow_and_update().clone();
        let before = Inputs::read(&releases, &name, &catalog, None).await;
        let retry_after = match step(&releases, &name, &catalog).await {
            Ok(()) => None,
            Err(Failure::Variable(_)) => Some(TICK),
            Err(Failure::Other(_)) => Some(pause),
        };
        let ended = Instant::now();
        let mut now = before.clone();
        while now.is_like(&before) && retry_after.is_none_or(|after| ended.elapsed() < after) {
            if let Ok(Err(_)) = tokio::time::timeout(TICK, catalogs.changed()).await {
                return;
            }
            let catalog = catalogs.borrow_and_update().clone();
            now = Inputs::read(&releases, &name, &catalog, Some(&now)).await;
        }
        pause = if now.is_like(&before) { MAX_PAUSE.min(2 * pause) } else { TICK };
    }
}

/// What the result of a step depends on. A change of it starts the next step at once.
#[derive(Clone)]
struct Inputs {
    releases: Vec<Hash>,
    keys: Vec<numax_crdt::NodeId>,
    files: Option<Fingerprint>,
    has_current_data: bool,
    layout: Layout,
}

impl Inputs {
    async fn read(releases: &Releases, name: &str, catalog: &Catalog, earlier: Option<&Self>) -> Self {
        let files = match (earlier.and_then(|earlier| earlier.files), releases.host().opened_replica()) {
            (Some(files), Some(replica)) if !files.is_due(replica) => Some(files),
            (_, Some(replica)) => Fingerprint::read(replica, name).await,
            (_, None) => None,
        };
        let ids = catalog.ranking(name).all().iter().map(|release| release.id()).collect();
        let keys = catalog.trust().keys.clone();
        Self {
            releases: ids,
            keys,
            files,
            has_current_data: releases.has_current_data(),
            layout: releases.layout(),
        }
    }

    fn is_like(&self, earlier: &Self) -> bool {
        let has_same_files = match (self.files, earlier.files) {
            (Some(now), Some(earlier)) => !now.files.has_changed_since(&earlier.files),
            (now, earlier) => now.is_none() && earlier.is_none(),
        };
        has_same_files
            && (&self.releases, &self.keys, self.has_current_data, self.layout)
                == (&earlier.releases, &earlier.keys, earlier.has_current_data, earlier.layout)
    }
}

/// The state of a module's stored files.
#[derive(Clone, Copy)]
struct Fingerprint {
    files: numax_releases::Fingerprint,
    moment: Moment,
    next_read: Instant,
}

impl Fingerprint {
    async fn read(replica: &Replica, name: &str) -> Option<Self> {
        let moment = replica.reader().moment();
        let began = Instant::now();
        let files = Files::of(replica, name).fingerprint().await.ok()?;
        // It reads up to two rows for each file. With thousands of files, this keeps it near 1% of a core.
        Some(Self { files, moment, next_read: began + MAX_PAUSE.min(100 * began.elapsed()) })
    }

    fn is_due(&self, replica: &Replica) -> bool {
        self.moment != replica.reader().moment() && self.next_read <= Instant::now()
    }
}

/// Switches if that is needed, reports the result, and restores the release's rows if they are lost.
async fn step(releases: &Releases, name: &str, catalog: &Catalog) -> Result<(), Failure> {
    let known = Known::read(releases, catalog, name).await.inspect_err(|problem| {
        // Without the accepted release, only the stored ones can be reported.
        let stored = Known::stored(catalog, name);
        releases.report_release(name, &stored);
        if let Some(release) = stored.ranking.current() {
            releases.report_release_failure(release, problem);
        }
    })?;
    releases.report_release(name, &known);
    releases.abandon_interrupted(name).await;
    pin_concurrent_releases(releases, name, &known.ranking).await;
    let Some(release) = known.ranking.current() else { return Ok(()) };
    if !known.has_accepted(release) || !releases.has_followed(&known, release) {
        if let Err(failure) = switch(releases, catalog, release).await {
            let (Failure::Variable(problem) | Failure::Other(problem)) = &failure;
            releases.report_release_failure(release, problem);
            return Err(failure);
        }
        releases.report_release(name, &Known::read(releases, catalog, name).await?);
    }
    let repaired = repair(releases, catalog, release).await;
    Ok(repaired
        .inspect_err(|error| tracing::warn!(module = name, %error, "cannot restore a lost release"))?)
}

async fn switch(releases: &Releases, catalog: &Catalog, release: &Release) -> Result<(), Failure> {
    let name = &release.statement().module;
    let mut change = Change::begin_when_free(releases.supervisor.clone(), name).await?;
    // A later release may have arrived or been published meanwhile. The scanner then starts the next step.
    let known = Known::read(releases, &releases.read_catalog(Some(catalog)).await?, name).await?;
    if known.ranking.current().is_none_or(|current| current.id() != release.id()) {
        return Ok(());
    }
    known.refuse_older(release)?;
    if !known.has_accepted(release) {
        releases.accept_release(release, false).await?;
    }
    if releases.running_release(name) == Some(reference(release)) || releases.has_followed(&known, release) {
        return Ok(());
    }
    let Some(content) = release.content() else {
        change.remove_uploaded().await?;
        tracing::info!(module = name, release = %reference(release), "removed the module, as the release says");
        return Ok(releases.accept_release(release, true).await?);
    };
    change.refuse_configured()?;
    let variables = Vec::from_iter(content.variables.iter().cloned());
    releases
        .supervisor
        .check_variables(name, &variables)
        .await
        .map_err(|error| Failure::Variable(of_upload(error)))?;
    let Fetched { upload, source, .. } =
        fetch(&releases.release_replica().await?, release, content, Vec::new()).await?;
    change.release(upload, source, UploadMode::Activate, None).await?;
    Ok(())
}
