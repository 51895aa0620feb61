//! Installs the packages of a reference server.

use anyhow::{Context, Result, ensure};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Installs the packages of a folder of `bench`, without their scripts. Returns the path of its `server.js`.
pub fn install(name: &str) -> Result<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(name);
    if !folder.join("node_modules").is_dir() {
        let install = ["install", "--no-save", "--ignore-scripts", "--no-audit", "--no-fund"];
        let status = Command::new("npm").current_dir(&folder).args(install).status();
        ensure!(
            status.context("this group needs node and npm")?.success(),
            "cannot install the packages of {name}"
        );
    }
    Ok(folder.join("server.js"))
}
