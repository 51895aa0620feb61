//! `numax migrate`: another storage engine for a datastore's rows.

use clap::Args;
use numax_replica::{Engine, OpenError, SCHEMA};
use numax_rest::RestError;
use numax_rest::migrate::{Migrated, migrate};
use serde_json::json;

use super::{print, print_json};
use crate::exit::Failure;
use crate::progress::Steps;
use crate::settings::DataArgs;

/// Rows between two lines of progress.
const EVERY: u64 = 1_000_000;

#[derive(Debug, Args)]
pub(crate) struct MigrateArgs {
    /// Storage engine to convert to: redb, fjall, sled
    #[arg(long, value_name = "ENGINE")]
    pub to: Option<String>,
    #[command(flatten)]
    pub data: DataArgs,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

pub(crate) fn run(args: &MigrateArgs) -> Result<(), Failure> {
    let dir = &args.data.dir()?;
    let failed = |error| match error {
        RestError::NoDatastore { .. } => Failure::no_datastore(dir),
        // It names the directory itself.
        RestError::Datastore(OpenError::Locked { .. }) => Failure::failed(error),
        error => Failure::failed(format!("{}: {error}", dir.display())),
    };
    let to = args.to.as_deref().map(engine).transpose()?;
    let (mut steps, mut next) = (Steps::new(), EVERY);
    if let Some(to) = to {
        steps.begin(&format!("copying the rows to {to}"));
    }
    let migrated = migrate(dir, to, |rows| {
        if rows >= next {
            steps.output(&format!("compared {rows} rows"));
            next = rows + EVERY;
        }
    })
    .map_err(failed)?;
    steps.done();
    report(migrated, args.json);
    Ok(())
}

fn engine(name: &str) -> Result<Engine, Failure> {
    Engine::from_name(name).ok_or_else(|| {
        let known: Vec<&str> = Engine::ALL.into_iter().map(Engine::name).collect();
        Failure::usage(format!("--to: `{name}` is no engine; write one of: {}", known.join(", ")))
    })
}

fn report(Migrated { from, to, rows }: Migrated, as_json: bool) {
    if as_json {
        return print_json(&json!({
            "engine": to.name(),
            "engine_before": from.name(),
            "schema": SCHEMA,
            "rows_written": rows.unwrap_or(0),
        }));
    }
    match rows {
        None => print(&format!("nothing to do: engine {to}, schema {SCHEMA}, which is this program's")),
        Some(rows) => {
            print(&format!("moved {rows} rows from {from} to {to}; both were compared"));
            eprintln!("next:  set `[storage] engine = \"{to}\"` where numax.toml names an engine");
        }
    }
}
