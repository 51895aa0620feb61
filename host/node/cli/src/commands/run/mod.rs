//! `numax run` and `serve`: a node with its modules, from the first listener to the last flush.

mod address_space;
pub(crate) mod api;
mod args;
mod command_input;
pub(crate) mod dashboard;
mod deterministic;
mod handed;
mod input;
pub(crate) mod modules;
mod print;
pub(crate) mod session;
pub(crate) mod signals;

use numax_node::config::{Inputs, LogLevel, ModuleConfig, NodeConfig, load, unknown_variables};
use numax_node::{Yjs, has_uploads, is_member};

use crate::exit::Failure;
use crate::{logging, settings};

pub(crate) use args::{RunArgs, ServeArgs};
use session::{Lifetime, Plan};

pub(crate) fn run(mut args: RunArgs) -> Result<(), Failure> {
    args.claim_modules();
    let (inputs, mut config, mut modules) = prepare(&args.common, !args.deterministic)?;
    if command_input::are_modules(&args.arguments, &modules) {
        tracing::warn!(
            "the words after -- are run as modules, because no policy has `args = true`; \
             leave out the --, or add that grant to pass them as arguments"
        );
        args.claim_arguments();
        modules = modules::wanted(&args.common, &config, !args.deterministic)?;
    }
    command_input::offer(&mut modules, &args.arguments)?;
    // A one-off command must not start the server that `numax.toml` describes.
    let is_one_off = || {
        let only_commands =
            !args.common.modules.is_empty() && modules.iter().all(|module| modules::is_command(&module.path));
        only_commands || !args.print.is_empty() || args.deterministic || args.node.is_some()
    };
    let mentions_yjs = config.http_yjs.explicit() || config.http_ask.explicit();
    if args.common.yjs || mentions_yjs && !is_one_off() {
        add_yjs(&config, &mut modules)?;
    }
    // Reading a stopped datastore needs no peer.
    let only_reads = modules.is_empty() && !args.print.is_empty() && !config.settle_for.explicit();
    config.is_member = !only_reads && is_member(&config);
    let has_listener = config.api_listen.value.or(config.dashboard_listen.value).is_some();
    let follows_releases = config.clustered() && !config.trusted_keys.value.is_empty();
    let is_managed = has_listener || follows_releases || has_uploads(&config.datastore.value);
    if modules.is_empty() && !config.clustered() && !is_managed && args.print.is_empty() {
        return Err(Failure::usage(
            "nothing to run: name a component, or list [[module]] in numax.toml; \
             `numax build DIR` makes one, and `numax serve` starts a node without modules",
        ));
    }
    if !args.deterministic && handed::over(&args, &inputs, &config, &modules)? {
        return Ok(());
    }
    config.one_command =
        matches!(&modules[..], [module] if !config.clustered() && modules::is_small_command(&module.path));
    if !modules.is_empty() || args.print.is_empty() {
        address_space::fit(&mut config)?;
    }
    if args.deterministic {
        command_input::read_ahead(&mut modules)?;
        let seed = args.seed.unwrap_or(deterministic::DEFAULT_SEED);
        return block_on(deterministic::run(&config, modules, args.print, seed, args.input.as_deref()));
    }
    let only_prints = !args.print.is_empty() && config.listen.value.is_none();
    let only_commands = modules.iter().all(|module| modules::is_command(&module.path));
    let lifetime = if modules.is_empty() && !config.settle_for.explicit() && !only_prints {
        Lifetime::UntilSignal
    } else if is_managed && !only_commands {
        Lifetime::Managed
    } else {
        Lifetime::Plain
    };
    config.is_server = lifetime != Lifetime::Plain || !only_commands;
    block_on(session::run(&config, Plan { modules, watch: args.common.watch, lifetime }, args.print))
}

pub(crate) fn serve(mut args: ServeArgs) -> Result<(), Failure> {
    args.claim_modules();
    let (_, mut config, mut modules) = prepare(&args, true)?;
    address_space::fit(&mut config)?;
    config.is_member = is_member(&config);
    config.is_server = true;
    add_yjs(&config, &mut modules)?;
    let plan = Plan { modules, watch: args.watch, lifetime: Lifetime::UntilSignal };
    block_on(session::run(&config, plan, print::PrintArgs::default()))
}

/// Serves one module with settings that the caller has loaded.
pub(crate) fn serve_one(mut config: NodeConfig, module: ModuleConfig) -> Result<(), Failure> {
    logging::start(config.log_level.value, config.log_format.value);
    config.compiler = numax_os::process::own_program();
    address_space::fit(&mut config)?;
    config.is_server = true;
    let plan = Plan { modules: vec![module], watch: false, lifetime: Lifetime::Managed };
    block_on(session::run(&config, plan, print::PrintArgs::default()))
}

/// Adds the built-in module that serves documents, if the settings ask for it.
fn add_yjs(config: &NodeConfig, modules: &mut Vec<ModuleConfig>) -> Result<(), Failure> {
    modules.extend(Yjs::module(config).map_err(Failure::usage)?);
    modules::distinct(modules)
}

/// Loads the configuration, starts logging and finds the modules.
fn prepare(args: &ServeArgs, inherit_env: bool) -> Result<(Inputs, NodeConfig, Vec<ModuleConfig>), Failure> {
    let mut inputs = args.settings.inputs();
    if args.verbose > 0 {
        let level = if args.verbose == 1 { LogLevel::Debug } else { LogLevel::Trace };
        inputs.flags.insert("--log-level", vec![level.to_string()]);
    }
    let mut config = load(&inputs).map_err(settings::failure)?;
    if args.yjs && config.http_yjs.value.is_empty() {
        inputs.flags.insert("--http-yjs", vec!["/*".to_owned()]);
        config = load(&inputs).map_err(settings::failure)?;
    }
    logging::start(config.log_level.value, config.log_format.value);
    logging::start_traces(&config);
    let modules = modules::wanted(args, &config, inherit_env)?;
    warn_of_unknown(&inputs, &modules);
    config.compiler = numax_os::process::own_program();
    Ok((inputs, config, modules))
}

fn block_on(work: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let threads = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let threads = threads.map_err(|error| Failure::failed(format!("cannot start threads: {error}")))?;
    let result = threads.block_on(work);
    // Whatever still runs was given its time; a blocked thread must not keep the process.
    threads.shutdown_background();
    result
}

/// Other programs set `NX_` variables too. Loading the configuration has refused those that resemble a setting.
pub(crate) fn warn_of_unknown(inputs: &Inputs, modules: &[ModuleConfig]) {
    let for_guests =
        |name: &str| modules.iter().flat_map(|module| &module.env).any(|(given, _)| given == name);
    for name in unknown_variables(&inputs.variables).filter(|name| !for_guests(name)) {
        tracing::warn!("{name} is not a numax setting and is ignored");
    }
}
