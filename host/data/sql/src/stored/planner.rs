//! Says what a statement does, and whether it needs the database's lock. That depends only on its text.
//!
//! The planner has a connection with the schema's empty tables, exactly as the module declared them. SQLite's authorizer lists what
//! a statement can write there, including its triggers and cascades.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rusqlite::{
    Connection,
    hooks::{AuthAction, AuthContext, Authorization},
};

use super::{
    schema::Schema,
    tokens::{self, Token},
};
use crate::{
    error::{Error, QueryFault},
    guard::{self, lists},
    query::{Answer, Query},
    sqlite::{self, StackLimit},
    statement,
};

/// The statements whose plans are kept.
const CACHED_PLANS: usize = 256;

/// Only a statement that generates its own rows can take this long on empty tables.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The pragmas that describe the schema.
const DESCRIBING: &str =
    "database_list foreign_key_list index_info index_list index_xinfo table_info table_list table_xinfo";

/// The pragmas that drivers read or set when they connect. Setting one has no effect.
const SETTINGS: &str = "
    analysis_limit busy_timeout cache_size encoding foreign_keys journal_mode journal_size_limit locking_mode mmap_size optimize
    page_size read_uncommitted synchronous temp_store wal_autocheckpoint wal_checkpoint";

/// The statements that the planner compiles. Any other is refused by its first word.
const VERBS: &str = "select values with insert replace update delete pragma create begin commit end rollback savepoint release";

const NO_DDL: &str =
    "a statement cannot change the schema; change the schema file, and deploy the module again";

/// What a statement does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Plan {
    /// It reads rows.
    Query,
    /// It reads the schema, or a setting.
    Describe,
    /// It has no effect here, such as `CREATE TABLE IF NOT EXISTS` of an existing table.
    Ignore,
    /// It begins or ends a transaction or a savepoint.
    Control(Control),
    /// It writes rows.
    Write(Write),
}

