//! `cargo xtask bench flame` and `cargo xtask bench heap`: profiles of one node under the regression gate's load.

use crate::workload::{GUEST, Workload};
use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use std::fs::{self, File};
use std::path::PathBuf;
use std::time::Duration;

/// Draws flame graphs. It is installed as a tool, because `deny.toml` does not accept its licence in dependencies.
const INFERNO: &str = "inferno@0.12.8";

/// Profiles one of three replicating nodes under load.
#[derive(clap::Parser)]
#[command(bin_name = "cargo xtask bench flame|heap", no_binary_name = true)]
pub struct Options {
    /// Duration of the load.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Use this program instead of building one. It must not be stripped.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// Writes a CPU flame graph to `target/bench/flame.svg`.
pub fn flame(options: &Options) -> Result<()> {
    ensure!(shell::exists("perf", "--version"), "perf is missing; install linux-perf or linux-tools-generic");
    let tools = shell::target_dir().join("tools/inferno");
    let mut install = shell::cargo();
    install.args(["install", "--quiet", "--locked", "--debug", INFERNO, "--root"]).arg(&tools);
    install.args(["--config=profile.dev.debug=false", "--config=profile.dev.opt-level=0"]);
    shell::run(install.args(["--bin=inferno-collapse-perf", "--bin=inferno-flamegraph"]))?;
    let numax = setup::given_or_release(options.program.as_deref())?;
    let mut workload = Workload::start(&numax, &setup::component(&numax, GUEST)?, |_| ())?;

    let scratch = tempfile::tempdir()?;
    let [samples, stacks, folded] = ["perf.data", "stacks", "folded"].map(|name| scratch.path().join(name));
    // DWARF unwinding works on the ordinary release build, which has no frame pointers.
    let mut perf = shell::program("perf")
        .args(["record", "--event=cpu-clock", "--freq=499", "--call-graph=dwarf,32768", "--no-buildid"])
        .args(["--pid", &workload.nodes[0].pid()?.to_string(), "--output"])
        .arg(&samples)
        .args(["--", "sleep", &options.seconds.to_string()])
        .spawn()?;
    // perf can take seconds to start, so the load lasts until it exits.
    while perf.try_wait()?.is_none() {
        workload.throughput(Duration::from_secs(2))?;
    }
    let status = perf.wait()?;
    ensure!(status.success(), "perf failed ({status}); check that kernel.perf_event_paranoid is 2 or less");
    drop(workload);

    let mut unwind = shell::program("perf");
    shell::run(
        unwind.args(["script", "--no-inline", "--input"]).arg(&samples).stdout(File::create(&stacks)?),
    )?;
    let mut collapse = shell::program(tools.join("bin/inferno-collapse-perf"));
    shell::run(collapse.arg(&stacks).stdout(File::create(&folded)?))?;
    let mut draw = shell::program(tools.join("bin/inferno-flamegraph"));
    let svg = shell::output(
        draw.args(["--deterministic", "--countname=ns", "--title=numax: CPU time of one node"]).arg(&folded),
    )?;
    save("flame.svg", svg.as_bytes())
}

/// Writes a DHAT heap profile to `target/bench/dhat-heap.json`.
pub fn heap(options: &Options) -> Result<()> {
    let numax = match &options.program {
        Some(program) => setup::given_or_release(Some(program))?,
        None => {
            setup::toolchain()?;
            let build = ["build", "--package=numax-cli", "--bin=numax", "--features=heap-profile"];
            // The dev profile has the line tables that DHAT's backtraces need.
            shell::run(shell::cargo().args(build))?;
            shell::target_dir().join("debug/numax")
        }
    };
    let scratch = tempfile::tempdir()?;
    let profile = scratch.path().join("heap.json");
    let guest = setup::component(&numax, GUEST)?;
    let mut workload = Workload::start(&numax, &guest, |node| node.variable("NUMAX_HEAP_PROFILE", &profile))?;
    // Each write waits for all nodes. Under full load, the profiled node would only fall behind.
    let start = std::time::Instant::now();
    while start.elapsed().as_secs() < options.seconds {
        workload.sync_p99(30)?;
    }
    workload.nodes[0].terminate()?;
    workload.nodes[0].wait(Duration::from_secs(300))?;
    let json =
        fs::read(profile).context("the node wrote no profile; build it with --features heap-profile")?;
    save("dhat-heap.json", &json)
}

fn save(name: &str, contents: &[u8]) -> Result<()> {
    let folder = shell::target_dir().join("bench");
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(name), contents)?;
    eprintln!("written: {}", folder.join(name).display());
    Ok(())
}
