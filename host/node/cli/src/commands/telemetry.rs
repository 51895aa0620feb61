//! `numax telemetry`.

use clap::{Args, Subcommand};
use numax_api_types::TelemetryReport;
use serde_json::Value;

use super::print;
use crate::exit::Failure;
use crate::target::{Running, TargetArgs};

#[derive(Debug, Args)]
pub(crate) struct TelemetryArgs {
    #[command(subcommand)]
    command: TelemetryCommand,
}

#[derive(Debug, Subcommand)]
enum TelemetryCommand {
    /// Print the report as JSON, without sending it
    #[command(after_help = "Example:\n  numax telemetry show --data ./data")]
    Show(TargetArgs),
}

pub(crate) fn run(args: &TelemetryArgs) -> Result<(), Failure> {
    let TelemetryCommand::Show(target) = &args.command;
    let Some(node) = target.connect_if_running()? else {
        eprintln!("No node is running on {}. A new node would report:", target.data.dir()?.display());
        print(&serde_json::to_string_pretty(&TelemetryReport::default()).map_err(Failure::failed)?);
        return Ok(());
    };
    let report = node.call(async |node| node.get("telemetry", true).await)?;
    match enabled_endpoint(&node)? {
        Some(endpoint) => eprintln!("Telemetry is on. The node sends this report to {endpoint}:"),
        None => eprintln!("Telemetry is off. If it were on, the node would send:"),
    }
    print(report.trim_end());
    Ok(())
}

/// The endpoint in the running node's settings, if telemetry is enabled there.
fn enabled_endpoint(node: &Running) -> Result<Option<Value>, Failure> {
    let settings = node.call(async |node| node.get("config", true).await)?;
    let settings: Vec<Value> = serde_json::from_str(&settings).map_err(Failure::failed)?;
    let value = |name: &str| {
        let found =
            settings.iter().find(|setting| setting["section"] == "telemetry" && setting["name"] == name);
        found.map(|setting| &setting["value"])
    };
    let enabled = value("enabled").is_some_and(|enabled| *enabled == "true");
    Ok(value("endpoint").filter(|_| enabled).cloned())
}
