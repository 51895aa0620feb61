//! `numax deploy`: stages a module on all nodes, switches them one at a time, and rolls back if one fails.

use std::path::PathBuf;

use clap::Args;
use futures_util::FutureExt;
use futures_util::future::join_all;
use numax_admin::{Client, ClientError};
use numax_introspect::text::short_hash;
use numax_introspect::{Activation, Upload, UploadMode, Uploaded};
use numax_node::config::{LogFormat, ModuleConfig};
use serde_json::{Value, json};

use super::run::modules::{absent, variables};
use super::run::signals::Signals;
use super::{print, print_json};
use crate::exit::Failure;
use crate::progress::{note, with_ticks};
use crate::target::{TargetsArgs, exit_code, reason, runtime};

/// Each upload in progress holds a copy of the module in memory.
const PARALLEL_UPLOADS: usize = 8;

#[derive(Debug, Args)]
pub(crate) struct DeployArgs {
    /// Component to deploy; the policy, signature and static files next to it are uploaded too
    #[arg(value_name = "APP.wasm")]
    module: PathBuf,
    /// Module name [default: the file name without .wasm]
    #[arg(long)]
    name: Option<String>,
    /// Policy file [default: the file next to the component]
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Set an environment variable; those of the old version are not kept (repeatable)
    #[arg(long, value_name = "NAME=VALUE")]
    env: Vec<String>,
    /// Check and compile on every node and show what would change, but switch nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    targets: TargetsArgs,
    /// Print the result for each node as JSON
    #[arg(long)]
    json: bool,
}

/// A node that has compiled the new version.
struct Staged {
    label: String,
    client: Client,
    upload: Uploaded,
}

pub(crate) fn run(args: &DeployArgs) -> Result<(), Failure> {
    if !args.module.exists() {
        return Err(absent(&args.module));
    }
    let (name, policy, env) = (args.name.clone(), args.policy.clone(), variables(&args.env)?);
    let module = ModuleConfig { name, policy, env, ..ModuleConfig::file(&args.module) };
    let upload = crate::upload::read(&module)?;
    let runtime = runtime()?;
    let nodes = runtime.block_on(stage_all(args, &module.name(), &upload))?;
    if !args.dry_run {
        runtime.block_on(switch_all(&nodes))?;
    }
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
            client.get("node", true).await?;
            client.upload(name, upload, mode).await
        };
        let upload =
            with_ticks(&format!("{label}: uploading and compiling"), staging).await.map_err(|error| {
                Failure::new(exit_code(&error), format!("{label}: {}\nno node was switched", reason(&error)))
            })?;
        note(&format!("{label}: compiled"));
        for (sign, lines) in [('+', &upload.gained), ('-', &upload.lost), ('~', &upload.changed)] {
            lines.iter().for_each(|line| note(&format!("  {sign} {line}")));
        }
        Ok::<_, Failure>(Staged { label, client, upload })
    };
    let mut staged = Vec::new();
    for group in clients.chunks(PARALLEL_UPLOADS) {
        for result in join_all(group.iter().cloned().map(&stage)).await {
            staged.push(result?);
        }
    }
    Ok(staged)
}

async fn switch_all(nodes: &[Staged]) -> Result<(), Failure> {
    let signals = Signals::take(LogFormat::Text)?;
    let mut touched = Vec::new();
    for (number, node) in (1..).zip(nodes) {
        let label = &node.label;
        let switched = with_ticks(&format!("{label}: switching"), node.activate_new(true)).await;
        // After any other error the node may have switched all the same.
        if !matches!(switched, Err(ClientError::Connect(_))) {
            touched.push(node);
        }
        let status = match switched {
            Ok(status) => status,
            Err(error) => return Err(roll_back(&touched, format!("{label}: {}", reason(&error))).await),
        };
        let remark =
            if status["state"] == "stopped" { "; the module stays stopped until `numax start`" } else { "" };
        note(&format!("{label}: switched ({number}/{}){remark}", nodes.len()));
        if signals.stopped().now_or_never().is_some() {
            return Err(roll_back(&touched, "the deployment was interrupted".to_owned()).await);
        }
    }
    // Only now may the nodes refuse the old version's signature.
    for node in nodes {
        if let Err(error) = node.activate_new(false).await {
            note(&format!("warning: {} switched, but did not confirm the version: {error}", node.label));
        }
    }
    Ok(())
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
    async fn activate_new(&self, provisional: bool) -> Result<Value, ClientError> {
        let version = self.upload.version.clone().unwrap_or_default();
        self.client.activate(&self.upload.name, &Activation { version, provisional }).await
    }

    /// Does nothing on a node that has not switched.
    async fn restore(&self) -> Result<(), ClientError> {
        let name = &self.upload.name;
        match self.upload.previous.clone() {
            Some(version) => {
                self.client.activate(name, &Activation { version, provisional: true }).await.map(drop)
            }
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
