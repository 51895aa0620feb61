//! What a fresh machine lacks: the toolchain's targets, the program itself, the guests.

use crate::{shell, skips};
use anyhow::{Context, Result, bail, ensure};
use std::path::PathBuf;

const TARGETS: [&str; 2] = ["wasm32-wasip1", "wasm32-wasip2"];

/// The folder of the guest that counts under cluster locks.
pub const LOCKS_GUEST: &str = "bench/guests/locks";

/// The guest that enqueues jobs and counts their runs.
pub const JOB_RUNS_GUEST: &str = "bench/guests/job-runs";

/// The app of the drill.
pub const DRILL_GUEST: &str = "bench/guests/drill";

/// One of the four example guests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// `examples/visits-rust`
    Rust,
    /// `examples/visits-go`
    Go,
    /// `examples/visits-js`
    JavaScript,
    /// `examples/visits-python`
    Python,
}

impl Language {
    /// All four, in the order in which nodes are started.
    pub const ALL: [Self; 4] = [Self::Rust, Self::Go, Self::JavaScript, Self::Python];

    /// What the guest itself calls its language.
    pub fn name(self) -> &'static str {
        match self {
            Self::Rust => "rust",
            Self::Go => "go",
            Self::JavaScript => "javascript",
            Self::Python => "python",
        }
    }

    /// The guest that does what it is told, for tests.
    pub fn families(self) -> &'static str {
        match self {
            Self::Rust => "host/guest/runtime/tests/families/rust",
            Self::Go => "host/guest/runtime/tests/families/go",
            Self::JavaScript => "host/guest/runtime/tests/families/js",
            Self::Python => "host/guest/runtime/tests/families/python",
        }
    }

    /// The folder of its SDK.
    pub fn sdk(self) -> &'static str {
        match self {
            Self::Rust => "sdk-rust",
            Self::Go => "sdk-go",
            Self::JavaScript => "sdk-js",
            Self::Python => "sdk-python",
        }
    }

    /// What `numax new` calls it, and the file that holds the code of a new module.
    pub fn template(self) -> (&'static str, &'static str) {
        match self {
            Self::Rust => ("rust", "src/lib.rs"),
            Self::Go => ("go", "main.go"),
            Self::JavaScript => ("js", "main.js"),
            Self::Python => ("python", "app.py"),
        }
    }

    /// The folder of its example.
    pub fn example(self) -> &'static str {
        match self {
            Self::Rust => "examples/visits-rust",
            Self::Go => "examples/visits-go",
            Self::JavaScript => "examples/visits-js",
            Self::Python => "examples/visits-python",
        }
    }

    /// Whether this machine has what the language needs.
    pub fn present(self) -> bool {
        match self {
            Self::Rust => true,
            Self::Go => shell::exists("go", "version"),
            Self::JavaScript => shell::exists("node", "--version") && shell::exists("npm", "--version"),
            Self::Python => shell::exists("python3", "--version"),
        }
    }

    /// The languages that this machine can build; the others are reported as skipped.
    pub fn available() -> Vec<Self> {
        let (present, absent): (Vec<_>, Vec<_>) =
            Self::ALL.into_iter().partition(|language| language.present());
        for language in absent {
            skips::report(language.name(), "its toolchain is not installed");
        }
        present
    }

    /// Fails if `CI` is set and a toolchain is missing, because CI must test every language.
    pub fn require_all_in_ci() -> Result<()> {
        if numax_testing::is_ci() {
            let missing = Vec::from_iter(Self::ALL.into_iter().filter(|it| !it.present()).map(Self::name));
            ensure!(
                missing.is_empty(),
                "CI is set, but these toolchains are missing: {}; install the prerequisites in CONTRIBUTING.md",
                missing.join(", ")
            );
        }
        Ok(())
    }
}

/// Adds the WebAssembly targets that are missing. Automatic installation by rustup may be off, so this asks for them.
pub fn toolchain() -> Result<()> {
    let mut ask = shell::program("rustc");
    let sysroot = shell::output(ask.args(["--print", "sysroot"]))?;
    let library = PathBuf::from(sysroot.trim()).join("lib/rustlib");
    let missing: Vec<_> =
        TARGETS.into_iter().filter(|target| !library.join(target).join("lib").is_dir()).collect();
    if missing.is_empty() {
        return Ok(());
    }
    shell::run(shell::program("rustup").args(["target", "add"]).args(&missing)).context(
        "the WebAssembly targets are missing and rustup could not add them; \
         add wasm32-wasip1 and wasm32-wasip2 to this toolchain",
    )
}

/// The cargo flag that builds the dashboard into the program.
pub const DASHBOARD: &str = "--features=numax-cli/dashboard";

/// Returns [`DASHBOARD`], unless this machine lacks npm, which installs the dashboard's libraries.
pub fn dashboard() -> Option<&'static str> {
    let has_npm = Language::JavaScript.present();
    if !has_npm {
        skips::report("the dashboard", "it needs Node.js and npm");
    }
    has_npm.then_some(DASHBOARD)
}

/// The cargo flags that select the program. The runtime's tests enable `experimental-crdts`, so without it the runtime and the
/// crates above it would compile twice.
pub const PROGRAM: [&str; 2] = ["--package=numax-cli", "--features=numax-runtime/experimental-crdts"];

/// Builds the program and gives its path. The demo and the tests share this build.
pub fn numax() -> Result<PathBuf> {
    shell::run(shell::cargo().arg("build").args(PROGRAM).args(dashboard()))?;
    let path = shell::target_dir().join("debug").join(format!("numax{}", std::env::consts::EXE_SUFFIX));
    if !path.is_file() {
        bail!("cargo built numax-cli, but {} is not there", path.display());
    }
    Ok(path)
}

/// The cargo command that builds the optimised program.
pub fn release_build() -> std::process::Command {
    let mut cargo = shell::cargo();
    cargo.args(["build", "--release", "--package=numax-cli", "--bin=numax"]).args(dashboard());
    cargo
}

/// The absolute path of the given program, or else of a new release build.
pub fn given_or_release(program: Option<&std::path::Path>) -> Result<PathBuf> {
    toolchain()?;
    if let Some(program) = program {
        return program.canonicalize().with_context(|| format!("there is no program {}", program.display()));
    }
    shell::step("build numax", || shell::run(&mut release_build()))?;
    Ok(shell::target_dir().join("release/numax"))
}

/// Builds an example guest and gives the component's path.
pub fn guest(numax: &std::path::Path, language: Language) -> Result<PathBuf> {
    component(numax, language.example())
}

/// Builds a guest's folder with `numax build` and gives the component's path.
pub fn component(numax: &std::path::Path, folder: &str) -> Result<PathBuf> {
    let printed = shell::output(shell::program(numax).args(["build", folder]))?;
    let path = shell::root().join(printed.lines().last().unwrap_or_default().trim());
    if !path.is_file() {
        bail!("`numax build {folder}` did not name a component on standard output: {printed:?}");
    }
    Ok(path)
}

/// Generates every binding from `wit/` again.
pub fn bindings() -> Result<()> {
    let packages = ["--package=numax-builder", "--package=numax-features"];
    shell::run(shell::cargo().args(["build", "--quiet", "--example=generate"]).args(packages))?;
    shell::run(&mut shell::program(shell::target_dir().join("debug/examples/generate")))
}
