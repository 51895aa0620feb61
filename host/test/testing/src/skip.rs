//! Reports tests that this machine cannot run.

use std::io::Write;
use std::{env, io, thread};

/// Starts each line that reports a skip. `cargo xtask` counts these lines in the output of the tests that it runs.
pub const SKIP_PREFIX: &str = "skipped: ";

/// Reports that the calling test cannot run, or can run only in part. Call it on the test's own thread.
pub fn skip(reason: &str) {
    let line = format!("\n{SKIP_PREFIX}{} ({reason})\n", thread::current().name().unwrap_or("a test"));
    // The test harness would capture `eprintln!`, and discard it when the test returns.
    let _ = io::stderr().write_all(line.as_bytes());
}

/// Whether the variable `CI` is set. A missing toolchain is then a failure.
#[must_use]
pub fn is_ci() -> bool {
    env::var_os("CI").is_some_and(|value| !value.is_empty())
}

/// Whether a program that CONTRIBUTING.md lists as a prerequisite is on the `PATH`. Reports a [`skip`] if it is not.
///
/// # Panics
/// If the program is missing and `CI` is set.
#[must_use]
pub fn has_tool(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&path).any(|folder| folder.join(program).is_file());
    if !found {
        assert!(!is_ci(), "{program} is not on the PATH, and CI is set; install {program}");
        skip(&format!("{program} is not on the PATH"));
    }
    found
}
