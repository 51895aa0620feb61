//! The tables of a `[database]`.

mod merging;
mod random;
mod schemas;
mod statements;

use numax_policy::{Policy, text::quote};
use numax_replica::{Draft, Replica};
use numax_sql::{
    Database, Environment, Error, Executed, IdClock, IdSource, Layout, Plan, Query, Value, View, encode_cell,
};
use tempfile::TempDir;

use crate::common::{commit, key, select, show, wait};

/// 2027-01-15 08:00 UTC.
const NOW_MS: u64 = 1_800_000_000_000;

fn layout(schema: &str, settings: &str) -> Result<Layout, Error> {
    let text = format!(
        "[database]\nname = 'app'\nschema = 'schema.sql'\n{settings}\n[inlined]\nschema = {}",
        quote(schema)
    );
    Layout::of(&Policy::parse(&text, "policy.toml").unwrap())
}

/// One node. The caller makes sure that turns which need the database's lock do not overlap.
struct App {
    database: Database,
    replica: Replica,
    number: u8,
    clock: IdClock,
    declaration: (String, String),
    folder: TempDir,
}

impl App {
    fn new(number: u8, schema: &str, settings: &str) -> Self {
        let (replica, folder) = numax_fixture::open(number, |_| ());
        let database =
            Database::open(&replica, &folder.path().join("sql"), layout(schema, settings).unwrap()).unwrap();
        wait(database.ready()).unwrap();
        Self {
            database,
            replica,
            number,
            clock: IdClock::default(),
            declaration: (schema.into(), settings.into()),
            folder,
        }
    }

    fn turn(&self, writer: u64) -> Draft {
        let mut draft = Draft::new(self.replica.reader(), writer);
        draft.load_inline(true);
        draft
    }

    fn execute(&self, draft: &mut Draft, sql: &str) -> Result<Executed, Error> {
        let environment = Environment { now_ms: Some(NOW_MS), seed: Some(1), ..Environment::default() };
        self.execute_in(draft, &Query { environment, ..Query::new(sql, &[]) })
    }

    fn execute_in(&self, draft: &mut Draft, query: &Query<'_>) -> Result<Executed, Error> {
        let view = &mut View { draft, undecided: &[] };
        let ids = IdSource { clock: &self.clock, slot: Some(self.number), now_ms: NOW_MS };
        let answer = match &*self.database.plan(query.statement)? {
            Plan::Write(write) => return self.database.execute(view, write, query, ids, || true),
            Plan::Describe => self.database.describe(query)?,
            _ => self.database.query_in(view, query, || true)?,
        };
        Ok(Executed { answer, changes: 0, last_id: None, before: Vec::new() })
    }

    fn commit(&self, mut draft: Draft) {
        wait(self.replica.commit(draft.take())).unwrap();
    }

    /// Runs a statement in a turn of its own, and returns its rows or its error.
    fn run(&self, sql: &str) -> String {
        let mut draft = self.turn(1);
        let result = self.execute(&mut draft, sql);
        self.commit(draft);
        result.map_or_else(|error| format!("error: {error}"), |executed| show(&executed.answer))
    }

    fn select(&self, sql: &str) -> String {
        select(&self.database, sql)
    }

    /// Stores a row as an import would, without regard to the rules.
    fn store(&self, row: &str, fields: &[(&str, Value)]) {
        let map = key(&format!("sql:app:{row}"));
        commit(&self.replica, |draft| {
            draft.map_set(&map, b"", Default::default())?;
            fields
                .iter()
                .try_for_each(|(name, value)| draft.map_set(&map, name.as_bytes(), encode_cell(value)))
        });
    }

    /// Another cache of the same rows, built in one pass.
    fn rebuild(&self, name: &str) -> Database {
        let layout = layout(&self.declaration.0, &self.declaration.1).unwrap();
        Database::open(&self.replica, &self.folder.path().join(name), layout).unwrap()
    }
}

impl Drop for App {
    fn drop(&mut self) {
        wait(self.database.close());
    }
}

fn set_aside(database: &Database) -> Vec<String> {
    wait(database.caught_up()).unwrap();
    database.set_aside(1000).unwrap().into_iter().map(|row| format!("{}{}", row.table, row.key)).collect()
}

/// Gives each node the batches of the others.
fn exchange(apps: &[&App]) {
    for from in apps {
        apps.iter().for_each(|to| numax_fixture::send(&from.replica, &to.replica));
    }
}