/// A statement that controls a transaction. Names of savepoints are in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Control {
    /// `BEGIN`.
    Begin {
        /// Whether it is IMMEDIATE or EXCLUSIVE, and so takes the database's lock.
        locks: bool,
    },
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK`.
    Rollback,
    /// `SAVEPOINT`.
    Savepoint(String),
    /// `RELEASE`.
    Release(String),
    /// `ROLLBACK TO`.
    RollbackTo(String),
}

/// A statement that writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Write {
    /// The tables and columns that it can write, and that do not merge. If there are none, it needs no lock.
    pub unlisted: Vec<String>,
    /// Whether it can generate ids in a table that merges.
    pub needs_slot: bool,
    /// The tables with an INTEGER PRIMARY KEY that it can insert into.
    pub(super) id_tables: Vec<usize>,
    /// The one of those that the statement itself names.
    pub(super) target: Option<usize>,
}

/// Says whether the statement needs a majority, and why.
impl std::fmt::Display for Write {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.unlisted.is_empty() {
            true => f.write_str("needs no majority: all that it writes is in `database.merge`"),
            false => {
                write!(f, "needs a majority: `database.merge` does not list {}", self.unlisted.join(", "))
            }
        }
    }
}

/// What the authorizer has been asked about.
#[derive(Debug, Default)]
struct Actions {
    /// Each table and column.
    reads: Vec<(String, String)>,
    updates: Vec<(String, String)>,
    /// Each table, and whether a trigger inserts into it.
    inserts: Vec<(String, bool)>,
    deletes: Vec<String>,
    savepoint: Option<String>,
    /// The name, and the value or argument.
    pragma: Option<(String, Option<String>)>,
    refusal: Option<String>,
}

pub(crate) struct Planner {
    schema: Arc<Schema>,
    sqlite: Mutex<Connection>,
    actions: Arc<Mutex<Actions>>,
    plans: Mutex<HashMap<String, Arc<Plan>>>,
}

impl Planner {
    /// The connection must have the schema's objects, and the module's other tables.
    pub(crate) fn new(mut sqlite: Connection, schema: Arc<Schema>) -> rusqlite::Result<Self> {
        // Their first use would show the authorizer statements on the schema table.
        sqlite.prepare("SELECT 1 FROM json_each, json_tree")?;
        let actions = Arc::new(Mutex::new(Actions::default()));
        let seen = actions.clone();
        sqlite.authorizer(Some(move |context: AuthContext<'_>| seen.lock().add(&context)))?;
        Ok(Self { schema, sqlite: Mutex::new(sqlite), actions, plans: Mutex::default() })
    }

    /// The plan of a statement that was planned recently. It does not block.
    pub(crate) fn cached(&self, sql: &str) -> Option<Arc<Plan>> {
        self.plans.lock().get(sql).cloned()
    }

    /// Blocks.
    pub(crate) fn plan(&self, sql: &str) -> Result<Arc<Plan>, Error> {
        if let Some(plan) = self.cached(sql) {
            return Ok(plan);
        }
        let sqlite = self.sqlite.lock();
        let plan = statement::limited(statement::within(TIMEOUT), || {
            statement::check_size(sql)?;
            let stack = StackLimit::new();
            let plan = self.classify(&sqlite, sql);
            if stack.was_exceeded() { Err(QueryFault::invalid(guard::TOO_DEEP)) } else { plan }
        });
        let plan = Arc::new(plan?);
        let mut plans = self.plans.lock();
        if plans.len() >= CACHED_PLANS {
            plans.clear();
        }
        plans.insert(sql.to_owned(), plan.clone());
        Ok(plan)
    }

    /// Runs a statement whose plan is [`Plan::Describe`]. Blocks.
    pub(crate) fn describe(&self, query: &Query<'_>) -> Result<Answer, Error> {
        let sqlite = self.sqlite.lock();
        let run = || statement::run(&sqlite, query, true);
        let answer = statement::limited(statement::within(TIMEOUT), run);
        *self.actions.lock() = Actions::default();
        Ok(answer?)
    }

    fn classify(&self, sqlite: &Connection, sql: &str) -> Result<Plan, QueryFault> {
        let tokens = tokens::tokens(sql);
        let Some(verb) = tokens.first().map(|token| token.text.to_ascii_lowercase()) else {
            return Ok(Plan::Ignore);
        };
        if tokens::statements(sql).len() > 1 {
            return Err(QueryFault::invalid("the text has several statements; run one at a time"));
        }
        match &*verb {
            "analyze" => return Ok(Plan::Ignore),
            "alter" | "drop" => return Err(QueryFault::invalid(NO_DDL)),
            "attach" | "detach" | "explain" | "reindex" | "vacuum" => {
                return Err(QueryFault::invalid(format!("{} is not supported", verb.to_ascii_uppercase())));
            }
            _ => {}
        }
        let (actions, is_read_only) = self.compile(sqlite, sql)?;
        let savepoint = actions.savepoint.as_ref().map(|name| name.to_ascii_lowercase());
        let control = match (&*verb, savepoint) {
            ("begin", _) => Control::Begin {
                locks: tokens.get(1).is_some_and(|it| it.is("immediate") || it.is("exclusive")),
            },
            ("commit" | "end", _) => Control::Commit,
            ("rollback", None) => Control::Rollback,
            ("rollback", Some(name)) => Control::RollbackTo(name),
            ("savepoint", Some(name)) => Control::Savepoint(name),
            ("release", Some(name)) => Control::Release(name),
            ("pragma", _) => return pragma(actions.pragma.unwrap_or_default()),
            ("create", _) if !changes_schema(sqlite, sql)? => return Ok(Plan::Ignore),
            ("create", _) => return Err(QueryFault::invalid(NO_DDL)),
            _ if !lists(VERBS, &verb) => {
                return Err(QueryFault::invalid("this kind of statement is not supported"));
            }
            _ if is_read_only => return self.query(&actions),
            _ => return self.write(sqlite, sql, &tokens, actions).map(Plan::Write),
        };
        Ok(Plan::Control(control))
    }

    /// Returns what the authorizer was asked, and whether the statement only reads.
    fn compile(&self, sqlite: &Connection, sql: &str) -> Result<(Actions, bool), QueryFault> {
        *self.actions.lock() = Actions::default();
        let is_read_only = sqlite.prepare(sql).map(|statement| statement.readonly());
        let actions = std::mem::take(&mut *self.actions.lock());
        if let Some(refusal) = actions.refusal {
            return Err(QueryFault::invalid(refusal));
        }
        let is_read_only = is_read_only.map_err(QueryFault::of_statement)?;
        for (table, column) in actions.reads.iter().chain(&actions.updates) {
            if column == "ROWID" && self.schema.table(table).is_some() {
                return Err(QueryFault::invalid(guard::no_rowid(table)));
            }
        }
        Ok((actions, is_read_only))
    }

    fn query(&self, actions: &Actions) -> Result<Plan, QueryFault> {
        let tables = || actions.reads.iter().map(|(table, _)| table);
        if !tables().any(|table| describes_schema(table)) {
            Ok(Plan::Query)
        } else if tables().all(|table| describes_schema(table)) {
            Ok(Plan::Describe)
        } else {
            Err(QueryFault::invalid("a query cannot read both the schema and rows; run two queries"))
        }
    }

    fn write(
        &self,
        sqlite: &Connection,
        sql: &str,
        tokens: &[Token<'_>],
        mut actions: Actions,
    ) -> Result<Write, QueryFault> {
        if let Some((table, _)) = actions.reads.iter().find(|(table, _)| is_internal(table)) {
            return Err(QueryFault::invalid(format!("a statement that writes cannot read {table}")));
        }
        let stored = |name: &str| {
            let refusal = || {
                QueryFault::invalid(format!(
                    "{name} is read-only; only the tables of [database] can be written"
                ))
            };
            self.schema.table(name).ok_or_else(refusal)
        };
        let mut write = Write { unlisted: actions.take_views(&self.schema.views), ..Write::default() };
        for (name, is_in_trigger) in &actions.inserts {
            let index = stored(name)?;
            let table = &self.schema.tables[index];
            if table.has_id {
                write.id_tables.push(index);
                write.needs_slot |= table.merges;
                write.target = write.target.or((!is_in_trigger).then_some(index));
            }
        }
        for name in actions.inserts.iter().map(|(name, _)| name).chain(&actions.deletes) {
            if !self.schema.tables[stored(name)?].merges {
                write.unlisted.push(name.clone());
            }
        }
        let mut merging = Vec::new();
        for update @ (name, column) in &actions.updates {
            let table = &self.schema.tables[stored(name)?];
            match table.column(column).is_some_and(|column| table.columns[column].merges) {
                true => merging.push(update),
                false => write.unlisted.push(format!("{name}.{column}")),
            }
        }
        if merging.iter().any(|update| actions.reads.contains(update)) {
            let end = tokens::find(tokens, "returning").map_or(sql.len(), |index| tokens[index].start);
            let reads = self.compile(sqlite, &sql[..end])?.0.reads;
            if let Some((table, column)) = merging.into_iter().find(|update| reads.contains(update)) {
                return Err(QueryFault::invalid(format!(
                    "the statement reads and sets {table}.{column}, so a concurrent update would be lost; remove the column from \
                     `database.merge`, or set it without reading it"
                )));
            }
        }
        write.id_tables.sort_unstable();
        write.id_tables.dedup();
        write.unlisted.sort_unstable();
        write.unlisted.dedup();
        Ok(write)
    }
}

impl Actions {
    /// Removes the writes to views, and returns those views. Their triggers write the tables.
    fn take_views(&mut self, views: &[String]) -> Vec<String> {
        let inserts = self.inserts.extract_if(.., |(name, _)| views.contains(name)).map(|(name, _)| name);
        let updates = self.updates.extract_if(.., |(name, _)| views.contains(name)).map(|(name, _)| name);
        inserts.chain(updates).chain(self.deletes.extract_if(.., |name| views.contains(name))).collect()
    }

    fn add(&mut self, context: &AuthContext<'_>) -> Authorization {
        let pair = |table: &str, column: &str| (table.to_owned(), column.to_owned());
        match context.action {
            AuthAction::Select if sqlite::is_too_deep() => return Authorization::Deny,
            AuthAction::Read { table_name, column_name } => self.reads.push(pair(table_name, column_name)),
            AuthAction::Update { table_name, column_name } => {
                self.updates.push(pair(table_name, column_name))
            }
            AuthAction::Insert { table_name } => {
                self.inserts.push((table_name.to_owned(), context.accessor.is_some()))
            }
            AuthAction::Delete { table_name } => self.deletes.push(table_name.to_owned()),
            AuthAction::Savepoint { savepoint_name, .. } => self.savepoint = Some(savepoint_name.to_owned()),
            AuthAction::Function { function_name } => {
                if let Some(refusal) = guard::refuse_function(function_name, true) {
                    self.refusal.get_or_insert(refusal);
                    return Authorization::Deny;
                }
            }
            AuthAction::Pragma { pragma_name, pragma_value } => {
                let named = (pragma_name.to_owned(), pragma_value.map(str::to_owned));
                // Many pragmas take effect when they are compiled.
                let may_run = matches!(pragma(named.clone()), Ok(Plan::Describe));
                self.pragma = Some(named);
                if !may_run {
                    return Authorization::Ignore;
                }
            }
            _ => {}
        }
        Authorization::Allow
    }
}

fn pragma((name, value): (String, Option<String>)) -> Result<Plan, QueryFault> {
    let name = name.to_ascii_lowercase();
    match (&*name, value) {
        _ if lists(DESCRIBING, &name) => Ok(Plan::Describe),
        ("foreign_keys", Some(value)) if !lists("1 on true yes", &value) => {
            Err(QueryFault::invalid("foreign keys cannot be turned off"))
        }
        ("optimize" | "wal_checkpoint", _) | (_, Some(_)) if lists(SETTINGS, &name) => Ok(Plan::Ignore),
        _ if lists(SETTINGS, &name) => Ok(Plan::Describe),
        _ => Err(QueryFault::invalid(format!("PRAGMA {name} is not supported"))),
    }
}

fn changes_schema(sqlite: &Connection, sql: &str) -> rusqlite::Result<bool> {
    let mut explain = sqlite.prepare(&format!("EXPLAIN {sql}"))?;
    let opcodes: Vec<String> =
        explain.raw_query().mapped(|step| step.get("opcode")).collect::<Result<_, _>>()?;
    Ok(opcodes.iter().any(|opcode| opcode == "SetCookie"))
}

fn describes_schema(table: &str) -> bool {
    lists("sqlite_master sqlite_schema sqlite_temp_master sqlite_temp_schema", table)
        || table.to_ascii_lowercase().strip_prefix("pragma_").is_some_and(|name| lists(DESCRIBING, name))
}

/// Whether a table's content differs between nodes.
fn is_internal(table: &str) -> bool {
    let name = table.to_ascii_lowercase();
    name.starts_with("sqlite_") || name.starts_with("pragma_") || name == "dbstat"
}
