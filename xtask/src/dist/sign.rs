//! `cargo xtask sign`: one cosign signature on `SHA256SUMS`, which covers every file of a release.

use super::CHECKSUMS;
use crate::shell;
use crate::tools::{COSIGN, expect_failure};
use anyhow::{Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const BUNDLE: &str = "SHA256SUMS.sigstore.json";

/// Options of `cargo xtask sign`.
#[derive(clap::Args)]
pub struct Options {
    /// The folder that `cargo xtask dist` wrote.
    folder: PathBuf,
    /// Sign with this private key. COSIGN_PASSWORD holds its password.
    #[arg(long, value_name = "FILE", required_unless_present = "keyless")]
    key: Option<PathBuf>,
    /// Sign with the workflow's identity, and record the signature in Sigstore's public log.
    #[arg(long, conflicts_with = "key")]
    keyless: bool,
}

/// Writes the signature bundle beside the checksums.
pub fn run(options: &Options) -> Result<()> {
    let folder = std::path::absolute(&options.folder)?;
    ensure!(
        folder.join(CHECKSUMS).is_file(),
        "{} has no {CHECKSUMS}; run `cargo xtask dist`",
        folder.display()
    );
    shell::run(&mut check_files(&folder))?;
    shell::run(&mut signer(&folder, options.key.as_deref())?)
}

fn signer(folder: &Path, key: Option<&Path>) -> Result<Command> {
    let mut cosign = COSIGN.command()?;
    cosign.current_dir(folder).args(["sign-blob", "--yes", "--bundle", BUNDLE, CHECKSUMS]);
    if let Some(key) = key {
        cosign
            .args(["--use-signing-config=false", "--tlog-upload=false", "--key"])
            .arg(std::path::absolute(key)?);
        cosign.arg("--trusted-root").arg(empty_trusted_root());
    }
    cosign.stdout(Stdio::null());
    Ok(cosign)
}

/// Keeps cosign from downloading Sigstore's certificates, which a key does not need.
fn empty_trusted_root() -> PathBuf {
    shell::root().join("xtask/src/dist/empty-trusted-root.json")
}

fn check_files(folder: &Path) -> Command {
    let mut check = shell::program("sha256sum");
    check.current_dir(folder).args(["--check", "--quiet", CHECKSUMS]);
    check
}

/// Signs a scratch release with a new key and verifies it. Then changes a byte in `file`, and one in the checksums.
pub fn check(folder: &Path, file: &Path) -> Result<()> {
    let mut generate = COSIGN.command()?;
    shell::run(generate.current_dir(folder).arg("generate-key-pair").env("COSIGN_PASSWORD", ""))?;
    shell::run(signer(folder, Some(&folder.join("cosign.key")))?.env("COSIGN_PASSWORD", ""))?;
    let mut verify = COSIGN.command()?;
    verify.current_dir(folder).args(["verify-blob", "--key", "cosign.pub", "--insecure-ignore-tlog"]);
    verify.args(["--bundle", BUNDLE, CHECKSUMS, "--trusted-root"]).arg(empty_trusted_root());
    shell::run(&mut verify)?;
    shell::run(&mut check_files(folder))?;

    change_a_byte(file)?;
    expect_failure(check_files(folder).env("LC_ALL", "C"), "FAILED")?;
    change_a_byte(&folder.join(CHECKSUMS))?;
    expect_failure(&mut verify, "failed to verify signature")
}

fn change_a_byte(file: &Path) -> Result<()> {
    let mut bytes = fs::read(file)?;
    bytes[0] ^= 1;
    Ok(fs::write(file, bytes)?)
}
