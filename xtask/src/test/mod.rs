//! `cargo xtask test`: the everyday tier, the long tests of `--full`, or the tests of `--others`.

#[cfg(test)]
mod build_graph;
mod changed;
mod rust;
mod sdks;

use crate::setup::{self, Language};
use crate::tier::Tier;
use crate::{dependencies, jobs, lint, others, product, shell};
use anyhow::{Result, ensure};
use changed::Affected;
use std::time::{Duration, Instant};

/// Options of `cargo xtask test`.
#[derive(clap::Args)]
pub struct Options {
    /// Run the long tier instead: the tests in xtask/full-tier.txt, and the simulator.
    #[arg(long, conflicts_with = "others")]
    full: bool,
    /// Check instead that the program compiles with the features of a release, and with none.
    #[arg(long, conflicts_with_all = ["full", "others", "changed"])]
    feature_sets: bool,
    /// Check only what the changes since this Git revision can affect, without the whole-product tests.
    #[arg(long, value_name = "REVISION", num_args = 0..=1, default_missing_value = "HEAD")]
    #[arg(conflicts_with_all = ["full", "others"])]
    changed: Option<String>,
    /// Stop before the whole-product tests.
    #[arg(long)]
    no_product: bool,
    /// How many test programs or product cases run at a time.
    #[arg(long, value_name = "N", default_value_t = jobs::DEFAULT_WIDTH, conflicts_with = "others")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    #[command(flatten)]
    others: others::Options,
}

/// Runs every step of a tier, also after one has failed, and prints their times.
pub fn run(options: &Options) -> Result<()> {
    if let Some(filter) = &options.others.others {
        return others::run(filter, &options.others);
    }
    Language::require_all_in_ci()?;
    setup::toolchain()?;
    if let Some(revision) = &options.changed {
        return run_changed(revision, options.jobs);
    }
    let dashboard = setup::dashboard();
    let mut steps = Steps::default();
    if options.feature_sets {
        // The tiers enable `experimental-crdts`, which releases lack.
        steps.run("clippy, release features", || clippy(&["--package=numax-cli"], dashboard));
        steps.run("check, no default features", || {
            shell::run(shell::cargo().args(["check", "--package=numax-cli", "--no-default-features"]))
        });
        return steps.finish();
    }
    let mut tier = Tier::load(options.full)?;
    if !options.full {
        steps.run("format", check_format);
        steps.run("clippy", || clippy(&["--workspace", "--all-targets"], dashboard));
        steps.run("lint", lint::run);
        steps.run("dependencies", dependencies::check);
        steps.run("SDK tests", || sdks::run(&Language::ALL, &mut tier, options.jobs));
    }
    if let Some(programs) = steps.run("build the Rust tests", || rust::build_all(&mut tier, dashboard)) {
        steps.run("Rust tests", || rust::run(programs, &mut tier, options.jobs));
    }
    if options.full {
        steps.run("examples", || rust::documentation(dashboard));
    }
    if !options.no_product {
        steps.run("product tests", || product::run_tier(&mut tier, options.jobs));
    }

    tier.report_times()?;
    steps.finish()?;
    if !options.no_product {
        tier.warn_about_stale_entries();
    }
    let rest = if options.full { "cargo xtask test" } else { "cargo xtask test --full" };
    eprintln!("\nNothing failed in the {} tier. `{rest}` runs the other tier.", tier.name());
    Ok(())
}

/// Runs the everyday tests of the packages and SDKs that have changed, and of those that use them.
fn run_changed(revision: &str, jobs: u8) -> Result<()> {
    let Affected { packages, sdks, has_scripts } = Affected::since(revision)?;
    if packages.is_empty() {
        eprintln!(
            "Nothing has changed since {revision}. To test commits too, name a revision: --changed main"
        );
        return Ok(());
    }
    let dashboard = setup::dashboard();
    let mut tier = Tier::load(false)?;
    let mut steps = Steps::default();
    steps.run("format", check_format);
    // Cargo checks only what has changed. A smaller selection would change features, and check more.
    steps.run("clippy", || clippy(&["--workspace", "--all-targets"], dashboard));
    if has_scripts {
        steps.run("lint", lint::run);
    }
    if !sdks.is_empty() {
        steps.run("SDK tests", || sdks::run(&sdks, &mut tier, jobs));
    }
    if let Some(programs) =
        steps.run("build the Rust tests", || rust::build_some(&packages, &mut tier, dashboard))
    {
        steps.run("Rust tests", || rust::run(programs, &mut tier, jobs));
    }
    steps.finish()?;
    eprintln!(
        "\nNothing failed in what has changed since {revision}. `cargo xtask test` runs all everyday tests."
    );
    Ok(())
}

fn check_format() -> Result<()> {
    shell::run(shell::cargo().args(["fmt", "--all", "--check"]))
}

fn clippy(selection: &[&str], dashboard: Option<&str>) -> Result<()> {
    shell::run(shell::cargo().arg("clippy").args(selection).args(dashboard).args(["--", "-D", "warnings"]))
}

/// The steps that have run, each with its time and the first lines of its error.
#[derive(Default)]
struct Steps(Vec<(&'static str, Duration, Option<String>)>);

impl Steps {
    fn run<T>(&mut self, name: &'static str, work: impl FnOnce() -> Result<T>) -> Option<T> {
        let start = Instant::now();
        let result = shell::step(name, work).map_err(|error| format!("{error:#}"));
        let error = result.as_ref().err().inspect(|error| eprintln!("   FAILED {error}"));
        let summary = error.map(|error| Vec::from_iter(error.lines().take(20)).join("\n"));
        self.0.push((name, start.elapsed(), summary));
        result.ok()
    }

    /// Prints the times. Fails if a step failed.
    fn finish(&self) -> Result<()> {
        eprintln!("\nSteps:");
        for (name, time, error) in &self.0 {
            eprintln!(
                "{:7.1} s  {name}{}",
                time.as_secs_f64(),
                if error.is_some() { ": FAILED" } else { "" }
            );
        }
        let total: Duration = self.0.iter().map(|(_, time, _)| *time).sum();
        eprintln!("{:7.1} min in total", total.as_secs_f64() / 60.0);
        let errors = Vec::from_iter(self.0.iter().filter_map(|(.., error)| error.as_deref()));
        ensure!(errors.is_empty(), "some steps failed:\n\n{}", errors.join("\n\n"));
        Ok(())
    }
}
