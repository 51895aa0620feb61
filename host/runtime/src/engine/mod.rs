//! The engine: one wasmtime engine for every WASI 0.2 component of a node, how it places instances in memory, the epoch
//! thread that interrupts guests, and the cache of compiled code.
//!
//! Features of WebAssembly that no guest language needs are off: each of them is code that a hostile module could reach.
//! Threads, 64-bit memories, garbage collection, exceptions and the component model's asynchronous calls are refused when
//! a module is loaded, with wasmtime's own words for it.

mod cache;
mod compiler;
mod config;
mod heap;
mod lanes;
mod pool;
mod preinit;
mod profile;
pub(crate) mod source;
mod split;
mod ticker;
mod unwinding;

pub use compiler::compile_for_parent;
pub use config::{Allocation, EngineConfig};
pub use heap::CountingAllocator;
pub use preinit::{Preinit, Preinitialised};

use crate::audit::AuditLog;
use crate::deterministic::Deterministic;
use crate::error::StartError;
use crate::guarantee::Guarantee;
use crate::in_use::InUse;
use crate::instance::Data;
use crate::wasi::{Borders, FolderDisks};
use cache::{Code, CodeCache};
use numax_os::process::raise_open_files;
use profile::Profiles;
use source::Source;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use wasmtime::component::{Component, InstancePre, Linker};

/// The engine that runs all components. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    inner: Arc<Inner>,
}

struct Inner {
    engine: wasmtime::Engine,
    report: String,
    audit: Option<Arc<AuditLog>>,
    max_instances: u32,
    max_memory: u64,
    call_cpu: Duration,
    max_open: u64,
    guarantees: Vec<Guarantee>,
    disk_reserve: Option<u64>,
    borders: Borders,
    folder_disks: Arc<FolderDisks>,
    connect_timeout: Duration,
    profiles: Option<Profiles>,
    cache: Option<CodeCache>,
    compiler: Option<compiler::Compiler>,
    linker: OnceLock<Linker<Data>>,
    /// The components that modules run, by the hash of their bytes.
    loaded: InUse<blake3::Hash, OnceLock<Compiled>>,
    deterministic: Option<Arc<Deterministic>>,
    // Ends its thread when the engine goes.
    ticker: Option<ticker::Ticker>,
}

impl Engine {
    /// Makes an engine. Blocking: probes the address space and prepares the cache's folder.
    ///
    /// # Errors
    /// If this machine cannot run compiled WebAssembly, or the epoch thread cannot start.
    pub fn new(config: EngineConfig) -> Result<Engine, StartError> {
        let mut max_memory = config.max_memory;
        let (engine, report) = match config.allocation {
            _ if config.deterministic.is_some() => (
                Self::with(&pool::deterministic())?,
                "on-demand instances that count instructions, for a run that repeats".to_owned(),
            ),
            Allocation::Auto => match pool::address_space(config.max_instances) {
                Ok(()) => {
                    let (pooled, left) = pool::pooled(config.max_instances, config.max_memory);
                    match wasmtime::Engine::new(&pooled) {
                        Ok(e) => {
                            max_memory = left;
                            (e, pool::pooled_report(config.max_instances))
                        }
                        Err(e) => (
                            Self::on_demand()?,
                            format!("on-demand instances: the pool could not be made ({e:#})"),
                        ),
                    }
                }
                Err(why) => (Self::on_demand()?, format!("on-demand instances: {why}")),
            },
            Allocation::OnDemand => (Self::on_demand()?, "on-demand instances, as configured".to_owned()),
        };
        let compiler =
            |program| compiler::Compiler::new(program, config.cache_dir.clone(), config.max_memory);
        let compiler = config.compiler.map(compiler);
        let borders = Borders::new(config.cache_dir.clone());
        let cache = match config.cache_dir {
            None => None,
            Some(dir) => match CodeCache::open(dir, &engine) {
                Ok(cache) => Some(cache),
                Err(e) => {
                    tracing::warn!(error = %e, "compiled code is not cached");
                    None
                }
            },
        };
        let ticker = match &config.deterministic {
            None => Some(ticker::Ticker::start(&engine)?),
            Some(_) => None,
        };
        Ok(Engine {
            inner: Arc::new(Inner {
                engine,
                report,
                audit: config.audit,
                max_instances: config.max_instances,
                max_memory,
                call_cpu: config.call_cpu,
                max_open: u64::try_from(config.max_open).unwrap_or(u64::MAX).min(raise_open_files() / 4),
                folder_disks: FolderDisks::of(config.guarantees.len()).into(),
                guarantees: config.guarantees,
                disk_reserve: config.disk_reserve,
                borders,
                connect_timeout: config.connect_timeout,
                profiles: config.profile_dir.map(Profiles::new),
                cache,
                compiler,
                linker: OnceLock::new(),
                loaded: InUse::default(),
                deterministic: config.deterministic,
                ticker,
            }),
        })
    }

