//! Makes a database's tables a function of its maps, whatever the order in which rows arrive.
//!
//! Loading runs no triggers and no cascades. A row that breaks a rule is *set aside*. Among rows with the same UNIQUE value, the
//! smallest key stays. Orphans are set aside after that. A row comes back when the change of another row allows it.

pub(crate) mod aside;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use bytes::Bytes;
use rusqlite::{
    Connection, ErrorCode, OpenFlags, OptionalExtension, Result, config::DbConfig, ffi, params_from_iter,
};

use self::aside::Kind;
use super::{
    cache::{self, ReferenceStatements, TableStatements},
    format::{compare_keys, decode_key, encode_key},
    notes,
    schema::{Row, Schema},
};
use crate::{query::Value, sqlite, statement};

/// Which connection a loader writes to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// A new file, which gets each row once.
    Building,
    Following,
    /// The connection that runs guests' statements. Its triggers and foreign keys are turned off only for rows that they would act on.
    Scratch,
}

/// Call [`Loader::settle`] after some calls of [`Loader::put`]. After an error, the transaction must be rolled back.
pub(crate) struct Loader {
    schema: Arc<Schema>,
    mode: Mode,
    tables: Vec<TableStatements>,
    references: Vec<ReferenceStatements>,
    pending: Pending,
    /// The tables that it has changed since the caller last cleared this.
    pub changed: BTreeSet<usize>,
}

/// The work that is left for [`Loader::settle`].
#[derive(Default)]
struct Pending {
    are_rules_off: bool,
    has_aside: Option<bool>,
    /// The keys of the rows that are set aside and may fit now, by table. An entry of a table with a UNIQUE rule stands for all of them.
    retries: BTreeMap<usize, BTreeSet<String>>,
    /// The rows that may be orphans, each with its table.
    suspects: Vec<(usize, Vec<Value>)>,
    /// The values that may have lost their parent, each with its foreign key.
    abandoned: Vec<(usize, Vec<Value>)>,
    retried: BTreeSet<(usize, String)>,
    /// The first row that was in its table, and is now set aside.
    displaced: Option<String>,
}

impl Loader {
    pub(crate) fn new(schema: &Arc<Schema>, mode: Mode) -> Self {
        Self {
            tables: schema
                .tables
                .iter()
                .enumerate()
                .map(|(index, it)| TableStatements::new(index, it))
                .collect(),
            references: schema.references.iter().map(|it| ReferenceStatements::new(schema, it)).collect(),
            schema: schema.clone(),
            mode,
            pending: Pending::default(),
            changed: BTreeSet::new(),
        }
    }

    /// Gives a row the fields of its map, and returns by how many rows its table has grown.
    pub(crate) fn put(
        &mut self,
        sqlite: &Connection,
        table: usize,
        key: &str,
        fields: &[Option<Bytes>],
    ) -> Result<i64> {
        let new = match fields.split_first() {
            Some((Some(_presence), fields)) => Some(self.schema.tables[table].decode(key, fields)),
            _ => None,
        };
        let mut old = None;
        if self.mode != Mode::Building {
            if let Some(values) =
                decode_key(key).filter(|it| it.len() == self.schema.tables[table].key_length)
            {
                old = self.find(sqlite, table, &values)?;
            }
            if old.is_some() && old.as_ref() == new.as_ref().and_then(Option::as_ref) {
                return Ok(0);
            }
            if self.has_aside(sqlite)? {
                aside::take(sqlite, table, key)?;
            }
        }
        if let Some(old) = &old {
            self.remove(sqlite, table, old)?;
        }
        let growth = i64::from(new.is_some()) - i64::from(old.is_some());
        match new {
            Some(Some(row)) => self.place(sqlite, table, key, &row)?,
            Some(None) => self.set_aside(
                sqlite,
                (table, key),
                Kind::Misfit,
                "it is not stored as a row of this table",
                &[],
            )?,
            None => {}
        }
        self.retry_duplicates(sqlite, table)?;
        Ok(growth)
    }

    /// The row with exactly this key. Under a collation or an affinity, SQLite also finds others.
    pub(super) fn find(&self, sqlite: &Connection, table: usize, key: &[Value]) -> Result<Option<Row>> {
        let found = query(sqlite, &self.tables[table].find, key)?;
        Ok(found
            .into_iter()
            .find(|row| row[..key.len()] == *key || encode_key(&row[..key.len()]) == encode_key(key)))
    }

    /// Why a row is set aside, and whether that is only a late cascade.
    pub(super) fn reason_aside(
        &mut self,
        sqlite: &Connection,
        table: usize,
        key: &str,
    ) -> Result<Option<(String, bool)>> {
        if self.has_aside(sqlite)? { aside::reason(sqlite, table, key) } else { Ok(None) }
    }

