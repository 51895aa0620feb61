//! What comes in with dependencies: licences, origins, and holes that are known. `deny.toml` says what is allowed.

use crate::shell;
use anyhow::{Context, Result};
use std::fs;
use std::path::PathBuf;

/// Names a copy of the advisory database: an archive (.tar.gz) of github.com/rustsec/advisory-db.
const ADVISORIES: &str = "NUMAX_ADVISORIES";

/// Where cargo-deny looks for the database: `db-path` of deny.toml, and a name that it makes of the database's address.
const DATABASE: &str = "target/advisories/advisory-db-3157b0e258782691";

/// Checks all of it; advisories only with a copy of their database, so that a test never depends on what was published today.
pub fn check() -> Result<()> {
    if !shell::exists("python3", "--version") {
        eprintln!("   not checked: cargo-deny comes from PyPI, and there is no python3");
        return Ok(());
    }
    let checkers = checkers()?;
    let deny = checkers.join("cargo-deny");
    let about = ["check", "--hide-inclusion-graph", "bans", "licenses", "sources"];
    shell::run(shell::program(&deny).args(about))?;
    let Some(archive) = std::env::var_os(ADVISORIES) else {
        eprintln!(
            "   advisories not checked: {ADVISORIES} names no archive of github.com/rustsec/advisory-db"
        );
        return Ok(());
    };
    unpack(std::path::absolute(archive)?)?;
    shell::run(shell::program(&deny).args(["--offline", "check", "--hide-inclusion-graph", "advisories"]))?;
    // cargo-audit goes by the lock file, and so sees crates too that no feature of today builds.
    let mut audit = shell::program(checkers.join("cargo-audit"));
    audit.args(["audit", "--db", DATABASE, "--no-fetch", "--no-yanked", "--stale", "--deny", "warnings"]);
    let allowed = fs::read_to_string(shell::root().join("deny.toml"))?;
    for advisory in allowed.split('"').filter(|quoted| quoted.starts_with("RUSTSEC-")) {
        audit.args(["--ignore", advisory]);
    }
    shell::run(&mut audit)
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
        .with_context(|| format!("{ADVISORIES} names no such archive"))?;
    let age = fs::metadata(folder.join("support.toml"))?.modified()?.elapsed().unwrap_or_default();
    eprintln!("   advisories as they were {} days ago", age.as_secs() / 86_400);
    let commit = ["-c", "user.name=numax", "-c", "user.email=", "-c", "commit.gpgsign=false", "commit"];
    for command in
        [&["init", "--quiet"][..], &["add", "--all"], &[&commit[..], &["--quiet", "-m", "copy"]].concat()]
    {
        shell::run(shell::program("git").current_dir(&folder).args(command))?;
    }
    Ok(())
}
