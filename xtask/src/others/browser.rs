//! Headless Chromium uses the example apps and the dashboard on real nodes, and tmux runs `numax top`.
//! The tests are in `xtask/browser/tests`.

use crate::lan::network::Tool;
use crate::setup::Language;
use crate::shell;
use anyhow::Result;
use std::path::Path;

pub const TOOLS: &[Tool] = &[("chromium", "chromium"), ("tmux", "tmux")];

pub fn example_apps(numax: &Path) -> Result<()> {
    if !(Language::JavaScript.present() && Language::Python.present()) {
        eprintln!("   skipped: browser (it needs Node.js and Python)");
        return Ok(());
    }
    let folder = shell::root().join("xtask/browser");
    let install = ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
    shell::run(shell::program("npm").current_dir(&folder).args(install))?;
    shell::run(shell::program("npm").current_dir(&folder).args(["test", "--silent"]).env("NUMAX", numax))
}
