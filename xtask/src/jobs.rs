//! Runs test programs side by side, and counts their results.
//!
//! Each program writes to its own file in `target/test-logs`. So outputs do not mix, and the file shows where a test hangs.
//! A pipe would also stay open for as long as a process that a test has left behind.

use crate::tools::Unavailable;
use crate::{shell, skips};
use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// How many programs run at a time by default. Many tests mostly wait, but more at once would risk their timeouts.
pub const DEFAULT_WIDTH: u8 = 2;

/// Set for each job.
const IN_JOB: &str = "NUMAX_XTASK_JOB";

/// Whether another xtask runs this process as a job, and summarises its skips.
pub fn is_job() -> bool {
    std::env::var_os(IN_JOB).is_some()
}

/// The folder of the logs.
pub fn log_folder() -> PathBuf {
    shell::target_dir().join("test-logs")
}

/// A program to run.
pub struct Job {
    name: String,
    command: Command,
    deadline: Option<Instant>,
}

/// What a job did.
pub struct Finished {
    pub name: String,
    /// None if it was killed at its deadline.
    pub status: Option<ExitStatus>,
    pub time: Duration,
    /// Its standard output and error, each line with the time since the start.
    pub lines: Vec<(Duration, String)>,
    /// The skips that its output reports.
    pub skips: Vec<String>,
}

impl Job {
    pub fn new(name: impl Into<String>, command: Command) -> Self {
        Self { name: name.into(), command, deadline: None }
    }

    /// Kills the program at this time.
    pub fn until(self, deadline: Option<Instant>) -> Self {
        Self { deadline, ..self }
    }

    /// Runs the program, and records its skips. A program that fails is not an error here.
    pub fn run(mut self) -> Result<Finished> {
        eprintln!("── {}", self.name);
        let path = log_folder().join(self.name.replace(|c: char| !c.is_alphanumeric(), "_") + ".log");
        fs::create_dir_all(log_folder())?;
        // Another run may still write to the old file.
        let _ = fs::remove_file(&path);
        let log = File::options().create(true).append(true).open(&path)?;
        let mut reader = BufReader::new(File::open(&path)?);
        self.command.env(IN_JOB, "1").stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let start = Instant::now();
        let mut child = self.command.spawn().with_context(|| format!("cannot start {}", self.name))?;

        let text = |line: &[u8]| String::from_utf8_lossy(line).trim_end().to_owned();
        let mut lines = Vec::new();
        let mut line = Vec::new();
        let status = loop {
            let status = child.try_wait()?;
            while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
                lines.push((start.elapsed(), text(&line)));
                line.clear();
            }
            if status.is_some() {
                break status;
            }
            if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                child.kill().and_then(|()| child.wait())?;
                break None;
            }
            thread::sleep(Duration::from_millis(20));
        };
        if !line.is_empty() {
            lines.push((start.elapsed(), text(&line)));
        }
        let skips = Vec::from_iter(lines.iter().filter_map(|(_, line)| skips::parse(&self.name, line)));
        skips.iter().cloned().for_each(skips::record);
        Ok(Finished { name: self.name, status, time: start.elapsed(), lines, skips })
    }
}

impl Finished {
    pub fn succeeded(&self) -> bool {
        self.status.is_some_and(|status| status.success())
    }

    pub fn print_output(&self) {
        eprint!("{}", String::from_iter(self.lines.iter().map(|(_, line)| format!("{line}\n"))));
    }
}

/// Starts the jobs in order, `width` at a time, and passes each to `on_finish` when it ends.
pub fn run_all(jobs: Vec<Job>, width: u8, mut on_finish: impl FnMut(Finished)) -> Result<()> {
    let queue = Mutex::new(jobs.into_iter());
    let next = || queue.lock().next();
    let (sender, results) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..width {
            let sender = sender.clone();
            scope.spawn(move || while next().is_some_and(|job| sender.send(job.run()).is_ok()) {});
        }
        drop(sender);
        results.into_iter().try_for_each(|finished| finished.map(&mut on_finish))
    })
}

/// Reports a test's [`Unavailable`] error as a skip, and passes other results on.
pub fn skip_if_unavailable(name: &str, result: Result<()>) -> Result<()> {
    result.or_else(|error| error.downcast::<Unavailable>().map(|reason| skips::report(name, reason)))
}

/// Counts results. A test that skipped a part of its work counts as skipped.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub passed: usize,
    pub skipped: usize,
    pub failed: Vec<String>,
}

impl Tally {
    /// Counts and prints the result of one test.
    pub fn add(&mut self, name: &str, time: Duration, succeeded: bool, skipped: bool) {
        let verdict = if !succeeded {
            self.failed.push(name.to_owned());
            "FAILED"
        } else if skipped {
            self.skipped += 1;
            "skipped"
        } else {
            self.passed += 1;
            "passed"
        };
        eprintln!("   {name}: {verdict}, {:.1} s", time.as_secs_f64());
    }

    /// Counts and reports a test that was not started.
    pub fn skip(&mut self, name: &str, reason: &str) {
        skips::report(name, reason);
        self.skipped += 1;
    }

    /// Counts a job as one test.
    pub fn add_job(&mut self, job: &Finished) {
        self.add(&job.name, job.time, job.succeeded(), !job.skips.is_empty());
    }

    /// Prints the totals. Fails if a test failed.
    pub fn finish(&self, suite: &str) -> Result<()> {
        println!("{suite}: {} passed, {} failed, {} skipped", self.passed, self.failed.len(), self.skipped);
        ensure!(self.failed.is_empty(), "these tests failed:\n  {}", self.failed.join("\n  "));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(name: &str, script: &str) -> Job {
        let mut sh = Command::new("sh");
        sh.args(["-c", script]);
        Job::new(format!("jobs test {name}"), sh)
    }

    #[test]
    fn skips_and_failures_do_not_count_as_passed() {
        let jobs = vec![
            script("a", "echo fine"),
            script("b", "printf 'skipped: disk (no mount)' >&2; sleep 0.1"),
            script("c", "echo 'skipped: disk (no mount)'; exit 1"),
        ];
        let mut tally = Tally::default();
        let (ran, skips) = skips::during(|| run_all(jobs, 2, |job| tally.add_job(&job)));
        ran.unwrap();
        assert_eq!(tally, Tally { passed: 1, skipped: 1, failed: vec!["jobs test c".into()] });
        assert!(skips.contains("disk (no mount)"), "{skips:?}");
        assert!(tally.finish("jobs").is_err());
    }

    #[test]
    fn two_jobs_run_at_the_same_time() {
        let folder = tempfile::tempdir().unwrap();
        let jobs = [("x", "y"), ("y", "x")].map(|(own, other)| {
            let mut job = script(own, &format!("touch {own}; until [ -e {other} ]; do sleep 0.02; done"));
            job.command.current_dir(&folder);
            job.until(Some(Instant::now() + Duration::from_secs(60)))
        });
        let mut succeeded = Vec::new();
        run_all(jobs.into(), 2, |job| succeeded.push(job.succeeded())).unwrap();
        assert_eq!(succeeded, [true, true]);
    }

    #[test]
    fn a_job_is_killed_at_its_deadline() {
        let job = script("late", "exec sleep 600").until(Some(Instant::now())).run().unwrap();
        assert!(job.status.is_none() && !job.succeeded());
    }
}
