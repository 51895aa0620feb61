//! `cargo xtask dist`: what people install. One static program in an archive, and an installer that knows the archive's hash.

mod licences;
pub mod mirror;

use crate::{setup, shell};
use anyhow::{Context, Result};
use std::fs;
use std::path::{Path, PathBuf};

const TARGET: &str = "x86_64-unknown-linux-gnu";
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Where each shell looks for completions, below a prefix.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/numax"),
    ("fish", "share/fish/vendor_completions.d/numax.fish"),
    ("zsh", "share/zsh/site-functions/_numax"),
];

/// Options of `cargo xtask dist`.
#[derive(clap::Args)]
pub struct Options {
    /// Pack this program, and build none.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Where archive, hash and installer go [default: target/dist].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Builds and packs.
pub fn run(options: &Options) -> Result<()> {
    let out = std::path::absolute(options.out.clone().unwrap_or_else(|| shell::target_dir().join("dist")))?;
    let archive = pack(&program(options.program.as_deref())?, &out)?;
    println!("{}", archive.display());
    eprintln!("\nTo install it from here:  NUMAX_DOWNLOAD=file://{0} sh {0}/install.sh", out.display());
    Ok(())
}

/// The program that was named, or else the optimised and static one, which is built.
pub fn program(named: Option<&Path>) -> Result<PathBuf> {
    if let Some(named) = named {
        return named.canonicalize().with_context(|| format!("--program {}", named.display()));
    }
    // Naming the target keeps the flag from macros and build scripts, which cannot be static.
    let mut build = shell::cargo();
    build.args(["build", "--profile", "dist", "--target", TARGET, "-p", "numax-cli", "--bin", "numax"]);
    build.arg(setup::DASHBOARD);
    // In the usual folder, cargo would put this profile's build scripts into target/dist, beside the archive.
    let folder = shell::target_dir().join("dist-build");
    build.arg("--target-dir").arg(&folder);
    shell::run(build.env("RUSTFLAGS", "-C target-feature=+crt-static"))?;
    Ok(folder.join(TARGET).join("dist/numax"))
}

/// Writes the archive of `program`, its hash and `install.sh` into `out`, and gives the archive's path.
pub fn pack(program: &Path, out: &Path) -> Result<PathBuf> {
    let (name, stage) = (format!("numax-{VERSION}-{TARGET}"), tempfile::tempdir()?);
    let stripped = lay_out(program, &stage.path().join(&name))?;

    fs::create_dir_all(out).with_context(|| format!("cannot create {}", out.display()))?;
    let file = format!("{name}.tar.gz");
    let archive = out.join(&file);
    // One program gives one archive, whoever packs it and whenever.
    let mut tar = shell::program("tar");
    tar.args([
        "--sort=name",
        "--mtime=@1700000000",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--mode=u=rwX,go=rX",
    ]);
    shell::run(tar.arg("-czf").arg(&archive).arg("-C").arg(stage.path()).arg(&name))?;
    let sum = shell::output(shell::program("sha256sum").current_dir(out).arg(&file))?;
    fs::write(out.join(format!("{file}.sha256")), &sum)?;

    let installer = include_str!("install.sh")
        .replace("@VERSION@", VERSION)
        .replace("@NAME@", &name)
        .replace("@SHA256@", sum.split(' ').next().unwrap_or_default())
        .replace("@DOWNLOAD@", &format!("{}/releases/download/v{VERSION}", env!("CARGO_PKG_REPOSITORY")))
        .replace("@COMPLETIONS@", &COMPLETIONS.map(|(_, path)| path).join(" "));
    fs::write(out.join("install.sh"), installer)?;
    let mib = |file: &Path| file.metadata().map(|about| about.len() as f64 / f64::from(1 << 20));
    eprintln!("   program {:.1} MiB, archive {:.1} MiB", mib(&stripped)?, mib(&archive)?);
    Ok(archive)
}

/// Puts everything below `prefix` as it will be installed, and gives the program's path there.
fn lay_out(program: &Path, prefix: &Path) -> Result<PathBuf> {
    let place = |name: &str| {
        let path = prefix.join(name);
        fs::create_dir_all(path.parent().unwrap_or(prefix)).map(|()| path)
    };
    let numax = place("bin/numax")?;
    shell::run(shell::program("strip").arg("-o").arg(&numax).arg(program))?;
    shell::run(shell::program(&numax).args(["man", "--out"]).arg(place("share/man/man1")?))?;
    for (name, path) in COMPLETIONS {
        fs::write(place(path)?, shell::output(shell::program(&numax).args(["completions", name]))?)?;
    }
    fs::copy(shell::root().join("LICENSE"), place("share/doc/numax/LICENSE")?)?;
    fs::write(place("share/doc/numax/THIRD-PARTY")?, licences::of_dependencies(TARGET)?)?;
    Ok(numax)
}
