//! `numax replay`: a datastore from a log.

use std::fs;
use std::path::Path;

use numax_net::NodeKey;
use numax_store_tools::replay::replay;
use serde_json::json;

use super::args::ReplayArgs;
use super::failure;
use crate::commands::{chosen_engine, print, print_json};
use crate::exit::Failure;
use crate::progress::Steps;

pub(crate) fn run(args: &ReplayArgs) -> Result<(), Failure> {
    let new = &args.new;
    let engine = chosen_engine("--storage", &args.storage)?;
    if !args.log.exists() {
        return Err(Failure::failed(format!("{} does not exist", args.log.display())));
    }
    if !is_free(new) {
        let text = format!("{} already exists; name a new or empty folder", new.display());
        return Err(Failure::failed(text));
    }
    let existed = new.exists();
    let mut steps = Steps::new();
    steps.begin("applying the log");
    let made = NodeKey::load_or_create(new)
        .map_err(Failure::failed)
        .and_then(|key| Ok((key.id(), replay(&args.log, new, key.id(), engine).map_err(failure)?)));
    let (node, built) = made.inspect_err(|_| discard(new, existed))?;
    steps.done();
    let state = built.state_hash.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    if args.json {
        print_json(&json!({
            "node": node.to_string(),
            "engine": engine.name(),
            "batches": built.batches,
            "duplicates": built.duplicates,
            "state": state,
        }));
        return Ok(());
    }
    print(&format!("{} batches applied; state {state}", built.batches));
    eprintln!("next:  numax diff {} DATASTORE", new.display());
    Ok(())
}

/// Removes a half-built datastore from a folder that was empty. The folder stays if the user created it.
fn discard(dir: &Path, keep_folder: bool) {
    for name in ["identity", "log", "rows", "meta.json", "lock"] {
        let _ = fs::remove_file(dir.join(name)).or_else(|_| fs::remove_dir_all(dir.join(name)));
    }
    if !keep_folder {
        let _ = fs::remove_dir(dir);
    }
}

fn is_free(dir: &Path) -> bool {
    match fs::read_dir(dir) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}
