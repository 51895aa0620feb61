//! The steps of a release check.

use super::report::Status;
use super::{chart, kubernetes, platforms, pods, systemd, unit, wine, workflows};
use crate::dist::{self, binary, mirror, sbom, sign};
use crate::gate::Inconclusive;
use crate::lan::network;
use crate::setup::{self, Language};
use crate::{dependencies, shell, skips, tools};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use std::cell::OnceCell;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// A step's status and its note for the table.
pub type Outcome = Result<(Status, String)>;
/// A step's name and its work.
pub type Step = (&'static str, fn(&Context) -> Outcome);

/// In the order in which they run. The quick ones come first.
pub const STEPS: [Step; 26] = [
    ("workflows", |_| passed(workflows::lint(), "actionlint, shellcheck, pins, permissions")),
    ("dependencies", |context| Ok((Status::Passed, dependencies::check_all(context.advisories.clone())?))),
    ("sbom", |_| passed(validate_sboms(), "five platforms, CycloneDX 1.5")),
    ("chart", |_| passed(chart::check(), "lint, Kubernetes schemas, invalid values")),
    ("dist", install),
    ("signature", signature),
    ("unit", |context| Ok((Status::Passed, unit::check(context.program()?)?))),
    ("pods", |context| {
        passed(pods::check(context.program()?, &context.guest()?), "three processes from the rendered chart")
    }),
    ("kubernetes", |context| {
        passed(
            kubernetes::check(context.program()?, &context.guest()?),
            "the chart against an API server, without a kubelet",
        )
    }),
    ("systemd", |context| {
        passed(systemd::check(context.program()?, &context.guest()?), "the unit in a Debian container")
    }),
    ("platforms", |_| {
        passed(platforms::check(&platforms::Options::default()), "cargo check for five targets")
    }),
    ("arm64", |context| passed(platforms::serve_on_arm64(&context.guest()?), "one request under qemu")),
    ("wine", |context| {
        let checked = wine::check(context.program()?, &context.guest()?, context.windows_program.as_deref());
        passed(checked, "a build for the GNU target under Wine, not Windows")
    }),
    ("profiling", |_| {
        let check = ["check", "--locked", "-p", "numax-cli", "--features", "console,heap-profile"];
        passed(shell::run(shell::cargo().args(check)), "cargo check with the profiling features")
    }),
    ("test", |context| context.xtask("test", None)),
    ("others", |context| context.xtask("test --others", Some(context.program()?))),
    // After `others`, which installs clang.
    ("full", |context| context.xtask("test --full", None)),
    ("features", |context| context.xtask("test --feature-sets", None)),
    ("docs", |context| context.xtask("docs --run", Some(context.program()?))),
    ("fuzz", |context| context.xtask(&format!("fuzz --seconds {}", context.fuzz_seconds), None)),
    ("live", |context| {
        context.xtask(&format!("live --minutes {}", context.minutes), Some(context.program()?))
    }),
    ("soak", |context| {
        context.xtask(&format!("soak --minutes {}", context.minutes), Some(context.program()?))
    }),
    ("upgrade", |context| context.xtask("upgrade", Some(context.program()?))),
    ("todo", |context| context.xtask("bench todo", Some(context.program()?))),
    ("neighbours", |context| context.xtask("bench neighbours --rounds 3", Some(context.program()?))),
    ("gate", |context| {
        if let Some(why) = network::install(&[("valgrind", "valgrind")]) {
            bail!(tools::Unavailable(why));
        }
        context.xtask("gate --dist", Some(context.program()?))
    }),
];

/// The options that steps read, and the program that they share.
#[derive(clap::Args)]
pub struct Context {
    /// Use this program instead of building one. The `gate` step expects the dist profile.
    #[arg(long, value_name = "PATH")]
    pub program: Option<PathBuf>,
    /// Use this numax.exe in the `wine` step instead of building one.
    #[arg(long, value_name = "PATH")]
    pub windows_program: Option<PathBuf>,
    /// A .tar.gz of github.com/rustsec/advisory-db [default: NUMAX_ADVISORIES].
    #[arg(long, value_name = "FILE")]
    advisories: Option<PathBuf>,
    /// How long to fuzz each target.
    #[arg(long, value_name = "N", default_value_t = 60)]
    fuzz_seconds: u32,
    /// How long `live` and `soak` each run.
    #[arg(long, value_name = "N", default_value_t = 5)]
    minutes: u32,
    #[arg(skip)]
    built: OnceCell<Result<PathBuf>>,
    /// Read at the start, because the `test` step may replace the file.
    #[arg(skip = std::env::current_exe().ok())]
    xtask: Option<PathBuf>,
}

impl Context {
    fn program(&self) -> Result<&Path> {
        let built = self.built.get_or_init(|| dist::program(self.program.as_deref()));
        built.as_deref().map_err(|error| anyhow!("{error:#}"))
    }

    fn guest(&self) -> Result<PathBuf> {
        setup::toolchain()?;
        setup::guest(self.program()?, Language::Rust)
    }

    /// Runs another xtask command, and records its skips.
    fn xtask(&self, arguments: &str, program: Option<&Path>) -> Outcome {
        let mut command = shell::program(self.xtask.as_ref().context("cannot find xtask's own executable")?);
        command.args(arguments.split(' '));
        if let Some(program) = program {
            command.arg("--program").arg(program);
        }
        let mut child = command.stderr(Stdio::piped()).spawn()?;
        let forwarded = forward(BufReader::new(child.stderr.take().context("no standard error")?));
        let exit = child.wait()?;
        ensure!(exit.code() != Some(i32::from(Inconclusive::EXIT_STATUS)), "xtask {arguments}: inconclusive");
        ensure!(exit.success(), "xtask {arguments}: {exit}");
        forwarded?;
        Ok((Status::Passed, format!("xtask {arguments}")))
    }
}

/// Prints a command's messages, and records the skips among them.
fn forward(messages: impl BufRead) -> io::Result<()> {
    for line in messages.split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        eprintln!("{line}");
        if let Some(skip) = line.trim().strip_prefix(numax_testing::SKIP_PREFIX) {
            skips::record(skip.to_owned());
        }
    }
    Ok(())
}

