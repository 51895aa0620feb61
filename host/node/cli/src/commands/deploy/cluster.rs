//! `numax deploy --cluster`: publishes a release through one node, follows it, and rolls it back if its traffic fails.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bytes::Bytes;
use numax_api_types::Upload;
use numax_api_types::views::{ClusterFacts, ModuleVersion};
use numax_releases::{Action, Content, Hash};
use serde_json::json;

use super::args::DeployArgs;
use super::watch::Watch;
use crate::commands::jobs::note_dropped;
use crate::commands::print_json;
use crate::commands::releases::history;
use crate::commands::releases::publisher::{Attachments, Known, Published, Publisher};
use crate::commands::releases::rollback::restore;
use crate::commands::releases::rollout::{self, POLL_INTERVAL, Rollout};
use crate::exit::Failure;
use crate::progress::note;

/// The values of `--env`. An error never repeats a value.
pub(super) fn variable_names(list: &[String]) -> Result<BTreeSet<String>, Failure> {
    let name = |text: &String| match text.split_once('=') {
        Some((name, _)) => Err(Failure::usage(format!(
            "a release never holds a value, because it replicates and is kept in snapshots; write --env {name}, and give \
             each node the value with --secrets-dir, --env-file or its environment"
        ))),
        None if numax_node::config::is_variable_name(text) => Ok(text.clone()),
        None => Err(Failure::usage("with --cluster, --env takes a name of letters, digits and `_`")),
    };
    list.iter().map(name).collect()
}

pub(super) async fn deploy(
    args: &DeployArgs,
    key: &Path,
    name: &str,
    upload: Upload,
    variables: BTreeSet<String>,
) -> Result<(), Failure> {
    let publisher = Publisher::connect(&args.targets, name, key).await?;
    let known = publisher.known().await?;
    let mut watch =
        Watch::new(args.watch, versions(&known.reports, name).map(|(_, version)| version.traffic));
    for (node, version) in versions(&known.reports, name) {
        watch.record_unavailable_calls(node, version.unavailable_calls, false);
    }
    let undo = undo_action(args, &publisher, &known);
    if let Err(failure) = &undo
        && args.watch != Some(0)
    {
        note(&format!("warning: this release cannot be rolled back automatically: {}", message(failure)));
    }
    note_dropped(&[&publisher.client], name, &upload).await;

    let (content, files) = content(upload, variables);
    let attachments = Attachments { files, checks: &args.check, dry_run: args.dry_run };
    let published = publisher.publish(&known, Action::Release(content), attachments).await?;
    let mut rollout = Rollout::new(&publisher, &published);
    if args.dry_run {
        return rollout.report(args.json);
    }
    let id = Some(published.record.id().to_string());
    let alarm = loop {
        let cluster = rollout.poll().await?;
        let is_in_transit = rollout.is_in_transit(&cluster);
        for (node, version) in versions(&cluster, name) {
            if version.version == id {
                watch.record(node, version.traffic);
            }
            watch.record_unavailable_calls(node, version.unavailable_calls, is_in_transit);
        }
        if let Some(alarm) = watch.alarm() {
            break alarm;
        }
        if rollout.is_over() && watch.is_over() {
            return rollout.report(args.json);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };

    let title = published.title();
    let undone = roll_back(&publisher, &published, undo).await.map_err(|failure| {
        Failure::failed(format!("{alarm}\n{title} was not rolled back: {}", message(&failure)))
    })?;
    let unknown = |failure| Failure::failed(format!("{alarm}\n{}", message(&failure)));
    let followed = rollout::follow(&publisher, &undone).await.map_err(unknown)?;
    if args.json {
        let mut json = rollout.json();
        json["rolled_back"] = json!({ "reason": alarm, "by": followed.json() });
        print_json(&json);
    }
    followed.failures().map_err(unknown)?;
    Err(Failure::failed(format!("{alarm}\n{title} was rolled back by {}", undone.title())))
}

/// The action that brings back the state before this release.
fn undo_action(args: &DeployArgs, publisher: &Publisher, known: &Known) -> Result<Action, Failure> {
    match history::from_current(&known.module).first().filter(|current| current.sha256.is_some()) {
        Some(current) => restore(publisher, known, current, &args.signed_by, args.other_cluster),
        None if versions(&known.reports, &publisher.module).any(|(_, version)| version.release.is_some()) => {
            Err(Failure::failed(format!("{} has no record of the release that it replaces", publisher.label)))
        }
        None if versions(&known.reports, &publisher.module).any(|(_, version)| version.version.is_some()) => {
            Err(Failure::failed(
                "the version that it replaces was deployed node by node, and has no signed record",
            ))
        }
        None => Ok(Action::Removal),
    }
}

async fn roll_back(
    publisher: &Publisher,
    published: &Published,
    undo: Result<Action, Failure>,
) -> Result<Published, Failure> {
    let undo = undo?;
    let known = publisher.known().await?;
    if known.module.releases.first().is_none_or(|current| current.id != published.record.id().to_string()) {
        return Err(Failure::failed("another release has already replaced it"));
    }
    note("the new version fails under traffic; rolling back");
    publisher.publish(&known, undo, Attachments::default()).await
}

/// The content of a release, and its files by hash.
fn content(upload: Upload, variables: BTreeSet<String>) -> (Content, BTreeMap<Hash, Bytes>) {
    let mut files = BTreeMap::new();
    let mut add = |bytes: Bytes| {
        let hash = Hash::of(&bytes);
        files.insert(hash, bytes);
        hash
    };
    let content = Content {
        component: add(upload.component),
        policy: add(upload.policy),
        policy_signature: upload.signature.map(&mut add),
        files: upload.files.into_iter().map(|(path, bytes)| (path, add(bytes))).collect(),
        variables,
    };
    (content, files)
}

/// The version of a module on each node that reports one, with the node's id.
fn versions<'a>(
    cluster: &'a ClusterFacts,
    module: &'a str,
) -> impl Iterator<Item = (&'a str, &'a ModuleVersion)> {
    cluster
        .nodes
        .iter()
        .filter_map(move |node| Some((node.id.as_str(), node.versions.as_ref()?.get(module)?)))
}

fn message(failure: &Failure) -> String {
    failure.text(false).trim_start_matches("error: ").to_owned()
}
