//! From a module's files to a loaded module.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use numax_config::{LogFormat, ModuleConfig, NodeConfig};
use numax_policy::Policy;
use numax_runtime::{
    Allocation, Artifact, AuditLog, Engine, EngineConfig, Module, ModuleGrant, ModuleOptions, Runtime, Stdin,
};
use ring::digest::{SHA256, digest};
use tokio::sync::{Mutex, OnceCell};

use super::ModuleError;
use super::guarded::{establish, granted_folders, guarded};
use crate::host::{Host, HostError};
use crate::signing::{Subject, Verifier};
use crate::variables::{self, Sources, Values};
use crate::yjs::Yjs;

/// A load that takes longer is spoken of.
const SOON: Duration = Duration::from_millis(200);

/// How often a long compilation is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// For how long one that has not come as far as the compiler keeps the next waiting.
const PATIENCE: Duration = Duration::from_secs(3);

/// Memory below which the budgets of guests, connections and storage do not fit together. A machine of 512 MiB shows less than that.
const LEAST_MIB: u64 = 450;

/// What a loaded version was made from.
#[derive(Clone)]
struct Inputs {
    /// The SHA-256 of the component.
    sha256: String,
    /// The variables that the node supplied.
    variables: Values,
}

/// Loads the modules of a node, into its one runtime.
pub(super) struct Loader {
    pub(super) host: Arc<dyn Host>,
    pub(super) config: NodeConfig,
    /// Where compiled code is kept.
    cache: Option<PathBuf>,
    /// Made for the first module.
    runtime: OnceCell<Runtime>,
    /// Held while a module is loaded: each takes a thread and memory for its file, and compiling all processors and much memory.
    loading: Mutex<()>,
    /// The inputs of each loaded version, which its grant identifies.
    inputs: parking_lot::Mutex<Vec<(Weak<ModuleGrant>, Inputs)>>,
    /// Stopped uploaded modules, whose folders stay protected.
    stopped: parking_lot::Mutex<BTreeMap<String, ModuleConfig>>,
}

impl Loader {
    pub(super) fn new(host: Arc<dyn Host>, config: NodeConfig, cache: Option<PathBuf>) -> Self {
        Self {
            host,
            config,
            cache,
            runtime: OnceCell::new(),
            loading: Mutex::default(),
            inputs: parking_lot::Mutex::default(),
            stopped: parking_lot::Mutex::default(),
        }
    }

    /// Ignores configured modules, because [`establish`] has recorded their folders.
    pub(super) fn set_stopped(&self, name: &str, config: Option<ModuleConfig>) {
        let mut stopped = self.stopped.lock();
        match config.filter(|config| config.version.is_some()) {
            Some(config) => stopped.insert(name.to_owned(), config),
            None => stopped.remove(name),
        };
    }

    /// A version of a module that the node keeps, with the guarantee of its name.
    pub(super) async fn load(
        &self,
        config: &ModuleConfig,
        before: Option<Module>,
    ) -> Result<Module, ModuleError> {
        let guarantee = self.config.guarantees.get(&config.name()).copied().unwrap_or_default();
        self.load_with(config, ModuleOptions { before, guarantee, ..ModuleOptions::default() }).await
    }

    /// As [`load`]. One module at a time is compiled.
    pub(super) async fn load_with(
        &self,
        config: &ModuleConfig,
        options: ModuleOptions,
    ) -> Result<Module, ModuleError> {
        let turn = self.loading.lock().await;
        let engine = self.runtime().await?.engine();
        let node = self.current_config();
        let stopped = self.stopped.lock().values().cloned().collect();
        let queued = options.queued.clone();
        let mut loading = std::pin::pin!(async {
            let (module, inputs) = load_with_inputs(engine, &node, config, options, stopped).await?;
            let mut all = self.inputs.lock();
            all.retain(|(grant, _)| grant.strong_count() > 0);
            all.push((Arc::downgrade(module.grant()), inputs));
            Ok(module)
        });
        if self.config.compiler.is_some() {
            tokio::select! {
                loaded = &mut loading => return loaded,
                _ = tokio::time::timeout(PATIENCE, queued.notified()) => {}
            }
            // The compiler has a queue of its own, and modules that are compiled already need not wait for it.
            drop(turn);
        }
        loading.await
    }

    /// The configuration with the keys that are trusted now.
    fn current_config(&self) -> Box<NodeConfig> {
        let mut node = Box::new(self.config.clone());
        node.trusted_keys = self.host.trusted_keys();
        node
    }