    fn on_demand() -> Result<wasmtime::Engine, StartError> {
        Self::with(&pool::base())
    }

    fn with(config: &wasmtime::Config) -> Result<wasmtime::Engine, StartError> {
        wasmtime::Engine::new(config).map_err(|e| StartError::Engine(format!("{e:#}")))
    }

    /// One line for the start-up log: how instances get their memory here, and why.
    pub fn allocation_report(&self) -> String {
        self.inner.report.clone()
    }

    /// Where the calls of its modules are recorded.
    pub fn audit(&self) -> Option<&Arc<AuditLog>> {
        self.inner.audit.as_ref()
    }

    /// How many instances may live at the same time.
    pub fn max_instances(&self) -> u32 {
        self.inner.max_instances
    }

    /// Bytes of memory that running instances may have together.
    pub(crate) fn max_memory(&self) -> u64 {
        self.inner.max_memory
    }

    /// Processor time of a call whose policy says nothing.
    pub(crate) fn call_cpu(&self) -> Duration {
        self.inner.call_cpu
    }

    /// Ends profiling, if it was asked for, and writes `MODULE.profile.json` for each component. Blocking.
    pub fn write_profiles(&self) {
        self.inner.profiles.iter().for_each(Profiles::write);
    }

    /// Counts the ticks of the epoch thread. It stands still in a run that repeats.
    pub(crate) fn ticks(&self) -> Arc<AtomicU64> {
        self.inner.ticker.as_ref().map(|ticker| ticker.ticks.clone()).unwrap_or_default()
    }

    pub(crate) fn profiles(&self) -> Option<&Profiles> {
        self.inner.profiles.as_ref()
    }

    /// Sockets and files that instances may have open together.
    pub(crate) fn max_open(&self) -> u64 {
        self.inner.max_open
    }

    pub(crate) fn guarantees(&self) -> &[Guarantee] {
        &self.inner.guarantees
    }

    pub(crate) fn disk_reserve(&self) -> Option<u64> {
        self.inner.disk_reserve
    }

    pub(crate) fn borders(&self) -> &Borders {
        &self.inner.borders
    }

    pub(crate) fn folder_disks(&self) -> &Arc<FolderDisks> {
        &self.inner.folder_disks
    }

    /// Time for a guest's name look-up, and for making its connection.
    pub(crate) fn connect_timeout(&self) -> Duration {
        self.inner.connect_timeout
    }

    /// What guests take instead of the machine, in a run that repeats.
    pub(crate) fn deterministic(&self) -> Option<&Arc<Deterministic>> {
        self.inner.deterministic.as_ref()
    }

    /// The wasmtime engine inside.
    pub(crate) fn wasmtime(&self) -> &wasmtime::Engine {
        &self.inner.engine
    }

    /// The linker of all modules, built when the first one is loaded.
    pub(crate) fn linker(&self) -> Result<&Linker<Data>, wasmtime::Error> {
        match self.inner.linker.get() {
            Some(linker) => Ok(linker),
            None => {
                let linker = crate::linker::build(&self.inner.engine)?;
                Ok(self.inner.linker.get_or_init(|| linker))
            }
        }
    }

    /// The component in these bytes. Modules with the same bytes have one, for as long as any of them keeps
    /// the [`Loaded`]: wasmtime's description of it takes more memory than an idle instance. Blocking.
    pub(crate) fn component(&self, source: &mut Source) -> wasmtime::Result<(Compiled, Loaded)> {
        let loaded = self.inner.loaded.get(source.hash, OnceLock::new);
        let compiled = match loaded.get() {
            Some(compiled) => Compiled { cached: true, ..compiled.clone() },
            None => {
                let compiled = self.compile(source)?;
                loaded.get_or_init(|| compiled).clone()
            }
        };
        Ok((compiled, loaded))
    }

    /// The same from the cache, when it has been compiled before. Seconds long for a large module that is new, unless what is
    /// large of it is an engine that other modules have, too.
    fn compile(&self, source: &mut Source) -> wasmtime::Result<Compiled> {
        let (engine, hash) = (&self.inner.engine, source.hash);
        if let Some((compiled, cached)) =
            self.without_compiling(source, |cache| Self::known(cache, engine, &hash))?
        {
            return Ok(Compiled { cached, ..compiled });
        }
        let wasm = source.bytes()?;
        let Some(cache) = &self.inner.cache else {
            return Ok(Compiled {
                component: Code::compile(engine, wasm)?,
                engines: Vec::new(),
                cached: false,
            });
        };
        if let Some(parts) = split::split(wasm) {
            match Self::parts(cache, engine, &hash, &parts) {
                Ok(compiled) => return Ok(compiled),
                Err(e) => {
                    tracing::warn!(error = %format!("{e:#}"), "a module cannot share its engine with others")
                }
            }
        }
        Ok(Compiled { component: cache.compile(engine, &hash, wasm)?, engines: Vec::new(), cached: false })
    }

