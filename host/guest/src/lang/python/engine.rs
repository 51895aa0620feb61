//! One engine for all modules: CPython with the SDK, made by componentize-py once a user and version of numax.
//!
//! componentize-py compiles the whole interpreter at each run, which takes ten seconds. So it never sees a module: an instance
//! of the engine imports that, and the module's component is the engine with the memory of that instance.

use super::prune::{Side, prune};
use super::seal::with_seal;
use super::tools::{self, Tools};
use crate::lang::embedded;
use crate::snapshot::{component_with_memory, types};
use crate::uses::Uses;
use crate::wit::{Wit, everything, internal};
use crate::{BuildCtx, BuildError, Language, sdk};
use numax_policy::frozen;
use numax_runtime::Preinit;
use std::fs;
use std::path::{Path, PathBuf};
use wasm_encoder::{ComponentSection as _, CustomSection};

/// Bindings are named after their interface; `types` alone would depend on what else is imported.
const HTTP_TYPES: &str = "wasi:http/types@0.2.12=http_types";

/// What the engine exports beside the handlers.
const LOAD: &str = "  export load: func(report: string) -> result<_, string>;\n";

/// In the engine's folder: what componentize-py made, and the same for builds, with `load` and `seal` alone. The second is
/// written last.
const ENGINE: &str = "engine.wasm";
const LOADER: &str = "loader.wasm";

/// In a project's work folder: its installed dependencies.
pub(super) const PACKAGES: &str = "site-packages";

/// What a module's top level left behind.
pub(super) struct Snapshot {
    memory: Vec<u8>,
    /// The content of the section [`frozen::SECTION`].
    frozen_reads: Vec<u8>,
}

/// The engine, by its folder.
pub(super) struct Engine(PathBuf);

impl Engine {
    /// Finds it, or makes it.
    pub(super) fn ready(tools: &Tools, ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        let (files, sdk) = (Wit.files().collect::<Vec<_>>(), sdk::files(Language::Python));
        let version = embedded::hash(&[&files, sdk, &[(env!("CARGO_PKG_VERSION"), &tools::hash())]]);
        let (dir, _lock) = ctx.tools(&format!("py-engine-{version}"))?;
        if dir.join(LOADER).is_file() {
            return Ok(Self(dir));
        }
        ctx.step("make the Python engine (componentize-py, once)");
        let (source, world) = (dir.join("source"), dir.join("wit"));
        embedded::write(sdk, &source)?;
        embedded::write(tools::ENGINE, &source)?;
        Wit.write_guest_world(&world, &(everything() + LOAD))?;
        let mut componentize = tools.componentize(&dir)?;
        componentize.arg("--wit-path").arg(&world);
        componentize.args(["--quiet", "--world", "guest", "--import-interface-name", HTTP_TYPES]);
        componentize.args(["componentize", "_numax_engine", "--python-path"]).arg(&source);
        let hint = "Nothing of the project is involved. If the disk has room, please report it.";
        ctx.run(componentize.arg("--output").arg(dir.join(ENGINE)), hint)?;

        let engine = Self(dir);
        let loads = engine.pruned(|_, name| name == "load")?;
        let loader = with_seal(&loads, &types(&loads)?)
            .ok_or_else(|| internal("the Python engine has an unknown shape"))?;
        ctx.step("compile the Python engine (once)");
        crate::cache::compiler()?.precompile(&loader).map_err(internal)?;
        let (part, path) = (engine.0.join("loader.part"), engine.0.join(LOADER));
        fs::write(&part, loader)
            .and_then(|()| fs::rename(&part, &path))
            .map_err(BuildError::io("write", &path))?;
        Ok(engine)
    }

    /// Runs the top level of the module that `report` describes. `work` has its packages, and `temporary` its sources.
    pub(super) fn load(
        &self,
        report: &str,
        work: &Path,
        temporary: &Path,
        ctx: &mut BuildCtx<'_>,
    ) -> Result<Snapshot, BuildError> {
        let (packages, bytecode) = (work.join(PACKAGES), work.join("bytecode"));
        // Python trusts bytecode by the second and the size of its source: it would miss the second of two quick edits.
        let app_bytecode = temporary.join("bytecode");
        let out = temporary.join("out");
        for folder in [&bytecode, &app_bytecode, &out] {
            fs::create_dir_all(folder).map_err(BuildError::io("create", folder))?;
        }
        let done = crate::cache::compiler()?.preinitialise(&Preinit {
            component: &self.read(LOADER)?,
            argument: report,
            read: &[
                ("/app", temporary.join("source")),
                ("/packages", packages),
                ("/python", self.0.join("source/stdlib")),
            ],
            write: &[("/bytecode", bytecode), ("/bytecode/app", app_bytecode), ("/out", out.clone())],
            limit: crate::lang::TOP_LEVEL,
        });
        done.output.lines().for_each(|line| ctx.output(line));
        let memory = done.memory.map_err(|said| BuildError::TopLevel(said.trim_end().to_owned()))?;
        let file = out.join("frozen-reads.json");
        Ok(Snapshot { memory, frozen_reads: fs::read(&file).map_err(BuildError::io("read", &file))? })
    }

    /// The component of a module that uses this, and left this snapshot.
    pub(super) fn component(&self, uses: &Uses, snapshot: &Snapshot) -> Result<Vec<u8>, BuildError> {
        let (resolve, world) = uses.resolve()?;
        let world = &resolve.worlds[world];
        let pruned = self.pruned(|side, name| {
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
    fn pruned(&self, wanted: impl Fn(Side, &str) -> bool) -> Result<Vec<u8>, BuildError> {
        let engine = self.read(ENGINE)?;
        let of_cpython = |name: &str| name.starts_with("wasi:") && !name.starts_with("wasi:http/");
        let wanted = |side, name: &str| (side == Side::Import && of_cpython(name)) || wanted(side, name);
        prune(&engine, &types(&engine)?, wanted).map_err(internal)
    }

    fn read(&self, name: &str) -> Result<Vec<u8>, BuildError> {
        let path = self.0.join(name);
        fs::read(&path).map_err(BuildError::io("read", &path))
    }
}
