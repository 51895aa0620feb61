//! `cargo xtask dist`: the files of a release. Each platform has an archive, its checksum and an SBOM. One installer
//! knows the checksums of all archives. Packing needs Linux.

pub mod binary;
mod licences;
pub mod mirror;
pub mod sbom;
pub mod sign;

pub use binary::program;

use crate::shell;
use anyhow::{Context, Result, ensure};
use binary::{TARGETS, WINDOWS};
use std::fs;
use std::path::{Path, PathBuf};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Lists the SHA-256 of the archives, the SBOMs and the installer.
const CHECKSUMS: &str = "SHA256SUMS";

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
    /// Pack all five platforms from DIR/TARGET, where `cargo xtask binary` puts each executable.
    #[arg(long, value_name = "DIR", conflicts_with = "program")]
    binaries: Option<PathBuf>,
    /// Leave out the platforms that DIR lacks, except this machine's.
    #[arg(long, requires = "binaries")]
    allow_missing: bool,
    /// Where the files go [default: target/dist].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Builds and packs.
pub fn run(options: &Options) -> Result<()> {
    let out = std::path::absolute(options.out.clone().unwrap_or_else(|| shell::target_dir().join("dist")))?;
    match &options.binaries {
        Some(binaries) => {
            let targets = if options.allow_missing {
                built_targets(binaries, binary::host()?)
            } else {
                TARGETS.to_vec()
            };
            pack_targets(&std::path::absolute(binaries)?, &targets, &out)?;
        }
        None => println!("{}", pack(&program(options.program.as_deref())?, &out)?.display()),
    }
    eprintln!("\nTo install it from here:  NUMAX_DOWNLOAD=file://{0} sh {0}/install.sh", out.display());
    Ok(())
}

/// The platforms that have an executable in `binaries`. `host` is always among them, because packing runs its executable.
fn built_targets(binaries: &Path, host: &str) -> Vec<&'static str> {
    let is_built = |target: &str| binaries.join(target).join(binary::file_name(target)).is_file();
    let (built, missing): (Vec<_>, Vec<_>) =
        TARGETS.into_iter().partition(|target| *target == host || is_built(target));
    for target in missing {
        eprintln!(
            "warning: {} has no executable for {target}; the release leaves that platform out",
            binaries.display()
        );
    }
    built
}

/// Writes a release of `program` for this machine's platform into `out`, and returns the archive's path.
pub fn pack(program: &Path, out: &Path) -> Result<PathBuf> {
    let host = binary::host()?;
    let binaries = tempfile::tempdir()?;
    binary::strip(program, binaries.path())?;
    pack_targets(binaries.path(), &[host], out)?;
    Ok(out.join(archive_name(host)))
}

/// The size of a file in MiB.
pub fn mib(file: &Path) -> Result<f64> {
    Ok(file.metadata()?.len() as f64 / f64::from(1 << 20))
}

fn base_name(target: &str) -> String {
    format!("numax-{VERSION}-{target}")
}

fn archive_name(target: &str) -> String {
    base_name(target) + if target == WINDOWS { ".zip" } else { ".tar.gz" }
}

/// `targets` must include this machine's, whose executable writes the manual for all of them.
fn pack_targets(binaries: &Path, targets: &[&str], out: &Path) -> Result<()> {
    let stage = tempfile::tempdir()?;
    let prefix = |target| stage.path().join(base_name(target));
    let staged = |target| prefix(target).join("bin").join(binary::file_name(target));
    for &target in targets {
        let source = binaries.join(target).join(binary::file_name(target));
        ensure!(
            source.is_file(),
            "{} is missing; run `cargo xtask binary` on that platform",
            source.display()
        );
        // Workflow artifacts lose their modes.
        shell::run(shell::program("install").args(["-D", "-m", "755"]).arg(source).arg(staged(target)))?;
    }

    fs::create_dir_all(out).with_context(|| format!("cannot create {}", out.display()))?;
    let checksum = |file: &str| shell::output(shell::program("sha256sum").current_dir(out).arg(file));
    let mut archive_sums = String::new();
    let mut other_sums = String::new();
    for &target in targets {
        add_documents(&staged(binary::host()?), target, &prefix(target))?;
        let archive = archive_name(target);
        compress(stage.path(), target, &out.join(&archive))?;
        let sum = checksum(&archive)?;
        fs::write(out.join(format!("{archive}.sha256")), &sum)?;
        archive_sums += &sum;

        let sbom = base_name(target) + ".cdx.json";
        fs::write(out.join(&sbom), format!("{:#}\n", sbom::of(target)?))?;
        other_sums += &checksum(&sbom)?;
        eprintln!(
            "   {target}: program {:.1} MiB, archive {:.1} MiB",
            mib(&staged(target))?,
            mib(&out.join(archive))?
        );
    }
    fs::write(out.join("install.sh"), installer(&archive_sums))?;
    Ok(fs::write(out.join(CHECKSUMS), archive_sums + &other_sums + &checksum("install.sh")?)?)
}

