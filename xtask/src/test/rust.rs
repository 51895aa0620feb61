//! Builds the workspace's test programs with cargo, and runs one tier of their tests, several programs at a time.

use crate::jobs::{self, Finished, Job, Tally};
use crate::tier::Tier;
use crate::{shell, skips};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The packages whose tests share the program's build. The simulator enables `planted-bugs`, so with it every crate above the
/// replica would compile twice. xtask keeps the smaller features with which `cargo xtask` has already built it.
pub const WORKSPACE: &[&str] = &["--workspace", "--exclude=numax-sim", "--exclude=xtask"];
pub const SIMULATOR: &[&str] = &["--package=numax-sim", "--package=numax-features"];
const XTASK: &[&str] = &["--package=xtask"];

/// A test executable, and those of its tests that are to run.
pub struct Program {
    /// The name of its package's folder, such as `runtime`.
    suite: String,
    /// Its suite and target, such as `runtime (test it)`.
    name: String,
    executable: PathBuf,
    package: PathBuf,
    /// In the order in which the test harness starts them.
    tests: Vec<String>,
}

/// Runs the examples in doc comments, and builds those in `examples` folders.
pub fn documentation(dashboard: Option<&str>) -> Result<()> {
    for (packages, flag) in [(WORKSPACE, dashboard), (SIMULATOR, None)] {
        let mut cargo = shell::cargo();
        // Only documentation tests have a file in their name. `--doc` would override `doctest = false`, and so build the
        // whole program again with the simulator's features.
        cargo.arg("test").args(packages).args(flag).args(["--", ".rs"]);
        let job = Job::new("documentation tests", cargo).run()?;
        if !job.succeeded() {
            job.print_output();
            bail!("an example does not compile or pass");
        }
    }
    Ok(())
}

/// Builds the test programs, and selects the tier's tests. All tests of the simulator are in the full tier.
pub fn build_all(tier: &mut Tier, dashboard: Option<&str>) -> Result<Vec<Program>> {
    let mut programs = compile(WORKSPACE, dashboard)?;
    programs.extend(compile(XTASK, None)?);
    select(&mut programs, tier);
    if tier.is_full() {
        programs.extend(compile(SIMULATOR, None)?);
    }
    Ok(in_starting_order(programs))
}

/// Like [`build_all`] for the everyday tier, but only for these packages.
pub fn build_some(
    packages: &BTreeSet<String>,
    tier: &mut Tier,
    dashboard: Option<&str>,
) -> Result<Vec<Program>> {
    let shared =
        packages.iter().filter(|name| !["xtask", "numax-sim", "numax-features"].contains(&name.as_str()));
    let flags: Vec<String> = shared.map(|name| format!("--package={name}")).collect();
    let mut programs = Vec::new();
    if !flags.is_empty() {
        let flags: Vec<&str> = flags.iter().map(String::as_str).chain(["--package=numax-features"]).collect();
        programs.extend(compile(&flags, dashboard)?);
    }
    if packages.contains("xtask") {
        programs.extend(compile(XTASK, None)?);
    }
    select(&mut programs, tier);
    Ok(in_starting_order(programs))
}

fn select(programs: &mut [Program], tier: &mut Tier) {
    for Program { suite, tests, .. } in programs {
        tests.retain(|test| tier.includes(&format!("{suite} {test}")));
    }
}

fn in_starting_order(mut programs: Vec<Program>) -> Vec<Program> {
    // Given no names, a program would run all its tests.
    programs.retain(|program| !program.tests.is_empty());
    // The longest programs should start first. Those that build guests and start nodes take longest.
    let is_slow = |suite: &str| ["cli", "runtime", "sim"].contains(&suite);
    programs.sort_by_key(|program| Reverse((is_slow(&program.suite), program.tests.len())));
    programs
}

fn compile(packages: &[&str], dashboard: Option<&str>) -> Result<Vec<Program>> {
    let mut cargo = shell::cargo();
    // `--tests` leaves out the examples. Clippy checks them, and the full tier builds them.
    cargo.args(["test", "--tests", "--no-run", "--message-format=json-render-diagnostics"]);
    let messages = shell::output(cargo.args(packages).args(dashboard))?;
    let mut programs = Vec::new();
    for message in messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        if message["profile"]["test"] == true {
            programs.push(Program::from_artifact(&message)?);
        }
    }
    ensure!(!programs.is_empty(), "cargo built no test program for {}", packages.join(" "));
    Ok(programs)
}

impl Program {
    fn from_artifact(artifact: &Value) -> Result<Self> {
        let text = |pointer: &str| {
            artifact
                .pointer(pointer)
                .and_then(Value::as_str)
                .with_context(|| format!("no {pointer} in {artifact}"))
        };
        let package = Path::new(text("/manifest_path")?).parent().context("a manifest has no folder")?;
        let suite = package.file_name().unwrap_or_default().display().to_string();
        let mut program = Self {
            name: format!("{suite} ({} {})", text("/target/kind/0")?, text("/target/name")?),
            suite,
            executable: text("/executable")?.into(),
            package: package.into(),
            tests: Vec::new(),
        };
        let list = shell::output(program.command().args(["--list", "--format=terse"]))?;
        program.tests = list.lines().filter_map(|line| line.strip_suffix(": test")).map(Into::into).collect();
        Ok(program)
    }

