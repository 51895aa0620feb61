//! `cargo xtask …`: everything that a contributor or CI runs.
//!
//! This crate drives the product from outside, as processes and over sockets, and links only its packet relay: what it
//! shows is what a user gets. `demo` is the product's main job; `test` is the gate in front of every change.

mod bench_apps;
mod bench_todo;
#[cfg(test)]
mod cycles;
mod demo;
mod dependencies;
mod dist;
mod docs;
mod drill;
mod faults;
mod foreground;
mod fuzz;
mod gate;
mod guests;
mod job_runs;
mod jobs;
mod lan;
#[cfg(test)]
mod layers;
mod lint;
mod live;
mod others;
mod product;
mod profile;
mod random;
mod release;
mod setup;
mod shell;
mod skips;
mod soak;
mod statistics;
mod test;
mod tier;
mod tools;
mod upgrade;
mod workload;

use clap::{Parser, Subcommand};
use std::process::ExitCode;

/// Everything that a contributor runs.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Set up, build, and run four nodes in four languages; the exit status says whether all agreed.
    Demo(demo::Options),
    /// Run the linters and the everyday tests of all languages. `--full` runs the long tests.
    Test(test::Options),
    /// Run a cluster under load and faults for a long time, and check for lost writes and leaks.
    Soak(soak::Options),
    /// Run random sequences of what the guides tell operators to do, and check that nothing is lost.
    Drill(drill::Options),
    /// Run `numax chaos` on apps with planted bugs and on correct ones, and compare the verdicts.
    Faults(faults::Options),
    /// Run many jobs on three nodes: exactly once without faults, and none lost while nodes are killed.
    Jobs(job_runs::Options),
    /// Fail if instruction counts, sync latency, throughput or memory are worse than in a base revision.
    Gate(gate::Options),
    /// Real nodes in network namespaces, under loss, delay and cuts: figures beside their bars. Needs root.
    Lan(lan::Options),
    /// Editors type in Chromium on three nodes that are killed in turn; no confirmed character may be lost.
    Live(live::Options),
    /// Two builds in one cluster: each node is replaced under load, and put back.
    Upgrade(upgrade::Options),
    /// Whole-product tests alone: real processes, real guests, both tiers (part of `test`).
    Product(product::Options),
    /// Licences, origins and known holes of what comes in with dependencies (part of `test`).
    Dependencies,
    /// Linters and type checkers for Python, JavaScript, TypeScript and Go (part of `test`).
    Lint,
    /// Build the documentation site and check its links.
    Docs(docs::Options),
    /// Benchmarks, each beside its limit, as a table and JSON.
    Bench {
        /// Passed on: `cargo xtask bench --help` lists the groups; `data` as the first is the datastore's own
        /// benchmark, see `cargo xtask bench data --help`, and `guests` what the author of a module waits for.
        /// `apps` compares the example apps with workerd and Node.js. `todo` measures the delay between two browsers.
        /// `flame` and `heap` profile a node.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// The simulator: `--seeds N [--first-seed S] [--nodes M] [--scenario NAME] [--schedule FILE] [--planted]`.
    Sim {
        /// Passed on to the simulator.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// Fuzz the decoders of network input and files.
    Fuzz(fuzz::Options),
    /// Generate every binding from `wit/` again.
    Bindings,
    /// Pack the release executable, with checksums, an SBOM and the installer.
    Dist(dist::Options),
    /// Build the release executable for this machine.
    Binary(dist::binary::Options),
    /// Sign the checksums of a release with cosign.
    Sign(dist::sign::Options),
    /// Run `cargo check` for the five release platforms.
    Platforms(release::platforms::Options),
    /// Run every check that a release needs, and print a table of the results.
    Release(release::Options),
}

fn main() -> ExitCode {
    if let Some(status) = fuzz::as_wrapper() {
        return status;
    }
    let command = Cli::parse().command;
    let (done, skips) = skips::during(|| run(command));
    if !jobs::is_job() {
        skips::print_summary(&skips);
    }
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nerror: {error:#}");
            if error.is::<gate::Inconclusive>() {
                gate::Inconclusive::EXIT_STATUS.into()
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Demo(options) => demo::run(&options),
        Command::Test(options) => test::run(&options),
        Command::Soak(options) => soak::run(&options),
        Command::Drill(options) => drill::run(&options),
        Command::Faults(options) => faults::run(&options),
        Command::Jobs(options) => job_runs::run(&options),
        Command::Gate(options) => gate::run(&options),
        Command::Lan(options) => lan::run(&options),
        Command::Live(options) => live::run(&options),
        Command::Upgrade(options) => upgrade::run(&options),
        Command::Docs(options) => docs::run(&options),
        Command::Product(options) => product::run(&options),
        Command::Dependencies => dependencies::check(),
        Command::Lint => lint::run(),
        Command::Dist(options) => dist::run(&options),
        Command::Binary(options) => dist::binary::run(&options),
        Command::Sign(options) => dist::sign::run(&options),
        Command::Platforms(options) => release::platforms::check(&options),
        Command::Release(options) => release::run(&options),
        Command::Bench { rest } => bench(&rest),
        Command::Sim { rest } => simulate(&rest),
        Command::Fuzz(options) => fuzz::run(&options),
        Command::Bindings => setup::toolchain().and_then(|()| setup::bindings()),
    }
}

/// Builds the simulator and runs it with the caller's arguments.
fn simulate(rest: &[String]) -> anyhow::Result<()> {
    // Selecting the program too gives third-party crates the features with which they are already built.
    let simulator = ["build", "--quiet", "--package=numax-sim", "--bin=numax-sim"];
    shell::run(shell::cargo().args(simulator).args(setup::PROGRAM))?;
    shell::run(shell::program(shell::target_dir().join("debug/numax-sim")).args(rest))
}

/// Builds the benchmarks and the program beside each other, optimised, and runs them.
fn bench(rest: &[String]) -> anyhow::Result<()> {
    setup::toolchain()?;
    match rest.split_first().map(|(first, rest)| (first.as_str(), rest)) {
        Some(("guests", rest)) => return guests::run(&guests::Options::parse_from(rest)),
        Some(("apps", rest)) => return bench_apps::run(&bench_apps::Options::parse_from(rest)),
        Some(("todo", rest)) => return bench_todo::run(&bench_todo::Options::parse_from(rest)),
        Some(("flame", rest)) => return profile::flame(&profile::Options::parse_from(rest)),
        Some(("heap", rest)) => return profile::heap(&profile::Options::parse_from(rest)),
        Some(("data", rest)) => {
            shell::run(shell::cargo().args(["build", "--release", "--package", "numax-bench-data"]))?;
            return shell::run(
                shell::program(shell::target_dir().join("release/numax-bench-data")).args(rest),
            );
        }
        _ => {}
    }
    let mut programs = vec!["--package=numax-cli", "--package=numax-bench", "--bin=numax-bench"];
    if !rest.iter().any(|word| word.split('=').next() == Some("--program")) {
        programs.push("--bin=numax");
    }
    shell::run(shell::cargo().args(["build", "--release"]).args(programs).args(setup::dashboard()))?;
    shell::run(shell::program(shell::target_dir().join("release/numax-bench")).args(rest))
}
