//! The steps from each schema to the next.

use std::{
    cell::Cell,
    path::{Path, PathBuf},
};

use numax_crdt::NodeId;
use numax_replica::SCHEMA;
use numax_store::Engine;
use numax_store_tools::scratch::Scratch;

use crate::{
    error::{Result, failed},
    job::{Job, Progress},
    v0,
};

/// Reads the data at `source`, and writes `meta.json`, `rows` and `log` of the next schema into the empty directory
/// `target`. Verifies them, and returns the number of rows.
pub type Step = fn(source: &Path, target: &Path, job: &Job<'_>) -> Result<u64>;

/// The step at index N reads schema N. Raising [`SCHEMA`] without adding a step does not compile.
pub const STEPS: [Step; SCHEMA as usize] = [v0::migrate];

/// How to migrate.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// [`STEPS`], except in tests.
    pub steps: &'a [Step],
    /// The engine to write. By default it stays the same.
    pub engine: Option<Engine>,
    /// Convert and verify, but discard the result.
    pub dry_run: bool,
    /// Receives the reports.
    pub progress: &'a dyn Fn(Progress<'_>),
}

/// What a migration did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Migrated {
    /// The schema that was read.
    pub schema_before: u64,
    /// The engine that was read.
    pub engine_before: Engine,
    /// The engine that was written.
    pub engine: Engine,
    /// Rows written and verified, not counting derived ones.
    pub rows: u64,
}

/// Data of an older schema.
pub(crate) struct Source {
    pub path: PathBuf,
    pub schema: u64,
    pub node: NodeId,
    pub engine: Engine,
}

/// Runs the steps that `source` needs. Returns the new datastore, in a scratch directory inside `within`.
pub(crate) fn run(source: &Source, within: &Path, options: &Options<'_>) -> Result<(Scratch, Migrated)> {
    let make_scratch = || Scratch::make(within).map_err(failed("writing to", within));
    let engine = options.engine.unwrap_or(source.engine);
    let mut output = make_scratch()?;
    let mut input = source.path.clone();
    let mut rows = 0;
    for step in options.steps.iter().skip(source.schema as usize) {
        let scratch = make_scratch()?;
        let target = make_scratch()?;
        let progress = options.progress;
        let job = Job { node: source.node, engine, scratch: scratch.path(), progress, bytes: Cell::new(0) };
        rows = step(&input, target.path(), &job)?;
        input = target.path().to_owned();
        output = target;
    }
    Ok((output, Migrated { schema_before: source.schema, engine_before: source.engine, engine, rows }))
}