fn compress(stage: &Path, target: &str, archive: &Path) -> Result<()> {
    let (program, flags) = if target == WINDOWS {
        ("python3", "-m zipfile --create")
    } else {
        // One program gives one archive, whoever packs it and whenever.
        ("tar", "--sort=name --mtime=@1700000000 --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -czf")
    };
    shell::run(
        shell::program(program).current_dir(stage).args(flags.split(' ')).arg(archive).arg(base_name(target)),
    )
}

fn installer(archive_sums: &str) -> String {
    include_str!("install.sh")
        .replace("@VERSION@", VERSION)
        .replace("@CHECKSUMS@", archive_sums.trim_end())
        .replace("@DOWNLOAD@", &format!("{}/releases/download/v{VERSION}", env!("CARGO_PKG_REPOSITORY")))
        .replace("@COMPLETIONS@", &COMPLETIONS.map(|(_, path)| path).join(" "))
}

/// Puts the manual, the completions and the licences below `prefix`, as they will be installed.
fn add_documents(numax: &Path, target: &str, prefix: &Path) -> Result<()> {
    let place = |name: &str| {
        let path = prefix.join(name);
        fs::create_dir_all(path.parent().unwrap_or(prefix)).map(|()| path)
    };
    shell::run(shell::program(numax).args(["man", "--out"]).arg(place("share/man/man1")?))?;
    for (name, path) in COMPLETIONS {
        fs::write(place(path)?, shell::output(shell::program(numax).args(["completions", name]))?)?;
    }
    fs::copy(shell::root().join("LICENSE"), place("share/doc/numax/LICENSE")?)?;
    Ok(fs::write(place("share/doc/numax/THIRD-PARTY")?, licences::of_dependencies(target)?)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::expect_failure;

    #[test]
    fn a_platform_without_an_executable_is_left_out_unless_it_is_the_host() {
        let binaries = tempfile::tempdir().unwrap();
        fs::create_dir(binaries.path().join(WINDOWS)).unwrap();
        fs::write(binaries.path().join(WINDOWS).join("numax.exe"), "").unwrap();
        assert_eq!(built_targets(binaries.path(), TARGETS[0]), [TARGETS[0], WINDOWS]);
    }

    #[test]
    fn the_installer_picks_the_archive_and_checksum_of_its_platform() {
        let home = tempfile::tempdir().unwrap();
        let mut sums = String::new();
        for target in TARGETS {
            fs::write(home.path().join(archive_name(target)), "").unwrap();
            sums += &format!("sum-of-{target}  {}\n", archive_name(target));
        }
        for (system, processor, message) in [
            ("Linux", "x86_64", "not sum-of-x86_64-unknown-linux-gnu."),
            ("Linux", "aarch64", "not sum-of-aarch64-unknown-linux-gnu."),
            ("Darwin", "x86_64", "not sum-of-x86_64-apple-darwin."),
            ("Darwin", "arm64", "not sum-of-aarch64-apple-darwin."),
            ("MINGW64_NT-10.0", "x86_64", &archive_name(WINDOWS)),
            ("Linux", "riscv64", "this is Linux riscv64"),
            ("FreeBSD", "amd64", "this is FreeBSD amd64"),
        ] {
            let uname = format!("uname() {{ [ $1 = -s ] && echo {system} || echo {processor}; }}\n");
            let url = format!("file://{}", home.path().display());
            expect_failure(&mut mirror::user(home.path(), &url, &(uname + &installer(&sums))), message)
                .unwrap();
        }
    }
}
