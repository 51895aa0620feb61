//! Checks the systemd unit without starting it.

use crate::shell;
use crate::tools::{self, Unavailable};
use anyhow::{Result, ensure};
use std::fs;
use std::path::Path;

/// Verifies the unit and its `numax.toml`. Returns the exposure that systemd gives the unit, at most 2 of 10.
pub fn check(numax: &Path) -> Result<String> {
    ensure!(tools::on_path("systemd-analyze").is_some(), Unavailable("install systemd".into()));
    let folder = tempfile::tempdir()?;
    let unit = folder.path().join("numax.service");
    let text = fs::read_to_string(shell::root().join("deploy/systemd/numax.service"))?;
    fs::write(&unit, text.replace("/usr/local/bin/numax", &format!("\"{}\"", numax.display())))?;

    // With --recursive-errors, a warning about this unit is an error.
    shell::run(
        shell::program("systemd-analyze").args(["verify", "--man=no", "--recursive-errors=no"]).arg(&unit),
    )?;
    shell::run(shell::program(numax).args(["config", "validate", "--config", "deploy/systemd/numax.toml"]))?;
    let rate = ["security", "--offline=true", "--threshold=20"];
    let rating = shell::output(shell::program("systemd-analyze").args(rate).arg(&unit))?;
    let exposure = rating.rsplit_once("numax.service: ").and_then(|(_, rest)| rest.split(' ').next());
    Ok(format!("exposure {} of 10", exposure.unwrap_or("at most 2")))
}
