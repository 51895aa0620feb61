//! The installer, against a server on loopback.

use super::Bench;
use crate::dist::{self, mirror};
use crate::foreground::Foreground;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Result, bail, ensure};
use std::fs;

/// It installs, also over a numax that runs; whatever goes wrong is said and leaves nothing behind.
pub fn installer(bench: &Bench) -> Result<()> {
    if std::env::consts::ARCH != "x86_64" || !shell::exists("curl", "--version") {
        bail!(Unavailable("it needs x86_64 and curl".into()));
    }
    let out = bench.home.join("dist");
    let home = bench.home.join("a user");
    let archive = dist::pack(&bench.numax, &out)?;
    let url = mirror::serve(out.clone())?;
    fs::create_dir(&home)?;
    let sh = |line: &str, succeeds: bool, words: &str| {
        let ended = mirror::user(&home, &url, line).current_dir(&out).output()?;
        let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
        ensure!(
            ended.status.success() == succeeds && said.contains(words),
            "{line}: {}\n{said}",
            ended.status
        );
        Ok(())
    };
    let nothing_is_there = || sh(r#"! find "$HOME" ! -type d | grep ."#, true, "");

    sh("sha256sum -c *.sha256 SHA256SUMS", true, "OK")?;
    let tools = "uname sha256sum tar gzip mkdir mktemp rm cp mv ln readlink find";
    sh(&format!("mkdir few && for t in {tools}; do ln -s $(command -v $t) few; done"), true, "")?;
    for (line, words) in [
        ("uname() { [ $1 = -s ] && echo Darwin || echo arm64; }; . ./install.sh", "this is Darwin arm64"),
        ("PATH=$PWD/few /bin/sh install.sh", "neither curl nor wget"),
        ("NUMAX_DOWNLOAD=$NUMAX_DOWNLOAD/gone sh install.sh", "cannot download"),
        ("ulimit -c 0; ulimit -f 100; sh install.sh", "room on the disk"),
        ("sh install.sh --to /dev/null/x", "cannot write to /dev/null/x"),
        ("sh install.sh --to", "needs a folder"),
        ("sh install.sh --force", "--force is not known"),
        ("sh install.sh --uninstall", "there is no"),
        ("HOME= sh install.sh", "HOME is not set"),
        ("head -n -9 install.sh | sh", "yntax error"),
    ] {
        sh(line, false, words)?;
        nothing_is_there()?;
    }

    // One folder is read-only. Root could write there anyway, so it drops its capabilities.
    let read_only = r#"mkdir -p locked/share/zsh && chmod 555 locked/share/zsh
        $([ $(id -u) = 0 ] && echo setpriv --bounding-set=-all --inh-caps=-all) sh install.sh --to locked"#;
    sh(read_only, false, "cannot write to")?;
    sh("! find locked ! -type d | grep .", true, "")?;

    let numax = mirror::install(&home, &url)?;
    sh(
        r#"cd "$HOME/.local" && bin/nx -V && ls share/man/man1/numax-ca-issue.1 share/zsh/*/_numax"#,
        true,
        "numax 0.",
    )?;
    let mut run = shell::program(&numax);
    run.current_dir(&bench.home).arg("run").arg(bench.rust()?).args(["--http", "127.0.0.1:0"]);
    let mut node = Foreground::start(&mut run)?;
    let page = node.url()?;
    // Without curl, where there is wget.
    sh(
        "ln -s $(command -v wget || command -v curl) few && PATH=$PWD/few /bin/sh install.sh",
        true,
        "export PATH=",
    )?;
    sh(&format!("curl -fsS -X POST {page}/visits"), true, "\"visits\":1")?;

    let mut bytes = fs::read(&archive)?;
    fs::write(&archive, &bytes[..bytes.len() / 2])?;
    sh("sh install.sh", false, "is damaged")?;
    bytes[1000] ^= 1;
    fs::write(&archive, bytes)?;
    sh("sh install.sh", false, "is damaged")?;
    shell::output(shell::program(&numax).arg("--version"))?;

    sh("sh install.sh --uninstall", true, "is removed")?;
    nothing_is_there()
}
