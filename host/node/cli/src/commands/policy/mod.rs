//! `numax policy`.

mod checks;
mod keygen;
mod signing;

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use numax_policy::text::quote;
use numax_policy::{Diff, Policy, path_for};
use numax_runtime::Artifact;
use serde_json::json;

pub(crate) use self::checks::compile_checks;
use super::{print, print_json};
use crate::exit::{FAILED, Failure};

#[derive(Debug, Args)]
pub(crate) struct PolicyArgs {
    #[command(subcommand)]
    command: PolicyCommand,
}

#[derive(Debug, Subcommand)]
enum PolicyCommand {
    /// Generate a minimal policy from a component's imports
    #[command(after_help = "Example:\n  numax policy init app.wasm      writes app.policy.toml")]
    Init {
        /// Component file
        #[arg(value_name = "APP.wasm")]
        module: PathBuf,
        /// Grant everything that the component could ask for
        #[arg(long)]
        grant_all: bool,
        /// Overwrite an existing policy
        #[arg(long)]
        force: bool,
        /// Print the policy instead of writing a file
        #[arg(long)]
        stdout: bool,
    },
    /// Check policies, compile their [checks], and print what they grant
    #[command(after_help = "Example:\n  numax policy validate app.policy.toml")]
    Validate {
        /// Policy files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        /// Print the grants as JSON
        #[arg(long)]
        json: bool,
    },
    /// Compare two policies: added grants (+), removed grants (-) and changed quotas (~)
    #[command(after_help = "Example:\n  numax policy diff old.toml app.policy.toml")]
    Diff {
        /// Old policy file
        old: PathBuf,
        /// New policy file
        new: PathBuf,
        /// Print the differences as JSON
        #[arg(long)]
        json: bool,
    },
    /// Create a key that signs releases and policies, and print its id
    #[command(after_help = "Example:\n  numax policy keygen release.key")]
    Keygen(keygen::KeygenArgs),
    /// Sign a policy together with its component
    #[command(after_help = "Example:\n  numax policy sign app.wasm      writes app.policy.toml.sig")]
    Sign(signing::SignArgs),
    /// Check whether a node would accept a module's signature
    #[command(after_help = "Example:\n  numax policy verify app.wasm")]
    Verify(signing::SubjectArgs),
    /// Delete a module's signature, and let a node that has run it signed run it unsigned
    #[command(after_help = "Examples:\n  numax policy unsign app.wasm\n  \
        numax policy unsign shop --data ./data      a deployed module, by its name")]
    Unsign(signing::SubjectArgs),
    /// Print the JSON Schema of policy files, for editors
    #[command(after_help = "Example:\n  numax policy schema > policy.schema.json")]
    Schema,
}

pub(crate) fn run(args: &PolicyArgs) -> Result<(), Failure> {
    match &args.command {
        PolicyCommand::Init { module, grant_all, force, stdout } => init(module, *grant_all, *force, *stdout),
        PolicyCommand::Validate { files, json } => validate(files, *json),
        PolicyCommand::Diff { old, new, json } => diff(old, new, *json),
        PolicyCommand::Keygen(args) => keygen::run(args),
        PolicyCommand::Sign(args) => signing::sign(args),
        PolicyCommand::Verify(args) => signing::verify(args),
        PolicyCommand::Unsign(args) => signing::unsign(args),
        PolicyCommand::Schema => {
            print_json(&numax_policy::schema());
            Ok(())
        }
    }
}

fn diff(old: &Path, new: &Path, as_json: bool) -> Result<(), Failure> {
    let [old, new] = [old, new].map(|file| Policy::load(file).map_err(Failure::policy));
    let Diff { won, lost, changed } = Diff::between(&old?, &new?);
    if as_json {
        print_json(&json!({ "won": won, "lost": lost, "changed": changed }));
    } else {
        for (sign, lines) in [('+', won), ('-', lost), ('~', changed)] {
            lines.iter().for_each(|line| print(&format!("{sign} {line}")));
        }
    }
    Ok(())
}

fn init(module: &Path, grant_all: bool, force: bool, stdout: bool) -> Result<(), Failure> {
    if !module.exists() {
        return Err(super::run::modules::absent(module));
    }
    let artifact = Artifact::without_policy(module).map_err(Failure::failed)?.trapping_imports();
    if let Err(error) = artifact.check() {
        eprintln!("warning: {error}");
    }
    let trapped = Vec::from_iter(
        artifact.imports().iter().filter(|import| import.traps()).map(|import| import.name.clone()),
    );
    if let Some(first) = trapped.first() {
        eprintln!(
            "warning: numax does not support {} of its imports, such as {first}; a call of one traps, and `numax check` lists them",
            trapped.len()
        );
    }
    let text = artifact.least_policy(grant_all);
    if stdout {
        print(text.trim_end());
        return Ok(());
    }
    let path = path_for(module);
    if path.exists() && !force {
        return Err(Failure::failed(format!(
            "{} already exists; preview the new policy with --stdout, or replace the file with --force",
            path.display()
        )));
    }
    fs::write(&path, text)
        .map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))?;
    if grant_all {
        eprintln!(
            "warning: this policy grants everything that the module could request; restrict it before others run the module"
        );
    }
    print(&path.display().to_string());
    Ok(())
}

fn validate(files: &[PathBuf], as_json: bool) -> Result<(), Failure> {
    let mut wrong = false;
    let mut list = Vec::new();
    for file in files {
        match Policy::load(file).and_then(|policy| Ok((compile_checks(&policy, file)?, policy))) {
            Ok((check_warnings, policy)) => {
                let grants = policy.grants();
                for warning in policy.warnings().iter().chain(&check_warnings) {
                    eprintln!("warning: {}: {warning}", file.display());
                }
                let tables = Vec::from_iter(
                    policy.tables().iter().map(|table| format!("tables.{} = {table}", table.name)),
                );
                let checks = Vec::from_iter(
                    policy
                        .checks()
                        .iter()
                        .map(|check| format!("{} = {}", check.key(), quote(&check.statement))),
                );
                let queues = Vec::from_iter(
                    policy.queues().iter().map(|queue| format!("queues.{} = {queue}", queue.name)),
                );
                if !as_json {
                    eprintln!("{}: valid, {} grants", file.display(), grants.len());
                    grants.iter().chain(&tables).chain(&checks).chain(&queues).for_each(|line| print(line));
                }
                list.push(json!({ "file": file, "valid": true, "grants": grants, "tables": tables, "checks": checks, "queues": queues }));
            }
            Err(error) => {
                wrong = true;
                list.push(json!({ "file": file, "valid": false, "error": error.to_string() }));
                let _ = Failure::policy(error).report();
            }
        }
    }
    if as_json {
        print_json(&json!(list));
    }
    if wrong { Err(Failure::said(FAILED)) } else { Ok(()) }
}
