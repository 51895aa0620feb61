//! One engine for all modules: CPython with the SDK, made by componentize-py once a user and version of numax.
//!
//! componentize-py compiles the whole interpreter at each run, which takes ten seconds. So it never sees a module: an instance
//! of the engine imports that, and the module's component is the engine with the memory of that instance.

use super::archive::Archive;
use super::link::link;
use super::prune::{Side, prune};
use super::seal::{self, with_seal};
use super::tools::{self, Tools};
use crate::lang::embedded;
use crate::snapshot::{component_with_memory, types};
use crate::uses::Uses;
use crate::wit::{Wit, everything, internal};
use crate::{BuildCtx, BuildError, Language, sdk};
use numax_os::replace::{Access, Temporary, replace_file};
use numax_policy::frozen;
use numax_runtime::Preinit;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use wasm_encoder::{ComponentSection as _, CustomSection};

/// Bindings are named after their interface; `types` alone would depend on what else is imported.
const HTTP_TYPES: &str = "wasi:http/types@0.2.12=http_types";

/// What the engine has beside the world `everything`. An [`Archive`] implements each of the imported functions.
const OWN: &str = "  export numax:runtime/request-handler@0.2.0;
  export numax:runtime/job-handler@0.2.0;
  export load: func(job: string) -> result<_, string>;
  import read-python: func(offset: u32, length: u32) -> list<u8>;
  import read-packages: func(offset: u32, length: u32) -> list<u8>;
  import read-app: func(offset: u32, length: u32) -> list<u8>;
";

/// In the engine's folder: what componentize-py made, the same for builds, with `load` and `seal` alone, and the archive of
/// the standard library. The loader is written last.
const ENGINE: &str = "engine.wasm";
const LOADER: &str = "loader.wasm";
const STDLIB: &str = "python.archive";

/// What the engine writes if its memory must not become the snapshot: the job for a fresh instance. Each further job
/// imports fewer libraries, so the series ends. See `numax/_guest/preload.py`.
const NEXT_JOB: &str = "again.json";

/// How long compiling the standard library or a project's packages to bytecode may take. Ten seconds are usual.
const PACKING: Duration = Duration::from_secs(900);

/// In a project's work folder: its installed dependencies.
pub(super) const PACKAGES: &str = "site-packages";

/// What a module's top level left behind.
pub(super) struct Snapshot {
    memory: Vec<u8>,
    /// The content of the section [`frozen::SECTION`].
    frozen_reads: Vec<u8>,
    archives: Vec<Archive>,
    /// The interfaces that the module's libraries need.
    pub(super) imports: Vec<String>,
}

/// The engine, by its folder.
pub(super) struct Engine(PathBuf);

impl Engine {
    /// Finds it, or makes it.
    pub(super) fn ready(tools: &Tools, ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        let files = Wit.files().collect::<Vec<_>>();
        let sdk = sdk::files(Language::Python);
        let version = embedded::hash(&[&files, sdk, &[(env!("CARGO_PKG_VERSION"), &tools::hash())]]);
        let (dir, _lock) = ctx.tools(&format!("py-engine-linked-{version}"))?;
        if dir.join(LOADER).is_file() {
            return Ok(Self(dir));
        }
        ctx.step("make the Python engine (componentize-py, once)");
        let source = dir.join("source");
        let world = dir.join("wit");
        embedded::write(sdk, &source)?;
        embedded::write(tools::ENGINE, &source)?;
        Wit.write_guest_world(&world, &(everything() + OWN))?;
        let mut componentize = tools.componentize(&dir)?;
        componentize.arg("--wit-path").arg(&world);
        componentize.args(["--quiet", "--world", "guest", "--import-interface-name", HTTP_TYPES]);
        componentize.args(["componentize", "_numax_engine", "--python-path"]).arg(&source);
        let hint = "This step does not depend on your project. If the disk is not full, please report a bug.";
        let file = dir.join(ENGINE);
        ctx.run(componentize.arg("--output").arg(&file), hint)?;
        let libraries = fs::read(&file).map_err(BuildError::io("read", &file))?;
        let linked = link(&libraries, &seal::EXPORTS).map_err(internal)?;
        fs::write(&file, linked).map_err(BuildError::io("write", &file))?;

        let engine = Self(dir);
        let loads = engine.pruned(&[], &[], |_, name| name == "load")?;
        let loader = with_seal(&loads, &types(&loads)?)
            .ok_or_else(|| internal("the Python engine has an unknown shape"))?;
        ctx.step("compile the Python engine (once)");
        crate::cache::compiler()?.precompile(loader.clone()).map_err(internal)?;
        ctx.step("compile the standard library to bytecode (once)");
        let stdlib = source.join("stdlib");
        let tzdata = stdlib.join("tzdata");
        fs::create_dir_all(&tzdata).map_err(BuildError::io("create", &tzdata))?;
        let folders = [("/python", stdlib), ("/python/tzdata", tools.packages().join("tzdata"))];
        pack(&loader, "pack-python", &folders, &engine.0)?;
        let path = engine.0.join(LOADER);
        replace_file(&path, &loader, Access::Umask, Temporary::Fixed)
            .map_err(|error| BuildError::io("write", &path)(error.source))?;
        Ok(engine)
    }