    /// Starts the program in its package's folder, as cargo does.
    fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package).env("CARGO_MANIFEST_DIR", &self.package);
        command
    }

    /// Adds the results to the tally. Prints the totals, and the output if a test failed.
    fn count(&self, mut job: Finished, tally: &mut Tally) {
        let [passed, failed, ignored] = totals(&job).unwrap_or_default();
        let has_skip =
            |test: &&String| job.skips.iter().any(|skip| skip.split(' ').next() == Some(test.as_str()));
        let skipped = self.tests.iter().filter(has_skip).count().min(passed);
        tally.passed += passed - skipped;
        tally.skipped += skipped;
        if job.succeeded() && passed + ignored == self.tests.len() {
            job.skips.iter().for_each(|skip| skips::print(skip));
        } else {
            let results = job.lines.iter().filter_map(|(_, line)| result(line));
            let names = results.filter(|(_, verdict)| *verdict == "FAILED").map(|(test, _)| test);
            let mut ids = Vec::from_iter(names.map(|test| format!("{} {test}", self.suite)));
            if ids.is_empty() {
                ids.push(format!("{}, which ended without a result for each test", self.name));
            }
            tally.failed.extend(ids);
            job.lines.retain(|(_, line)| !line.ends_with(" ... ok"));
            job.print_output();
        }
        eprintln!(
            "   {}: {} passed, {failed} failed, {skipped} skipped, {ignored} ignored, {:.1} s",
            self.name,
            passed - skipped,
            job.time.as_secs_f64()
        );
    }
}

/// Runs the programs, `width` at a time, each with one thread for each core.
pub fn run(programs: Vec<Program>, tier: &mut Tier, width: u8) -> Result<()> {
    // With one thread, the harness prints a test's name before the test runs.
    let threads = std::thread::available_parallelism().map_or(2, |cores| cores.get().max(2));
    let job = |program: &Program| {
        let mut command = program.command();
        command.arg(format!("--test-threads={threads}")).arg("--exact").args(&program.tests);
        Job::new(&program.name, command)
    };
    let mut tally = Tally::default();
    jobs::run_all(programs.iter().map(job).collect(), width, |job| {
        if let Some(program) = programs.iter().find(|program| program.name == job.name) {
            for (test, time) in times(&program.tests, threads, &job.lines) {
                tier.record_time(format!("{} {test}", program.suite), time);
            }
            program.count(job, &mut tally);
        }
    })?;
    tally.finish("Rust tests")
}

/// The name and verdict in a line such as `test NAME ... ok`.
fn result(line: &str) -> Option<(&str, &str)> {
    let (test, verdict) = line.strip_prefix("test ")?.split_once(" ...")?;
    Some((test.split(' ').next()?, verdict.trim()))
}

/// The numbers of passed, failed and ignored tests. Child processes of tests print such a line too, so the last one counts.
fn totals(job: &Finished) -> Option<[usize; 3]> {
    let line = job.lines.iter().rev().find_map(|(_, line)| line.strip_prefix("test result: "))?;
    let mut numbers = line.split(' ').filter_map(|word| word.parse().ok());
    Some([numbers.next()?, numbers.next()?, numbers.next()?])
}

/// The time of each test. The harness starts the tests in order, and starts the next one when it prints a result.
///
/// Its own `--report-time` needs `RUSTC_BOOTSTRAP`, which the tests would pass on to cargo, so that guests would be rebuilt.
fn times<'a>(tests: &'a [String], threads: usize, lines: &[(Duration, String)]) -> Vec<(&'a str, Duration)> {
    let mut waiting = VecDeque::from_iter(tests.iter().map(String::as_str));
    let mut running =
        BTreeMap::from_iter((0..threads).map_while(|_| Some((waiting.pop_front()?, Duration::ZERO))));
    let mut times = Vec::new();
    for (now, line) in lines {
        if let Some((test, start)) = result(line).and_then(|(test, _)| running.remove_entry(test)) {
            times.push((test, *now - start));
            running.extend(waiting.pop_front().map(|next| (next, *now)));
        }
    }
    times
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(lines: &[(u64, &str)]) -> Vec<(Duration, String)> {
        lines.iter().map(|(at, line)| (Duration::from_secs(*at), (*line).to_owned())).collect()
    }

    #[test]
    fn a_test_starts_when_an_earlier_one_ends() {
        let tests = ["a", "b", "c", "d"].map(String::from);
        let output = lines(&[
            (1, "test b ... ok"),
            (60, "test a has been running for over 60 seconds"),
            (61, "test c - should panic ... ok"),
            (62, "test child ... ok"),
            (63, "test d ... FAILED"),
            (70, "test a ... ok"),
        ]);
        let seconds = times(&tests, 2, &output).into_iter().map(|(test, time)| (test, time.as_secs()));
        assert_eq!(Vec::from_iter(seconds), [("b", 1), ("c", 60), ("d", 2), ("a", 70)]);
    }

    /// Runs tests of this very program.
    fn tally_of(tests: &[&str]) -> Tally {
        let program = Program {
            suite: "xtask".into(),
            name: "nested".into(),
            executable: std::env::current_exe().unwrap(),
            package: env!("CARGO_MANIFEST_DIR").into(),
            tests: tests.iter().map(|test| (*test).to_owned()).collect(),
        };
        let mut command = program.command();
        command.arg("--exact").args(tests);
        let job = Job::new("nested", command).run().unwrap();
        let mut tally = Tally::default();
        program.count(job, &mut tally);
        tally
    }

    #[test]
    fn only_tests_that_ran_count_as_passed() {
        let real = "test::rust::tests::a_test_starts_when_an_earlier_one_ends";
        assert_eq!(tally_of(&[real]), Tally { passed: 1, ..Tally::default() });
        assert_eq!(tally_of(&[real, "missing"]).failed.len(), 1);
    }
}