fn passed(result: Result<()>, note: &str) -> Outcome {
    result.map(|()| (Status::Passed, note.to_owned()))
}

fn validate_sboms() -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    for target in binary::TARGETS {
        fs::write(&file, sbom::of(target)?.to_string())?;
        shell::run(&mut sbom::validator(file.path())?)?;
    }
    fs::write(&file, fs::read_to_string(&file)?.replace("SHA-256", "SHA-255"))?;
    tools::expect_failure(&mut sbom::validator(file.path())?, "SHA-255")
}

/// Packs the program, installs it with the installer, and has the installed copy serve a request.
fn install(context: &Context) -> Outcome {
    const TARGET_MIB: f64 = 55.0;
    let home = tempfile::tempdir()?;
    let out = home.path().join("dist");
    dist::pack(context.program()?, &out)?;
    let installed = mirror::install(home.path(), &mirror::serve(out)?)?;
    binary::serves_a_request(&mut shell::program(&installed), &context.guest()?)?;
    let size = dist::mib(&installed)?;
    let verdict = if size <= TARGET_MIB { "within" } else { "OVER" };
    Ok((
        Status::Passed,
        format!("installed, and served a request\n{size:.1} MiB, {verdict} the target of {TARGET_MIB}"),
    ))
}

fn signature(context: &Context) -> Outcome {
    let out = tempfile::tempdir()?;
    let archive = dist::pack(context.program()?, out.path())?;
    passed(sign::check(out.path(), &archive), "verified with a key; a changed byte fails")
}
