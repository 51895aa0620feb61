//! `numax chaos`: builds the project, and hands it to `numax-chaos`.

mod args;
pub(crate) mod node;
mod status;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{Write, stderr};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::time::Duration;

use numax_builder::Project;
use numax_chaos::cluster::NodeProgram;
use numax_chaos::{FailureKind, Options, Outcome, Report};
use numax_os::children::Group;
use numax_os::signals::{Listener, Signal};
use numax_policy::Policy;
use numax_runtime::{SqlLayout, sql_dry_run};
use serde_json::json;
use tokio::net::TcpListener;

use super::policy::compile_checks;
use super::run::modules::variables;
use super::{local, print_checked};
use crate::exit::{FAILED, Failure, USAGE};
pub(crate) use args::{AFTER_HELP, ChaosArgs};
use status::StatusLine;

/// The least default for `--timeout`. A short test must still let an ordinary test suite finish.
const MIN_COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// Random seeds are below this, so that they are easy to type.
const SEEDS: u64 = 1_000_000;

pub(crate) fn run(args: &ChaosArgs) -> Result<(), Failure> {
    let signal_status = Cell::new(USAGE);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().map_err(Failure::usage)?;
    let report = match runtime.block_on(test(args, &signal_status)) {
        Ok(report) => report,
        Err(failure) if args.json => {
            let text = failure.text(false);
            numax_chaos::Failure::new(FailureKind::Setup, text.trim_start_matches("error: ")).into()
        }
        // Exit code 1 is only for an app that has failed the test.
        Err(failure) => return Err(failure.with_code(USAGE)),
    };
    let text = if args.json { format!("{:#}\n", json!(report)) } else { report.text(super::sql::width()) };
    print_checked(&text).map_err(|failure| failure.with_code(USAGE))?;
    match report.outcome {
        Outcome::Passed => Ok(()),
        Outcome::Failed => Err(Failure::said(FAILED)),
        Outcome::NotTested => Err(Failure::said(USAGE)),
        Outcome::Interrupted => Err(Failure::said(signal_status.get())),
    }
}

async fn test(args: &ChaosArgs, signal_status: &Cell<u8>) -> Result<Report, Failure> {
    let hangup = (!Signal::HANGUP.is_ignored()).then_some(Signal::HANGUP);
    let signals = Vec::from_iter([Signal::INTERRUPT, Signal::TERMINATE].into_iter().chain(hangup));
    let mut signals = Listener::new(&signals).map_err(Failure::failed)?;
    let mut interrupt = pin!(async {
        signal_status.set(u8::try_from(signals.recv().await.exit_status()).unwrap_or(USAGE));
    });
    numax_os::process::raise_open_files();

    // Mistakes that are quick to find come before the build.
    let project = Project::open(&args.dir).map_err(Failure::usage)?;
    let env = variables(&args.env)?;
    let (_, config) = local::project_settings(&project, BTreeMap::new())?;
    args.command.first().map_or(Ok(()), |program| find_program(program))?;
    let address = args.http.unwrap_or(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    let listener = TcpListener::bind(address).await.map_err(|error| {
        Failure::failed(format!("cannot listen on {address}: {error}; choose another address with --http"))
    })?;
    let numax =
        numax_os::process::own_program().ok_or_else(|| Failure::failed("cannot find the numax program"))?;
    tokio::select! {
        biased;
        () = &mut interrupt => return Ok(Report::interrupted()),
        built = build(&numax, &project.dir) => built?,
    }

    let module = local::module(&config.modules, &project.default_out(), &env);
    let policy = module.read_policy().map_err(Failure::policy)?;
    // An error must name the file that the user edits, and not the build's copy of it.
    let own = numax_builder::policy::own(&project, &module.path).filter(|_| module.policy.is_none());
    let source = own.unwrap_or_else(|| module.policy_path());
    let warnings = Policy::load(&source).and_then(|policy| compile_checks(&policy, &source));
    for warning in warnings.map_err(Failure::policy)? {
        say(&format!("warning: {warning}"));
    }
    let copies = policy.copies().unwrap_or(config.copies.value).enough();
    let faults = args::faults(args, copies).map_err(Failure::usage)?;
    let mut arguments = vec![
        OsString::from("chaos-node"),
        std::path::absolute(&project.dir).map_err(Failure::failed)?.into(),
    ];
    arguments.extend(args.env.iter().map(|variable| format!("--env={variable}").into()));
    let seed = args.seed.unwrap_or_else(|| rand::random_range(0..SEEDS));
    let options = Options {
        program: NodeProgram { path: numax, arguments },
        module: module.name(),
        check_tables: check_tables(&policy),
        files: policy.files(&module.path),
        policy,
        nodes: args.nodes.into(),
        duration: args.duration,
        seed,
        faults,
        command: args.command.clone(),
        command_timeout: args.timeout.unwrap_or(args.duration.max(MIN_COMMAND_TIMEOUT)),
        repeat: args::repeat(args, seed),
    };
    let address = listener.local_addr().map_err(Failure::failed)?;
    say(&format!(
        "testing {} on {} nodes at http://{address} with seed {seed}",
        options.module, options.nodes
    ));
    let mut status = StatusLine::new();
    Ok(numax_chaos::run(&options, listener, interrupt, |progress| status.show(progress)).await)
}

/// The tables that each check reads. The checks have been compiled before.
fn check_tables(policy: &Policy) -> BTreeMap<String, Vec<String>> {
    let Ok(layout) = SqlLayout::of(policy) else { return BTreeMap::new() };
    BTreeMap::from_iter(policy.checks().iter().map(|check| {
        let read = sql_dry_run(&layout, &check.statement).unwrap_or_default().tables;
        let names = read.into_iter().map(|table| layout.tables()[table].name.clone());
        (check.name.clone(), names.collect())
    }))
}

/// Runs `numax build` in a process group, so that no compiler outlives this process.
async fn build(numax: &Path, project: &Path) -> Result<(), Failure> {
    let mut command = Command::new(numax);
    command.args(["build", "--precompile", "--"]).arg(project).stdin(Stdio::null()).stdout(Stdio::null());
    let cannot = |error| Failure::failed(format!("cannot run `numax build`: {error}"));
    let mut group = Group::spawn(&mut command).map_err(cannot)?;
    loop {
        match group.try_wait().map_err(cannot)? {
            Some(status) if status.success() => return Ok(()),
            Some(_) => return Err(Failure::failed("the app does not build, so nothing was tested")),
            None => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}

fn find_program(program: &OsStr) -> Result<(), Failure> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let has_folder = Path::new(program).components().count() > 1;
    let exists = match has_folder {
        true => Path::new(program).is_file(),
        false => std::env::split_paths(&path).any(|folder| folder.join(program).is_file()),
    };
    let hint = match program.to_string_lossy().contains(' ') {
        true => "write its arguments as separate words, or use: sh -c '…'",
        false if has_folder => "a relative path starts in the working directory",
        false => "install it, or write its path, such as ./load.sh",
    };
    match exists {
        true => Ok(()),
        false => Err(Failure::usage(format!("the command `{}` does not exist; {hint}", program.display()))),
    }
}

/// Unlike `eprintln!`, this does not panic if the terminal has closed.
fn say(line: &str) {
    let _ = writeln!(stderr(), "{line}");
}