    /// Takes note of a row that a guest's statement has written or removed.
    pub(super) fn note_write(
        &mut self,
        sqlite: &Connection,
        (table, key): (usize, &str),
        row: Option<&Row>,
        changes_search: bool,
    ) -> Result<()> {
        if changes_search {
            self.index(sqlite, table, key, row)?;
        }
        if let Some(row) = row
            && self.has_aside(sqlite)?
        {
            aside::take(sqlite, table, key)?;
            self.retry_children(sqlite, table, row)?;
        }
        self.retry_duplicates(sqlite, table)
    }

    /// Forgets the work for changes that were rolled back.
    pub(super) fn forget(&mut self) {
        self.pending = Pending { are_rules_off: self.pending.are_rules_off, ..Pending::default() };
    }

    /// Makes the tables keep all rules again. Returns the name of a row that had to leave its table for that, if there is one.
    pub(crate) fn settle(&mut self, sqlite: &Connection) -> Result<Option<String>> {
        while let Some((table, keys)) = self.pending.retries.pop_first() {
            self.retry(sqlite, table, keys)?;
        }
        let schema = self.schema.clone();
        if self.mode == Mode::Building {
            for (reference, statements) in schema.references.iter().zip(&self.references) {
                let orphans = query(sqlite, &statements.find_orphans, &[])?;
                self.pending.suspects.extend(orphans.into_iter().map(|key| (reference.child, key)));
            }
        }
        loop {
            if let Some((table, key)) = self.pending.suspects.pop() {
                self.check_orphan(sqlite, table, &key)?;
            } else if let Some((number, values)) = self.pending.abandoned.pop() {
                let statements = &self.references[number];
                if query(sqlite, &statements.find_parent, &values)?.is_empty() {
                    let children = query(sqlite, &statements.find_children, &values)?;
                    self.pending
                        .suspects
                        .extend(children.into_iter().map(|key| (schema.references[number].child, key)));
                }
            } else {
                break;
            }
        }
        let pending = std::mem::take(&mut self.pending);
        if pending.are_rules_off {
            enforce_rules(sqlite, true)?;
        }
        Ok(pending.displaced)
    }

    fn has_aside(&mut self, sqlite: &Connection) -> Result<bool> {
        match self.pending.has_aside {
            Some(known) => Ok(known),
            None => Ok(*self.pending.has_aside.insert(aside::has_any(sqlite)?)),
        }
    }

    fn has_rules_on(&self) -> bool {
        self.mode == Mode::Scratch && !self.pending.are_rules_off
    }

    /// SQLite compiles all statements again after this, which takes as long as loading a hundred rows.
    fn turn_rules_off(&mut self, sqlite: &Connection) -> Result<()> {
        if self.has_rules_on() {
            self.pending.are_rules_off = true;
            enforce_rules(sqlite, false)?;
        }
        Ok(())
    }

    fn begin_change(&mut self, sqlite: &Connection, table: usize) -> Result<()> {
        self.changed.insert(table);
        if self.schema.tables[table].has_triggers { self.turn_rules_off(sqlite) } else { Ok(()) }
    }

    /// Inserts a row, or sets it aside.
    fn place(&mut self, sqlite: &Connection, table: usize, key: &str, row: &Row) -> Result<()> {
        match self.insert(sqlite, table, key, row)? {
            Some((kind, reason)) => self.set_aside(sqlite, (table, key), kind, &reason, row),
            None => Ok(()),
        }
    }

    /// Inserts a row, or returns why it does not fit.
    fn insert(
        &mut self,
        sqlite: &Connection,
        table: usize,
        key: &str,
        row: &Row,
    ) -> Result<Option<(Kind, String)>> {
        self.begin_change(sqlite, table)?;
        let mut inserted = query(sqlite, &self.tables[table].insert, row);
        if inserted.is_err() && self.has_rules_on() {
            // The row's parent may come later.
            self.turn_rules_off(sqlite)?;
            inserted = query(sqlite, &self.tables[table].insert, row);
        }
        let stored = match inserted {
            Ok(mut rows) => rows.pop().unwrap_or_default(),
            Err(error) => return kind_of(&error).map(|kind| Some((kind, error.to_string()))).ok_or(error),
        };
        if encode_key(&stored).is_none_or(|stored| stored != key) {
            query(sqlite, &self.tables[table].delete, &stored)?;
            return Ok(Some((Kind::Misfit, "its key does not have the type of the primary key".to_owned())));
        }
        self.index(sqlite, table, key, Some(row))?;
        if self.mode != Mode::Building
            && !self.has_rules_on()
            && self.missing_parent(sqlite, table, row)?.is_some()
        {
            self.pending.suspects.push((table, stored));
        }
        if self.has_aside(sqlite)? {
            self.retry_children(sqlite, table, row)?;
        }
        Ok(None)
    }

