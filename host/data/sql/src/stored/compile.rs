//! Turns the text of a schema into a [`Schema`], and refuses what cannot be replicated.

use numax_policy::database::{Database, PREFIX};
use rusqlite::{Connection, Params, Row};

use super::{
    merge,
    schema::{Reference, Schema, StoredColumn, StoredTable},
    tokens::{self, find, starts_with},
};
use crate::{
    environment,
    error::Refusal,
    guard,
    query::{Environment, Value},
    schema::quote,
};

/// Tables of one database. Each change of a map is compared with all of them.
const MAX_TABLES: usize = 256;

/// What the names of the host's own objects begin with, and two older ones.
const RESERVED_PREFIX: &str = "_nx_";
const RESERVED_NAMES: [&str; 2] = ["_state", "_misfits"];

/// Creates the schema's objects on an empty connection, and describes them.
pub(crate) fn compile(sqlite: &Connection, declaration: &Database) -> Result<Schema, Refusal> {
    create_objects(sqlite, declaration)?;
    describe(sqlite, declaration)
        .map_err(|Refusal(reason)| Refusal(format!("{}: {reason}", declaration.file)))
}

fn create_objects(sqlite: &Connection, Database { file, schema, .. }: &Database) -> Result<(), Refusal> {
    for range in tokens::statements(schema) {
        let statement = &schema[range.clone()];
        let refuse = |offset: usize, Refusal(reason)| {
            let before = schema.as_bytes().get(..range.start + offset).unwrap_or_default();
            let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
            Refusal(format!("{file}:{line}: {reason}"))
        };
        if must_run(statement).map_err(|refusal| refuse(0, refusal))? {
            sqlite.execute_batch(statement).map_err(|error| match error {
                rusqlite::Error::SqlInputError { offset, .. } => {
                    refuse(offset.try_into().unwrap_or(0), error.into())
                }
                _ => refuse(0, error.into()),
            })?;
        }
    }
    Ok(())
}

/// Returns false for the statements that tools write around a schema.
fn must_run(statement: &str) -> Result<bool, Refusal> {
    let tokens = tokens::tokens(statement);
    let starts = |beginnings: &[&str]| beginnings.iter().any(|words| starts_with(&tokens, words));
    let reason = if starts(&[
        "pragma",
        "begin",
        "commit",
        "create table sqlite_sequence",
        "create table sqlite_stat1",
    ]) {
        return Ok(false);
    } else if starts(&["create virtual"]) {
        "virtual tables are not supported; for full-text search, set `search` under [database]"
    } else if starts(&["create temp", "create temporary"]) {
        "temporary tables, views and triggers are not supported"
    } else if !starts(&["create"]) {
        "a schema can have only CREATE statements; export the current schema instead of its migrations"
    } else if find(&tokens, "initially deferred").is_some() {
        "deferred foreign keys are not supported; remove INITIALLY DEFERRED, and insert parents first"
    } else {
        return Ok(true);
    };
    Err(Refusal(reason.to_owned()))
}

fn describe(sqlite: &Connection, declaration: &Database) -> Result<Schema, Refusal> {
    if sqlite.query_row("SELECT count(*) > 0 FROM sqlite_temp_schema", [], |row| row.get(0))? {
        return Err(Refusal("temporary tables, views and triggers are not supported".to_owned()));
    }
    let listing = "SELECT type, name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY type != 'table', rowid";
    let objects: Vec<(String, String, String)> = select(sqlite, listing, [], |row| row.try_into())?;
    let mut schema = Schema {
        declaration: declaration.clone(),
        definitions: Vec::new(),
        tables: Vec::new(),
        views: Vec::new(),
        references: Vec::new(),
    };
    for (kind, name, definition) in objects {
        let lower = name.to_ascii_lowercase();
        if lower.starts_with(RESERVED_PREFIX) || RESERVED_NAMES.contains(&&*lower) {
            return Err(Refusal(format!("the name {name} is reserved; rename the {kind}")));
        }
        if kind == "table" {
            schema.tables.push(table(sqlite, &declaration.name, name)?);
        } else if kind == "view" {
            let query = format!("SELECT * FROM {}", quote(&name));
            sqlite
                .prepare(&query)
                .map_err(|error| Refusal(format!("the view {name}: {}", Refusal::from(error).0)))?;
            schema.views.push(name);
        }
        schema.definitions.push(definition);
    }
    if !(1..=MAX_TABLES).contains(&schema.tables.len()) {
        return Err(Refusal(format!("a schema must have from 1 to {MAX_TABLES} tables")));
    }
    for child in 0..schema.tables.len() {
        let references = references(sqlite, &schema, child)?;
        schema.references.extend(references);
        check_writes(sqlite, &schema.tables[child])?;
    }
    apply_renamed(&mut schema)?;
    apply_search(&mut schema)?;
    merge::apply(sqlite, &mut schema)?;
    Ok(schema)
}

