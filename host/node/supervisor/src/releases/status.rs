//! What a node reports about the releases that it follows: progress, readiness and problems.

use std::collections::BTreeMap;

use numax_api_types::views::PendingRelease;
use numax_api_types::{NodeState, Problem, ReleaseProgress, ReleaseRef, Trouble};
use numax_releases::Release;

use super::Releases;
use super::known::{Known, reference};
use crate::modules::{State, Status};

impl Releases {
    /// The release of the module's active version.
    pub(super) fn running_release(&self, name: &str) -> Option<ReleaseRef> {
        let config = self.supervisor.all().remove(name)?.config?;
        Some(ReleaseRef { number: config.release?, id: config.version? })
    }

    /// Whether the node has switched to a release, or has carried out a removal.
    pub(super) fn has_followed(&self, known: &Known, release: &Release) -> bool {
        let name = &release.statement().module;
        let running = self.running_release(name);
        if release.content().is_none() {
            let is_removed = known.accepted.as_ref().is_some_and(|accepted| accepted.is_removed);
            return known.has_accepted(release) && is_removed && running.is_none();
        }
        // A module's first version is listed while it starts, and is dropped if that fails.
        let is_on_trial = self.supervisor.is_changing(name)
            && self.supervisor.status(name).is_some_and(|status| !status.state.has_run());
        !is_on_trial && running == Some(reference(release))
    }

    /// Updates a module's progress. A failure stays while its release is the current one and does not run.
    pub(super) fn report_release(&self, name: &str, known: &Known) {
        let progress = known.ranking.current().map(|release| ReleaseProgress {
            wanted: reference(release),
            is_removal: release.content().is_none(),
            running: self.running_release(name),
            is_done: self.has_followed(known, release),
            failure: None,
            lost: known.lost().map(|release| reference(release)).collect(),
        });
        self.update_progress(name, |old| {
            let new = progress?;
            let old = old.filter(|old| old.wanted == new.wanted && !new.is_done);
            Some(ReleaseProgress { failure: old.and_then(|old| old.failure), ..new })
        });
    }

    /// Records why the current release does not run, and logs each new reason once.
    pub(super) fn report_release_failure(&self, release: &Release, problem: &Problem) {
        let name = &release.statement().module;
        let wanted = reference(release);
        let why = problem.detail.strip_prefix(&format!("{name}: ")).unwrap_or(&problem.detail);
        let mut is_new = false;
        self.update_progress(name, |mut progress| {
            if let Some(progress) = progress.as_mut().filter(|progress| progress.wanted == wanted) {
                is_new = progress.failure.replace(why.to_owned()).as_deref() != Some(why);
            }
            progress
        });
        if is_new && !self.supervisor.is_stopping() {
            tracing::error!(module = name, release = %wanted, error = why, "cannot run the release; the node keeps trying");
        }
    }

    /// Replaces a module's progress with a function of the old one. Other changes of it wait meanwhile.
    fn update_progress(
        &self,
        name: &str,
        update: impl FnOnce(Option<ReleaseProgress>) -> Option<ReleaseProgress>,
    ) {
        let mut all = self.supervisor.release_progress();
        let new = update(all.remove(name));
        match new.as_ref().filter(|it| !it.is_done) {
            Some(progress) => self.shared.pending.lock().insert(name.to_owned(), pending(progress)),
            None => self.shared.pending.lock().remove(name),
        };
        all.extend(new.map(|progress| (name.to_owned(), progress)));
    }

    /// The state of a node that is not ready because of a release.
    pub fn node_state(&self, modules: &BTreeMap<String, Status>) -> Option<NodeState> {
        // Read first: the scanner clears it after it has reported the releases.
        let are_unread = self.are_unread();
        let mut lacking = self.progress();
        lacking.retain(|name, progress| lacks(progress, modules.get(name)));
        let is_failing = |name| modules.get(name).is_some_and(|status| status.state == State::Failing);
        if lacking.iter().any(|(name, progress)| progress.failure.is_some() || is_failing(name)) {
            return Some(NodeState::Unavailable);
        }
        if are_unread && self.trusted_keys().is_empty() {
            // Such a node starts no module for a release. It only has to read what it has fetched.
            return Some(NodeState::CatchingUp);
        }
        if are_unread || !lacking.is_empty() {
            return Some(NodeState::Starting);
        }
        // Any member can write an ignored release, so one must not affect a node that has a module to serve.
        let ignores_a_module = self.ignored().values().any(|ignored| ignored.content().is_some());
        (modules.is_empty() && ignores_a_module).then_some(NodeState::Unavailable)
    }

    /// The releases that are ignored, do not run, or have lost.
    pub fn troubles(&self, modules: &BTreeMap<String, Status>) -> Vec<Trouble> {
        let mut troubles = self.ignored_release_troubles(modules);
        for (name, progress) in self.progress() {
            let wanted = &progress.wanted;
            let lacks = lacks(&progress, modules.get(&name));
            let what = match (&progress.failure, lacks) {
                (Some(why), true) => {
                    Some(format!("it has no version of {name}, and cannot run release {wanted}: {why}"))
                }
                (Some(why), false) => {
                    Some(format!("{name} keeps its old version instead of release {wanted}: {why}"))
                }
                (None, true) => {
                    Some(format!("it has no running version of {name} yet, and is starting release {wanted}"))
                }
                (None, false) => None,
            };
            let next = match progress.failure {
                Some(_) => format!("fix the cause, and the node retries; or run `numax rollback {name}`"),
                None => "the node is ready when the module runs; `numax logs` shows its progress".to_owned(),
            };
            troubles.extend(what.map(|what| Trouble { what, next }));
            troubles.extend(progress.lost.iter().map(|lost| Trouble {
                what: format!("release {lost} of {name} lost against release {wanted}, which was made without knowing it"),
                next: format!("`numax releases {name}` shows both; the next release of {name} clears this message"),
            }));
        }
        troubles
    }
}

/// Whether the node needs a version of the module and has none. One that an operator has stopped counts as present.
fn lacks(progress: &ReleaseProgress, status: Option<&Status>) -> bool {
    let is_present =
        |status: &Status| status.state.has_run() || status.state == State::Stopped && status.config.is_some();
    !progress.is_removal && !status.is_some_and(is_present)
}

fn pending(progress: &ReleaseProgress) -> PendingRelease {
    let state = match progress.failure {
        Some(_) => "failed",
        None if progress.is_removal => "removing",
        None => "compiling",
    };
    PendingRelease {
        release: progress.wanted.number,
        state: state.to_owned(),
        trouble: progress.failure.clone(),
    }
}
