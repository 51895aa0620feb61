//! Deploys node by node: stages a module on all nodes, switches them one at a time, and rolls back if one fails.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use futures_util::future::join_all;
use numax_admin::{Client, ClientError};
use numax_api_types::format::printable;
use numax_api_types::text::short_hash;
use numax_api_types::views::ClusterFacts;
use numax_api_types::{Activation, Check, Traffic, Upload, UploadMode, Uploaded};
use numax_node::config::LogFormat;
use serde_json::{Value, json};

use super::args::DeployArgs;
use super::watch::Watch;
use crate::commands::jobs::note_dropped;
use crate::commands::releases::rollout::{POLL_INTERVAL, list_names};
use crate::commands::run::signals::Signals;
use crate::commands::{print, print_json};
use crate::exit::Failure;
use crate::progress::{note, with_ticks};
use crate::target::{exit_code, reason};

/// Each upload in progress holds a copy of the module in memory.
const PARALLEL_UPLOADS: usize = 8;

const INTERRUPTED: &str = "the deployment was interrupted";

/// A node that has compiled the new version.
struct Staged {
    label: String,
    id: Value,
    client: Client,
    upload: Uploaded,
}

pub(super) async fn deploy(args: &DeployArgs, name: &str, upload: &Upload) -> Result<(), Failure> {
    let nodes = stage_all(args, name, upload).await?;
    note_dropped(&Vec::from_iter(nodes.iter().map(|node| &node.client)), name, upload).await;
    if !args.dry_run {
        switch_all(args, &nodes).await?;
    }
    warn_of_other_members(name, &nodes).await;
    if args.json {
        print_json(&nodes.iter().map(Staged::json).collect());
    } else if let Some(Staged { upload, .. }) = nodes.first() {
        let state = if args.dry_run { "can be deployed" } else { "is deployed" };
        let plural = if nodes.len() == 1 { "" } else { "s" };
        print(&format!(
            "{} {} {state} on {} node{plural}",
            upload.name,
            short_hash(&upload.sha256),
            nodes.len()
        ));
    }
    Ok(())
}

/// Nodes may have different roles, so a member that was left out is no failure.
async fn warn_of_other_members(name: &str, nodes: &[Staged]) {
    let lists = join_all(nodes.iter().map(|node| node.client.releases(Some(name)))).await;
    let mut members = Vec::from_iter(lists.into_iter().flatten().flat_map(|list| list.members));
    // A revocation that any node knows of comes last, and so replaces the other entries.
    members.sort_by_key(|member| member.revoked);
    let mut others = BTreeMap::from_iter(members.iter().map(|member| (&member.id, member)));
    others.retain(|id, member| !member.revoked && nodes.iter().all(|node| node.id != **id));
    if !others.is_empty() {
        let names = printable(&list_names(others.values().map(|member| member.name.as_str()).collect()));
        note(&format!("warning: these members do not get this version: {names}"));
        note("to include them, name each with --node, or deploy with --cluster");
    }
}

async fn stage_all(args: &DeployArgs, name: &str, upload: &Upload) -> Result<Vec<Staged>, Failure> {
    let mut clients: Vec<(String, Client)> = Vec::new();
    for node in args.targets.nodes()? {
        let label = node.display().to_string();
        if clients.iter().any(|(other, _)| *other == label) {
            return Err(Failure::usage(format!("--node {label} is given twice; name each node once")));
        }
        clients.push((label, args.targets.auth.client(&node).await?));
    }
    let mode = if args.dry_run { UploadMode::DryRun } else { UploadMode::Stage };
    let stage = async |(label, client): (String, Client)| {
        let staging = async {
            // Compiling has no timeout, so a quick request first finds a node that hangs or a wrong token.
            let node: Value = client.fetch(&["node"], ()).await?;
            Ok::<_, ClientError>((node["id"].clone(), client.upload(name, upload, mode).await?))
        };
        let (id, upload) = with_ticks(&format!("{label}: uploading and compiling"), staging)
            .await
            .map_err(|error| (exit_code(&error), format!("{label}: {}", reason(&error))))?;
        note(&format!("{label}: compiled"));
        for (sign, lines) in [('+', &upload.gained), ('-', &upload.lost), ('~', &upload.changed)] {
            lines.iter().for_each(|line| note(&format!("  {sign} {line}")));
        }
        Ok(Staged { label, id, client, upload })
    };
    let mut staged = Vec::new();
    let mut failures = Vec::new();
    for group in clients.chunks(PARALLEL_UPLOADS) {
        for result in join_all(group.iter().cloned().map(&stage)).await {
            match result {
                Ok(node) => staged.push(node),
                Err(failure) => failures.push(failure),
            }
        }
    }
    let Some(&(code, _)) = failures.first() else { return Ok(staged) };
    let causes = String::from_iter(failures.iter().map(|(_, cause)| format!("{cause}\n")));
    Err(Failure::new(code, format!("{causes}no node was switched")))
}