fn table(sqlite: &Connection, database: &str, name: String) -> Result<StoredTable, Refusal> {
    if name.contains([':', '.']) {
        return Err(Refusal(format!("the name of the table {name} has a colon or a dot; rename it")));
    }
    let listing =
        r#"SELECT name, dflt_value, "notnull", pk FROM pragma_table_info(?) ORDER BY pk = 0, pk, cid"#;
    let found: Vec<(String, Option<String>, bool, u32)> =
        select(sqlite, listing, [&name], |row| row.try_into())?;
    let key_length = found.iter().filter(|(.., place)| *place > 0).count();
    if key_length == 0 {
        return Err(Refusal(format!(
            "the table {name} has no primary key; add one, such as `id INTEGER PRIMARY KEY`"
        )));
    }
    let mut columns = Vec::new();
    for (column, default, is_required, _) in found {
        if column.is_empty() {
            return Err(Refusal(format!("a column of {name} has an empty name; rename it")));
        }
        let missing = default.and_then(|default| constant(sqlite, &default)).unwrap_or(Value::Null);
        columns.push(StoredColumn {
            field: column.clone(),
            name: column,
            missing,
            is_required,
            merges: false,
        });
    }
    let exists = |query: &str| sqlite.prepare(query)?.exists([&name]);
    Ok(StoredTable {
        prefix: format!("{PREFIX}{database}:{name}:"),
        columns,
        key_length,
        has_id: !exists("SELECT 1 FROM pragma_index_list(?) WHERE origin = 'pk'")?,
        has_unique: exists(
            r#"SELECT 1 FROM pragma_index_list(?) AS i, pragma_index_xinfo(i.name) AS c
               WHERE i."unique" AND (i.origin != 'pk' OR c.key AND upper(c.coll) != 'BINARY')"#,
        )?,
        has_triggers: exists(
            "SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE",
        )?,
        merges: false,
        search: Vec::new(),
        name,
    })
}

/// The value of a default, unless it needs a clock or random numbers.
fn constant(sqlite: &Connection, default: &str) -> Option<Value> {
    let pinned = environment::pin(sqlite, Environment::default());
    let value = match sqlite.prepare(&format!("SELECT ({default}\n)")) {
        Ok(mut query) => query.query_row([], |row| row.get_ref(0).map(Value::from_sql)).ok()?,
        // SQLite takes a name in this place as text.
        Err(_) => Value::Text(default.trim_matches(['"', '`', '[', ']']).replace("\"\"", "\"")),
    };
    pinned.missing_grant().is_none().then_some(value)
}

fn references(sqlite: &Connection, schema: &Schema, child: usize) -> Result<Vec<Reference>, Refusal> {
    let table = &schema.tables[child];
    let listing =
        r#"SELECT seq, "table", "from", "to", on_delete FROM pragma_foreign_key_list(?) ORDER BY id, seq"#;
    let parts: Vec<(u32, String, String, Option<String>, String)> =
        select(sqlite, listing, [&table.name], |row| row.try_into())?;
    let mut references = Vec::new();
    for (place, parent_name, from, to, on_delete) in parts {
        let wrong = |what: &str| Refusal(format!("the foreign key {}.{from} {what}", table.name));
        let parent = schema
            .table(&parent_name)
            .ok_or_else(|| wrong(&format!("names the unknown table {parent_name}")))?;
        let parent_table = &schema.tables[parent];
        let target = match to {
            Some(name) => parent_table.column(&name),
            None => Some(place as usize).filter(|place| *place < parent_table.key_length),
        };
        let (column, target) =
            table.column(&from).zip(target).ok_or_else(|| wrong("has an unknown or a generated column"))?;
        let (_, collation, ..) =
            sqlite.column_metadata(None, &*parent_table.name, &*parent_table.columns[target].name)?;
        if place == 0 {
            let cascades = on_delete == "CASCADE";
            let (columns, targets, collations) = Default::default();
            let indexed = "SELECT 1 FROM pragma_index_list(?) AS i, pragma_index_info(i.name) AS c
                           WHERE NOT i.partial AND c.seqno = 0 AND c.name = ? COLLATE NOCASE";
            let has_index =
                (table.has_id && column == 0) || sqlite.prepare(indexed)?.exists([&table.name, &from])?;
            references.push(Reference { child, columns, parent, targets, collations, cascades, has_index });
        }
        if let Some(reference) = references.last_mut() {
            reference.columns.push(column);
            reference.targets.push(target);
            reference
                .collations
                .push(collation.map_or("BINARY".into(), |name| name.to_string_lossy().into_owned()));
        }
    }
    Ok(references)
}

