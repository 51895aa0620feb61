//! JavaScript and TypeScript guests: esbuild makes one file of the module, its imports and the SDK; Node runs that file's top
//! level in the JavaScript engine of ComponentizeJS; a component is made here of that engine and of its memory then.
//!
//! Both packages come from npm, once a user, in exact versions of a lock file inside this program. The SDK that goes into the
//! component is the one inside this program, so it fits the WIT; the `@numax/sdk` of a project's `package.json` is there
//! for editors.

use crate::cache::Inputs;
use crate::lang::python::prune::without_functions;
use crate::lang::{Toolchain, embedded, locks};
use crate::uses::Uses;
use crate::wit::{VERSION, Wit, everything, write_changed};
use crate::{BuildCtx, BuildError, Language, Project, sdk};
use serde::Deserialize;
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};

mod driver;
mod entry;
mod tools;
mod two_steps;
mod wrap;

/// The tools of JavaScript.
pub struct JavaScript;

/// In the work folder: what the last bundle was made of, but for packages; one path a line.
const IMPORTED: &str = "imported.txt";

/// In the work folder: the packages and versions that the project asked for at the last build.
const WANTED: &str = "wanted.txt";

/// What npm writes whenever it installs.
const INSTALLED: &str = "node_modules/.package-lock.json";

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
        for file in
            self.imported(ctx).into_iter().filter(|file| !file.starts_with(&project.dir) && file.exists())
        {
            inputs.tree(file);
        }
        let installed = project.dir.ancestors().find_map(|dir| fs::read_to_string(dir.join(INSTALLED)).ok());
        inputs.fact("installed", installed.unwrap_or_default());
        inputs.fact("locks", locks::is_granted(project).to_string());
        inputs.fact("time", grants_time(project).to_string());
        Ok(inputs)
    }

    fn build(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<PathBuf, BuildError> {
        let entry = entry::find(&project.dir)?;
        let tools = tools::Tools::ready(ctx)?;
        let work = ctx.work_dir()?;
        let (missing, wanted) =
            entry::missing(&project.dir, fs::read_to_string(work.join(WANTED)).ok().as_deref())?;
        if !missing.is_empty() {
            ctx.step(&format!("npm install ({})", missing.join(", ")));
            tools::npm(&project.dir, &["install", "--no-save"], ctx)?;
        }
        write_changed(&work.join(WANTED), &wanted)?;
        let package = work.join("sdk");
        for (name, text) in sdk::files(Language::JavaScript) {
            write_changed(&package.join(name), text)?;
        }
        // One engine has everything that numax offers, and so fits every module.
        let world = work.join("wit");
        let handlers =
            ["with-request", "with-job"].map(|name| format!("  include numax:runtime/{name}@{VERSION};\n"));
        let lines = everything() + "  import wasi:cli/stdin@0.2.12;\n" + &handlers.concat();
        Wit.write_guest_world(&world, &lines)?;
        let files: Vec<_> = Wit.files().collect();
        let version = embedded::hash(&[&files, &[("guest.wit", &lines)], tools::ENGINE]);
        let engine = tools.dir.join(format!("engine-{version}"));
        ctx.step(if engine.exists() {
            "bundle the module and run its top level"
        } else {
            "make the JavaScript engine (ComponentizeJS, once), bundle the module and run its top level"
        });
        let config = json!({
            "entry": entry, "sdk": package.join("src"), "engine": engine, "wit": world, "work": work,
            "time": grants_time(project),
        });
        driver::build(project, &tools, &config, engine.exists().then_some(super::TOP_LEVEL), ctx)?;
        let report = read_report(&work.join("report.json"))?;
        keep_imported(&work, &package, &report.sources)?;

        let component = work.join(format!("{}.wasm", project.name));
        let read = |path: &Path| fs::read(path).map_err(BuildError::io("read", path));
        let code = read(&engine.join("engine.wasm"))?;
        let memory = read(&work.join("memory"))?;
        let bytes = wrap::component(&code, &memory, &report.uses, &report.without, &component)?;
        let own_sources = report.sources.iter().filter(|file| !file.starts_with(&package));
        let bytes = without_functions(bytes, locks::unused(project, own_sources))?;
        fs::write(&component, bytes).map_err(BuildError::io("write", &component))?;
        Ok(component)
    }

    fn imported(&self, ctx: &mut BuildCtx<'_>) -> Vec<PathBuf> {
        let text = ctx.work_dir().ok().and_then(|work| fs::read_to_string(work.join(IMPORTED)).ok());
        text.unwrap_or_default().lines().map(PathBuf::from).collect()
    }
}

fn read_report(path: &Path) -> Result<Report, BuildError> {
    let text = fs::read(path).map_err(BuildError::io("read", path))?;
    serde_json::from_slice(&text)
        .map_err(|e| BuildError::Wit(format!("cannot parse the bundler's report: {e}")))
}

/// Notes the sources that lie neither in the SDK nor in an installed package.
fn keep_imported(work: &Path, sdk: &Path, sources: &[PathBuf]) -> Result<(), BuildError> {
    let installed = |p: &Path| p.components().any(|c| c.as_os_str() == "node_modules");
    let lines: String = sources
        .iter()
        .filter(|p| !p.starts_with(sdk) && !installed(p))
        .map(|p| format!("{}\n", p.display()))
        .collect();
    write_changed(&work.join(IMPORTED), &lines)
}

/// Whether the project's policy grants `time`. Such a module gets the clock even if the bundler sees no use of it, because code
/// can reach `Date` through `eval` or `Function`. An invalid policy is reported after the build.
fn grants_time(project: &Project) -> bool {
    let file = numax_policy::in_project(&project.dir, &project.name).into_iter().find(|file| file.is_file());
    file.and_then(|file| numax_policy::Policy::load(&file).ok()).is_some_and(|policy| policy.time())
}