    fn remove(&mut self, sqlite: &Connection, table: usize, row: &Row) -> Result<String> {
        self.begin_change(sqlite, table)?;
        let key = &row[..self.schema.tables[table].key_length];
        let schema = self.schema.clone();
        for (number, reference) in schema.references.iter().enumerate().filter(|(_, it)| it.parent == table) {
            let values = pick(row, &reference.targets);
            if self.has_rules_on() && exists(sqlite, &self.references[number].find_children, &values)? {
                self.turn_rules_off(sqlite)?;
            }
            self.pending.abandoned.push((number, values));
        }
        query(sqlite, &self.tables[table].delete, key)?;
        let key = encode_key(key).unwrap_or_default();
        self.index(sqlite, table, &key, None)?;
        Ok(key)
    }

    fn set_aside(
        &mut self,
        sqlite: &Connection,
        name: (usize, &str),
        kind: Kind,
        reason: &str,
        row: &[Value],
    ) -> Result<()> {
        self.pending.has_aside = Some(true);
        aside::add(sqlite, name, kind, reason, row)
    }

    /// Takes a row out of its table, and sets it aside.
    fn displace(
        &mut self,
        sqlite: &Connection,
        table: usize,
        row: &Row,
        kind: Kind,
        reason: &str,
    ) -> Result<()> {
        let key = self.remove(sqlite, table, row)?;
        self.set_aside(sqlite, (table, &key), kind, reason, row)?;
        if !self.pending.retried.contains(&(table, key.clone())) {
            self.pending.displaced.get_or_insert_with(|| format!("{} {key}", self.schema.tables[table].name));
        }
        Ok(())
    }

    fn retry_duplicates(&mut self, sqlite: &Connection, table: usize) -> Result<()> {
        if self.schema.tables[table].has_unique && self.has_aside(sqlite)? {
            self.pending.retries.entry(table).or_default();
        }
        Ok(())
    }

    fn retry_children(&mut self, sqlite: &Connection, table: usize, row: &Row) -> Result<()> {
        for reference in self.schema.references.iter().filter(|reference| reference.parent == table) {
            let keys =
                aside::waiting_for(sqlite, reference.child, aside::hash(&pick(row, &reference.targets)))?;
            if !keys.is_empty() {
                self.pending.retries.entry(reference.child).or_default().extend(keys);
            }
        }
        Ok(())
    }

    /// Places rows that were set aside, in the order of their keys.
    fn retry(&mut self, sqlite: &Connection, table: usize, mut keys: BTreeSet<String>) -> Result<()> {
        if self.schema.tables[table].has_unique {
            keys.extend(aside::waiting_in(sqlite, table)?);
        }
        let mut rows = Vec::new();
        for key in keys {
            rows.extend(aside::take(sqlite, table, &key)?.map(|row| (key.clone(), row)));
            self.pending.retried.insert((table, key));
        }
        let length = self.schema.tables[table].key_length;
        rows.sort_by(|(_, a), (_, b)| compare_keys(&a[..length], &b[..length]));
        for (key, row) in rows {
            let Some((kind, reason)) = self.insert(sqlite, table, &key, &row)? else { continue };
            let rivals =
                if kind == Kind::Duplicate { self.weaker_rivals(sqlite, table, &key, &row)? } else { None };
            let Some(rivals) = rivals else {
                self.set_aside(sqlite, (table, &key), kind, &reason, &row)?;
                continue;
            };
            for rival in rivals {
                self.displace(sqlite, table, &rival, kind, &reason)?;
            }
            self.place(sqlite, table, &key, &row)?;
        }
        Ok(())
    }

    /// The rows that share a UNIQUE value with this one, if all of them have greater keys.
    fn weaker_rivals(
        &self,
        sqlite: &Connection,
        table: usize,
        key: &str,
        row: &Row,
    ) -> Result<Option<Vec<Row>>> {
        let length = self.schema.tables[table].key_length;
        let statements = &self.tables[table];
        let mut rivals = Vec::new();
        sqlite.execute_batch("SAVEPOINT _nx_rivals")?;
        let wins = loop {
            let Some(found) = query(sqlite, &statements.find_rival, row)?.pop() else { break false };
            if encode_key(&found[..length]).is_some_and(|found| found == key) {
                break true;
            }
            if compare_keys(&found[..length], &row[..length]).is_lt() || rivals.contains(&found) {
                break false;
            }
            query(sqlite, &statements.delete, &found[..length])?;
            rivals.push(found);
        };
        sqlite.execute_batch("ROLLBACK TO _nx_rivals; RELEASE _nx_rivals")?;
        Ok(wins.then_some(rivals))
    }

