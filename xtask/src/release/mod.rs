//! `cargo xtask release --check`: everything that must pass before a release. See docs/guides/releasing.md.

mod chart;
mod control_plane;
mod debian;
mod kubernetes;
pub mod platforms;
mod pods;
mod report;
mod steps;
mod systemd;
mod unit;
mod wine;
mod workflows;

use crate::dist::VERSION;
use crate::lan::network;
use crate::tools::Unavailable;
use crate::{shell, skips};
use anyhow::{Result, bail, ensure};
use report::{Row, Status};
use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;
use steps::{Context, STEPS, Step};

/// How the skips begin that a release accepts. Any other skip, or a test that was not reached, fails its step.
const ACCEPTED_SKIPS: [&str; 2] = [
    // The `dependencies` step checks them.
    "part of the dependency check (advisories not checked",
    // It needs `--minutes 20`.
    "the growth check (",
];

/// Options of `cargo xtask release`.
#[derive(clap::Parser)]
pub struct Options {
    /// Run the checks. Nothing is published.
    #[arg(long, required = true)]
    check: bool,
    /// Run only these steps.
    #[arg(long, value_name = "STEPS", value_delimiter = ',', value_parser = STEPS.map(|(name, _)| name))]
    only: Vec<String>,
    /// Leave these steps out.
    #[arg(long, value_name = "STEPS", value_delimiter = ',', value_parser = STEPS.map(|(name, _)| name))]
    #[arg(conflicts_with = "only", hide_possible_values = true)]
    skip: Vec<String>,
    /// The tag to release. It must match the version, and every step must run.
    #[arg(long, conflicts_with_all = ["only", "skip", "program", "windows_program"])]
    tag: Option<String>,
    #[command(flatten)]
    context: Context,
}

/// Runs the selected steps, also after one has failed, and prints the table.
pub fn run(options: &Options) -> Result<()> {
    if network::given().is_some() {
        return options.run_isolated();
    }
    let chart = fs::read_to_string(shell::root().join("deploy/helm/numax/Chart.yaml"))?;
    check_versions(options.tag.as_deref(), &chart)?;
    let rows = STEPS.map(|step| {
        let (row, skips) = skips::during(|| options.run_step(step));
        with_skips(row, &skips)
    });

    println!("\nRelease check of numax {VERSION}");
    if let Some(program) = &options.context.program {
        println!("The program was given, not built: {}", program.display());
    }
    print!("\n{}", report::table(&rows));
    let failed = failures(&rows);
    ensure!(failed.is_empty(), "some steps did not pass; repeat them with --only {}", failed.join(","));
    Ok(())
}

impl Options {
    /// Continues a step that has started this program again, in namespaces of its own.
    fn run_isolated(&self) -> Result<()> {
        match (self.only.join(",").as_str(), &self.context.windows_program) {
            ("pods", _) => pods::form_a_cluster(),
            ("kubernetes", _) => kubernetes::operate(),
            ("systemd", _) => systemd::operate(),
            ("wine", Some(program)) => wine::replicate(program),
            (steps, _) => bail!("--only {steps} does not run in namespaces of its own"),
        }
    }

    fn run_step(&self, (step, work): Step) -> Row {
        let start = Instant::now();
        let is_in = |names: &[String]| names.iter().any(|name| name == step);
        let (status, note) = if is_in(&self.skip) {
            (Status::Skipped, "by --skip".into())
        } else if !self.only.is_empty() && !is_in(&self.only) {
            (Status::Skipped, "not in --only".into())
        } else {
            eprintln!("── release: {step}");
            work(&self.context).unwrap_or_else(|error| {
                eprintln!("{error:#}");
                let status = if error.is::<Unavailable>() { Status::Unavailable } else { Status::Failed };
                (status, error.to_string().lines().next().unwrap_or_default().to_owned())
            })
        };
        Row { step, status, time: start.elapsed(), note }
    }
}

