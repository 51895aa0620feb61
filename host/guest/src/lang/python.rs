//! Python guests: the module's top level runs in CPython for WebAssembly, and the component is a snapshot of that.
//!
//! componentize-py comes from PyPI, once a user, in an exact version with hashes. The SDK in the component is the one
//! inside this program, so it fits the WIT; the package `numax` in a developer's environment is there for editors and type
//! checkers. Nothing else of that environment is seen.

use crate::cache::Inputs;
use crate::lang::Toolchain;
use crate::output::{Output, scratch};
use crate::uses::Uses;
use crate::wit::internal;
use crate::{BuildCtx, BuildError, Language, Project, sdk};
use serde::Deserialize;
use std::fs;
use std::path::{Path, PathBuf};

mod engine;
mod manifest;
mod prune;
mod seal;
mod tools;

use engine::{Engine, PACKAGES};
use manifest::Manifest;
use tools::Tools;

/// The tools of Python.
pub struct Python;

/// The Python inside componentize-py: packages must be fit for it.
const GUEST_PYTHON: &str = "3.14";

/// Whose wheels are taken of packages that have none of Python alone, on any machine. Their machine code never runs, but
/// many only use it to be faster: MarkupSafe for Jinja2, PyYAML.
const NATIVE: [&str; 2] = ["manylinux_2_28_x86_64", "manylinux2014_x86_64"];

/// What the preparing step reports.
#[derive(Deserialize)]
struct Report {
    #[serde(flatten)]
    uses: Uses,
    /// What its author should know.
    warnings: Vec<String>,
}

impl Toolchain for Python {
    fn inputs(&self, project: &Project, _ctx: &mut BuildCtx<'_>) -> Result<Inputs, BuildError> {
        let mut inputs = Inputs::new();
        inputs.tree(&project.dir).fact("tools", tools::hash());
        for (name, text) in sdk::files(Language::Python) {
            inputs.fact(*name, *text);
        }
        Ok(inputs)
    }

    fn build(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<PathBuf, BuildError> {
        let manifest = Manifest::read(&project.dir)?;
        let tools = Tools::ready(ctx)?;
        let work = ctx.work_dir()?;
        let temporary = scratch(&work)?;
        let temporary = temporary.path();

        ctx.step("read the module");
        let (mut prepare, file) = (tools.script(&["-S"]), temporary.join("report.json"));
        prepare.arg(&tools.driver).args([&project.dir, &manifest.entry, &temporary.join("source"), &file]);
        let own =
            numax_policy::in_project(&project.dir, &project.name).into_iter().find(|file| file.is_file());
        if let Some(Ok(policy)) = own.map(|file| numax_policy::Policy::load(&file)) {
            prepare.args(policy.fs().iter().filter(|folder| folder.write).map(|folder| folder.path()));
        }
        ctx.run(&mut prepare, "Repair what is named above and build again.")?;
        let text = fs::read_to_string(&file).map_err(BuildError::io("read", &file))?;
        let report: Report = serde_json::from_str(&text).map_err(internal)?;
        for warning in &report.warnings {
            ctx.output(&format!("warning: {warning}"));
        }
        install(&manifest.dependencies, &work, &tools, ctx)?;

        let engine = Engine::ready(&tools, ctx)?;
        ctx.step("run its top level");
        let snapshot = engine.load(&text, &work, temporary, ctx)?;
        let component = work.join(format!("{}.wasm", project.name));
        let bytes = engine.component(&report.uses, &snapshot)?;
        fs::write(&component, bytes).map_err(BuildError::io("write", &component))?;
        Ok(component)
    }
}

/// Installs the project's dependencies into a folder for this build, unless just these are there.
fn install(
    dependencies: &[String],
    work: &Path,
    tools: &Tools,
    ctx: &mut BuildCtx<'_>,
) -> Result<(), BuildError> {
    let packages = work.join(PACKAGES);
    let wanted = dependencies.join("\n");
    if Output::has_version(&packages, &wanted) {
        return Ok(());
    }
    let staged = scratch(work)?;
    if !dependencies.is_empty() {
        pip_install(dependencies, staged.path(), tools, ctx)?;
    }
    ctx.warn(&Output::install(&packages, &staged, &wanted)?.warnings);
    Ok(())
}

fn pip_install(
    dependencies: &[String],
    into: &Path,
    tools: &Tools,
    ctx: &mut BuildCtx<'_>,
) -> Result<(), BuildError> {
    ctx.step("install the project's dependencies from PyPI");
    let pip = |platforms: &[&str]| {
        let mut pip = tools.script(&["-m", "pip"]);
        pip.args(["install", "--quiet", "--only-binary=:all:", "--python-version", GUEST_PYTHON]);
        pip.args(platforms.iter().flat_map(|platform| ["--platform", platform]));
        pip.args(["--no-compile", "--no-input", "--disable-pip-version-check", "--target"]);
        pip.arg(into).args(dependencies);
        pip
    };
    let hint = format!("Check the names and the network. A package needs a wheel for Python {GUEST_PYTHON}.");
    // Asked for both at once, pip would prefer the native wheel of a package that has both.
    if ctx.ask(&mut pip(&["any"]), &hint).is_err() {
        ctx.run(&mut pip(&NATIVE), &hint)?;
    }
    Ok(())
}
