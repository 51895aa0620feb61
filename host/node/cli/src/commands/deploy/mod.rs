//! `numax deploy`: sends a module to some nodes, or publishes it as a release for the whole cluster.

mod args;
mod cluster;
mod nodes;
mod watch;

use std::collections::BTreeSet;

use numax_node::config::ModuleConfig;

use super::run::modules::{absent, variables};
use crate::exit::Failure;
use crate::progress::note;
use crate::registry;
use crate::target::runtime;

pub(crate) use args::DeployArgs;

pub(crate) fn run(args: &DeployArgs) -> Result<(), Failure> {
    let (env, names) = match args.cluster {
        true => (Vec::new(), cluster::variable_names(&args.env)?),
        false => (variables(&args.env)?, BTreeSet::new()),
    };
    let module = local_files(args, env)?;
    let name = module.name();
    let upload = crate::upload::read(&module)?;
    if args.dry_run && !args.check.is_empty() {
        note("a dry run starts no code, so it sends no checks");
    }
    match &args.key {
        Some(key) => runtime()?.block_on(cluster::deploy(args, key, &name, upload, names)),
        None => runtime()?.block_on(nodes::deploy(args, &name, &upload)),
    }
}

/// Finds the files that the arguments name.
fn local_files(args: &DeployArgs, env: Vec<(String, String)>) -> Result<ModuleConfig, Failure> {
    let name = args.name.clone();
    let policy = args.policy.clone();
    let mut module = ModuleConfig { name, policy, env, ..ModuleConfig::file(&args.module) };
    if registry::is_reference(&module.path) {
        registry::resolve(&mut module, &args.registry, registry::Use::Deploy)?;
    }
    if !module.path.exists() {
        return Err(absent(&module.path));
    }
    Ok(module)
}
