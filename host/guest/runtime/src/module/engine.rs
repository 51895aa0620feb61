//! What all modules of a node are loaded with: the WebAssembly engine, the linker, and the settings for guests.

use super::engine_config::EngineConfig;
use crate::error::StartError;
use crate::grant::{AuditLog, FolderDisks};
use crate::instance::Data;
use crate::opaque::Opaque;
use crate::wasi::ProtectedPaths;
use numax_engine::{Preinit, Preinitialised, WasmConfig, WasmEngine};
use numax_limits::{Capacity, Pools};
use numax_os::process::raise_open_files;
use numax_policy::WasiVersion;
use std::sync::{Arc, OnceLock};
use wasmtime::component::Linker;

/// Loads the modules of a node. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    inner: Opaque<Inner>,
}

struct Inner {
    wasm: WasmEngine,
    config: EngineConfig,
    capacity: Capacity,
    protected_paths: ProtectedPaths,
    folder_disks: Arc<FolderDisks>,
    linker: OnceLock<Linker<Data>>,
    concurrent_linker: OnceLock<Linker<Data>>,
}

impl Engine {
    /// Creates an engine. Blocking: probes the address space and prepares the cache folder.
    ///
    /// # Errors
    /// If this machine cannot run compiled WebAssembly, or the epoch thread cannot start.
    pub fn new(config: EngineConfig) -> Result<Engine, StartError> {
        let wasm = WasmEngine::new(WasmConfig {
            cache_dir: config.cache_dir.clone(),
            compiler: config.compiler.clone(),
            allocation: config.allocation,
            max_instances: config.max_instances,
            max_memory: config.max_memory,
            profile_dir: config.profile_dir.clone(),
            deterministic: config.deterministic.is_some(),
        })
        .map_err(|error| StartError::Engine(format!("{error:#}")))?;
        let inner = Inner {
            capacity: Capacity {
                instances: config.max_instances.into(),
                memory: wasm.max_memory(),
                open_files: u64::try_from(config.max_open).unwrap_or(u64::MAX).min(raise_open_files() / 4),
            },
            protected_paths: ProtectedPaths::new(config.cache_dir.clone()),
            folder_disks: FolderDisks::of(config.guarantees.len()).into(),
            linker: OnceLock::new(),
            concurrent_linker: OnceLock::new(),
            wasm,
            config,
        };
        Ok(Engine { inner: Opaque::new(inner) })
    }

    /// One line for the start-up log: how instances get their memory here, and why.
    pub fn allocation_report(&self) -> String {
        self.wasm().allocation_report().to_owned()
    }

    /// Where the calls of its modules are recorded.
    pub fn audit(&self) -> Option<&Arc<AuditLog>> {
        self.config().audit.as_ref()
    }

    /// How many instances may live at the same time.
    pub fn max_instances(&self) -> u32 {
        self.config().max_instances
    }

    /// Ends profiling, if it is on, and writes `MODULE.profile.json` for each component. Blocking.
    pub fn write_profiles(&self) {
        if let Some(profiles) = self.wasm().profiles() {
            profiles.write();
        }
    }

    /// Compiles a component into the cache, so that it starts at once later. Blocking.
    ///
    /// # Errors
    /// Why it cannot be compiled.
    pub fn precompile(&self, component: Vec<u8>) -> Result<(), String> {
        self.wasm().precompile(component)
    }

    /// Has an interpreter load a module, and returns its memory. Blocking.
    pub fn preinitialise(&self, job: &Preinit<'_>) -> Preinitialised {
        self.wasm().preinitialise(job)
    }

    pub(crate) fn wasm(&self) -> &WasmEngine {
        &self.inner.wasm
    }

    /// The engine that runs modules of this version. That of WASI 0.3 is created at its first use, which blocks.
    pub(crate) fn wasm_for(&self, version: WasiVersion) -> wasmtime::Result<&WasmEngine> {
        match version {
            WasiVersion::P2 => Ok(self.wasm()),
            WasiVersion::P3 => self.wasm().concurrent(),
        }
    }

    pub(crate) fn config(&self) -> &EngineConfig {
        &self.inner.config
    }

    /// Unused pools of this engine's capacity.
    pub(crate) fn new_pools(&self) -> Pools {
        Pools::new(self.inner.capacity, &self.config().guarantees)
    }

    pub(super) fn protected_paths(&self) -> &ProtectedPaths {
        &self.inner.protected_paths
    }

    pub(super) fn folder_disks(&self) -> &Arc<FolderDisks> {
        &self.inner.folder_disks
    }

    /// The linker of all modules of this version, built when the first one is loaded.
    pub(super) fn linker(&self, version: WasiVersion) -> wasmtime::Result<&Linker<Data>> {
        let cell = match version {
            WasiVersion::P2 => &self.inner.linker,
            WasiVersion::P3 => &self.inner.concurrent_linker,
        };
        if let Some(linker) = cell.get() {
            return Ok(linker);
        }
        let linker = crate::linker::build(self.wasm_for(version)?.wasmtime())?;
        Ok(cell.get_or_init(|| linker))
    }
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine").field("allocation", &self.allocation_report()).finish_non_exhaustive()
    }
}
