//! `numax repair`: a datastore whose files are damaged.

use clap::Args;
use numax_net::NodeKey;
use numax_rest::repair::repair;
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

pub(crate) fn run(args: &RepairArgs) -> Result<(), Failure> {
    let dir = &args.data.dir()?;
    let failed = |error: &dyn std::fmt::Display| Failure::failed(format!("{}: {error}", dir.display()));
    if !dir.join("meta.json").exists() && !dir.join("log").exists() {
        return Err(Failure::no_datastore(dir));
    }
    numax_replica::check_dir(dir).map_err(|error| failed(&error))?;
    let node = NodeKey::load_or_create(dir).map_err(|error| failed(&error))?.id();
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
        print("nothing had to be repaired");
    }
    report.done.iter().for_each(|line| print(line));
    if report.left_out > 0 {
        print(&format!("{} batches were left out, because others before them are lost", report.left_out));
    }
    Ok(())
}
