//! `numax migrate`: converts data to the current schema, or a datastore to another storage engine.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use clap::Args;
use numax_replica::{OpenError, SCHEMA};
use numax_store_tools::DatastoreError;
use numax_upgrade::{
    KEPT, Migrated, Options, Outcome, Progress, STEPS, UpgradeError, migrate_backup, migrate_datastore,
};
use serde_json::{Value, json};

use super::{print, print_json};
use crate::exit::Failure;
use crate::progress::{Meter, Steps, note};
use crate::settings::DataArgs;

/// Rows between two lines of progress.
const EVERY: u64 = 1_000_000;

#[derive(Debug, Args)]
pub(crate) struct MigrateArgs {
    /// A snapshot's folder or an exported file, to convert instead of the datastore
    #[arg(value_name = "BACKUP")]
    pub backup: Option<PathBuf>,
    /// Folder for the snapshot that BACKUP becomes [default: snapshots in the datastore's directory]
    #[arg(long, value_name = "DIR", requires = "backup")]
    pub snapshots: Option<PathBuf>,
    /// Storage engine to convert to: redb, fjall, sled
    #[arg(long, value_name = "ENGINE")]
    pub to: Option<String>,
    /// Change nothing. Data in an older format is converted and verified in a temporary copy
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub data: DataArgs,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

/// The result for people, what they should do next, and the result for programs.
struct Report {
    summary: String,
    next: Vec<String>,
    json: Value,
}

impl Report {
    fn new(summary: String, migrated: Migrated) -> Self {
        let json = json!({
            "engine": migrated.engine.name(),
            "engine_before": migrated.engine_before.name(),
            "schema_before": migrated.schema_before,
            "rows_written": migrated.rows,
        });
        Self { summary, next: Vec::new(), json }
    }

    fn of_schema(migrated: Migrated, dry_run: bool) -> Self {
        let Migrated { schema_before, rows, engine, .. } = migrated;
        let verb = if dry_run { "would migrate" } else { "migrated" };
        let summary = format!(
            "{verb} {rows} rows from schema {schema_before} to {SCHEMA} ({engine}); all were verified"
        );
        Self::new(summary, migrated)
    }
}

pub(crate) fn run(args: &MigrateArgs) -> Result<(), Failure> {
    let engine = args.to.as_deref().map(|name| super::chosen_engine("--to", name)).transpose()?;
    numax_store::use_small_caches();
    let meter = RefCell::new(None);
    let progress = |progress: Progress<'_>| show(progress, &mut meter.borrow_mut());
    let options = Options { steps: &STEPS, engine, dry_run: args.dry_run, progress: &progress };
    let mut report = match &args.backup {
        Some(path) => backup(path, args, &options)?,
        None => datastore(&args.data.dir()?, &options)?,
    };
    drop(meter);
    if args.json {
        report.json["schema"] = SCHEMA.into();
        report.json["dry_run"] = args.dry_run.into();
        print_json(&report.json);
        return Ok(());
    }
    print(&report.summary);
    if args.dry_run {
        eprintln!("dry run: nothing was changed");
    } else {
        report.next.iter().for_each(|step| eprintln!("next:  {step}"));
    }
    Ok(())
}

fn show(progress: Progress<'_>, meter: &mut Option<Meter>) {
    let line = match progress {
        Progress::Phase(name) => format!("{name} …"),
        Progress::Warning(text) => format!("warning: {text}"),
        Progress::Bytes(done) => return meter.get_or_insert_with(|| Meter::new("  processed")).at(done, 0),
        Progress::Renamed => return,
    };
    *meter = None;
    note(&line);
}

fn backup(path: &Path, args: &MigrateArgs, options: &Options<'_>) -> Result<Report, Failure> {
    let snapshots = match &args.snapshots {
        Some(folder) => folder.clone(),
        None => args.data.dir()?.join("snapshots"),
    };
    if [path, &snapshots].iter().any(|path| numax_snapshots::Location::is_url(&path.to_string_lossy())) {
        return Err(Failure::usage(
            "migrate works on local files; download the snapshot's folder, and name local paths",
        ));
    }
    let converted = migrate_backup(path, &snapshots, options).map_err(|error| failed(path, error))?;
    let Some((migrated, snapshot)) = converted else {
        let summary = format!("nothing to do: the backup already has the current schema {SCHEMA}");
        return Ok(Report {
            summary,
            next: Vec::new(),
            json: json!({ "schema_before": SCHEMA, "rows_written": 0 }),
        });
    };
    let mut report = Report::of_schema(migrated, options.dry_run);
    if let Some(snapshot) = snapshot {
        report.summary += &format!("\nthe new snapshot is {}", snapshot.place());
        report.next.push("pass that path to `numax snapshot restore`".into());
        report.json["snapshot"] = snapshot.place().into();
    }
    Ok(report)
}

fn datastore(dir: &Path, options: &Options<'_>) -> Result<Report, Failure> {
    let outcome = migrate_datastore(dir, options).map_err(|error| failed(dir, error))?;
    let mut report = match outcome {
        Outcome::Current => change_engine(dir, options)?,
        Outcome::Migrated(migrated) => Report::of_schema(migrated, options.dry_run),
        Outcome::Resumed if options.dry_run => Report {
            summary: "would finish an interrupted migration".into(),
            next: Vec::new(),
            json: json!({}),
        },
        Outcome::Resumed => {
            Report { summary: "finished an interrupted migration".into(), ..change_engine(dir, options)? }
        }
    };
    report.json["resumed"] = (outcome == Outcome::Resumed).into();
    if report.json["engine"] != report.json["engine_before"] {
        let engine = &report.json["engine"];
        report.next.push(format!("set `[storage] engine = {engine}` where numax.toml names an engine"));
    }
    if outcome != Outcome::Current {
        let kept = dir.join(KEPT);
        report.next.push(format!("check your data, then delete the old files in {}", kept.display()));
    }
    Ok(report)
}

fn change_engine(dir: &Path, options: &Options<'_>) -> Result<Report, Failure> {
    let to = options.engine.filter(|_| !options.dry_run);
    let mut steps = Steps::new();
    let mut next = EVERY;
    if let Some(to) = to {
        steps.begin(&format!("copying the rows to {to}"));
    }
    let moved = numax_store_tools::migrate::migrate(dir, to, |rows| {
        if rows >= next {
            steps.output(&format!("compared {rows} rows"));
            next = rows + EVERY;
        }
    })
    .map_err(|error| match error {
        DatastoreError::NoDatastore { .. } => Failure::no_datastore(dir),
        DatastoreError::Datastore(error) => failed(dir, error.into()),
        error => Failure::failed(format!("{}: {error}", dir.display())),
    })?;
    steps.done();
    let from = moved.from;
    let to = options.engine.unwrap_or(moved.from);
    let summary = match moved.rows {
        Some(rows) => format!("moved {rows} rows from {from} to {to}; both were compared"),
        None if from != to => format!("would move the rows from {from} to {to}"),
        None => format!(
            "nothing to do: the datastore already has the engine {to} and the current schema {SCHEMA}"
        ),
    };
    let rows = moved.rows.unwrap_or(0);
    Ok(Report::new(summary, Migrated { schema_before: SCHEMA, engine_before: from, engine: to, rows }))
}

fn failed(path: &Path, error: UpgradeError) -> Failure {
    match error {
        // It names the directory itself.
        UpgradeError::Datastore(OpenError::Locked { .. }) => Failure::failed(error),
        error => Failure::failed(format!("{}: {error}", path.display())),
    }
}
