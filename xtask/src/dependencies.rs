//! What comes in with dependencies: licences, origins, and holes that are known. `deny.toml` says what is allowed.

use crate::{shell, skips};
use anyhow::{Context, Result, bail};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

/// Names a copy of the advisory database: an archive (.tar.gz) of github.com/rustsec/advisory-db.
const ADVISORIES: &str = "NUMAX_ADVISORIES";

/// Where cargo-deny looks for the database: `db-path` of deny.toml, and a name that it makes of the database's address.
const DATABASE: &str = "target/advisories/advisory-db-3157b0e258782691";

/// Checks all of it; advisories only with a copy of their database, so that a test never depends on what was published today.
pub fn check() -> Result<()> {
    if let Some(gap) = check_with(std::env::var_os(ADVISORIES).map(PathBuf::from), shell::run)? {
        skips::report("part of the dependency check", gap);
    }
    Ok(())
}

/// Checks all of it for a release, where leaving out the advisories is an error. Returns a note with their age.
pub fn check_all(archive: Option<PathBuf>) -> Result<String> {
    let archive = archive
        .or_else(|| std::env::var_os(ADVISORIES).map(PathBuf::from))
        .context("pass --advisories with a .tar.gz of github.com/rustsec/advisory-db")?;
    if let Some(gap) = check_with(Some(archive), shell::run)? {
        bail!(gap);
    }
    Ok(format!("with advisories that are {} days old", age_in_days()?))
}

/// The age of the unpacked advisory database.
fn age_in_days() -> Result<u64> {
    let written = fs::metadata(shell::root().join(DATABASE).join("support.toml"))?.modified()?;
    Ok(written.elapsed().unwrap_or_default().as_secs() / 86_400)
}

/// Says what it has left out, if anything.
fn check_with(archive: Option<PathBuf>, run: fn(&mut Command) -> Result<()>) -> Result<Option<String>> {
    if !shell::exists("python3", "--version") {
        return Ok(Some("not checked: cargo-deny comes from PyPI, and there is no python3".to_owned()));
    }
    let checkers = checkers()?;
    let deny = checkers.join("cargo-deny");
    let about = ["check", "--hide-inclusion-graph", "bans", "licenses", "sources"];
    run(shell::program(&deny).args(about))?;
    let Some(archive) = archive else {
        let why = "names no archive of github.com/rustsec/advisory-db";
        return Ok(Some(format!("advisories not checked: {ADVISORIES} {why}")));
    };
    unpack(std::path::absolute(archive)?)?;
    run(shell::program(&deny).args(["--offline", "check", "--hide-inclusion-graph", "advisories"]))?;
    // cargo-audit goes by the lock file, and so sees crates too that no feature of today builds.
    let mut audit = shell::program(checkers.join("cargo-audit"));
    audit.args(["audit", "--db", DATABASE, "--no-fetch", "--no-yanked", "--stale", "--deny", "warnings"]);
    let allowed = fs::read_to_string(shell::root().join("deny.toml"))?;
    for advisory in allowed.split('"').filter(|quoted| quoted.starts_with("RUSTSEC-")) {
        audit.args(["--ignore", advisory]);
    }
    run(&mut audit).map(|()| None)
}

/// Installs cargo-deny and cargo-audit the first time, and gives their folder.
fn checkers() -> Result<PathBuf> {
    let folder = shell::target_dir().join("tools/deny-0.20.2-audit-0.22.2");
    let programs = folder.join("bin");
    if !programs.is_dir() {
        let pip = ["-m", "pip", "install", "--quiet", "--no-deps", "--only-binary=:all:", "--require-hashes"];
        let mut install = shell::program("python3");
        install.args(pip).args(["--requirement", "xtask/checkers.txt", "--target"]).arg(&folder);
        shell::run(install.env("PIP_ROOT_USER_ACTION", "ignore"))?;
    }
    Ok(programs)
}

/// Makes the git repository of the archive that cargo-deny wants.
fn unpack(archive: PathBuf) -> Result<()> {
    let folder = shell::root().join(DATABASE);
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    let mut tar = shell::program("tar");
    shell::run(tar.args(["--strip-components=1", "-xzf"]).arg(&archive).arg("-C").arg(&folder))
        .with_context(|| format!("cannot unpack the advisories in {}", archive.display()))?;
    eprintln!("   advisories as they were {} days ago", age_in_days()?);
    let commit = ["-c", "user.name=numax", "-c", "user.email=", "-c", "commit.gpgsign=false", "commit"];
    for command in
        [&["init", "--quiet"][..], &["add", "--all"], &[&commit[..], &["--quiet", "-m", "copy"]].concat()]
    {
        shell::run(shell::program("git").current_dir(&folder).args(command))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Stdio;

    /// Or a hole that is made up would stand in the output like a real one.
    fn quietly(checker: &mut Command) -> Result<()> {
        shell::run(checker.stdout(Stdio::null()).stderr(Stdio::null()))
    }

    /// Checks with a database that knows one hole, in all versions of a crate.
    fn with_a_hole_in(name: &str) -> Result<Option<String>> {
        let folder = tempfile::tempdir()?;
        let about = folder.path().join("db/crates").join(name);
        fs::create_dir_all(&about)?;
        let head = format!("id = \"RUSTSEC-2020-9999\"\npackage = \"{name}\"\ndate = \"2020-01-01\"");
        let advisory =
            format!("```toml\n[advisory]\n{head}\n[versions]\npatched = []\n```\n\n# A hole\n\nMade up.\n");
        fs::write(about.join("RUSTSEC-2020-9999.md"), advisory)?;
        fs::write(folder.path().join("db/support.toml"), "")?;
        shell::run(shell::program("tar").current_dir(&folder).args(["-czf", "db.tar.gz", "db"]))?;
        check_with(Some(folder.path().join("db.tar.gz")), quietly)
    }

    #[test]
    fn a_known_hole_fails_and_a_missing_database_does_not_pass_for_a_check() {
        assert!(check_with(None, quietly).unwrap().unwrap().contains("not checked"));
        if numax_testing::has_tool("python3") {
            assert_eq!(with_a_hole_in("no-crate-of-ours").unwrap(), None);
            assert!(with_a_hole_in("wasmtime").unwrap_err().to_string().contains("advisories"));
            // It is in the lock file, and nothing builds it.
            assert!(with_a_hole_in("embedded-io").unwrap_err().to_string().contains("cargo-audit"));
        }
    }
}
