//! A small Debian system in `target/tools`, for steps that need a whole system or newer packages than this machine has.

use crate::lan::network;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail};
use std::fs;
use std::path::PathBuf;

/// Debian 13. The Wine of Debian 12 lacks `bcryptprimitives.dll`, which Rust's standard library imports.
const SUITE: &str = "trixie";

/// Where [`mount`] puts the system.
pub const ROOT: &str = "/run/debian/root";

fn folder() -> PathBuf {
    shell::target_dir().join("tools").join(format!("debian-{SUITE}"))
}

/// Creates the system if it is missing, and installs packages in it.
pub fn install(packages: &[&str]) -> Result<()> {
    if let Some(reason) = network::obstacle(&[("debootstrap", "debootstrap")]) {
        bail!(Unavailable(reason));
    }
    if !folder().is_dir() {
        let staged = folder().with_extension("partial");
        if staged.exists() {
            fs::remove_dir_all(&staged)?;
        }
        fs::create_dir_all(&staged)?;
        // With mounts of its own, an interrupted run leaves nothing mounted in the folder.
        let mut create = shell::program("unshare");
        create.args(["--mount", "debootstrap", "--variant=minbase", SUITE]).arg(&staged);
        shell::output(&mut create).context(Unavailable(format!("debootstrap cannot install {SUITE}")))?;
        fs::rename(staged, folder())?;
    }
    let script = r#"dpkg --status "$@" >/dev/null 2>&1 ||
        { apt-get update && apt-get install --yes --no-install-recommends "$@"; }"#;
    let mut apt = shell::program("chroot");
    apt.arg(folder()).args(["sh", "-c", script, "sh"]).args(packages);
    shell::output(apt.env("DEBIAN_FRONTEND", "noninteractive"))
        .context(Unavailable(format!("apt-get cannot install {} in {SUITE}", packages.join(" "))))?;
    Ok(())
}

/// Mounts the system at [`ROOT`], in a process that has built a LAN. Changes stay in memory, and end with that process.
pub fn mount() -> Result<()> {
    network::script(&format!(
        "mkdir -p {ROOT}; cd {ROOT}/..; mkdir changes work; ln -s {} system
         mount -t overlay overlay -o lowerdir=system,upperdir=changes,workdir=work {ROOT}",
        shlex::try_quote(&folder().to_string_lossy())?
    ))
}
