//! Decides whether a statement may run, and finds the declared tables that it reads.
//!
//! SQLite's authorizer restricts the kind of statement and its functions. The tables come from the compiled program instead,
//! because the authorizer is not told about the columns of a `USING` or `NATURAL` join.

use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};

use numax_policy::tables::Table;
use rusqlite::{
    Connection,
    hooks::{AuthAction, AuthContext, Authorization},
};

use crate::{
    environment,
    schema::{ordinary_tables, quote},
    sqlite::{self, StackLimit},
};

/// The functions that a query may call. They depend only on their arguments, and none has an effect.
const FUNCTIONS: &str = "
    abs char coalesce concat concat_ws format glob hex if ifnull iif instr length like likelihood likely lower ltrim max min
    nullif octet_length printf quote replace round rtrim sign substr substring trim typeof unicode unlikely upper zeroblob
    acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10 log2 mod pi pow power radians
    sin sinh sqrt tan tanh trunc
    avg count group_concat string_agg sum total
    cume_dist dense_rank first_value lag last_value lead nth_value ntile percent_rank rank row_number
    date datetime julianday strftime time timediff unixepoch
    -> ->> json json_array json_array_length json_extract json_group_array json_group_object json_insert json_object json_quote
    json_remove json_replace json_set json_type json_valid
    bm25 highlight match snippet";

/// More such functions, which libraries use in the schemas and statements of a `[database]`.
const DATABASE_FUNCTIONS: &str = "
    json_error_position json_patch json_pretty jsonb jsonb_array jsonb_extract jsonb_group_array jsonb_group_object jsonb_insert
    jsonb_object jsonb_patch jsonb_remove jsonb_replace jsonb_set unhex";

/// The table-valued functions that a query may call.
const TABLE_FUNCTIONS: [&str; 2] = ["json_each", "json_tree"];

const ONLY_SELECT: &str =
    "only SELECT statements are allowed; to change a row, write the value that it comes from";
const ONLY_QUERIES: &str =
    "only SELECT statements are allowed here; the module can write with `database.execute`";
const ONLY_DECLARED: &str =
    "a query can read only the tables that the module's policy declares under [tables] or [database]";

pub(crate) const TOO_DEEP: &str =
    "the query is nested too deeply once its WITH clauses and subqueries are expanded; simplify it";

/// The declared tables that a statement reads, or why it is refused.
pub(crate) type Verdict = Result<Vec<usize>, String>;

/// What a program opens.
#[derive(Debug, PartialEq, Eq, Hash)]
enum Object {
    /// A table or index, by its database and root page.
    Tree(i64, i64),
    /// A virtual table, by its address in this connection.
    Virtual(String),
}

#[derive(Default)]
struct Authorizer {
    /// Whether a guest's statement is being compiled. FTS5 compiles statements of its own while a query runs.
    active: bool,
    refusal: Option<String>,
}

/// The guard of one connection.
pub(crate) struct Guard {
    authorizer: Arc<Mutex<Authorizer>>,
    /// What a program may open, with the declared table that it belongs to.
    allowed: HashMap<Object, Option<usize>>,
    only_select: &'static str,
}