    /// Adds the archive of the packages in this folder to it.
    pub(super) fn pack_packages(&self, packages: &Path) -> Result<(), BuildError> {
        let folders = [("/packages", packages.to_owned()), ("/engine", self.0.clone())];
        pack(&self.read(LOADER)?, "pack-packages", &folders, packages)
    }

    /// Runs the top level of the module that `report` describes. `work` has its packages, and `temporary` its sources.
    pub(super) fn load(
        &self,
        report: &str,
        work: &Path,
        temporary: &Path,
        ctx: &mut BuildCtx<'_>,
    ) -> Result<Snapshot, BuildError> {
        let packages = work.join(PACKAGES);
        let out = temporary.join("out");
        fs::create_dir_all(&out).map_err(BuildError::io("create", &out))?;
        let loader = self.read(LOADER)?;
        let next_job = out.join(NEXT_JOB);
        let mut job = report.to_owned();
        let memory = loop {
            let done = crate::cache::compiler()?.preinitialise(&Preinit {
                component: &loader,
                argument: &job,
                read: &[
                    ("/app", temporary.join("source")),
                    ("/packages", packages.clone()),
                    ("/engine", self.0.clone()),
                ],
                write: &[("/out", out.clone())],
                limit: crate::lang::TOP_LEVEL,
            });
            done.output.lines().for_each(|line| ctx.output(line));
            let memory = done.memory.map_err(|said| BuildError::TopLevel(said.trim_end().to_owned()))?;
            if !next_job.is_file() {
                break memory;
            }
            job = fs::read_to_string(&next_job).map_err(BuildError::io("read", &next_job))?;
            fs::remove_file(&next_job).map_err(BuildError::io("remove", &next_job))?;
        };
        let mut archives = vec![
            Archive { import: "read-python", bytes: self.read(STDLIB)? },
            Archive { import: "read-app", bytes: read(&out.join("app.archive"))? },
        ];
        if packages.join(".archive").is_file() {
            archives.push(Archive { import: "read-packages", bytes: read(&packages.join(".archive"))? });
        }
        let imports = serde_json::from_slice(&read(&out.join("imports.json"))?).map_err(internal)?;
        Ok(Snapshot { memory, frozen_reads: read(&out.join("frozen-reads.json"))?, archives, imports })
    }

    /// The component of a module that uses this, but not the functions `unused`, and left this snapshot.
    pub(super) fn component(
        &self,
        uses: &Uses,
        unused: &'static [&'static str],
        snapshot: &Snapshot,
    ) -> Result<Vec<u8>, BuildError> {
        let (resolve, world) = uses.resolve()?;
        let world = &resolve.worlds[world];
        let pruned = self.pruned(&snapshot.archives, unused, |side, name| {
            let items = if side == Side::Import { &world.imports } else { &world.exports };
            items.keys().any(|key| resolve.name_world_key(key) == name)
        })?;
        let mut component = component_with_memory(&pruned, &snapshot.memory).map_err(internal)?;
        let reads =
            CustomSection { name: frozen::SECTION.into(), data: snapshot.frozen_reads.as_slice().into() };
        reads.append_to_component(&mut component);
        Ok(component)
    }

    /// The engine with what is `wanted`, and what CPython itself imports.
    fn pruned(
        &self,
        archives: &[Archive],
        unused: &'static [&'static str],
        wanted: impl Fn(Side, &str) -> bool,
    ) -> Result<Vec<u8>, BuildError> {
        let engine = self.read(ENGINE)?;
        let of_cpython = |name: &str| name.starts_with("wasi:") && !name.starts_with("wasi:http/");
        let wanted = |side, name: &str| (side == Side::Import && of_cpython(name)) || wanted(side, name);
        prune(&engine, &types(&engine)?, archives, unused, wanted).map_err(internal)
    }

    fn read(&self, name: &str) -> Result<Vec<u8>, BuildError> {
        read(&self.0.join(name))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, BuildError> {
    fs::read(path).map_err(BuildError::io("read", path))
}

/// Has the guest's own Python write an archive into `out`, because bytecode depends on the version.
fn pack(loader: &[u8], job: &str, folders: &[(&str, PathBuf)], out: &Path) -> Result<(), BuildError> {
    let write = &[("/out", out.to_owned())];
    let job = Preinit { component: loader, argument: job, read: folders, write, limit: PACKING };
    let done = crate::cache::compiler()?.preinitialise(&job);
    done.memory.map(drop).map_err(|said| BuildError::TopLevel(format!("{}{said}", done.output)))
}
