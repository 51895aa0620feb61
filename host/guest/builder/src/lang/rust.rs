//! Rust guests: `cargo build` for `wasm32-wasip2` makes the component by itself.

use crate::cache::Inputs;
use crate::lang::Toolchain;
use crate::tools::{CARGO, RUSTC, RUSTUP};
use crate::{BuildCtx, BuildError, Project};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::process::Command;

mod seed;

/// The tools of Rust.
pub struct Rust;

/// The target whose linker makes components.
const TARGET: &str = "wasm32-wasip2";

impl Toolchain for Rust {
    fn inputs(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<Inputs, BuildError> {
        let meta = Metadata::of(project, ctx)?;
        let mut inputs = Inputs::new();
        let version = version(project, ctx)?;
        RUSTC.fits(&version)?;
        inputs.fact("rustc", version);
        for name in ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "RUSTUP_TOOLCHAIN"] {
            inputs.fact(name, std::env::var(name).unwrap_or_default());
        }
        for file in ["Cargo.lock", "Cargo.toml"] {
            let path = meta.workspace_root.join(file);
            if path.is_file() {
                inputs.tree(path);
            }
        }
        // Packages of no registry are folders on this machine: the project, and the local ones that it uses.
        for package in meta.packages.iter().filter(|p| p.source.is_none()) {
            inputs.tree(package.dir());
        }
        Ok(inputs)
    }

    fn build(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<PathBuf, BuildError> {
        add_target(project, ctx)?;
        let meta = Metadata::of(project, ctx)?;
        let artifact = meta.artifact(project)?;
        ctx.step("cargo build");
        let seed = seed::Seed::plant(project, &meta, ctx);
        let mut cargo = cargo(project)?;
        // What is wrong, and not what goes well.
        cargo.args(["build", "--release", "--target", TARGET, "--quiet"]);
        cargo.args(["--color", if ctx.colour() { "always" } else { "never" }]);
        ctx.run(&mut cargo, "Fix the compiler errors above and build again.")?;
        if let Some(Err(error)) = seed.map(|seed| seed.keep(project, &meta, ctx)) {
            tracing::debug!(%error, "the next project compiles its packages itself");
        }
        Ok(meta.target_directory.join(TARGET).join("release").join(artifact))
    }
}

/// `cargo` in the project's folder, with the target folder that the project itself asks for: whoever calls numax from
/// a cargo of their own has another one in the environment.
fn cargo(project: &Project) -> Result<Command, BuildError> {
    let mut command = Command::new(CARGO.find()?);
    command.current_dir(&project.dir).env_remove("CARGO_TARGET_DIR").env_remove("CARGO_BUILD_TARGET_DIR");
    Ok(command)
}

/// What the compiler says of itself in the project's folder: a rust-toolchain.toml there decides.
fn version(project: &Project, ctx: &mut BuildCtx<'_>) -> Result<String, BuildError> {
    let mut rustc = Command::new(RUSTC.find()?);
    ctx.ask(rustc.current_dir(&project.dir).arg("--version"), "Check the installation of Rust.")
}

/// Installs the wasm target if this toolchain does not have it.
fn add_target(project: &Project, ctx: &mut BuildCtx<'_>) -> Result<(), BuildError> {
    let mut rustc = Command::new(RUSTC.find()?);
    rustc.current_dir(&project.dir).args(["--print", "target-libdir", "--target", TARGET]);
    let libdir = ctx.ask(&mut rustc, "This Rust version does not support wasm32-wasip2; update it.")?;
    if Path::new(libdir.trim()).is_dir() {
        return Ok(());
    }
    ctx.step("install the Rust target wasm32-wasip2");
    let mut rustup = Command::new(RUSTUP.find()?);
    rustup.current_dir(&project.dir).args(["target", "add", TARGET]);
    ctx.run(&mut rustup, "Install it yourself: rustup target add wasm32-wasip2")?;
    Ok(())
}

/// The part of `cargo metadata` that is used here.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
    target_directory: PathBuf,
    workspace_root: PathBuf,
}

#[derive(Deserialize)]
struct Package {
    id: String,
    dependencies: Vec<serde::de::IgnoredAny>,
    source: Option<String>,
    manifest_path: PathBuf,
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    crate_types: Vec<String>,
}

impl Package {
    fn dir(&self) -> &Path {
        self.manifest_path.parent().unwrap_or(Path::new("."))
    }
}

impl Metadata {
    fn of(project: &Project, ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        let mut command = cargo(project)?;
        command.args(["metadata", "--format-version", "1", "--filter-platform", TARGET, "--quiet"]);
        let json = ctx.ask(
            &mut command,
            "Fix the project's Cargo.toml and build again. The first build needs network access.",
        )?;
        serde_json::from_str(&json).map_err(|e| BuildError::Manifest {
            file: project.dir.join("Cargo.toml"),
            detail: format!("cannot parse the output of cargo metadata: {e}"),
        })
    }

    /// The file name of the component: of the project's `cdylib`, else of its only program.
    fn artifact(&self, project: &Project) -> Result<String, BuildError> {
        let manifest = project.dir.join("Cargo.toml");
        let wrong = |detail: &str| BuildError::Manifest { file: manifest.clone(), detail: detail.into() };
        let package = self
            .packages
            .iter()
            .find(|p| p.manifest_path == manifest)
            .ok_or_else(|| wrong("it defines no package; name a package's folder: numax build DIR"))?;
        let of = |kind: &str| -> Vec<&Target> {
            package.targets.iter().filter(|t| t.crate_types.iter().any(|c| c == kind)).collect()
        };
        match (of("cdylib").as_slice(), of("bin").as_slice()) {
            ([lib], _) => Ok(format!("{}.wasm", lib.name.replace('-', "_"))),
            ([], [program]) => Ok(format!("{}.wasm", program.name)),
            ([], []) => Err(wrong(
                "it builds neither a binary nor a cdylib. For a guest with handlers, add:\n[lib]\ncrate-type = [\"cdylib\"]",
            )),
            _ => Err(wrong("it builds several binaries, but a guest has one. Keep one [[bin]]")),
        }
    }
}
