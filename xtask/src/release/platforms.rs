//! What a Linux machine can check of the other platforms.

use crate::dist::binary::{self, ARM64, TARGETS};
use crate::lan::network;
use crate::tools::{self, Unavailable};
use crate::{setup, shell};
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Options of `cargo xtask platforms`.
#[derive(clap::Args, Default)]
pub struct Options {
    /// The targets to check [default: all].
    #[arg(value_parser = TARGETS)]
    targets: Vec<String>,
}

/// Type-checks the program, and xtask, which builds it on each platform. C code is not compiled.
pub fn check(options: &Options) -> Result<()> {
    let mut check = shell::cargo();
    // One command for all targets, so that they share macros and build scripts.
    check
        .args(["check", "--locked", "--keep-going", "-p", "numax-cli", "-p", "xtask"])
        .args(setup::dashboard());
    let no_cc = shell::root().join("xtask/src/release/no-cc.sh");
    for target in TARGETS {
        if options.targets.is_empty() || options.targets.iter().any(|named| named == target) {
            add_target(target)?;
            check.args(["--target", target]);
        }
    }
    // The `cc` crate reads these only when it cross-compiles.
    check.envs(["TARGET_CC", "TARGET_CXX", "TARGET_CC_MASM_ASM", "TARGET_AR"].map(|name| (name, &no_cc)));
    // A flag of its own keeps a later build from using the empty archives.
    check.env("RUSTFLAGS", "--cfg=check_only");
    shell::run(check.args(["--config", "profile.dev.opt-level=0"]).env("CARGO_INCREMENTAL", "0"))
}

/// Installs the standard library of a target, if it is missing.
pub fn add_target(target: &str) -> Result<()> {
    let library =
        shell::output(shell::program("rustc").args(["--print", "target-libdir", "--target", target]))?;
    if Path::new(library.trim()).is_dir() {
        return Ok(());
    }
    shell::run(shell::program("rustup").args(["target", "add", target]))
        .context(Unavailable(format!("rustup cannot add {target}")))
}

/// Builds the static program for Linux ARM64 with little optimisation, and has it serve a request under qemu.
pub fn serve_on_arm64(guest: &Path) -> Result<()> {
    const GCC: &str = "aarch64-linux-gnu-gcc";
    ensure!(binary::host()? != ARM64, Unavailable("this machine is ARM64, so `dist` covers it".into()));
    let packages = [(GCC, "gcc-aarch64-linux-gnu libc6-dev-arm64-cross"), ("qemu-aarch64", "qemu-user")];
    if let Some(reason) = network::install(&packages) {
        bail!(Unavailable(reason));
    }
    shell::run(&mut emulated(Path::new("true"))?)
        .context(Unavailable("it needs user namespaces and Linux 6.7 or later".into()))?;
    add_target(ARM64)?;

    let mut build = shell::cargo();
    build.args(["build", "--locked", "-p", "numax-cli", "--bin", "numax", "--target", ARM64]);
    let flags = binary::static_flags(ARM64);
    build.args(["--config", "xtask/arm64.toml"]).env("RUSTFLAGS", flags).env("CARGO_INCREMENTAL", "0");
    shell::run(build.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", GCC))?;
    // Under sudo, the user namespace may have no access to the checkout.
    let folder = tempfile::tempdir()?;
    let program = folder.path().join("numax");
    fs::copy(shell::target_dir().join(ARM64).join("debug/numax"), &program)?;
    binary::serves_a_request(&mut emulated(&program)?, guest)
}

/// Runs `program` in a user namespace whose own binfmt_misc passes ARM64 executables to qemu. Plain `qemu-aarch64`
/// is not enough, because a node starts its executable again to compile a guest.
fn emulated(program: &Path) -> Result<Command> {
    let qemu = tools::on_path("qemu-aarch64").context("qemu-aarch64 is not on the PATH")?;
    // Bytes 18 to 21 of an ELF file: the machine (183) and the start of the version (1).
    let rule = format!(r":arm64:M:18:\xb7\x00\x01\x00::{}:", qemu.display());
    let script = r#"mount -t binfmt_misc none /proc/sys/fs/binfmt_misc &&
        printf %s "$0" >/proc/sys/fs/binfmt_misc/register && exec "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--mount", "sh", "-c", script, &rule]).arg(program);
    // The default model has pointer authentication, which is slow to emulate.
    command.env("QEMU_CPU", "cortex-a72");
    Ok(command)
}
