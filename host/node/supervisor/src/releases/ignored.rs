//! What a node reports about a module whose newest release it ignores, because of the release's key or its cluster id.

use std::collections::BTreeMap;

use numax_api_types::Trouble;
use numax_api_types::views::PendingRelease;
use numax_releases::Ignored;

use super::Releases;
use super::known::reference;
use crate::modules::Status;

impl Releases {
    /// The ignored releases that still matter, by module name.
    fn relevant_ignored_releases(&self) -> BTreeMap<String, Ignored> {
        let mut ignored = self.ignored();
        let progress = self.progress();
        ignored.retain(|name, ignored| {
            // The node may have published a release that the scanner has not seen yet.
            let is_replaced =
                progress.get(name).is_some_and(|it| it.wanted.number > ignored.statement().number);
            !is_replaced && (ignored.content().is_some() || self.running_release(name).is_some())
        });
        ignored
    }

    fn runs(&self, ignored: &Ignored) -> bool {
        self.running_release(&ignored.statement().module) == Some(reference(ignored))
    }

    /// The ignored releases that the node does not run, for its peers and its metrics.
    pub(super) fn pending_ignored_releases(&self) -> impl Iterator<Item = (String, PendingRelease)> {
        let not_running = self.relevant_ignored_releases().into_iter().filter(|(_, it)| !self.runs(it));
        not_running.map(|(name, ignored)| {
            let trouble = Some(format!("it ignores the release, because {}", reason(&ignored)));
            (
                name,
                PendingRelease { release: ignored.statement().number, state: "failed".to_owned(), trouble },
            )
        })
    }

    pub(super) fn ignored_release_troubles(&self, modules: &BTreeMap<String, Status>) -> Vec<Trouble> {
        let trouble = |(name, ignored): (String, Ignored)| {
            let effect = match modules.contains_key(&name) {
                true if self.runs(&ignored) => "its installed copy stays, but a new node will not run it",
                true => "it keeps its old version",
                false => "it has no version of the module",
            };
            let release = reference(&ignored);
            let reason = reason(&ignored);
            Trouble {
                what: format!("it ignores release {release} of {name}, because {reason}; {effect}"),
                next: next_step(&ignored),
            }
        };
        self.relevant_ignored_releases().into_iter().map(trouble).collect()
    }
}

/// Completes a sentence that ends with "because".
pub(super) fn reason(ignored: &Ignored) -> String {
    let key = format!("the signing key {} is not in `trusted_keys`", ignored.key.short());
    let cluster =
        "the release was signed for another cluster id (another CA or cluster name, or a single node)";
    match (ignored.is_key_trusted, ignored.is_for_this_cluster) {
        (true, _) => cluster.to_owned(),
        (false, true) => key,
        (false, false) => format!("{key}, and {cluster}"),
    }
}

pub(super) fn next_step(ignored: &Ignored) -> String {
    let name = &ignored.statement().module;
    let key = ignored.key;
    let id = ignored.id();
    let remove = format!("`numax undeploy {name} --cluster --key FILE`");
    let replace = match ignored.content() {
        Some(_) => format!("deploy {name} again with --cluster, or remove it with {remove}"),
        None => format!("repeat the removal with {remove}"),
    };
    match (ignored.is_key_trusted, ignored.is_for_this_cluster) {
        (true, _) if ignored.content().is_some() => format!(
            "sign it for this cluster with `numax rollback {name} --to {id:.8} --other-cluster --key FILE`, \
             or deploy {name} again with --cluster"
        ),
        (false, true) => format!("if you trust the key {key}, add it to `trusted_keys`; otherwise {replace}"),
        (false, false) => format!("put your release key in `trusted_keys`, and {replace}"),
        (true, _) => replace,
    }
}
