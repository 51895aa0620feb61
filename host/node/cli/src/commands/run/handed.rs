//! Runs commands on a node that is already running: the one that has their datastore open, or the one that `--node` names.

use std::io::{self, Write};
use std::path::{Path, absolute};
use std::thread::sleep;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use numax_admin::Client;
use numax_api_types::{Command, CommandInput};
use numax_node::config::{Inputs, KEYS, ModuleConfig, NodeConfig};
use numax_runtime::Stdin;
use tokio::sync::oneshot;

use super::args::RunArgs;
use super::modules::is_command;
use super::{command_input, print};
use crate::exit::Failure;
use crate::progress::with_ticks;
use crate::target::{Running, as_url, guest_exit_code, reason};

/// The settings that apply to this process when the commands run elsewhere.
const OWN_FLAGS: [&str; 4] = ["--datastore-path", "--settle-for", "--log-level", "--log-format"];

/// Settings that protect something. Ignoring one would leave the user with less protection than they asked for.
const SAFETY_FLAGS: [&str; 6] =
    ["--require-signature", "--trusted-keys", "--audit-log", "--durability", "--copies", "--copies-short"];

/// Returns false if the modules have to run in this process.
pub(super) fn over(
    args: &RunArgs,
    inputs: &Inputs,
    config: &NodeConfig,
    modules: &[ModuleConfig],
) -> Result<bool, Failure> {
    let node = match &args.node {
        Some(node) => Some(args.auth.connect(node)?),
        None => Running::of(&config.datastore.value)?
            .filter(|_| !modules.is_empty() && modules.iter().all(|module| is_command(&module.path))),
    };
    let Some(node) = node else { return Ok(false) };
    if let Some(flag) = SAFETY_FLAGS.iter().find(|flag| inputs.flags.contains_key(*flag)) {
        return Err(Failure::usage(format!(
            "{flag} cannot apply, because the command runs on a running node; set it on that node, and leave it out here"
        )));
    }
    for key in KEYS.iter().filter(|key| inputs.flags.contains_key(key.flag) && !OWN_FLAGS.contains(&key.flag))
    {
        tracing::warn!(
            "{} is ignored: the command runs on a running node, which uses its own settings",
            key.flag
        );
    }
    let uploads = args.node.as_deref().and_then(as_url).is_some();
    // The running node gets values, not names.
    let mut modules = modules.to_vec();
    for module in &mut modules {
        let values = numax_node::resolve_variables(config, module).map_err(Failure::failed)?;
        module.env.extend(values);
    }
    command_input::read_ahead(&mut modules)?;
    let ended = node.block_on(async |client| {
        let mut running =
            FuturesUnordered::from_iter(modules.iter().map(|module| run_one(client, module, uploads)));
        let mut result = Ok(());
        while let Some(ended) = running.next().await {
            if let Err(failure) = ended {
                result = Err(Failure::said(failure.code()));
                let _ = failure.report();
            }
        }
        result
    });
    if !args.print.is_empty() {
        sleep(config.settle_for.value);
        let lines = print::lines(&args.print, |name, query| {
            node.call(async |node| node.values(name, query, false).await)
        })?;
        lines.iter().for_each(|line| crate::commands::print(line));
    }
    ended.map(|()| true)
}

async fn run_one(client: &Client, module: &ModuleConfig, uploads: bool) -> Result<(), Failure> {
    let name = module.name();
    // Dropping the sender, at the first output or at the end, stops the progress messages.
    let (compiling, compiled) = oneshot::channel::<()>();
    let mut compiling = Some(compiling);
    let print = move |stream, bytes: &[u8]| {
        compiling.take();
        write_output(stream, bytes);
    };
    let run = async {
        let ended = match uploads {
            true => client.run_upload(&name, &crate::upload::read(module)?, &input_of(module), print).await,
            false => client.run(&by_path(module)?, print).await,
        };
        ended.map_err(|error| Failure::new(guest_exit_code(&error), reason(&error)))
    };
    let activity = format!("compiling {name}");
    match tokio::join!(run, with_ticks(&activity, compiled)).0? {
        0 => Ok(()),
        code => Err(Failure::exit(&name, code)),
    }
}

fn by_path(module: &ModuleConfig) -> Result<Command, Failure> {
    let whole = |path: &Path| absolute(path).map_err(Failure::failed);
    Ok(Command {
        path: whole(&module.path)?,
        policy: module.policy.as_deref().map(whole).transpose()?,
        name: Some(module.name()),
        env: module.env.clone(),
        input: input_of(module),
    })
}

fn input_of(module: &ModuleConfig) -> CommandInput {
    let stdin = if let Stdin::Given(bytes) = &module.stdin { bytes.clone() } else { Bytes::new() };
    CommandInput { args: module.args.clone(), stdin }
}

/// A closed pipe is no failure.
fn write_output(stream: u8, bytes: &[u8]) {
    let _ = match stream {
        1 => io::stdout().write_all(bytes).and_then(|()| io::stdout().flush()),
        _ => io::stderr().write_all(bytes),
    };
}