/// SQLite finds a mistake in a trigger or a foreign key only when it compiles a statement that uses it. The rules of a table must also
/// give the same verdict on every node.
fn check_writes(sqlite: &Connection, table: &StoredTable) -> Result<(), Refusal> {
    let name = quote(&table.name);
    let columns = Vec::from_iter(table.columns.iter().map(|column| quote(&column.name)));
    let values = vec!["?"; columns.len()].join(", ");
    let columns = columns.join(", ");
    let insert = format!("INSERT INTO {name} ({columns}) VALUES ({values})");
    let refuse = |Refusal(reason)| Refusal(format!("the table {}: {reason}", table.name));
    for statement in
        [&insert, &format!("UPDATE {name} SET ({columns}) = ({values})"), &format!("DELETE FROM {name}")]
    {
        sqlite.prepare(statement).map_err(|error| refuse(error.into()))?;
    }
    let mut explain = sqlite.prepare(&format!("EXPLAIN {insert}"))?;
    let mut program = explain.raw_query();
    let mut programs = 0;
    while let Some(step) = program.next()? {
        // The programs of triggers follow the statement's own.
        programs += u32::from(step.get::<_, i64>("addr")? == 0);
        if programs == 1 && matches!(&*step.get::<_, String>("opcode")?, "Function" | "PureFunc") {
            let call: String = step.get("p4")?;
            let function = call.split('(').next().unwrap_or_default();
            if !guard::is_pure(function) {
                return Err(refuse(Refusal(format!(
                    "a CHECK, an index or a generated column cannot call {function}()"
                ))));
            }
        }
    }
    Ok(())
}

fn apply_renamed(schema: &mut Schema) -> Result<(), Refusal> {
    for (entry, field) in schema.declaration.renamed.clone() {
        let place = entry.split_once('.').and_then(|(table, column)| {
            let table = schema.table(table)?;
            Some((table, schema.tables[table].column(column)?))
        });
        let Some((table, column)) =
            place.filter(|(table, column)| *column >= schema.tables[*table].key_length)
        else {
            return Err(Refusal(format!(
                "`database.renamed` lists {entry}; name a column outside the primary key, as \"TABLE.COLUMN\""
            )));
        };
        schema.tables[table].columns[column].field = field;
    }
    for table in &schema.tables {
        for (index, column) in table.fields().iter().enumerate() {
            if column.field.is_empty()
                || table.fields()[..index].iter().any(|other| other.field == column.field)
            {
                return Err(Refusal(format!(
                    "{}.{} cannot be stored as {:?}, because that name is taken; correct `database.renamed`",
                    table.name, column.name, column.field
                )));
            }
        }
    }
    Ok(())
}

fn apply_search(schema: &mut Schema) -> Result<(), Refusal> {
    for (name, columns) in schema.declaration.search.clone() {
        let unknown = || Refusal(format!("`database.search` lists {name}, which is not a table"));
        let index = schema.table(&name).ok_or_else(unknown)?;
        let table = &mut schema.tables[index];
        for column in columns {
            let found = table.column(&column).filter(|found| *found >= table.key_length);
            table.search.push(found.ok_or_else(|| {
                Refusal(format!(
                    "`database.search` lists {name}.{column}; name a stored column outside the primary key"
                ))
            })?);
        }
    }
    Ok(())
}

fn select<T>(
    sqlite: &Connection,
    query: &str,
    parameters: impl Params,
    read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
) -> rusqlite::Result<Vec<T>> {
    sqlite.prepare(query)?.query_map(parameters, read)?.collect()
}
