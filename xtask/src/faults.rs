//! `cargo xtask faults`: runs `numax chaos` on small apps, and compares each verdict with the expected one.
//!
//! The apps with a planted bug show that the command finds it. The correct apps show that it reports nothing else.

use crate::jobs::{self, Finished, Job, Tally};
use crate::{setup, shell};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

/// What `numax chaos` must say about an app.
#[derive(Debug, Clone, Copy)]
enum Verdict {
    Passes,
    /// The check with this name fails.
    Breaks(&'static str),
    /// Some check fails in a copy of the app that does not call `turn.lock`.
    BreaksWithoutLocks,
}

/// Each folder has a project and its `load.js`, `load.mjs` or `load.py`. See [`SQL_TEMPLATE`] for the names that are not folders.
const APPS: &[(&str, Verdict)] = &[
    ("xtask/faults/check-then-write", Verdict::Breaks("oversold")),
    ("xtask/faults/lock-here", Verdict::Breaks("overdrawn")),
    ("xtask/faults/retried-increment", Verdict::Breaks("wrong_total")),
    ("xtask/faults/hand-kept-index", Verdict::Breaks("stale_index")),
    ("xtask/faults/claim-without-record", Verdict::Breaks("taken_by_nobody")),
    ("xtask/faults/correct", Verdict::Passes),
    ("xtask/faults/offline-sales", Verdict::Passes),
    ("examples/box_office", Verdict::Passes),
    ("examples/box_office", Verdict::BreaksWithoutLocks),
    ("examples/conduit", Verdict::Passes),
    ("examples/login", Verdict::Passes),
    (BOOKINGS, Verdict::Passes),
    (BOOKINGS, Verdict::BreaksWithoutLocks),
    ("templates/sql-ts", Verdict::Passes),
    ("templates/sql-python", Verdict::Passes),
];

/// With a language after it, this stands for a new project from the program's template `sql`.
const SQL_TEMPLATE: &str = "templates/sql-";

/// What examples/conduit needs to start.
const CONDUIT_SECRET: &str = "--env=JWT_SECRET=only-for-tests";

/// What examples/login needs to start.
const LOGIN_SECRET: &str = "--env=BETTER_AUTH_SECRET=only-for-tests-0123456789abcdefghijklmnop";

/// This app also needs its mock receiver.
const BOOKINGS: &str = "examples/bookings";

/// Options of `cargo xtask faults`.
#[derive(clap::Args)]
pub struct Options {
    /// Only the apps whose folder contains this text.
    #[arg(value_name = "NAME", default_value = "")]
    name: String,
    /// How many seeds to run for each app.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first of them.
    #[arg(long, value_name = "S", default_value_t = 1)]
    first_seed: u64,
    /// How long the faults of each run last.
    #[arg(long = "for", value_name = "TIME", default_value = "20s")]
    duration: String,
    /// Inject only these faults. An app with a planted bug may then pass, which counts as a failure.
    #[arg(long, value_name = "LIST")]
    faults: Option<String>,
    /// How many runs go on at a time.
    #[arg(long, value_name = "N", default_value_t = jobs::DEFAULT_WIDTH, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// The program to test, instead of building it.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// The checkout that has the apps, instead of the one that xtask was built in.
    #[arg(long, value_name = "PATH")]
    checkout: Option<PathBuf>,
}

/// Runs every selected app with every seed. The data of a run is kept only if its verdict is unexpected.
pub fn run(options: &Options) -> Result<()> {
    let apps = Vec::from_iter(APPS.iter().filter(|(folder, _)| folder.contains(&options.name)));
    let mut folders = Vec::from_iter(APPS.iter().map(|(folder, _)| *folder));
    folders.dedup();
    ensure!(!apps.is_empty(), "no app matches {:?}; the apps are:\n  {}", options.name, folders.join("\n  "));
    let given =
        |path: &PathBuf| path.canonicalize().with_context(|| format!("cannot open {}", path.display()));
    let numax = options.program.as_ref().map_or_else(|| shell::step("build numax", setup::numax), given)?;
    let root = options.checkout.as_ref().map_or_else(|| Ok(shell::root()), given)?;

    let mut jobs = Vec::new();
    let mut runs = Vec::new();
    let copies = tempfile::tempdir()?;
    let mut receivers = Vec::new();
    for (folder, verdict) in apps {
        let mut app = folder.rsplit('/').next().unwrap_or(folder).to_owned();
        let has_locks = !matches!(verdict, Verdict::BreaksWithoutLocks);
        if !has_locks {
            app += "-without-locks";
        }
        let mut project = root.join(folder);
        if let Some(language) = folder.strip_prefix(SQL_TEMPLATE) {
            project = copies.path().join(&app);
            let new = ["new", "--template", "sql", "--lang", language];
            shell::output(shell::program(&numax).args(new).arg(&project))?;
        } else if !has_locks || *folder == BOOKINGS {
            copy_project(&project, &copies.path().join(&app), has_locks)?;
            project = copies.path().join(&app);
        }
        let mut env = Vec::new();
        if *folder == BOOKINGS {
            let receiver = Receiver::start(&project)?;
            env = receiver.variables();
            receivers.push(receiver);
        }
        // Otherwise the first runs would wait for each other's builds.
        shell::output(shell::program(&numax).args(["build", "--quiet", "--precompile"]).arg(&project))?;
        for seed in (0..options.seeds).map(|offset| options.first_seed.wrapping_add(offset)) {
            let name = format!("{app} {seed}");
            let scratch = tempfile::Builder::new().prefix("numax-faults-").tempdir()?;
            jobs.push(job(&name, &numax, &project, seed, options, scratch.path(), &env));
            runs.push((name, *verdict, scratch));
        }
    }
    let mut tally = Tally::default();
    jobs::run_all(jobs, options.jobs, |job| {
        let Some((_, verdict, scratch)) = runs.iter_mut().find(|(name, ..)| *name == job.name) else {
            return;
        };
        let compared = compare(&job, *verdict);
        if let Err(error) = &compared {
            scratch.disable_cleanup(true);
            job.print_output();
            eprintln!("   {}: {error:#}", job.name);
        }
        tally.add(&job.name, job.time, compared.is_ok(), false);
    })?;
    tally.finish("faults")
}

/// Copies a project without its build output. Without `has_locks`, a call that does nothing replaces each `turn.lock`.
fn copy_project(project: &Path, copy: &Path, has_locks: bool) -> Result<()> {
    fs::create_dir_all(copy)?;
    for entry in fs::read_dir(project)? {
        let entry = entry?;
        let from = entry.path();
        let to = copy.join(entry.file_name());
        if from.ends_with("src") || from.ends_with("public") {
            copy_project(&from, &to, has_locks)?;
        } else if entry.file_type()?.is_file() {
            let (call, nothing) = match from.extension().and_then(|extension| extension.to_str()) {
                Some("js") if !has_locks => ("turn.lock(", "void ("),
                Some("py") if !has_locks => ("turn.lock(", "str("),
                // A check must find the bug, so the mock receiver may not report it first.
                Some("mjs") if !has_locks => ("duplicates.push(", "void ("),
                _ => {
                    fs::copy(from, to)?;
                    continue;
                }
            };
            fs::write(to, fs::read_to_string(from)?.replace(call, nothing))?;
        }
    }
    Ok(())
}

/// The mock mail service of the bookings app. It outlives the runs of the load, because jobs do.
struct Receiver {
    process: Child,
    origin: String,
}

impl Receiver {
    /// Starts it on a free port, and grants that port in the policy of `copy`.
    fn start(copy: &Path) -> Result<Self> {
        let mut node = shell::program("node");
        node.current_dir(copy).args(["receiver.mjs", "0"]).stdout(Stdio::piped());
        let process = node.spawn().context("cannot start node")?;
        let mut receiver = Self { process, origin: String::new() };
        let output = receiver.process.stdout.take().context("the receiver has no output")?;
        let mut lines = BufReader::new(output).lines();
        receiver.origin = lines.next().context("the receiver did not start")??;
        // It prints each message, and would stop at a full or closed pipe.
        std::thread::spawn(move || lines.map_while(Result::ok).for_each(drop));
        let policy = copy.join("policy.toml");
        fs::write(&policy, fs::read_to_string(&policy)?.replace("http://127.0.0.1:8099", &receiver.origin))?;
        Ok(receiver)
    }