impl Guard {
    /// `searches` has the name of each table's full-text table, and the tables from `declared` on are those of a `[database]`.
    pub(crate) fn install(
        connection: &mut Connection,
        tables: &[Table],
        declared: usize,
        searches: impl Iterator<Item = Option<String>>,
    ) -> rusqlite::Result<Self> {
        let mut allowed = HashMap::new();
        let mut allow_virtual = |name: &str, table| {
            let opened = opened_by(connection, &format!("SELECT * FROM {}", quote(name)));
            opened.map(|opened| allowed.extend(opened.into_iter().map(|object| (object, table))))
        };
        TABLE_FUNCTIONS.into_iter().try_for_each(|name| allow_virtual(name, None))?;
        for (index, search) in searches.enumerate() {
            search.map_or(Ok(()), |name| allow_virtual(&name, Some(index)))?;
        }
        let owners: HashMap<String, usize> = tables
            .iter()
            .enumerate()
            .flat_map(|(index, table)| ordinary_tables(table).map(move |name| (name, index)))
            .collect();
        {
            let mut trees = connection.prepare("SELECT tbl_name, rootpage FROM sqlite_schema")?;
            let mut rows = trees.query([])?;
            while let Some(row) = rows.next()? {
                if let Some(table) = owners.get(&row.get::<_, String>(0)?) {
                    allowed.insert(Object::Tree(0, row.get(1)?), Some(*table));
                }
            }
        }

        let authorizer = Arc::new(Mutex::new(Authorizer::default()));
        let state = authorizer.clone();
        let stored: Vec<String> = tables.iter().skip(declared).map(|table| table.name.clone()).collect();
        let only_select = if stored.is_empty() { ONLY_SELECT } else { ONLY_QUERIES };
        connection.authorizer(Some(move |context: AuthContext<'_>| {
            let mut state = state.lock();
            // A search can name any function as its `rank`, which FTS5 then compiles into a statement of its own.
            let is_checked = match context.action {
                // The planner has checked the triggers of the schema, and the others are the host's.
                AuthAction::Function { .. } => state.active || context.accessor.is_none(),
                _ => state.active,
            };
            match is_checked.then(|| refusal(&context.action, &stored, only_select)).flatten() {
                Some(reason) => {
                    if state.active {
                        state.refusal.get_or_insert(reason);
                    }
                    Authorization::Deny
                }
                None => Authorization::Allow,
            }
        }))?;
        Ok(Self { authorizer, allowed, only_select })
    }

    /// Compiles a statement without running it. Compiling it again later goes no deeper, so only this needs a stack limit.
    pub(crate) fn check(&self, connection: &Connection, sql: &str) -> rusqlite::Result<Verdict> {
        self.authorizer.lock().active = true;
        let stack = StackLimit::new();
        let verdict = self.inspect(connection, sql);
        let refusal = std::mem::take(&mut *self.authorizer.lock()).refusal;
        let refusal = stack.was_exceeded().then(|| TOO_DEEP.to_string()).or(refusal);
        refusal.map_or(verdict, |reason| Ok(Err(reason)))
    }

    fn inspect(&self, connection: &Connection, sql: &str) -> rusqlite::Result<Verdict> {
        let statement = connection.prepare_cached(sql)?;
        // The authorizer is not asked about EXPLAIN and VACUUM.
        if !statement.readonly() || statement.is_explain() != 0 || statement.column_count() == 0 {
            return Ok(Err(self.only_select.to_string()));
        }
        let mut tables = Vec::new();
        for object in opened_by(connection, sql)? {
            match self.allowed.get(&object) {
                Some(table) => tables.extend(*table),
                None => return Ok(Err(ONLY_DECLARED.to_string())),
            }
        }
        tables.sort_unstable();
        tables.dedup();
        Ok(Ok(tables))
    }
}

/// `stored` has the names of the tables of a `[database]`.
fn refusal(action: &AuthAction<'_>, stored: &[String], only_select: &str) -> Option<String> {
    match action {
        // The compiler can descend through the parts of a compound SELECT without allocating.
        AuthAction::Select if sqlite::is_too_deep() => Some(TOO_DEEP.to_string()),
        AuthAction::Read { table_name, column_name: "ROWID" }
            if stored.iter().any(|name| name == table_name) =>
        {
            Some(no_rowid(table_name))
        }
        AuthAction::Select | AuthAction::Recursive | AuthAction::Read { .. } => None,
        AuthAction::Function { function_name } => refuse_function(function_name, !stored.is_empty()),
        _ => Some(only_select.to_string()),
    }
}

pub(crate) fn no_rowid(table: &str) -> String {
    format!("the rowid of {table} differs between nodes; use its primary key")
}

/// Whether a function's result depends only on its arguments.
pub(crate) fn is_pure(function: &str) -> bool {
    lists(FUNCTIONS, function) || lists(DATABASE_FUNCTIONS, function)
}

pub(crate) fn refuse_function(name: &str, has_database: bool) -> Option<String> {
    let is_allowed = match has_database {
        true => is_pure(name) || lists(environment::FUNCTIONS, name),
        false => lists(FUNCTIONS, name),
    };
    (!is_allowed).then(|| {
        format!("a query cannot call {name}(); compute the value in the module and pass it as a parameter")
    })
}

/// Whether a word is among these, in any case.
pub(crate) fn lists(words: &str, word: &str) -> bool {
    words.split_ascii_whitespace().any(|listed| listed.eq_ignore_ascii_case(word))
}

/// Lists the tables and indexes that a statement's program opens.
fn opened_by(connection: &Connection, sql: &str) -> rusqlite::Result<Vec<Object>> {
    let mut program = connection.prepare(&format!("EXPLAIN {sql}"))?;
    let mut instructions = program.raw_query();
    let mut opened = Vec::new();
    while let Some(instruction) = instructions.next()? {
        match &*instruction.get::<_, String>("opcode")? {
            "OpenRead" | "ReopenIdx" => {
                opened.push(Object::Tree(instruction.get("p3")?, instruction.get("p2")?))
            }
            "VOpen" => opened.push(Object::Virtual(instruction.get("p4")?)),
            _ => {}
        }
    }
    Ok(opened)
}
