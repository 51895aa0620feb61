//! `numax policy keygen`.

use std::path::PathBuf;

use clap::Args;
use numax_net::NodeKey;
use serde_json::json;

use crate::commands::{print, print_json};
use crate::exit::Failure;

#[derive(Debug, Args)]
pub(crate) struct KeygenArgs {
    /// File for the private key; an existing file is never replaced
    #[arg(value_name = "FILE", default_value = "release.key")]
    file: PathBuf,
    /// Print the id of the key that is in the file, and make no key
    #[arg(long)]
    show: bool,
    /// Print the file and the key's id as JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &KeygenArgs) -> Result<(), Failure> {
    let file = args.file.display();
    let key = match args.show {
        true => NodeKey::from_owner_only_file(&args.file),
        false if args.file.symlink_metadata().is_ok() => {
            return Err(Failure::failed(format!(
                "{file} exists; choose another file, or print its id with --show"
            )));
        }
        false => NodeKey::create_file(&args.file),
    };
    let id = key.map_err(Failure::failed)?.id().to_string();
    if !args.show {
        eprintln!(
            "wrote the private key to {file}; keep it off the nodes and out of version control\n\
             add this to numax.toml on every node:\n\n[policy]\ntrusted_keys = [\"{id}\"]\n"
        );
    }
    match args.json {
        true => print_json(&json!({ "file": file.to_string(), "id": id })),
        false => print(&id),
    }
    Ok(())
}
