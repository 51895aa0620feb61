//! `numax releases`, and what the commands that publish a release share.

pub(crate) mod history;
mod node_progress;
pub(crate) mod publisher;
pub(crate) mod rollback;
pub(crate) mod rollout;
mod transfer;
pub(crate) mod undeploy;

use clap::Args;
use numax_api_types::format::{ago, printable};
use numax_api_types::text::{short_hash, table};
use numax_api_types::{ModuleReleases, ReleaseFacts};
use serde_json::json;

use super::{print, print_json};
use crate::exit::Failure;
use crate::target::{TargetArgs, failure};

#[derive(Debug, Args)]
pub(crate) struct ReleasesArgs {
    /// List only the releases of this module
    #[arg(value_name = "MODULE")]
    module: Option<String>,
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON, with the signed records
    #[arg(long)]
    json: bool,
}

pub(crate) fn list(args: &ReleasesArgs) -> Result<(), Failure> {
    let list = args.target.connect()?.block_on(async |node| node.releases(args.module.as_deref()).await);
    let list = list.map_err(failure)?;
    if args.json {
        print_json(&json!(list));
        return Ok(());
    }
    for reason in &list.ignored {
        eprintln!("warning: {}", printable(reason));
    }
    if list.modules.is_empty() {
        let of = args.module.as_ref().map(|module| format!(" of {module}")).unwrap_or_default();
        eprintln!("the node knows no release{of}; publish one with `numax deploy --cluster`");
        return Ok(());
    }
    let rows = list
        .modules
        .iter()
        .flat_map(|module| history::all(module).into_iter().map(move |it| row(module, it)));
    let head = ["MODULE", "RELEASE", "ID", "CONTENT", "AGE", "KEY", "STATE"];
    print(table(head, rows.collect()).trim_end());
    for module in &list.modules {
        if let Some(failure) = module.progress.as_ref().and_then(|progress| progress.failure.as_ref()) {
            eprintln!(
                "warning: this node cannot run {}",
                printable(&format!("{}: {failure}", module.module))
            );
        }
    }
    Ok(())
}

fn row(module: &ModuleReleases, release: &ReleaseFacts) -> [String; 7] {
    let content = match (release.sha256.as_deref().map(short_hash), release.restores) {
        (None, _) => "removal".to_owned(),
        (Some(hash), Some(restored)) => format!("{hash} (rollback to {restored})"),
        (Some(hash), None) => hash.to_owned(),
    };
    let is_current = module.releases.first().is_some_and(|current| current.id == release.id);
    let is_active = history::is_active(module, release);
    let is_ignored = history::is_ignored(module, release);
    let is_lost = release.lost && !is_ignored;
    let states =
        [(is_current, "current"), (is_ignored, "ignored"), (is_active, "active here"), (is_lost, "lost")];
    [
        module.module.clone(),
        release.number.to_string(),
        format!("{:.8}", release.id),
        content,
        ago(release.created_ms),
        format!("{:.8}", release.signer),
        Vec::from_iter(states.into_iter().filter_map(|(is, state)| is.then_some(state))).join(", "),
    ]
    .map(|cell| printable(&cell))
}