    /// The first foreign key of a row that has no parent.
    fn missing_parent(&self, sqlite: &Connection, table: usize, row: &Row) -> Result<Option<usize>> {
        for (number, reference) in
            self.schema.references.iter().enumerate().filter(|(_, it)| it.child == table)
        {
            let values = pick(row, &reference.columns);
            if !values.contains(&Value::Null)
                && query(sqlite, &self.references[number].find_parent, &values)?.is_empty()
            {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    fn check_orphan(&mut self, sqlite: &Connection, table: usize, key: &[Value]) -> Result<()> {
        let Some(row) = self.find(sqlite, table, key)? else { return Ok(()) };
        let Some(number) = self.missing_parent(sqlite, table, &row)? else { return Ok(()) };
        let reference = &self.schema.references[number];
        let hash = aside::hash(&pick(&row, &reference.columns));
        let kind = if self.schema.tables[table].merges { Kind::Cascade(hash) } else { Kind::Orphan(hash) };
        let reason = format!("its parent in {} is missing", self.schema.tables[reference.parent].name);
        self.displace(sqlite, table, &row, kind, &reason)
    }

    /// Updates a row in the table's full-text table, if it has one.
    fn index(&self, sqlite: &Connection, table: usize, key: &str, row: Option<&Row>) -> Result<()> {
        let Some(statements) = &self.tables[table].search else { return Ok(()) };
        let id_of = |sql: &str| sqlite.prepare_cached(sql)?.query_row([key], |found| found.get::<_, i64>(0));
        if let Some(id) = id_of(&statements.remove_key).optional()? {
            sqlite.prepare_cached(&statements.delete)?.execute([id])?;
        }
        if let Some(row) = row {
            let table = &self.schema.tables[table];
            let id = Value::Integer(id_of(&statements.add_key)?);
            let texts = table.search.iter().map(|column| &row[*column]);
            let values = [&id].into_iter().chain(&row[..table.key_length]).chain(texts);
            sqlite
                .prepare_cached(&statements.insert)?
                .execute(params_from_iter(values.map(Value::as_sql)))?;
        }
        Ok(())
    }
}

/// Prepares a connection that only loads rows.
pub(crate) fn prepare(sqlite: &Connection) -> Result<()> {
    statement::allow_schema(sqlite)?;
    notes::register(sqlite)?;
    enforce_rules(sqlite, false)
}

/// Creates a temporary file with empty tables, in a transaction that is never committed.
pub(super) fn create_copy(schema: &Schema, path: &Path) -> Result<Connection> {
    let copy = sqlite::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE)?;
    prepare(&copy)?;
    copy.set_prepared_statement_cache_capacity(cache::statement_count(schema));
    copy.execute_batch("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; BEGIN")?;
    cache::create(schema).iter().try_for_each(|statement| copy.execute_batch(statement))?;
    Ok(copy)
}

/// The pragma for foreign keys does nothing inside a transaction.
fn enforce_rules(sqlite: &Connection, enforce: bool) -> Result<()> {
    sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, enforce)?;
    sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, enforce).map(drop)
}

/// `None` if an insert's error is not the fault of its row.
fn kind_of(error: &rusqlite::Error) -> Option<Kind> {
    let error = error.sqlite_error()?;
    match (error.code, error.extended_code.get()) {
        (_, ffi::SQLITE_CONSTRAINT_UNIQUE | ffi::SQLITE_CONSTRAINT_PRIMARYKEY) => Some(Kind::Duplicate),
        (ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch | ErrorCode::TooBig, _)
        | (_, ffi::SQLITE_ERROR) => Some(Kind::Misfit),
        _ => None,
    }
}

fn pick(row: &[Value], columns: &[usize]) -> Vec<Value> {
    columns.iter().map(|column| row[*column].clone()).collect()
}

fn exists(sqlite: &Connection, sql: &str, values: &[Value]) -> Result<bool> {
    sqlite.prepare_cached(sql)?.exists(params_from_iter(values.iter().map(Value::as_sql)))
}

fn query(sqlite: &Connection, sql: &str, values: &[Value]) -> Result<Vec<Row>> {
    let mut statement = sqlite.prepare_cached(sql)?;
    let columns = statement.column_count();
    let read = |row: &rusqlite::Row<'_>| {
        (0..columns).map(|column| row.get_ref(column).map(Value::from_sql)).collect()
    };
    statement.query_map(params_from_iter(values.iter().map(Value::as_sql)), read)?.collect()
}