/// Adds a step's skips to its row.
fn with_skips(mut row: Row, skips: &BTreeSet<String>) -> Row {
    for skip in skips {
        let is_accepted = ACCEPTED_SKIPS.iter().any(|accepted| skip.starts_with(accepted));
        row.note += &format!("\n{}: {skip}", if is_accepted { "accepted skip" } else { "SKIPPED" });
        if matches!(row.status, Status::Passed | Status::Partial) {
            row.status = if is_accepted { Status::Partial } else { Status::Failed };
        }
    }
    row
}

/// The steps that failed or could not run. Only `--skip` and `--only` excuse a step.
fn failures(rows: &[Row]) -> Vec<&'static str> {
    let fails = |row: &&Row| matches!(row.status, Status::Failed | Status::Unavailable);
    rows.iter().filter(fails).map(|row| row.step).collect()
}

fn check_versions(tag: Option<&str>, chart: &str) -> Result<()> {
    if let Some(tag) = tag {
        ensure!(
            tag == format!("v{VERSION}"),
            "the tag is {tag:?}, but Cargo.toml has version {VERSION}; tag v{VERSION}, or change the version first"
        );
    }
    for key in ["version", "appVersion"] {
        let wanted = format!("{key}: {VERSION}");
        ensure!(chart.lines().any(|line| line == wanted), "set `{wanted}` in deploy/helm/numax/Chart.yaml");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    fn parse(flags: &str) -> Result<Options, clap::Error> {
        Options::try_parse_from(["release", "--check"].into_iter().chain(flags.split_whitespace()))
    }

    #[test]
    fn the_tag_and_the_chart_must_have_the_version() {
        let chart = include_str!("../../../deploy/helm/numax/Chart.yaml");
        check_versions(Some(&format!("v{VERSION}")), chart).unwrap();
        for tag in ["v0.0.1", VERSION, &format!("v{VERSION}-rc.9"), ""] {
            assert!(check_versions(Some(tag), chart).unwrap_err().to_string().contains("Cargo.toml"));
        }
        assert!(check_versions(None, "version: 0.0.1").unwrap_err().to_string().contains("Chart.yaml"));
    }

    #[test]
    fn a_tag_allows_no_skipped_step_and_steps_must_exist() {
        for flags in ["--tag v1 --skip dependencies", "--tag v1 --only chart", "--skip charts"] {
            assert!(parse(flags).is_err(), "{flags}");
        }
    }

    #[test]
    fn steps_that_did_not_run_never_count_as_passed() {
        let steps: [Step; 3] = [
            ("sbom", |_| Ok((Status::Passed, String::new()))),
            ("chart", |_| bail!(Unavailable("install helm".into()))),
            ("test", |_| bail!("broken")),
        ];
        for (flags, total, failed) in [
            ("", "1 passed, 1 FAILED, 1 cannot run", &["chart", "test"][..]),
            ("--skip test", "1 passed, 1 cannot run, 1 skipped", &["chart"]),
            ("--only chart", "1 cannot run, 2 skipped", &["chart"]),
            ("--tag v1", "1 passed, 1 FAILED, 1 cannot run", &["chart", "test"]),
        ] {
            let options = parse(flags).unwrap();
            let rows = steps.map(|step| options.run_step(step));
            let table = report::table(&rows);
            assert!(table.contains(total) && table.contains("install helm"), "{table}");
            assert_eq!(failures(&rows), failed);
        }
    }

    #[test]
    fn a_skip_that_is_not_listed_fails_its_step() {
        let listed = "the growth check (it needs 20 minutes)";
        let unreached = "nginx (not reached in time)";
        for (skips, status) in [
            (&[][..], Status::Passed),
            (&[listed], Status::Partial),
            (&[unreached], Status::Failed),
            (&[unreached, listed], Status::Failed),
        ] {
            let row = parse("").unwrap().run_step(("test", |_| Ok((Status::Passed, String::new()))));
            let row = with_skips(row, &skips.iter().map(|skip| (*skip).to_owned()).collect());
            assert_eq!(row.status, status, "{}", row.note);
            assert!(skips.iter().all(|skip| row.note.contains(skip)), "{}", row.note);
        }
    }
}
