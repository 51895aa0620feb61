//! `numax run`: a node with its modules, from the first listener to the last flush.

mod args;
mod deterministic;
mod handed;
mod input;
pub(crate) mod modules;
mod print;
pub(crate) mod session;
pub(crate) mod signals;

use numax_node::config::{Inputs, LogLevel, ModuleConfig, load, unknown_variables};

use crate::exit::Failure;
use crate::{logging, settings};

pub(crate) use args::RunArgs;

pub(crate) fn run(args: RunArgs) -> Result<(), Failure> {
    let mut inputs = args.settings.inputs();
    if args.verbose > 0 {
        let level = if args.verbose == 1 { LogLevel::Debug } else { LogLevel::Trace };
        inputs.flags.insert("--log-level", vec![level.to_string()]);
    }
    let mut config = load(&inputs).map_err(settings::failure)?;
    logging::start(config.log_level.value, config.log_format.value);
    let modules = modules::wanted(&args, &config)?;
    warn_of_unknown(&inputs, &modules);
    if modules.is_empty() && !config.clustered() && args.print.is_empty() {
        return Err(Failure::usage(
            "nothing to run: name a component, or list [[module]] in numax.toml; \
             `numax build DIR` makes one, `numax run --help` shows examples",
        ));
    }
    if args.seed.is_none() && handed::over(&inputs, &config, &modules, &args.print)? {
        return Ok(());
    }
    config.compiler = numax_os::process::own_program();
    config.one_command =
        matches!(&modules[..], [module] if !config.clustered() && modules::is_small_command(&module.path));
    let threads = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let threads = threads.map_err(|error| Failure::failed(format!("cannot start threads: {error}")))?;
    let result = match args.seed {
        Some(seed) => {
            threads.block_on(deterministic::run(&config, modules, args.print, seed, args.input.as_deref()))
        }
        None => threads.block_on(session::run(&config, modules, args.print, args.watch)),
    };
    // Whatever still runs was given its time; a blocked thread must not keep the process.
    threads.shutdown_background();
    result
}

/// Other programs have such variables, too, so one that numax does not know is no error.
pub(crate) fn warn_of_unknown(inputs: &Inputs, modules: &[ModuleConfig]) {
    let for_guests =
        |name: &str| modules.iter().flat_map(|module| &module.env).any(|(given, _)| given == name);
    for (name, meant) in unknown_variables(inputs) {
        match meant {
            Some(meant) => {
                tracing::warn!("{name} is no setting of numax and is ignored; did you mean {meant}?")
            }
            None if for_guests(&name) => {}
            None => tracing::warn!("{name} is no setting of numax and is ignored"),
        }
    }
}
