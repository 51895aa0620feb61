//! The wasmtime engine of a node, and the way from a module's bytes to machine code.

use crate::cache::{self, Code, CodeCache};
use crate::compiled::{Compiled, Loaded};
use crate::compiler::Compiler;
use crate::config::{Allocation, WasmConfig};
use crate::pool::Calls;
use crate::profile::Profiles;
use crate::source::Source;
use crate::ticker::Ticker;
use crate::{heap, pool, split, startup};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock, Weak};
use wasmtime::component::Component;

/// Compiles modules and allocates their instances.
pub struct WasmEngine {
    engine: wasmtime::Engine,
    config: WasmConfig,
    calls: Calls,
    /// Created when the first module needs it.
    concurrent: OnceLock<Box<WasmEngine>>,
    /// Held while that engine is created, because each attempt reserves terabytes of address space.
    creating: Mutex<()>,
    report: String,
    max_memory: u64,
    profiles: Option<Profiles>,
    pub(crate) cache: Option<CodeCache>,
    compiler: Option<Arc<Compiler>>,
    /// The components that modules run, by the hash of their bytes.
    loaded: Mutex<HashMap<blake3::Hash, Weak<OnceLock<Compiled>>>>,
    /// None in a deterministic run.
    ticker: Option<Ticker>,
}

impl WasmEngine {
    /// Creates an engine. Blocking: probes the address space and prepares the cache folder.
    ///
    /// # Errors
    /// If this machine cannot run compiled WebAssembly, or the epoch thread cannot start.
    pub fn new(config: WasmConfig) -> wasmtime::Result<WasmEngine> {
        let compiler =
            |program| Arc::new(Compiler::new(program, config.cache_dir.clone(), config.max_memory));
        let compiler = config.compiler.clone().map(compiler);
        Self::with(config, Calls::Direct, compiler)
    }

    /// The engine for components with asynchronous functions and streams, such as those of WASI 0.3. It has a pool of its
    /// own, and shares the cache folder and the compiler process. Blocking at the first call.
    ///
    /// # Errors
    /// As [`WasmEngine::new`], in a deterministic run, and without the Cargo feature `concurrent`.
    pub fn concurrent(&self) -> wasmtime::Result<&WasmEngine> {
        if let Some(engine) = self.concurrent.get() {
            return Ok(engine);
        }
        wasmtime::ensure!(
            !self.config.deterministic,
            "deterministic runs support only WASI 0.2; run it without --deterministic"
        );
        let _creating = self.creating.lock();
        if let Some(engine) = self.concurrent.get() {
            return Ok(engine);
        }
        let config = WasmConfig { profile_dir: None, ..self.config.clone() };
        let engine = Self::with(config, Calls::Concurrent, self.compiler.clone())?;
        tracing::debug!(allocation = engine.report, "started the engine for WASI 0.3");
        Ok(self.concurrent.get_or_init(|| Box::new(engine)))
    }

    pub(crate) fn with(
        config: WasmConfig,
        calls: Calls,
        compiler: Option<Arc<Compiler>>,
    ) -> wasmtime::Result<WasmEngine> {
        let (engine, max_memory, report) = Self::allocate(&config, calls)?;
        let cache = config.cache_dir.clone().and_then(|dir| {
            CodeCache::open(dir, &engine)
                .inspect_err(|error| tracing::warn!(%error, "compiled code is not cached"))
                .ok()
        });
        Ok(WasmEngine {
            ticker: (!config.deterministic).then(|| Ticker::start(&engine)).transpose()?,
            engine,
            report,
            max_memory,
            profiles: config.profile_dir.clone().map(Profiles::new),
            cache,
            compiler,
            loaded: Mutex::default(),
            config,
            calls,
            concurrent: OnceLock::new(),
            creating: Mutex::default(),
        })
    }

    /// Chooses the allocator. Returns the engine, the memory that is left for running instances, and a line for the log.
    fn allocate(config: &WasmConfig, calls: Calls) -> wasmtime::Result<(wasmtime::Engine, u64, String)> {
        let on_demand = |settings, why: &str| {
            Ok((wasmtime::Engine::new(&settings)?, config.max_memory, format!("on-demand instances{why}")))
        };
        if config.deterministic {
            return on_demand(pool::deterministic(), " that count instructions, for a deterministic run");
        }
        if config.allocation == Allocation::OnDemand {
            return on_demand(pool::base(calls), ", as configured");
        }
        if numax_os::memory::COMMITS_MAPPINGS {
            // The pool's tables alone would take 625 MiB of the system's commit limit.
            return on_demand(pool::base(calls), ": this system would commit memory for every unused slot");
        }
        // The concurrent engine's pool must fit beside the first one.
        let pools = if calls == Calls::Concurrent { 2 } else { 1 };
        if let Err(why) = pool::address_space(config.max_instances.saturating_mul(pools)) {
            return on_demand(pool::base(calls), &format!(": {why}"));
        }
        let (pooled, left) = pool::pooled(calls, config.max_instances, config.max_memory);
        match wasmtime::Engine::new(&pooled) {
            Ok(engine) => Ok((engine, left, pool::pooled_report(config.max_instances))),
            Err(error) => on_demand(pool::base(calls), &format!(": cannot create the pool ({error:#})")),
        }
    }

