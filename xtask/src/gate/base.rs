//! Finds and builds the revision that the gate compares against.

use crate::dist::binary;
use crate::{setup, shell};
use anyhow::{Context, Result};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;

/// The committed report of the last accepted revision.
pub const BASELINE: &str = "bench/baselines/gate.json";

/// The commit at which the baseline was recorded.
pub fn recorded_commit() -> Result<String> {
    let text = fs::read_to_string(shell::root().join(BASELINE))
        .with_context(|| format!("cannot read {BASELINE}; pass --base or --base-program"))?;
    let report: Value = serde_json::from_str(&text).with_context(|| format!("{BASELINE} is not JSON"))?;
    Ok(report["commit"].as_str().with_context(|| format!("{BASELINE} names no commit"))?.to_owned())
}

/// The full id of a revision's commit.
pub fn resolve(revision: &str) -> Result<String> {
    let mut git = shell::program("git");
    git.args(["rev-parse", "--quiet", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")]);
    let commit = shell::output(&mut git).with_context(|| {
        format!("there is no commit {revision}; in a shallow clone, run `git fetch --unshallow`")
    })?;
    Ok(commit.trim().to_owned())
}

/// Unpacks a commit into `target/gate` and builds it there. Returns the source folder and the program.
pub fn build(commit: &str, is_dist: bool) -> Result<(PathBuf, PathBuf)> {
    let source = shell::target_dir().join("gate").join(commit);
    fs::create_dir_all(&source)?;
    // The files get the commit's time, so cargo does not build them again in the next run.
    let archive = tempfile::NamedTempFile::new()?;
    shell::run(shell::program("git").args(["archive", commit, "--output"]).arg(archive.path()))?;
    shell::run(shell::program("tar").arg("-xf").arg(archive.path()).current_dir(&source))?;
    if is_dist {
        return binary::build(&source, &source.join("target")).map(|program| (source, program));
    }
    shell::run(setup::release_build().args(["--locked", "--target-dir=target"]).current_dir(&source))?;
    let program = source.join("target/release/numax");
    Ok((source, program))
}
