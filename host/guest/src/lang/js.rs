//! JavaScript and TypeScript guests: esbuild makes one file of the module, its imports and the SDK; Node runs that file's top
//! level in the JavaScript engine of ComponentizeJS; a component is made here of that engine and of its memory then.
//!
//! Both packages come from npm, once a user, in exact versions of a lock file inside this program. The SDK that goes into the
//! component is the one inside this program, so it fits the WIT; the `@numax/sdk` of a project's `package.json` is there
//! for editors.

use crate::cache::Inputs;
use crate::lang::{Toolchain, embedded};
use crate::uses::Uses;
use crate::wit::{Wit, everything, write_changed};
use crate::{BuildCtx, BuildError, Language, Project, sdk};
use serde::Deserialize;
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};

mod driver;
mod entry;
mod tools;
mod wrap;

/// The tools of JavaScript.
pub struct JavaScript;

/// In the work folder: what the last bundle was made of outside of the project, one path a line.
const OUTSIDE: &str = "outside.txt";

/// What `build.mjs` reports.
#[derive(Deserialize)]
struct Report {
    #[serde(flatten)]
    uses: Uses,
    /// Interfaces that the engine has for modules, and this one does not need.
    without: Vec<String>,
    /// The files that the module was made of.
    sources: Vec<PathBuf>,
}

impl Toolchain for JavaScript {
    fn inputs(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<Inputs, BuildError> {
        let mut inputs = Inputs::new();
        inputs.tree(&project.dir);
        inputs.fact("tools", tools::hash());
        for (name, text) in sdk::files(Language::JavaScript) {
            inputs.fact(*name, *text);
        }
        // A module may import files beside its folder; which ones is known once it was built.
        let outside = fs::read_to_string(ctx.work_dir()?.join(OUTSIDE)).unwrap_or_default();
        for file in outside.lines().map(Path::new).filter(|f| f.exists()) {
            inputs.tree(file);
        }
        Ok(inputs)
    }

    fn build(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<PathBuf, BuildError> {
        let entry = entry::find(&project.dir)?;
        let tools = tools::Tools::ready(ctx)?;
        let missing = entry::missing(&project.dir)?;
        if !missing.is_empty() {
            ctx.step(&format!("npm install ({})", missing.join(", ")));
            tools::npm(&project.dir, &["install", "--no-save"], ctx)?;
        }
        let work = ctx.work_dir()?;
        let package = work.join("sdk");
        for (name, text) in sdk::files(Language::JavaScript) {
            write_changed(&package.join(name), text)?;
        }
        // One engine has everything that numax offers, and so fits every module.
        let world = work.join("wit");
        Wit.write_guest_world(&world, &everything())?;
        let files: Vec<_> = Wit.files().collect();
        let engine = tools.dir.join(format!("engine-{}", embedded::hash(&[&files, tools::ENGINE])));
        ctx.step(if engine.exists() {
            "bundle the module and run its top level"
        } else {
            "make the JavaScript engine (ComponentizeJS, once), bundle the module and run its top level"
        });
        let config = json!({
            "entry": entry, "sdk": package.join("src"), "engine": engine, "wit": world, "work": work,
        });
        driver::build(project, &tools, &config, ctx)?;
        let report = read_report(&work.join("report.json"))?;
        keep_outside(&work, project, &package, &report.sources)?;

        let component = work.join(format!("{}.wasm", project.name));
        let read = |path: &Path| fs::read(path).map_err(BuildError::io("read", path));
        let (code, memory) = (read(&engine.join("engine.wasm"))?, read(&work.join("memory"))?);
        let bytes = wrap::component(&code, &memory, &report.uses, &report.without, &component)?;
        fs::write(&component, bytes).map_err(BuildError::io("write", &component))?;
        Ok(component)
    }
}

fn read_report(path: &Path) -> Result<Report, BuildError> {
    let text = fs::read(path).map_err(BuildError::io("read", path))?;
    serde_json::from_slice(&text)
        .map_err(|e| BuildError::Wit(format!("the report of the bundler cannot be read: {e}")))
}

/// Notes the sources that lie neither in the project, nor in the SDK, nor in an installed package.
fn keep_outside(work: &Path, project: &Project, sdk: &Path, sources: &[PathBuf]) -> Result<(), BuildError> {
    let installed = |p: &Path| p.components().any(|c| c.as_os_str() == "node_modules");
    let outside: String = sources
        .iter()
        .filter(|p| !p.starts_with(&project.dir) && !p.starts_with(sdk) && !installed(p))
        .map(|p| format!("{}\n", p.display()))
        .collect();
    write_changed(&work.join(OUTSIDE), &outside)
}
