//! Builds earlier commits of this repository, in `target/upgrade`.

use crate::shell;
use anyhow::{Context, Result};
use std::fs;
use std::path::PathBuf;

/// Replaces a commit's own profiles, which optimise even development builds.
const PROFILE: &str = "[profile.dev]\ndebug = false\nincremental = false\n";

/// Where [`program`] unpacks a commit.
pub fn source(commit: &str) -> PathBuf {
    shell::target_dir().join("upgrade").join(commit)
}

/// The unoptimised program of a commit. It is built only once.
pub fn program(commit: &str) -> Result<PathBuf> {
    let source = source(commit);
    let program = source.join("numax");
    if program.is_file() {
        return Ok(program);
    }
    shell::step(&format!("build commit {commit}"), || {
        fs::create_dir_all(&source)?;
        let archive = tempfile::NamedTempFile::new()?;
        shell::run(shell::program("git").args(["archive", commit, "--output"]).arg(archive.path())).context(
            "this needs the repository's history; in a shallow clone, run `git fetch --unshallow`",
        )?;
        shell::run(shell::program("tar").arg("-xf").arg(archive.path()).current_dir(&source))?;

        let manifest = fs::read_to_string(source.join("Cargo.toml"))?;
        let (packages, _) = manifest.split_once("[profile.dev]").context("Cargo.toml has no dev profile")?;
        fs::write(source.join("Cargo.toml"), format!("{packages}{PROFILE}"))?;

        let build = ["build", "--locked", "--package=numax-cli", "--bin=numax", "--target-dir=target"];
        shell::run(shell::cargo().args(build).current_dir(&source))?;
        Ok(fs::rename(source.join("target/debug/numax"), &program)?)
    })?;
    Ok(program)
}
