//! `numax new`.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use numax_builder::new::{KINDS, LANGS, Made, new};
use numax_builder::{BuildError, tools};

use super::print;
use crate::exit::Failure;

#[derive(Debug, Args)]
pub(crate) struct NewArgs {
    /// Project directory, also used as the module name; existing files are kept
    #[arg(value_name = "NAME")]
    dir: PathBuf,
    /// Programming language; detected if the directory already contains a project
    #[arg(long, value_parser = LANGS)]
    lang: Option<String>,
    /// Kind of module: one that serves HTTP, handles timers and changes, runs once, has a login, or uses SQL
    #[arg(long, value_parser = KINDS, default_value = KINDS[0])]
    template: String,
    /// Start the first build, which downloads tools, in the background [default: true on a terminal]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    prepare: Option<bool>,
}

pub(crate) fn run(args: &NewArgs) -> Result<(), Failure> {
    let fresh = !args.dir.exists();
    let made = new(&args.dir, args.lang.as_deref(), &args.template).map_err(|error| match error {
        BuildError::Name { .. }
        | BuildError::NoLanguage { .. }
        | BuildError::OtherLanguage { .. }
        | BuildError::TemplateLanguage { .. } => Failure::usage(error),
        other => Failure::failed(other),
    })?;
    let Made { project, written, kept, warnings } = made;
    warnings.iter().for_each(|warning| eprintln!("{warning}"));
    match written.is_empty() {
        true => print("nothing was missing"),
        false => print(&format!("written: {}", written.join(" "))),
    }
    if !kept.is_empty() {
        print(&format!("kept:    {}", kept.join(" ")));
    }
    let missing: Vec<_> = tools::of(project.language).iter().filter_map(|tool| tool.ready().err()).collect();
    missing.iter().for_each(|error| eprintln!("warning: {error}"));
    // A script expects no process to outlive the command, and nobody has asked to run code that was in the folder before.
    let wanted = args.prepare.unwrap_or_else(|| io::stdout().is_terminal() && fresh);
    if wanted && missing.is_empty() && prepare(&project.dir).is_ok() {
        print("Its first build has started in the background.");
    }
    let here = std::env::current_dir().is_ok_and(|here| here == project.dir);
    let go = if here { String::new() } else { format!("cd {} && ", args.dir.display()) };
    if args.template == "login" {
        print("\nNow:  export BETTER_AUTH_SECRET=$(openssl rand -base64 32)");
        print(&format!("      {go}numax dev --env BETTER_AUTH_SECRET"));
    } else {
        print(&format!("\nNow:  {go}numax dev"));
    }
    Ok(())
}

/// Starts a build and leaves it alone. The next build waits for it; if it fails, that one fails alike and says why.
fn prepare(dir: &Path) -> io::Result<()> {
    let mut build = Command::new(std::env::current_exe()?);
    build.args(["build", "--precompile"]).arg(dir);
    build.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(drop)
}
