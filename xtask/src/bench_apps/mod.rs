//! `cargo xtask bench apps`: example apps on numax, beside the same apps on workerd, Node.js and Flask.

mod bookings;
mod conduit;
mod rounds;
mod server;
mod table;
mod visits;

use crate::setup::Language;
use crate::shell;
use anyhow::Result;
use std::path::PathBuf;

const CONDUIT: &str = "conduit";
const BOOKINGS: &str = "bookings";

/// Measures examples/visits-* beside workerd, examples/conduit beside Node.js, and examples/bookings beside Flask.
#[derive(clap::Parser)]
#[command(bin_name = "cargo xtask bench apps", no_binary_name = true)]
pub struct Options {
    /// The languages of the visits app, conduit or bookings; all when none is named.
    #[arg(value_parser = [&Language::ALL.map(Language::name)[..], &[CONDUIT, BOOKINGS]].concat())]
    apps: Vec<String>,
    /// Measure this program instead of building the release profile.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Measure only reused instances.
    #[arg(long)]
    reused: bool,
    #[command(flatten)]
    plan: rounds::Plan,
}

/// Prints a table for each app.
pub fn run(options: &Options) -> Result<()> {
    let numax = match &options.program {
        Some(program) => std::path::absolute(program)?,
        None => {
            shell::run(shell::cargo().args(["build", "--release", "--package=numax-cli", "--bin=numax"]))?;
            shell::target_dir().join("release/numax")
        }
    };
    let is_selected = |name: &str| options.apps.is_empty() || options.apps.iter().any(|app| app == name);
    let mut languages = Language::available();
    languages.retain(|language| is_selected(language.name()));
    if !languages.is_empty() {
        visits::run(&numax, &languages, options.reused, &options.plan)?;
    }
    if is_selected(CONDUIT) {
        conduit::run(&numax, &options.plan)?;
    }
    if is_selected(BOOKINGS) {
        bookings::run(&numax, &options.plan)?;
    }
    Ok(())
}