    fn variables(&self) -> Vec<(&'static str, String)> {
        vec![
            ("ADMIN_TOKEN", "admin".into()),
            ("WEBHOOK_SECRET", "secret".into()),
            ("MAIL_URL", format!("{}/mail", self.origin)),
            ("REFUND_URL", format!("{}/refunds", self.origin)),
            ("HOLD_SECONDS", "1".into()),
        ]
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// One run of `numax chaos`, which keeps its data in `scratch`. The module and the load both get `env`.
fn job(
    name: &str,
    numax: &Path,
    project: &Path,
    seed: u64,
    options: &Options,
    scratch: &Path,
    env: &[(&str, String)],
) -> Job {
    let mut chaos = shell::program(numax);
    chaos.current_dir(project).env("TMPDIR", scratch);
    chaos.args(["chaos", "--json", &format!("--seed={seed}"), &format!("--for={}", options.duration)]);
    chaos.args(options.faults.iter().map(|faults| format!("--faults={faults}")));
    if project.ends_with("login") {
        chaos.arg(LOGIN_SECRET);
    }
    if project.ends_with("conduit") {
        chaos.arg(CONDUIT_SECRET);
    }
    for (variable, value) in env {
        chaos.env(variable, value).args(["--env", variable]);
    }
    let load = if project.join("load.py").exists() {
        ["python3", "load.py"]
    } else if project.join("load.mjs").exists() {
        ["node", "load.mjs"]
    } else {
        ["node", "load.js"]
    };
    chaos.arg("--").args(load);
    Job::new(name, chaos)
}

fn compare(job: &Finished, expected: Verdict) -> Result<()> {
    match expected {
        Verdict::Passes => ensure!(job.succeeded(), "the app is correct, but the run failed"),
        Verdict::Breaks(check) if job.succeeded() => bail!("the run passed, but `{check}` should fail"),
        Verdict::Breaks(check) => {
            let failure = report(job)?["failure"].take();
            let is_expected = failure["kind"] == "check" && failure["check"]["name"] == check;
            ensure!(is_expected, "`{check}` should fail, but the failure is {}", failure["message"]);
        }
        Verdict::BreaksWithoutLocks if job.succeeded() => bail!("the run passed, but a check should fail"),
        Verdict::BreaksWithoutLocks => {
            let failure = report(job)?["failure"].take();
            ensure!(
                failure["kind"] == "check",
                "a check should fail, but the failure is {}",
                failure["message"]
            );
        }
    }
    Ok(())
}

/// The JSON that follows the lines of progress.
fn report(job: &Finished) -> Result<Value> {
    let lines = job.lines.iter().map(|(_, line)| line.as_str()).skip_while(|line| *line != "{");
    serde_json::from_str(&String::from_iter(lines)).context("the run printed no report")
}
