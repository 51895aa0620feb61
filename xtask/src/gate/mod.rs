//! `cargo xtask gate`: fails if the program executes more instructions, is slower or uses more memory than a base program.
//!
//! Figures from another machine or another day cannot show 5 %. The gate therefore measures both programs, and uses
//! only the ratio within each pair of samples.

mod base;
mod callgrind;
mod comparison;
mod instructions;

use crate::workload::{GUEST, Workload};
use crate::{dist, setup, shell, skips};
use anyhow::{Context, Result, bail, ensure};
use comparison::{Comparison, Kind, Metric, Verdict};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs};

/// The error of a gate that could neither pass nor fail the change, with the reason.
#[derive(Debug)]
pub struct Inconclusive(String);

impl Inconclusive {
    /// A regression and any other error exit with 1, and wrong arguments with 2.
    pub const EXIT_STATUS: u8 = 3;
}

impl fmt::Display for Inconclusive {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the gate is inconclusive: {}", self.0)
    }
}

impl std::error::Error for Inconclusive {}

/// In the order in which [`measure`] returns them.
const METRICS: [Metric; 3] = [
    Metric { name: "sync p99", unit: "ms", higher_is_better: false, kind: Kind::Latency },
    Metric { name: "throughput", unit: "op/s", higher_is_better: true, kind: Kind::Throughput },
    Metric { name: "RSS", unit: "MiB", higher_is_better: false, kind: Kind::Memory },
];

/// The gate adds no more runs after this many pairs. They halve the interval of 20 pairs, which is often too wide for sync p99.
const ENOUGH_PAIRS: u32 = 80;

/// Options of `cargo xtask gate`.
#[derive(clap::Args)]
#[command(after_help = "Exit status: 0 passed, 1 regressed or failed to run, 3 inconclusive.")]
pub struct Options {
    /// The revision to build and compare against [default: the commit in bench/baselines/gate.json]
    #[arg(long, value_name = "REVISION")]
    base: Option<String>,
    /// Compare against this program instead of building a revision.
    #[arg(long, value_name = "FILE", conflicts_with = "base")]
    base_program: Option<PathBuf>,
    /// Test this program instead of building the working tree.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Build with the dist profile, as for a release, instead of the release profile.
    #[arg(long)]
    dist: bool,
    /// Count instructions, but do not measure latency, throughput and memory.
    #[arg(long, conflicts_with_all = ["pairs", "writes", "load_ms", "record"])]
    instructions_only: bool,
    /// Pairs of timed runs. They are repeated while sync p99 or RSS is inconclusive, until there are 80.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(8..=1000))]
    pairs: u32,
    /// Writes in each run's latency measurement.
    #[arg(long, default_value_t = 3000, value_parser = clap::value_parser!(u32).range(100..))]
    writes: u32,
    /// Milliseconds of full load in each run's throughput measurement.
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u64).range(100..=600_000))]
    load_ms: u64,
    /// Accept the result unless it is inconclusive, and save it as the baseline for the commit HEAD.
    #[arg(long)]
    record: bool,
}

