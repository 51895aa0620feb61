//! Commands for a node that runs already: it has their datastore open, so they run there.

use std::path::{Path, absolute};
use std::thread::sleep;

use numax_introspect::Command;
use numax_node::config::{Inputs, KEYS, ModuleConfig, NodeConfig};
use numax_policy::Handler;
use numax_runtime::Artifact;

use super::print::{self, PrintArgs};
use crate::commands::node::Running;
use crate::exit::Failure;

/// The settings that this process heeds when it hands commands over.
const OWN_FLAGS: [&str; 4] = ["--datastore-path", "--settle-for", "--log-level", "--log-format"];

/// Runs modules on the node that has the datastore open, if one has and all of them are commands. False: they are to run
/// here.
pub(super) fn over(
    inputs: &Inputs,
    config: &NodeConfig,
    modules: &[ModuleConfig],
    values: &PrintArgs,
) -> Result<bool, Failure> {
    // What is wrong with one is said by who loads it.
    let command = |module: &ModuleConfig| {
        Artifact::without_policy(&module.path).is_ok_and(|module| module.handlers() == [Handler::Run])
    };
    let datastore = &config.datastore.value;
    let Some(mut node) =
        Running::of(datastore)?.filter(|_| !modules.is_empty() && modules.iter().all(command))
    else {
        return Ok(false);
    };
    for key in KEYS.iter().filter(|key| inputs.flags.contains_key(key.flag) && !OWN_FLAGS.contains(&key.flag))
    {
        tracing::warn!(
            "{} is ignored: the node that has {} open runs this with its own settings",
            key.flag,
            datastore.display()
        );
    }
    let whole = |path: &Path| absolute(path).map_err(Failure::failed);
    let command = |module: &ModuleConfig| {
        Ok(Command {
            path: whole(&module.path)?,
            policy: module.policy.as_deref().map(whole).transpose()?,
            name: Some(module.name()),
            env: module.env.clone(),
        })
    };
    let ended = node.run(datastore, modules.iter().map(command).collect::<Result<_, _>>()?);
    if !values.is_empty() {
        sleep(config.settle_for.value);
        let lines = print::lines(values, |name, query| node.values(name, query, false))?;
        lines.iter().for_each(|line| crate::commands::print(line));
    }
    ended.map(|()| true)
}