    pub(super) fn sha256_of(&self, module: &Module) -> Option<String> {
        Some(self.inputs_of(module)?.sha256)
    }

    pub(super) fn variables_of(&self, module: &Module) -> Option<Values> {
        Some(self.inputs_of(module)?.variables)
    }

    fn inputs_of(&self, module: &Module) -> Option<Inputs> {
        let all = self.inputs.lock();
        all.iter()
            .find(|(grant, _)| grant.as_ptr() == Arc::as_ptr(module.grant()))
            .map(|(_, inputs)| inputs.clone())
    }

    pub(super) async fn check_variables(&self, module: &str, names: &[String]) -> Result<(), ModuleError> {
        let sources = Sources::new(&self.config);
        let module = module.to_owned();
        let names = names.to_vec();
        Ok(blocking(move || sources.read(&module, &names).map(drop)).await??)
    }

    pub(super) async fn accept_signature(&self, config: ModuleConfig) -> Result<(), ModuleError> {
        let verifier = Verifier::new(&self.current_config());
        blocking(move || {
            let name = &config.name();
            let policy_path = &config.policy_path();
            let policy = &config.read_policy()?;
            let module = &Artifact::read_bytes(&config.path)?;
            let verified = verifier.verify(Subject { name, module, policy, policy_path })?;
            Ok(verified.map_or(Ok(()), |verified| verifier.accept(verified))?)
        })
        .await?
    }

    pub(super) async fn runtime(&self) -> Result<&Runtime, ModuleError> {
        let make = async {
            let engine = engine(&self.config, self.cache.clone()).await?;
            if !self.config.one_command {
                tracing::info!("{}", engine.allocation_report());
                let mib = numax_os::memory::available() >> 20;
                if mib < LEAST_MIB {
                    tracing::warn!(
                        "this machine has {mib} MiB of memory; with less than 512 MiB, clients can make the node run out of memory"
                    );
                }
            }
            Ok(Runtime::new(engine, self.host.clone()))
        };
        self.runtime.get_or_try_init(|| make).await
    }

    /// The runtime, if a module has needed it.
    pub(super) fn existing_runtime(&self) -> Option<&Runtime> {
        self.runtime.get()
    }

    /// The engine, if a module has needed it.
    pub(super) fn engine(&self) -> Option<&Engine> {
        self.runtime.get().map(Runtime::engine)
    }
}

async fn engine(config: &NodeConfig, cache_dir: Option<PathBuf>) -> Result<Engine, ModuleError> {
    let default = EngineConfig::default();
    let settings = EngineConfig {
        cache_dir,
        compiler: config.compiler.clone(),
        allocation: if config.one_command { Allocation::OnDemand } else { default.allocation },
        audit: audit_log(config).await?,
        profile_dir: config.profile_guest.value.clone(),
        max_instances: config.max_instances.value.get(),
        max_memory: config.max_memory.value.map_or(default.max_memory, |size| size.0),
        call_cpu: config.call_cpu.value.0,
        max_open: config.max_open.value.unwrap_or(default.max_open),
        guarantees: config.guarantees.values().copied().collect(),
        disk_reserve: config.disk_reserve.value.map(|size| size.0),
        connect_timeout: config.connect_timeout.value.0,
        ..default
    };
    Ok(blocking(|| Engine::new(settings)).await??)
}

/// Opens the audit log, if the configuration names one.
///
/// # Errors
/// If its file cannot be opened.
pub async fn audit_log(config: &NodeConfig) -> Result<Option<Arc<AuditLog>>, HostError> {
    let Some(path) = &config.audit_log.value else { return Ok(None) };
    let file = path.clone();
    let size = config.audit_log_size.value.0;
    let source = &config.audit_log.source;
    let opened = blocking(move || AuditLog::open(file, size)).await?;
    opened
        .map(Some)
        .map_err(|error| HostError::new(format!("{source}: cannot open {}: {error}", path.display())))
}

/// Reads a module and its policy, verifies their signature, and compiles it unless the cache has it. The configuration completes the options.
///
/// # Errors
/// What is wrong with either.
pub async fn load(
    engine: &Engine,
    node: &NodeConfig,
    config: &ModuleConfig,
    options: ModuleOptions,
) -> Result<Module, ModuleError> {
    Ok(load_with_inputs(engine, node, config, options, Vec::new()).await?.0)
}