async fn switch_all(args: &DeployArgs, nodes: &[Staged]) -> Result<(), Failure> {
    // A plain deployment must not roll back a stricter policy, which scripts use to revoke a grant.
    let seconds = args.watch.or(args.check.is_empty().then_some(0));
    let mut watch =
        Watch::new(seconds, join_all(nodes.iter().map(Staged::traffic)).await.into_iter().flatten());
    let signals = Signals::take(LogFormat::Text)?;
    let mut touched = Vec::new();
    for (number, node) in (1..).zip(nodes) {
        let label = &node.label;
        let switched = with_ticks(&format!("{label}: switching"), node.activate_new(true, &args.check)).await;
        // After any other error the node may have switched all the same.
        if !matches!(switched, Err(ClientError::Connect(_))) {
            touched.push(node);
        }
        let status = match switched {
            Ok(status) => status,
            Err(error) => return Err(roll_back(&touched, format!("{label}: {}", reason(&error))).await),
        };
        args.check.iter().for_each(|check| note(&format!("{label}: passed the check {check}")));
        let remark =
            if status["state"] == "stopped" { "; the module stays stopped until `numax start`" } else { "" };
        note(&format!("{label}: switched ({number}/{}){remark}", nodes.len()));
        if signals.stopped().now_or_never().is_some() {
            return Err(roll_back(&touched, INTERRUPTED.to_owned()).await);
        }
    }
    if let Err(cause) = watch_all(nodes, &mut watch, &signals).await {
        return Err(roll_back(&touched, cause).await);
    }
    // Only now may the nodes refuse the old version's signature.
    for node in nodes {
        if let Err(error) = node.activate_new(false, &[]).await {
            note(&format!("warning: {} switched, but did not confirm the version: {error}", node.label));
        }
    }
    Ok(())
}

/// The error is the reason for a rollback.
async fn watch_all(nodes: &[Staged], watch: &mut Watch, signals: &Signals) -> Result<(), String> {
    loop {
        for (node, traffic) in nodes.iter().zip(join_all(nodes.iter().map(Staged::traffic)).await) {
            traffic.into_iter().for_each(|traffic| watch.record(&node.label, traffic));
        }
        watch.alarm().map_or(Ok(()), Err)?;
        if signals.stopped().now_or_never().is_some() {
            return Err(INTERRUPTED.to_owned());
        }
        if watch.is_over() {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn roll_back(nodes: &[&Staged], cause: String) -> Failure {
    let mut uncertain = Vec::new();
    for node in nodes.iter().rev() {
        let label = node.label.as_str();
        match with_ticks(&format!("{label}: rolling back"), node.restore()).await {
            Ok(()) => note(&format!("{label}: rolled back")),
            Err(error) => {
                note(&format!("{label}: cannot roll back: {}", reason(&error)));
                uncertain.push(label);
            }
        }
    }
    Failure::failed(match uncertain.is_empty() {
        true => format!("{cause}\nevery node is back on the version that it had before"),
        false => format!(
            "{cause}\nthe new version may be active on {}; check with `numax modules`, then deploy again",
            uncertain.join(", ")
        ),
    })
}

impl Staged {
    /// The traffic of the active version. `None` if the node is unreachable, or does not have the module.
    async fn traffic(&self) -> Option<Traffic> {
        let cluster: ClusterFacts = self.client.fetch(&["cluster"], ()).await.ok()?;
        let own = cluster.nodes.into_iter().find(|node| node.is_self)?;
        Some(own.versions?.get(&self.upload.name)?.traffic)
    }

    async fn activate_new(&self, provisional: bool, checks: &[Check]) -> Result<Value, ClientError> {
        let version = self.upload.version.clone().unwrap_or_default();
        self.client
            .activate(
                &self.upload.name,
                &Activation { version, provisional, checks: checks.iter().map(Check::text).collect() },
            )
            .await
    }

    /// Does nothing on a node that has not switched.
    async fn restore(&self) -> Result<(), ClientError> {
        let name = &self.upload.name;
        match self.upload.previous.clone() {
            Some(version) => self
                .client
                .activate(name, &Activation { version, provisional: true, checks: Vec::new() })
                .await
                .map(drop),
            None => self.client.remove_module(name).await,
        }
    }

    fn json(&self) -> Value {
        let Uploaded { name, sha256, version, previous, gained, lost, changed, .. } = &self.upload;
        json!({
            "node": self.label, "name": name, "sha256": sha256, "version": version, "previous": previous,
            "gained": gained, "lost": lost, "changed": changed,
        })
    }
}
