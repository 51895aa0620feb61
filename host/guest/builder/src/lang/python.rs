//! Python guests: the module's top level runs in CPython for WebAssembly, and the component is a snapshot of that.
//! If the top level reads a variable or draws random bytes, the snapshot has only its libraries, and each instance runs it.
//!
//! componentize-py comes from PyPI, once a user, in an exact version with hashes. The SDK in the component is the one
//! inside this program, so it fits the WIT; the package `numax` in a developer's environment is there for editors and type
//! checkers. Nothing else of that environment is seen.

use crate::cache::Inputs;
use crate::lang::{Toolchain, embedded, locks};
use crate::output::{Output, scratch};
use crate::uses::Uses;
use crate::wit::internal;
use crate::{BuildCtx, BuildError, Language, Project, sdk};
use numax_policy::{Policy, frozen};
use serde::Deserialize;
use std::fs;
use std::path::{Path, PathBuf};

mod archive;
mod engine;
mod link;
mod manifest;
pub(super) mod prune;
mod seal;
mod tools;

use engine::{Engine, PACKAGES};
use manifest::Manifest;
use tools::Tools;

/// The tools of Python.
pub struct Python;

/// The Python inside componentize-py: packages must be fit for it. `sdk-python/tools/markers.py` describes it too.
const GUEST_PYTHON: &str = "3.14";

/// The platforms whose wheels are taken, on any machine. Their machine code never runs, but many packages only use it to be
/// faster: MarkupSafe for Jinja2, PyYAML. Asked for pure wheels alone, pip would silently go back to old versions that have one.
fn platforms() -> impl Iterator<Item = String> {
    (17..=39).map(|glibc| format!("manylinux_2_{glibc}_x86_64")).chain(["manylinux2014_x86_64".to_owned()])
}

/// What the preparing step reports.
#[derive(Deserialize)]
struct Report {
    #[serde(flatten)]
    uses: Uses,
    /// The project's modules that it imports.
    sources: Vec<PathBuf>,
    /// What its author should know.
    warnings: Vec<String>,
}

impl Toolchain for Python {
    fn inputs(&self, project: &Project, _ctx: &mut BuildCtx<'_>) -> Result<Inputs, BuildError> {
        let mut inputs = Inputs::new();
        inputs.tree(&project.dir).fact("tools", tools::hash());
        inputs.fact("locks", locks::is_granted(project).to_string());
        inputs.fact("folders", format!("{:?}", [true, false].map(|write| policy_folders(project, write))));
        inputs.fact("variables", format!("{:?}", policy_variables(project)));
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
        let mut prepare = tools.script(&["-S"]);
        let file = temporary.join("report.json");
        prepare.arg(&tools.driver).args([&project.dir, &manifest.entry, &temporary.join("source"), &file]);
        let rules = serde_json::json!({
            "written": policy_folders(project, true),
            "granted": policy_folders(project, false),
            "variables": policy_variables(project),
            "include": manifest.include,
            "exclude": manifest.exclude,
        });
        prepare.arg(rules.to_string());
        ctx.run(&mut prepare, "Fix the errors above and build again.")?;
        let text = fs::read_to_string(&file).map_err(BuildError::io("read", &file))?;
        let mut report: Report = serde_json::from_str(&text).map_err(internal)?;
        for warning in &report.warnings {
            ctx.output(&format!("warning: {warning}"));
        }
        let engine = Engine::ready(&tools, ctx)?;
        install(&manifest.dependencies, &work, &tools, &engine, ctx)?;

        ctx.step("run its top level");
        let snapshot = engine.load(&text, &work, temporary, ctx)?;
        report.uses.imports.extend_from_slice(&snapshot.imports);
        let component = work.join(format!("{}.wasm", project.name));
        let bytes =
            engine.component(&report.uses, locks::unused(project, report.sources.iter()), &snapshot)?;
        fs::write(&component, bytes).map_err(BuildError::io("write", &component))?;
        Ok(component)
    }
}

/// The project's policy. An invalid one is reported after the build.
fn policy(project: &Project) -> Option<Policy> {
    let own = numax_policy::in_project(&project.dir, &project.name).into_iter().find(|file| file.is_file());
    Policy::load(&own?).ok()
}

/// The patterns of the variables that the project's policy grants. Code that reads one must run in each instance.
fn policy_variables(project: &Project) -> Vec<String> {
    policy(project).map(|policy| frozen::granted_variables(&policy)).unwrap_or_default()
}

/// The writable or the read-only folders that the project's policy grants. They hold data, so the build does not pack them.
fn policy_folders(project: &Project, write: bool) -> Vec<String> {
    let Some(policy) = policy(project) else { return Vec::new() };
    let folders = policy.fs().iter().filter(|folder| folder.write == write);
    folders.map(|folder| folder.path().to_string_lossy().into_owned()).collect()
}

/// Installs the project's dependencies into a folder for this build, unless just these are there.
fn install(
    dependencies: &[String],
    work: &Path,
    tools: &Tools,
    engine: &Engine,
    ctx: &mut BuildCtx<'_>,
) -> Result<(), BuildError> {
    let packages = work.join(PACKAGES);
    // Their archive depends on the interpreter and on the code that writes it.
    let writer = sdk::files(Language::Python).iter().filter(|(name, _)| name.ends_with("/archive.py"));
    let format = embedded::hash(&[&writer.copied().collect::<Vec<_>>()]);
    let wanted = format!("{}\n{format}\n{}", tools::hash(), dependencies.join("\n"));
    if Output::has_version(&packages, &wanted) {
        return Ok(());
    }
    let staged = scratch(work)?;
    if !dependencies.is_empty() {
        let logs = scratch(work)?;
        let log = logs.path().join("pip.log");
        pip_install(dependencies, staged.path(), &log, tools, ctx)?;
        let mut check = tools.script(&[]);
        check.arg(tools.driver.with_file_name("downgrades.py")).arg(staged.path()).arg(&log);
        let hint = format!("A package needs a pure or manylinux wheel for Python {GUEST_PYTHON}.");
        ctx.run(check.args(dependencies), &hint)?;
        ctx.step("compile them to bytecode");
        engine.pack_packages(staged.path())?;
    }
    ctx.warn(&Output::install(&packages, &staged, &wanted)?.warnings);
    Ok(())
}

fn pip_install(
    dependencies: &[String],
    into: &Path,
    log: &Path,
    tools: &Tools,
    ctx: &mut BuildCtx<'_>,
) -> Result<(), BuildError> {
    ctx.step("install the project's dependencies from PyPI");
    let mut pip = tools.script(&[]);
    pip.arg(tools.driver.with_file_name("markers.py"));
    pip.args(["install", "--quiet", "--only-binary=:all:", "--python-version", GUEST_PYTHON]);
    pip.args(platforms().map(|platform| format!("--platform={platform}")));
    pip.args([
        "--no-compile",
        "--progress-bar=off",
        "--no-warn-conflicts",
        "--no-input",
        "--disable-pip-version-check",
        "--target",
    ]);
    pip.arg(into).arg("--log").arg(log).args(dependencies);
    let hint = format!("Check the names and the network. A package needs a wheel for Python {GUEST_PYTHON}.");
    ctx.run(&mut pip, &hint)?;
    Ok(())
}