    /// One line for the start-up log: how instances get their memory here, and why.
    pub fn allocation_report(&self) -> &str {
        &self.report
    }

    /// Bytes of memory that running instances may have together.
    pub fn max_memory(&self) -> u64 {
        self.max_memory
    }

    /// Counts the ticks of the epoch thread. It stands still in a deterministic run.
    pub fn ticks(&self) -> Arc<AtomicU64> {
        self.ticker.as_ref().map(|ticker| ticker.ticks.clone()).unwrap_or_default()
    }

    /// The guest profiler, if profiling is on.
    pub fn profiles(&self) -> Option<&Profiles> {
        self.profiles.as_ref()
    }

    /// The wasmtime engine inside.
    pub fn wasmtime(&self) -> &wasmtime::Engine {
        &self.engine
    }

    /// The component in these bytes. Modules with the same bytes share it while any of them keeps the [`Loaded`], because
    /// wasmtime's description of a component takes more memory than an idle instance. Blocking.
    pub fn component(&self, source: &mut Source) -> wasmtime::Result<(Compiled, Loaded)> {
        let loaded = self.loaded(source.hash);
        let compiled = match loaded.get() {
            Some(compiled) => Compiled { cached: true, ..compiled.clone() },
            None => {
                let compiled = self.compile(source)?;
                loaded.get_or_init(|| compiled).clone()
            }
        };
        Ok((compiled, loaded))
    }

    fn loaded(&self, hash: blake3::Hash) -> Loaded {
        let mut all = self.loaded.lock();
        all.retain(|_, loaded| loaded.strong_count() > 0);
        let loaded = all.get(&hash).and_then(Weak::upgrade).unwrap_or_default();
        all.insert(hash, Arc::downgrade(&loaded));
        loaded
    }

    /// The same from the cache, when it has been compiled before. Seconds long for a large module that is new, unless what is
    /// large of it is an engine that other modules have, too.
    pub(crate) fn compile(&self, source: &mut Source) -> wasmtime::Result<Compiled> {
        let engine = &self.engine;
        let hash = source.hash;
        if let Some((compiled, cached)) =
            self.without_compiling(source, |cache| Self::known(cache, engine, &hash))?
        {
            return Ok(Compiled { cached, ..compiled });
        }
        let wasm = source.bytes()?;
        let Some(cache) = &self.cache else {
            return Ok(Compiled {
                component: Code::compile(engine, wasm)?,
                engines: Vec::new(),
                cached: false,
            });
        };
        let snapshot = |code: &[u8], initial: &startup::Image| {
            // A deterministic run must draw all its random numbers from its seed.
            self.ticker.as_ref()?;
            let taken = cache.get(engine, code).and_then(|(module, _)| startup::snapshot(&module, initial));
            taken.inspect_err(|error| tracing::debug!(?error, "a module gets no start-up snapshot")).ok()
        };
        if let Some(parts) = split::split(wasm, snapshot) {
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
    pub fn compile_core(&self, source: &mut Source) -> wasmtime::Result<(wasmtime::Module, bool)> {
        let engine = &self.engine;
        let hash = source.hash;
        match (self.without_compiling(source, |cache| cache.find(engine, &hash))?, &self.cache) {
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
        let find = |cached| heap::bounded(self.max_memory(), || Some((find(self.cache.as_ref()?)?, cached)));
        match (find(true)?, &self.compiler) {
            (None, Some(compiler)) => compiler.compile(source, self.calls).and_then(|()| find(false)),
            (found, _) => Ok(found),
        }
    }

    /// The component with this hash, if the cache has it and the engines that were taken out of it. It is not read for that,
    /// which would be a third of a start.
    pub(crate) fn known(
        cache: &CodeCache,
        engine: &wasmtime::Engine,
        hash: &blake3::Hash,
    ) -> Option<Compiled> {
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
        let mut engines = Vec::new();
        let mut described = 0;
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
