//! Runs a Windows build under Wine, as host 2 of a LAN. Host 1 runs a Linux node.

use super::debian::{self, ROOT};
use super::platforms;
use crate::lan::hosts::Lan;
use crate::lan::network::{self, address};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::path::{Path, PathBuf};

/// Releases use the MSVC target, which needs Microsoft's libraries to link.
const TARGET: &str = "x86_64-pc-windows-gnu";

const LINUX: u8 = 1;
const WINDOWS: u8 = 2;

/// Runs [`replicate`] in namespaces of its own, with the given Windows program or a new build.
pub fn check(numax: &Path, guest: &Path, windows_program: Option<&Path>) -> Result<()> {
    debian::install(&["wine", "wine64"])?;
    let program = match windows_program {
        Some(path) => path.canonicalize().with_context(|| format!("--windows-program {}", path.display()))?,
        None => build()?,
    };
    let mut inside = network::isolated(numax, guest)?;
    shell::run(inside.args(["release", "--check", "--only", "wine", "--windows-program"]).arg(program))
}

fn build() -> Result<PathBuf> {
    if let Some(reason) = network::install(&[("x86_64-w64-mingw32-gcc", "gcc-mingw-w64-x86-64-win32")]) {
        bail!(Unavailable(reason));
    }
    platforms::add_target(TARGET)?;
    let mut build = shell::cargo();
    build.args(["build", "--locked", "-p", "numax-cli", "--bin", "numax", "--no-default-features"]);
    build.args(["--target", TARGET, "--config", "xtask/wine.toml"]);
    shell::run(build.env("CARGO_INCREMENTAL", "0"))?;
    Ok(shell::target_dir().join(TARGET).join("debug/numax.exe"))
}

/// The Windows node joins a Linux node, serves the counter and replicates. After a kill, its datastore has every write.
pub fn replicate(windows_program: &Path) -> Result<()> {
    let lan = Lan::new(WINDOWS)?;
    debian::mount()?;
    fs::copy(windows_program, Path::new(ROOT).join("numax.exe"))?;
    network::script(&format!(
        "mount --rbind /dev {ROOT}/dev; mount -t proc proc {ROOT}/proc; mount --bind {} {ROOT}/srv",
        shlex::try_quote(&lan.folder(WINDOWS).to_string_lossy())?
    ))?;
    let debian = format!("chroot {ROOT} env -i -C /srv PATH=/usr/bin HOME=/root WINEDEBUG=-all");
    // Wine's own processes would otherwise start with the first command, and keep its output open.
    let boot = "mkdir /root/.wine; wineserver --persistent; wine wineboot";
    lan.run(WINDOWS, &format!("{debian} sh -ec '{boot}' >>log 2>&1"))?;
    let numax = format!("{debian} wine /numax.exe");
    // Wine lacks socket options that QUIC needs.
    let run = format!("{numax} run app.wasm --http 0.0.0.0:8080 --listen 0.0.0.0:9000 --transport tcp");

    lan.certify(LINUX)?;
    let linux = lan.node(LINUX, "--cluster shop")?;
    let _invitation =
        lan.spawn(LINUX, &format!("numax ca invite --cluster shop --peer {}:9000", address(LINUX)))?;
    lan.run(WINDOWS, &lan.invitation(0)?.replacen("numax", &numax, 1))?;
    let node = lan.spawn(WINDOWS, &run)?;
    shell::step("serve and replicate", || {
        lan.agree([LINUX, WINDOWS], 0)?;
        lan.visit(WINDOWS)?;
        lan.visit(LINUX)?;
        lan.agree([LINUX, WINDOWS], 2)?;
        // This asks the node through its named pipe.
        let peers = lan.run(WINDOWS, &format!("{numax} peers"))?;
        ensure!(peers.contains("alive"), "the Windows node lists no live peer:\n{peers}");
        eprint!("{peers}");
        Ok(())
    })?;

    shell::step("reopen the datastore after a kill", || {
        // Without the Linux node, the count can come only from the datastore.
        drop(linux);
        lan.visit(WINDOWS)?;
        drop(node);
        lan.until("the end of the node", [WINDOWS], |host| Ok(lan.visits(host).is_err()))?;
        let _node = lan.spawn(WINDOWS, &run)?;
        lan.agree([WINDOWS], 3)?;
        lan.visit(WINDOWS)?;
        let _linux = lan.node(LINUX, "")?;
        lan.agree([LINUX, WINDOWS], 4)
    })?;
    eprint!("{}", lan.log(WINDOWS));
    Ok(())
}
