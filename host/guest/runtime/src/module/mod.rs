//! Modules: a component, its policy, and what its exports make of it.

mod artifact;
mod documents;
mod engine;
mod engine_config;
mod exports;
mod inspect;
mod js_advisory;
mod quotas;
mod spin;
mod state;
mod traps;
mod wasi_03;

use crate::error::LoadError;
use crate::grant::ModuleGrant;
use crate::opaque::Opaque;
use crate::wasi::{Guarded, Paths, Stdin};
use numax_limits::Guarantee;
use numax_policy::Policy;
use state::ModuleState;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use wasmtime_wasi::filesystem::WasiFilesystemCtx;

pub use artifact::Artifact;
pub use documents::{DocumentAccess, Permission};
pub use engine::Engine;
pub use engine_config::EngineConfig;
pub(crate) use exports::{Exports, Http};
pub use js_advisory::security_warning;
pub(crate) use quotas::MAX_WAITING_CHANGES;

/// What a module is given beside its policy.
#[derive(Clone, Debug, Default)]
pub struct ModuleOptions {
    /// The module's name: in logs, and what it learns as its id. Empty takes the file's name without `.wasm`.
    pub name: String,
    /// Environment variables. The module sees those that its policy names.
    pub env: Vec<(String, String)>,
    /// Command-line arguments, the program's name first.
    pub args: Vec<String>,
    /// What a command reads as standard input, if its policy grants that.
    pub stdin: Stdin,
    /// Whether the log is read by a program: what a core module logs is then a record, not a plain line.
    pub structured_log: bool,
    /// The version in whose place it comes. What that has counted and used of its quotas goes on.
    pub before: Option<Module>,
    /// One of [the engine's](crate::EngineConfig::guarantees), which no other module has.
    pub guarantee: Guarantee,
    /// What neither its folders may reach, nor for writing those of other modules.
    pub guarded: Guarded,
    /// Told when it waits for the process that compiles, with its file no longer in memory.
    pub queued: Arc<tokio::sync::Notify>,
}

/// What a module is, by what it exports. A module can be several of these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ModuleKind {
    /// `wasi:cli/run`: it is run to its end.
    pub command: bool,
    /// `wasi:http/incoming-handler`, `wasi:http/handler` or files: it answers requests.
    pub http: bool,
    /// `lifecycle`: it is called at its start and end.
    pub lifecycle: bool,
    /// `tick-handler`: it is called by the clock.
    pub tick: bool,
    /// `change-handler`, `remote-op-handler` or `wasi:keyvalue/watcher`: it is called for changes of replicated values.
    pub change: bool,
    /// `message-handler`: it is called for messages of modules.
    pub message: bool,
    /// `peer-handler`: it is called when members come and go.
    pub peer: bool,
    /// `job-handler`, with a queue in its policy: it runs jobs.
    pub job: bool,
}

impl ModuleKind {
    /// Whether one long-lived instance of it is kept.
    pub fn reactive(&self) -> bool {
        self.lifecycle || self.tick || self.change || self.message || self.peer
    }
}

/// A loaded module. Cheap to clone.
#[derive(Clone)]
pub struct Module {
    inner: Opaque<Inner>,
}

struct Inner {
    grant: Arc<ModuleGrant>,
    state: ModuleState,
    env: Vec<(String, String)>,
    args: Vec<String>,
    stdin: Stdin,
    files: Option<PathBuf>,
    folders: WasiFilesystemCtx,
    _paths: Arc<Paths>,
    kind: ModuleKind,
    /// See [`Surface::overhead`](numax_policy::Surface::overhead).
    overhead: u64,
    cached: bool,
    uses_spin_headers: bool,
    may_use_live: bool,
    imports_atomics: bool,
    documents: Option<Arc<dyn DocumentAccess>>,
    code: blake3::Hash,
    engine: Engine,
    exports: Exports,
}

impl Module {
    pub(crate) fn overhead(&self) -> usize {
        usize::try_from(self.inner.overhead).unwrap_or(usize::MAX)
    }

    /// Reads a component, checks it and compiles it: see [`Artifact`]. Blocking.
    ///
    /// # Errors
    /// See [`LoadError`]. Nothing of the module has run.
    pub fn load(
        engine: &Engine,
        path: impl AsRef<Path>,
        policy: Policy,
        options: ModuleOptions,
    ) -> Result<Module, LoadError> {
        Artifact::read(path.as_ref(), policy, options)?.load(engine)
    }

    /// The module's name.
    pub fn name(&self) -> &str {
        self.inner.grant.name()
    }

    /// What it is.
    pub fn kind(&self) -> ModuleKind {
        self.inner.kind
    }

    /// Its policy and what its instances share.
    pub fn grant(&self) -> &Arc<ModuleGrant> {
        &self.inner.grant
    }

    /// Whether the two were loaded from the same bytes.
    pub fn has_code_of(&self, other: &Module) -> bool {
        self.inner.code == other.inner.code
    }

    /// Whether its compiled code came from the cache, or from another module with the same bytes.
    pub fn was_cached(&self) -> bool {
        self.inner.cached
    }

    /// The environment that its policy lets it see.
    pub(crate) fn env(&self) -> &[(String, String)] {
        &self.inner.env
    }

    pub(crate) fn args(&self) -> &[String] {
        &self.inner.args
    }

    pub(crate) fn stdin(&self) -> &Stdin {
        &self.inner.stdin
    }

    /// Files that are served before it is asked.
    pub(crate) fn files(&self) -> Option<&Path> {
        self.inner.files.as_deref()
    }

    /// See [`Surface::imports_atomics`](numax_policy::Surface::imports_atomics).
    pub fn imports_atomics(&self) -> bool {
        self.inner.imports_atomics
    }

    /// False if it cannot make `live` calls. Then the server need not keep a copy of each request.
    pub(crate) fn may_use_live(&self) -> bool {
        self.inner.may_use_live
    }

    /// What handles its requests, if it has no guest.
    pub(crate) fn documents(&self) -> Option<&dyn DocumentAccess> {
        self.inner.documents.as_deref()
    }

    /// Whether it reads the request headers that Spin adds.
    pub(crate) fn uses_spin_headers(&self) -> bool {
        self.inner.uses_spin_headers
    }

    /// The folders that its policy shows to it.
    pub(crate) fn folders(&self) -> &WasiFilesystemCtx {
        &self.inner.folders
    }

    pub(crate) fn state(&self) -> &ModuleState {
        &self.inner.state
    }

    pub(crate) fn engine(&self) -> &Engine {
        &self.inner.engine
    }

    pub(crate) fn exports(&self) -> &Exports {
        &self.inner.exports
    }
}

impl std::fmt::Debug for Module {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Module")
            .field("name", &self.name())
            .field("kind", &self.inner.kind)
            .finish_non_exhaustive()
    }
}
