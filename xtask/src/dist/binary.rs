//! `cargo xtask binary`: the release executable for this machine. This part of a release also runs on macOS and Windows.

use crate::foreground::Foreground;
use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use numax_harness::http;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The platforms of a release.
pub const TARGETS: [&str; 5] =
    ["x86_64-unknown-linux-gnu", ARM64, "x86_64-apple-darwin", "aarch64-apple-darwin", WINDOWS];
pub const ARM64: &str = "aarch64-unknown-linux-gnu";
pub const WINDOWS: &str = "x86_64-pc-windows-msvc";

/// The `RUSTFLAGS` that link the C library statically. They have no effect on macOS.
pub fn static_flags(target: &str) -> &'static str {
    match target {
        // Position-independent code can need more GOT entries than the 4,096 that the C library can address. rustc links no
        // static position-independent executable for this target anyway.
        ARM64 => "-C target-feature=+crt-static -C relocation-model=static",
        _ => "-C target-feature=+crt-static",
    }
}

/// Options of `cargo xtask binary`.
#[derive(clap::Args)]
pub struct Options {
    /// Use this program instead of building one.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Check that the executable serves a request with this build of examples/visits-rust.
    #[arg(long, value_name = "WASM")]
    guest: Option<PathBuf>,
}

/// Writes the stripped executable to `target/binaries/TARGET`.
pub fn run(options: &Options) -> Result<()> {
    let binary = strip(&program(options.program.as_deref())?, &shell::target_dir().join("binaries"))?;
    if let Some(guest) = &options.guest {
        serves_a_request(&mut Command::new(&binary), guest)?;
    }
    println!("{}", binary.display());
    Ok(())
}

/// The target of this machine.
pub fn host() -> Result<&'static str> {
    let host = shell::output(shell::program("rustc").args(["--print", "host-tuple"]))?;
    let host = host.trim();
    TARGETS.into_iter().find(|target| *target == host).with_context(|| {
        format!("{host} is not a release platform; use `cargo install --locked --path host/node/cli`")
    })
}

/// The executable's file name on a platform.
pub fn file_name(target: &str) -> &'static str {
    if target == WINDOWS { "numax.exe" } else { "numax" }
}

/// The program that was named, or else the optimised and static one, which is built.
pub fn program(named: Option<&Path>) -> Result<PathBuf> {
    if let Some(named) = named {
        return named.canonicalize().with_context(|| format!("--program {}", named.display()));
    }
    build(&shell::root(), &shell::target_dir())
}

/// Builds the optimised and static program of the checkout at `source`, below `target_dir`.
pub fn build(source: &Path, target_dir: &Path) -> Result<PathBuf> {
    // Naming the target keeps the flag from macros and build scripts, which cannot be static.
    let target = host()?;
    let mut build = shell::cargo();
    build.args(["build", "--locked", "--profile", "dist", "--target", target]);
    build.args(["-p", "numax-cli", "--bin", "numax", setup::DASHBOARD]);
    // In the usual folder, cargo would put this profile's build scripts into target/dist, beside the archive.
    let folder = target_dir.join("dist-build");
    shell::run(
        build.current_dir(source).arg("--target-dir").arg(&folder).env("RUSTFLAGS", static_flags(target)),
    )?;
    Ok(folder.join(target).join("dist").join(file_name(target)))
}

/// Copies `program` without its symbols to `binaries/TARGET`, and returns the copy's path.
pub fn strip(program: &Path, binaries: &Path) -> Result<PathBuf> {
    let target = host()?;
    fs::create_dir_all(binaries.join(target))?;
    let copy = binaries.join(target).join(file_name(target));
    if target == WINDOWS {
        // Its symbols are in a separate file already.
        fs::copy(program, &copy)?;
    } else {
        shell::run(shell::program("strip").arg("-o").arg(&copy).arg(program))?;
    }
    Ok(copy)
}

/// Has `numax` compile the visits example with an empty cache, and count one visit.
pub fn serves_a_request(numax: &mut Command, guest: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    for extension in ["wasm", "policy.toml"] {
        let file = guest.with_extension(extension);
        fs::copy(&file, home.path().join("app").with_extension(extension))
            .with_context(|| format!("cannot read {}", file.display()))?;
    }
    // Few instances: qemu before version 8 tracks each page of the address space that they reserve.
    numax.args(["run", "app.wasm", "--http", "127.0.0.1:0", "--max-instances", "8"]);
    numax.current_dir(&home).env("XDG_CACHE_HOME", home.path().join("cache"));
    let mut node = Foreground::start(numax)?;
    let response = node.url().and_then(|url| http::ask("POST", &format!("{url}/visits"), ""));
    node.kill()?;
    let http::Reply { status, body, .. } = response?;
    ensure!(status == 200 && body.contains(r#""visits":1"#), "got {status} {body}\n{}", node.stop());
    eprintln!("   POST /visits: {status} {}", body.trim());
    Ok(())
}
