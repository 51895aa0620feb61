//! `numax run --deterministic`: starts the modules with event handlers, runs the commands one after the other, and then the requests of
//! `--input`. Ids, clocks and random numbers come from a seed.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use numax_node::config::{ModuleConfig, NodeConfig, Source};
use numax_node::{ModuleError, Node, audit_log, load};
use numax_runtime::{
    AuditLog, Deterministic, Engine, EngineConfig, EventScript, HttpScript, Module, Runtime, ScriptError,
};

use super::input;
use super::print::PrintArgs;
use super::session::{blocking, ended, print_values};
use super::signals::Signals;
use crate::exit::Failure;

/// The seed without `--seed`. Changing it would change what users have recorded.
pub(super) const DEFAULT_SEED: u64 = 0;

/// Starts the node, runs the commands, ends the node, whatever happened between.
pub(crate) async fn run(
    config: &NodeConfig,
    wanted: Vec<ModuleConfig>,
    values: PrintArgs,
    seed: u64,
    requests: Option<&Path>,
) -> Result<(), Failure> {
    refuse_listeners(config)?;
    if wanted.is_empty() {
        return Err(Failure::usage("--deterministic: name the modules to run"));
    }
    let inputs = requests.map(input::read).transpose()?;
    let signals = Signals::take(config.log_format.value)?;
    let world = Deterministic::new(seed);
    let node = Node::deterministic(config, world.clone()).map_err(Failure::failed)?;
    let audit = audit_log(config).await.map_err(Failure::failed)?;
    let result = modules(config, audit.clone(), &node, wanted, world, inputs, &signals).await;
    if let Some(audit) = audit {
        blocking(move || audit.flush()).await?;
    }
    let printed = print_values(&node, &Arc::new(values)).await;
    node.shutdown().await;
    result.and(printed)
}

/// What would let the outside in has no place in a run that repeats.
fn refuse_listeners(config: &NodeConfig) -> Result<(), Failure> {
    let refuse = |source: &dyn std::fmt::Display| {
        Err(Failure::usage(format!(
            "--deterministic: a deterministic node cannot have listeners or peers; remove {source}"
        )))
    };
    if config.listen.value.is_some() {
        return refuse(&config.listen.source);
    }
    if !config.peers.value.is_empty() {
        return refuse(&config.peers.source);
    }
    if config.seeks_peers() {
        return refuse(&config.discovery.source);
    }
    if config.is_member {
        return Err(Failure::usage(format!(
            "--deterministic: {} belongs to a cluster; name another folder with --data",
            config.datastore.value.display()
        )));
    }
    if !matches!(config.http.source, Source::Default | Source::DefaultVariable(_)) {
        return refuse(&config.http.source);
    }
    Ok(())
}

async fn modules(
    config: &NodeConfig,
    audit: Option<Arc<AuditLog>>,
    node: &Node,
    wanted: Vec<ModuleConfig>,
    world: Arc<Deterministic>,
    inputs: Option<Vec<input::Input>>,
    signals: &Signals,
) -> Result<(), Failure> {
    let deterministic = Some(world.clone());
    let settings = EngineConfig {
        cache_dir: numax_builder::cache::code(),
        deterministic,
        audit,
        ..EngineConfig::default()
    };
    let engine = blocking(|| Engine::new(settings)).await?.map_err(Failure::failed)?;
    let mut modules = Vec::new();
    for module in wanted {
        let module = load(&engine, config, &module, numax_runtime::ModuleOptions::default())
            .await
            .map_err(Failure::module)?;
        let kind = module.kind();
        if kind.http && !kind.reactive() && !kind.job && inputs.is_none() {
            return Err(Failure::usage(format!(
                "{} serves HTTP: write the requests into a file and name it with --input",
                module.name()
            )));
        }
        modules.push(module);
    }
    let runtime = Runtime::new(engine, Arc::new(node.clone()));
    let mut events = EventScript::new(world.clone());
    let result = tokio::select! {
        result = play(config, &runtime, &world, &mut events, &modules, inputs) => result,
        () = signals.stopped() => return Err(stopped()),
    };
    tokio::select! {
        () = events.shutdown() => result,
        () = signals.stopped() => Err(stopped()),
    }
}

async fn play(
    config: &NodeConfig,
    runtime: &Runtime,
    world: &Deterministic,
    events: &mut EventScript,
    modules: &[Module],
    inputs: Option<Vec<input::Input>>,
) -> Result<(), Failure> {
    for module in modules.iter().filter(|module| module.kind().job) {
        events.add_queues(runtime, module).await.map_err(failure)?;
    }
    for module in modules.iter().filter(|module| module.kind().reactive()) {
        events.start(runtime, module).await.map_err(failure)?;
    }
    if events.has_timers() && inputs.is_none() && !config.settle_for.explicit() {
        tracing::warn!(
            "timers fire only while the virtual clock advances; to advance it, add --settle-for DURATION"
        );
    }
    for module in modules.iter().filter(|module| module.kind().command) {
        events.run_until(Duration::ZERO).await.map_err(failure)?;
        let name = module.name().to_owned();
        let code = runtime.run_command(module).await.map_err(|source| ModuleError::Run { name, source });
        ended(module, Some(code))?;
    }
    let http = Vec::from_iter(modules.iter().filter(|module| module.kind().http).cloned());
    let script = HttpScript::new(runtime, &http).map_err(Failure::failed)?;
    input::play(&script, events, inputs.unwrap_or_default()).await.map_err(failure)?;
    events.run_until(world.elapsed().saturating_add(config.settle_for.value)).await.map_err(failure)?;
    if let jobs @ 1.. = events.waiting_jobs()
        && !config.settle_for.explicit()
    {
        tracing::warn!(
            jobs,
            "some jobs are not due yet; to advance the virtual clock, add --settle-for DURATION"
        );
    }
    Ok(())
}

fn failure(error: ScriptError) -> Failure {
    match error {
        ScriptError::Start { module, source } => Failure::module(ModuleError::Run { name: module, source }),
        other => Failure::failed(other),
    }
}

fn stopped() -> Failure {
    Failure::failed("the run was stopped; the open turn is rolled back")
}