/// Measures both programs, prints the comparison, and writes `target/gate/report.json`.
pub fn run(options: &Options) -> Result<()> {
    let head = base::resolve("HEAD")?;
    if options.record {
        let changes =
            shell::output(shell::program("git").args(["status", "--porcelain", "--untracked-files=no"]))?;
        ensure!(changes.is_empty(), "a baseline names a commit; commit these changes first:\n{changes}");
    }
    let missing_tool = callgrind::missing_tool();
    if let Some(tool) = missing_tool {
        skips::report("the instruction counts", format!("{tool} is not installed"));
    }
    let base_commit = match (&options.base_program, &options.base) {
        (Some(_), _) => None,
        (None, Some(revision)) => Some(base::resolve(revision)?),
        (None, None) => Some(base::resolve(&base::recorded_commit()?)?),
    };
    let program = match options.program.as_deref() {
        None if options.dist => setup::toolchain().and_then(|()| dist::program(None))?,
        given => setup::given_or_release(given)?,
    };
    let (source, base_program) = match &base_commit {
        Some(commit) => shell::step(&format!("build commit {commit}"), || base::build(commit, options.dist))?,
        None => (shell::root(), setup::given_or_release(options.base_program.as_deref())?),
    };
    // Both programs run the base's guest, because a newer SDK may need a newer host.
    let guest = setup::component(&base_program, &source.join(GUEST).to_string_lossy())?;

    let programs = [base_program.as_path(), program.as_path()];
    let mut comparisons = Vec::new();
    if missing_tool.is_none() {
        comparisons.extend(shell::step("count instructions", || instructions::compare(programs, &guest))?);
    }
    if options.instructions_only {
        skips::report("latency, throughput and memory", "--instructions-only");
    } else {
        comparisons.extend(shell::step("measure time and memory", || compare(options, programs, &guest))?);
    }
    let verdict = comparison::overall_verdict(&comparisons);
    comparison::print_table(&comparisons);
    let report = json!({
        "commit": head,
        "base_commit": base_commit,
        "verdict": verdict.name(),
        "machine": { "arch": std::env::consts::ARCH, "cores": std::thread::available_parallelism()? },
        "writes": options.writes,
        "load_ms": options.load_ms,
        "metrics": comparisons.iter().map(Comparison::to_json).collect::<Vec<_>>(),
    });
    save(&report, &shell::target_dir().join("gate/report.json"))?;
    if options.record && missing_tool.is_none() && verdict != Verdict::Inconclusive {
        return save(&report, &shell::root().join(base::BASELINE));
    }

    let names = |verdict| {
        let matching = comparisons.iter().filter(|comparison| comparison.verdict() == verdict);
        matching.map(|comparison| comparison.metric.name).collect::<Vec<_>>().join(", ")
    };
    let inconclusive = names(Verdict::Inconclusive);
    let regressed = names(Verdict::Regressed);
    match (verdict, missing_tool) {
        (Verdict::Regressed, _) => bail!(
            "worse than the base: {regressed}\n\
             Find the cause with `cargo xtask bench flame` or `cargo xtask bench heap`, or accept it with --record."
        ),
        (Verdict::Inconclusive, Some(tool)) => {
            bail!(Inconclusive(format!("install {tool} to count instructions")))
        }
        (Verdict::Inconclusive, None) => bail!(Inconclusive(format!(
            "too much noise in {inconclusive}; repeat it on a quieter machine, or with --pairs above {ENOUGH_PAIRS}"
        ))),
        (Verdict::Passed, _) if inconclusive.is_empty() => println!("passed"),
        (Verdict::Passed, _) => {
            println!("passed on the instruction counts; too noisy to decide: {inconclusive}")
        }
    }
    Ok(())
}

/// `programs` are the base and the new program.
fn compare(options: &Options, programs: [&Path; 2], guest: &Path) -> Result<Vec<Comparison>> {
    // Fill the code cache, so that no measured node compiles the guest.
    for program in programs {
        Workload::start(program, guest, |_| ())?;
    }
    let mut runs = [Vec::new(), Vec::new()];
    let mut pairs = 0;
    loop {
        let first = pairs + 1;
        pairs += options.pairs;
        for pair in first..=pairs {
            eprintln!("   pair {pair} of {pairs}");
            // Alternating the order cancels any advantage of running first.
            for side in if pair % 2 == 0 { [0, 1] } else { [1, 0] } {
                let run = measure(options, programs[side], guest);
                runs[side].push(run.with_context(|| format!("measuring {}", programs[side].display()))?);
            }
        }
        let comparisons = METRICS.into_iter().enumerate().map(|(index, metric)| {
            let [base, new] = runs.each_ref().map(|runs| runs.iter().map(|run| run[index]).collect());
            Comparison::new(metric, base, new)
        });
        let comparisons = comparisons.collect::<Result<Vec<_>>>()?;
        if pairs >= ENOUGH_PAIRS || !comparison::needs_more_pairs(&comparisons) {
            return Ok(comparisons);
        }
    }
}

/// One run. It starts new processes, so that the runs are independent.
fn measure(options: &Options, program: &Path, guest: &Path) -> Result<[f64; 3]> {
    let mut workload = Workload::start(program, guest, |_| ())?;
    let writes = usize::try_from(options.writes)?;
    workload.sync_p99(writes / 10).context("warming up")?;
    let sync_p99 = workload.sync_p99(writes)?;
    // Memory is read after a fixed amount of work. Under full load, a faster program would hold more data.
    let rss = workload.rss()?;
    Ok([sync_p99, workload.throughput(Duration::from_millis(options.load_ms))?, rss])
}

fn save(report: &Value, path: &Path) -> Result<()> {
    fs::create_dir_all(path.parent().context("the report has no folder")?)?;
    fs::write(path, format!("{report:#}\n"))?;
    eprintln!("written: {}", path.display());
    Ok(())
}
