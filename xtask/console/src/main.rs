//! Installs the subscriber of numax's feature `console`, and finds one of its own tasks through tokio-console's client library.
//!
//! The feature needs `--cfg tokio_unstable`, with which cargo would compile all of numax again. This program needs only tokio
//! and gRPC. `xtask/src/others/console.rs` runs it.

#[path = "../../../host/node/cli/src/logging/console.rs"]
mod console;

use anyhow::{Context, Result, bail};
use console_api::instrument::InstrumentRequest;
use console_api::instrument::instrument_client::InstrumentClient;
use std::time::Duration;
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, fmt, reload};

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(120);

fn main() -> Result<()> {
    let address = std::env::var("TOKIO_CONSOLE_BIND").context("set TOKIO_CONSOLE_BIND")?;
    let (filter, _) = reload::Layer::new(Targets::new().with_default(Level::INFO));
    console::subscriber(filter, fmt::layer().with_ansi(false).without_time().boxed()).try_init()?;
    tokio::runtime::Runtime::new()?.block_on(async {
        tokio::spawn(std::future::pending::<()>());
        tokio::time::timeout(TIMEOUT, find_task(&address))
            .await
            .context("the console shows no polled task")?
    })?;
    tracing::info!("the console shows the task");
    Ok(())
}

/// Waits until the console has listed the task of this file, and has counted a poll of it.
async fn find_task(address: &str) -> Result<()> {
    // The server starts on a thread of its own.
    let mut client = loop {
        match InstrumentClient::connect(format!("http://{address}")).await {
            Ok(client) => break client,
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    };
    let mut updates = client.watch_updates(InstrumentRequest {}).await?.into_inner();
    let mut id = None;
    while let Some(update) = updates.message().await? {
        let tasks = update.task_update.unwrap_or_default();
        for task in tasks.new_tasks {
            let is_here = task.location.is_some_and(|location| location.file() == file!());
            // tokio lists `block_on` as a task too.
            let is_spawned = task.fields.iter().any(|field| field.to_string() == "kind=task");
            if is_here && is_spawned {
                id = task.id;
            }
        }
        let stats = id.and_then(|id| tasks.stats_update.get(&id.id)?.poll_stats.as_ref());
        if stats.is_some_and(|stats| stats.polls > 0) {
            return Ok(());
        }
    }
    bail!("the console ended its updates")
}
