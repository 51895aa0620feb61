//! `numax status`, `modules`, `peers`, `compare`, `reload`, `stop`, `start` and `undeploy`.

use std::path::Path;

use clap::Args;
use serde_json::{Value, json};

use super::{print, print_json};
use crate::exit::{FAILED, Failure, USAGE};
use crate::progress::with_ticks;
use crate::target::{TargetArgs, TargetsArgs, exit_code, failure, guest_exit_code, reason};

#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ModuleArgs {
    /// Module name, as listed by `numax modules`; `reload` also takes the module's .wasm file
    #[arg(value_name = "MODULE")]
    pub module: String,
    #[command(flatten)]
    pub targets: TargetsArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Action {
    Reload,
    Stop,
    Start,
    Remove,
}

/// Prints a resource of the API.
pub(crate) fn show(args: &NodeArgs, resource: &str) -> Result<(), Failure> {
    print(args.target.connect()?.call(async |node| node.get(resource, args.json).await)?.trim_end());
    Ok(())
}

/// Exits as `numax diff` does, so that a failure is never taken for a result.
pub(crate) fn compare(args: &NodeArgs) -> Result<(), Failure> {
    let found = args.target.connect().and_then(|node| {
        node.block_on(async |client| with_ticks("comparing", client.compare()).await).map_err(failure)
    });
    let found = found.map_err(|failure| failure.with_code(USAGE))?;
    match args.json {
        true => print_json(&json!(found)),
        false => print(found.to_string().trim_end()),
    }
    match &found.last {
        _ if found.differing_values() > 0 => Err(Failure::said(FAILED)),
        Some(last) if last.not_compared.is_empty() && !last.compared.is_empty() => Ok(()),
        _ => Err(Failure::said(USAGE)),
    }
}

/// Applies an action on one node after another, and stops at the first failure.
pub(crate) fn apply(args: &ModuleArgs, action: Action) -> Result<(), Failure> {
    let mut nodes = args.targets.nodes()?.into_iter();
    let result = nodes.try_for_each(|node| apply_on(&node, args, action));
    nodes.for_each(|node| eprintln!("{} was skipped", node.display()));
    result
}

fn apply_on(node: &Path, args: &ModuleArgs, action: Action) -> Result<(), Failure> {
    let (verb, ongoing, done) = match action {
        Action::Reload => ("reload", "compiling and reloading", "reloaded"),
        Action::Stop => ("stop", "stopping", "stopped"),
        Action::Start => ("start", "starting", "started"),
        Action::Remove => ("remove", "removing", "removed"),
    };
    let module = &args.module;
    let label = node.display();
    let status = args.targets.auth.connect(node)?.block_on(async |client| {
        let request = async {
            match action {
                Action::Remove => {
                    client.remove_module(module).await?;
                    super::jobs::note_stored(client, module).await;
                    Ok(json!({ "name": module }).to_string())
                }
                Action::Reload => client.module_action(&super::reload::target(module, node), verb).await,
                _ => client.module_action(module, verb).await,
            }
        };
        with_ticks(&format!("{ongoing} {module} on {label}"), request).await
    });
    let status = status.map_err(|error| {
        let code = if action == Action::Remove { exit_code(&error) } else { guest_exit_code(&error) };
        let why = reason(&error);
        Failure::new(
            code,
            format!("{label} did not {verb} {module}: {}", why.trim_start_matches(&format!("{module}: "))),
        )
    })?;
    let facts = serde_json::from_str::<Value>(&status).unwrap_or_default();
    let module = facts["name"].as_str().unwrap_or(module);
    if let Some(warning) = facts["warning"].as_str() {
        eprintln!("warning: {warning}");
    }
    match args.json {
        true => print(status.trim_end()),
        false => print(&format!("{module} is {done} on {label}")),
    }
    Ok(())
}
