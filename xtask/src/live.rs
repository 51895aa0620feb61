//! `cargo xtask live`: TipTap, Quill and CodeMirror type in Chromium while nodes are killed. The script is in `xtask/live`.

use crate::lan::network;
use crate::setup::{self, Language};
use crate::shell;
use anyhow::{Result, bail, ensure};
use std::path::PathBuf;

/// Options of `cargo xtask live`.
#[derive(clap::Args)]
pub struct Options {
    /// How long the editors type. A node is killed every 10 seconds.
    #[arg(long, value_name = "N", default_value_t = 5.0)]
    minutes: f64,
    /// The program to test, instead of building it.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// Installs the browser and the editors, and runs the script.
pub fn run(options: &Options) -> Result<()> {
    ensure!(options.minutes.is_finite() && options.minutes > 0.0, "--minutes must be more than 0");
    ensure!(Language::JavaScript.present(), "this command needs Node.js and npm");
    if let Some(why) = network::install(&[("chromium", "chromium")]) {
        bail!("cannot start a browser: {why}");
    }
    let numax = match &options.program {
        Some(program) => std::path::absolute(program)?,
        None => setup::toolchain().and_then(|()| shell::step("build numax", setup::numax))?,
    };
    for folder in ["xtask/browser", "xtask/yjs", "xtask/live", "examples/collaborative_editor"] {
        let install =
            ["install", "--no-save", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
        shell::run(shell::program("npm").current_dir(shell::root().join(folder)).args(install))?;
    }
    let mut node = shell::program("node");
    node.args(["--test-reporter=spec", "xtask/live/tests/kills.js"]);
    shell::run(node.env("NUMAX", numax).env("MINUTES", options.minutes.to_string()))
}