async fn load_with_inputs(
    engine: &Engine,
    node: &NodeConfig,
    config: &ModuleConfig,
    options: ModuleOptions,
    stopped: Vec<ModuleConfig>,
) -> Result<(Module, Inputs), ModuleError> {
    let (engine, config, name) = (engine.clone(), config.clone(), config.name());
    if config.is_built_in {
        let artifact = Yjs::new(node)?.into_artifact(options)?;
        let inputs = Inputs { sha256: sha256(artifact.bytes()), variables: Values::new() };
        return Ok((blocking(move || artifact.load(&engine)).await??, inputs));
    }
    let structured_log = node.log_format.value == LogFormat::Json;
    let verifier = Verifier::new(node);
    let node = node.clone();
    let loading = blocking(move || {
        let name = config.name();
        let policy = config.read_policy();
        let policy_path = config.policy_path();
        if let Some(warning) = config.policy_warning() {
            tracing::warn!("{name}: {warning}");
        }
        let policy = policy?;
        let bytes = Artifact::read_bytes(&config.path)?;
        let hash = sha256(&bytes);
        if let Some((guarantee, share)) = config.guarantee_percent.zip(policy.quotas().share_percent)
            && share < guarantee
        {
            tracing::warn!(
                "{name}: guarantee_percent = {guarantee} reserves capacity that the module cannot use, because \
                 its policy has share_percent = {share}"
            );
        }
        let mut guarded = guarded(&node, &config, &policy);
        guarded
            .established
            .extend(stopped.iter().filter(|other| other.name() != name).filter_map(granted_folders));
        let verified = verifier.verify(Subject {
            name: &name,
            module: &bytes,
            policy: &policy,
            policy_path: &policy_path,
        })?;
        variables::check_grants(&config, &policy)?;
        let (args, stdin) = command_input(&config, &policy)?;
        let variables = variables::resolve(&node, &config)?;
        let env = Vec::from_iter(config.env.iter().cloned().chain(variables.clone()));
        let options = ModuleOptions {
            name: name.clone(),
            env: env.clone(),
            args,
            stdin,
            structured_log,
            guarded,
            ..options
        };
        let artifact = Artifact::of_file(&config.path, bytes, policy.on_hosts(&config.hosts), options)?;
        for (variable, _) in env.iter().filter(|(variable, _)| artifact.policy().env_allowed(variable)) {
            if let Some(location) = numax_policy::frozen::missed_at(&artifact.surface().frozen, variable) {
                return Err(ModuleError::Frozen { name: name.clone(), variable: variable.clone(), location });
            }
        }
        let module = artifact.signed(verified.is_some()).load(&engine)?;
        // Only now, so that a version that does not compile does not supersede the one that runs.
        // An upload may be a dry run or be rolled back, so its signature is accepted separately.
        if config.version.is_none() {
            if let Some(verified) = verified {
                verifier.accept(verified)?;
            }
            establish(&node, &config, module.grant().policy());
        }
        Ok((module, Inputs { sha256: hash, variables }))
    });
    let mut loading = std::pin::pin!(loading);
    let began = Instant::now();
    if let Ok(loaded) = tokio::time::timeout(SOON, &mut loading).await {
        return loaded?;
    }
    tracing::info!("loading {name}; new code is compiled first, which takes a while");
    loop {
        match tokio::time::timeout(PROGRESS_INTERVAL, &mut loading).await {
            Ok(loaded) => return loaded?,
            Err(_) => tracing::info!("still compiling {name} ({} s)", began.elapsed().as_secs()),
        }
    }
}

/// A command's arguments, with its name first, and its standard input. What the policy does not grant is refused, not dropped.
fn command_input(config: &ModuleConfig, policy: &Policy) -> Result<(Vec<String>, Stdin), ModuleError> {
    let refused = |what, key| Err(ModuleError::Input { name: config.name(), what, key });
    if !config.args.is_empty() && !policy.args() {
        return refused("arguments", "args");
    }
    if matches!(config.stdin, Stdin::Given(_)) && !policy.stdin() {
        return refused("standard input", "stdin");
    }
    let name = policy.args().then(|| config.name());
    Ok((name.into_iter().chain(config.args.iter().cloned()).collect(), config.stdin.clone()))
}

/// The SHA-256 of a component, in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    // On processors without SHA instructions, ring is much faster than sha2.
    digest(&SHA256, bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, HostError> {
    let done = numax_tasks::spawn_blocking(work).await;
    done.map_err(|error| HostError::new(format!("a background task failed: {error}")))
}
