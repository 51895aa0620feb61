//! `numax repair`: a datastore whose files are damaged.

use std::path::Path;

use clap::Args;
use numax_crdt::NodeId;
use numax_net::NodeKey;
use numax_net::identity::{FOLDER, KEY_FILE};
use numax_replica::Meta;
use numax_store::FsDisk;
use numax_store_tools::repair::repair;
use serde_json::json;

use super::{print, print_json};
use crate::exit::Failure;
use crate::progress::Steps;
use crate::settings::DataArgs;

#[derive(Debug, Args)]
pub(crate) struct RepairArgs {
    /// Discard unreadable data, even though no peer may have a copy
    #[arg(long)]
    pub accept_loss: bool,
    #[command(flatten)]
    pub data: DataArgs,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

/// The owner of a datastore that has no key, such as the files that a restore has kept. A new key would be another node's.
fn owner_without_key(dir: &Path) -> Option<NodeId> {
    if dir.join(FOLDER).join(KEY_FILE).exists() {
        return None;
    }
    let disk = FsDisk::open(dir).ok()?;
    Meta::load(&disk).ok()??.owner().ok()
}

pub(crate) fn run(args: &RepairArgs) -> Result<(), Failure> {
    let dir = &args.data.dir()?;
    let failed = |error: &dyn std::fmt::Display| Failure::failed(format!("{}: {error}", dir.display()));
    if !dir.join("meta.json").exists() && !dir.join("log").exists() {
        return Err(Failure::no_datastore(dir));
    }
    numax_replica::check_dir(dir).map_err(|error| failed(&error))?;
    let node = match owner_without_key(dir) {
        Some(owner) => owner,
        None => NodeKey::load_or_create(dir).map_err(|error| failed(&error))?.id(),
    };
    let mut steps = Steps::new();
    let report =
        repair(dir, node, args.accept_loss, |step| steps.begin(step)).map_err(|error| failed(&error))?;
    steps.done();
    if args.json {
        print_json(&json!({ "found": report.found, "done": report.done, "left_out": report.left_out }));
        return Ok(());
    }
    report.found.iter().for_each(|line| print(line));
    if report.done.is_empty() {
        print("nothing needed repair");
    }
    report.done.iter().for_each(|line| print(line));
    if report.left_out > 0 {
        print(&format!(
            "{} batches were skipped, because batches that they depend on are lost",
            report.left_out
        ));
    }
    Ok(())
}
