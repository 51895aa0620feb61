//! A connection to the tables that runs untrusted statements.

use std::collections::HashMap;

use rusqlite::OpenFlags;

use crate::{
    clock,
    error::{QueryFault, is_from_system},
    guard::Guard,
    query::{Answer, Query},
    schema,
    shared::Target,
    sqlite,
    statement::{self, CACHED_STATEMENTS, bind, unreadable},
    stored::{cache, notes},
    tables::Tables,
};

pub(crate) struct Connection {
    pub target: Target,
    pub sqlite: rusqlite::Connection,
    guard: Guard,
    has_database: bool,
    /// The statements that the guard has accepted, with the tables that they read.
    accepted: HashMap<String, Vec<usize>>,
}

impl Connection {
    /// Opens a read-only connection.
    pub(crate) fn open(target: &Target, tables: &Tables) -> Result<Self, QueryFault> {
        let sqlite = sqlite::open(&target.path, OpenFlags::SQLITE_OPEN_READ_ONLY);
        let opened = sqlite.and_then(|sqlite| {
            sqlite.execute_batch("PRAGMA query_only = ON")?;
            Self::guarded(sqlite, target, tables)
        });
        opened.map_err(|error| match is_from_system(&error) && target.path.exists() {
            true => unreadable(&error),
            false => QueryFault::Damaged(error.to_string()),
        })
    }

    /// Opens a connection that can write, but not commit.
    pub(crate) fn open_scratch(target: &Target, tables: &Tables) -> rusqlite::Result<Self> {
        let sqlite = sqlite::open(&target.path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        let mut connection = Self::guarded(sqlite, target, tables)?;
        let mut statements = CACHED_STATEMENTS + schema::statement_count(tables.declared());
        if let Some(schema) = &tables.schema {
            notes::create_triggers(schema)
                .iter()
                .try_for_each(|trigger| connection.sqlite.execute_batch(trigger))?;
            statements += CACHED_STATEMENTS + cache::statement_count(schema);
        }
        connection.sqlite.commit_hook(Some(|| true))?;
        connection.sqlite.set_prepared_statement_cache_capacity(statements);
        Ok(connection)
    }

    /// Sets the limits and the guard of an open connection.
    pub(crate) fn guarded(
        mut sqlite: rusqlite::Connection,
        target: &Target,
        tables: &Tables,
    ) -> rusqlite::Result<Self> {
        let has_database = tables.schema.is_some();
        statement::restrict(&mut sqlite, has_database)?;
        if has_database {
            notes::register(&sqlite)?;
        }
        let guard = Guard::install(&mut sqlite, &tables.all, tables.declared().len(), tables.searches())?;
        Ok(Self { target: target.clone(), sqlite, guard, has_database, accepted: HashMap::new() })
    }

    /// See [`statement::limited`].
    pub(crate) fn limited<T>(
        &mut self,
        keep_going: impl FnMut() -> bool + Send + 'static,
        work: impl FnOnce(&mut Self) -> Result<T, QueryFault>,
    ) -> Result<T, QueryFault> {
        statement::limited(keep_going, || work(self))
    }

    /// Runs a query. The answer's `version` is left at 0.
    pub(crate) fn query(&mut self, query: &Query<'_>) -> Result<Answer, QueryFault> {
        let sql = query.statement.trim();
        let tables = self.accept(sql)?;
        let answer = statement::run(&self.sqlite, query, self.has_database)?;
        if sqlite::was_clock_requested()
            && (tables.is_empty() || clock::is_requested_by(&self.sqlite, sql, query.parameters)?)
        {
            return Err(QueryFault::invalid(clock::REFUSAL));
        }
        Ok(Answer { tables, ..answer })
    }

    /// Returns the plan of a query, with each step indented below its parent.
    pub(crate) fn explain(&mut self, query: &Query<'_>) -> Result<Vec<String>, QueryFault> {
        let sql = query.statement.trim();
        self.accept(sql)?;
        let mut plan = self.sqlite.prepare(&format!("EXPLAIN QUERY PLAN {sql}"))?;
        if !query.parameters.is_empty() {
            bind(&mut plan, query.parameters)?;
        }
        let mut steps = plan.raw_query();
        let mut lines = Vec::new();
        let mut depths = HashMap::<i64, usize>::new();
        while let Some(step) = steps.next()? {
            let depth = depths.get(&step.get::<_, i64>("parent")?).map_or(0, |depth| depth + 1);
            depths.insert(step.get("id")?, depth);
            lines.push("  ".repeat(depth) + &step.get::<_, String>("detail")?);
        }
        Ok(lines)
    }

    /// Returns the tables that an allowed statement reads.
    pub(crate) fn accept(&mut self, sql: &str) -> Result<Vec<usize>, QueryFault> {
        if let Some(tables) = self.accepted.get(sql) {
            return Ok(tables.clone());
        }
        statement::check_size(sql)?;
        let tables = self.guard.check(&self.sqlite, sql)?.map_err(QueryFault::invalid)?;
        if self.accepted.len() >= CACHED_STATEMENTS {
            self.accepted.clear();
        }
        self.accepted.insert(sql.to_string(), tables.clone());
        Ok(tables)
    }
}