    /// The core module in these bytes, and whether the cache had it. Blocking.
    pub(crate) fn compile_core(&self, source: &mut Source) -> wasmtime::Result<(wasmtime::Module, bool)> {
        let (engine, hash) = (&self.inner.engine, source.hash);
        match (self.without_compiling(source, |cache| cache.find(engine, &hash))?, &self.inner.cache) {
            (Some(found), _) => Ok(found),
            (None, Some(cache)) => Ok((cache.compile(engine, &hash, source.bytes()?)?, false)),
            (None, None) => Ok((Code::compile(engine, source.bytes()?)?, false)),
        }
    }

    /// What the cache has, or has after another process has compiled it; and whether it had it before.
    fn without_compiling<T>(
        &self,
        source: &mut Source,
        find: impl Fn(&CodeCache) -> Option<T>,
    ) -> wasmtime::Result<Option<(T, bool)>> {
        let find =
            |cached| heap::bounded(self.max_memory(), || Some((find(self.inner.cache.as_ref()?)?, cached)));
        match (find(true)?, &self.inner.compiler) {
            (None, Some(compiler)) => compiler.compile(source).and_then(|()| find(false)),
            (found, _) => Ok(found),
        }
    }

    /// The component with this hash, if the cache has it and the engines that were taken out of it. It is not read for that,
    /// which would be a third of a start.
    fn known(cache: &CodeCache, engine: &wasmtime::Engine, hash: &blake3::Hash) -> Option<Compiled> {
        let component: Component = cache.find(engine, hash)?;
        let mut engines = Vec::new();
        for (name, _) in component.component_type().imports(engine) {
            if let Some(hash) = split::engine_hash(name) {
                engines.push((name.to_owned(), cache.find(engine, &hash)?));
            }
        }
        Some(Compiled { component, engines, cached: true })
    }

    /// Compiles the parts of the component with this hash.
    fn parts(
        cache: &CodeCache,
        engine: &wasmtime::Engine,
        hash: &blake3::Hash,
        parts: &split::Parts,
    ) -> wasmtime::Result<Compiled> {
        let (mut engines, mut described) = (Vec::new(), 0);
        for (name, code) in &parts.engines {
            let (module, _): (wasmtime::Module, _) = cache.get(engine, code)?;
            described = cache::check_description(&module.code()?, described)?;
            engines.push((name.clone(), module));
        }
        // Last: once the cache has it, it is loaded without another look at its engines.
        let component = cache.compile(engine, hash, &parts.component)?;
        Ok(Compiled { component, engines, cached: false })
    }
}

/// Keeps a component for other modules with the same bytes.
pub(crate) type Loaded = Arc<OnceLock<Compiled>>;

/// A component as machine code.
#[derive(Clone)]
pub(crate) struct Compiled {
    component: Component,
    /// The core modules that it shares with other components, by the names under which it imports them.
    engines: Vec<(String, wasmtime::Module)>,
    /// Whether the cache had all of it.
    pub(crate) cached: bool,
}

impl Compiled {
    fn bytes(&self) -> usize {
        self.engines.iter().fold(self.component.bytes(), |all, (_, engine)| all + engine.bytes())
    }

    /// The component with everything that it imports.
    pub(crate) fn link(&self, linker: &Linker<Data>) -> wasmtime::Result<InstancePre<Data>> {
        if self.engines.is_empty() {
            return linker.instantiate_pre(&self.component);
        }
        let mut own = linker.clone();
        self.offer(&mut own)?;
        own.instantiate_pre(&self.component)
    }

    /// The component with imports that trap.
    #[cfg(feature = "experimental-crdts")]
    pub(crate) fn isolate<T>(&self) -> wasmtime::Result<InstancePre<T>> {
        let mut linker = Linker::new(self.component.engine());
        self.offer(&mut linker)?;
        linker.define_unknown_imports_as_traps(&self.component)?;
        linker.instantiate_pre(&self.component)
    }

    /// Gives a linker the engines that this component imports.
    fn offer<T>(&self, linker: &mut Linker<T>) -> wasmtime::Result<()> {
        let mut root = linker.root();
        self.engines.iter().try_for_each(|(name, module)| root.module(name, module))
    }
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine").field("allocation", &self.inner.report).finish_non_exhaustive()
    }
}
