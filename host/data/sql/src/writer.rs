//! The one connection that commits to a database file.

use std::{
    collections::HashSet,
    fs::File,
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use numax_crdt::VersionVector;
use rusqlite::{Connection, OpenFlags, OptionalExtension, config::DbConfig, params};

use crate::{
    changes::RowId,
    columns::Content,
    error::Fault,
    row,
    schema::{self, Statements, quote},
    shared::Shared,
    sqlite,
    stored::{
        cache,
        loader::{self, Loader, Mode, aside},
    },
    wal::Wal,
};

const PAGE_BYTES: u64 = 4096;

/// `analysis_limit` bounds the time of ANALYZE. The cache of 16 MiB is most of a rebuild's memory.
const SETTINGS: &str = "
    PRAGMA cache_size = -16384; PRAGMA temp_store = MEMORY; PRAGMA cell_size_check = ON; PRAGMA analysis_limit = 1000;";

/// A new file needs no journal on disk, because it is not used before it has a state row. With `auto_vacuum`, removals shrink it.
const BUILDING: &str = "
    PRAGMA page_size = 4096; PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF;";

/// Commits do not sync. Checkpoints do, or a power cut could leave a file that looks intact and is not.
/// [`Wal`] runs the checkpoints. On macOS, only `checkpoint_fullfsync` makes their sync reach the disk.
const FOLLOWING: &str = "
    PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 0; PRAGMA checkpoint_fullfsync = ON;";

/// A table gets new statistics when its rows have doubled or halved, give or take this many.
const ANALYSIS_SLACK: i64 = 16;

/// Which rows a file was derived from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub generation: u64,
    pub vector: VersionVector,
}

/// What a transaction changed.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    pub tables: Vec<usize>,
    pub analyzed: bool,
}

#[derive(Default)]
struct TableWriter {
    rows: i64,
    /// The rows when the statistics were last updated.
    analyzed_rows: i64,
    /// Whether the open transaction has changed the table.
    changed: bool,
}

/// After any error the writer must be dropped, which rolls the transaction back.
pub(crate) struct Writer {
    connection: Connection,
    shared: Arc<Shared>,
    tables: Vec<TableWriter>,
    /// One for each table of `[tables]`.
    statements: Vec<Statements>,
    loader: Option<Loader>,
    /// The file is new, so [`Writer::write`] gets each row once.
    building: bool,
    max_file_bytes: u64,
    /// The tables and columns for which a misfit has been logged.
    logged_misfits: HashSet<(usize, String)>,
    pub wal: Wal,
    pub misfits: u64,
    pub set_aside: u64,
    pub file_bytes: u64,
}

impl Writer {
    /// Creates a file with empty tables. Fill them with [`Writer::write`], and then call [`Writer::finish_building`].
    pub(crate) fn create(path: &Path, shared: &Arc<Shared>) -> Result<Self, Fault> {
        let mut writer = Self::connect(path, shared, true)?;
        writer.begin()?;
        writer.connection.execute_batch(schema::INTERNAL)?;
        shared.tables.create().try_for_each(|statement| writer.connection.execute_batch(&statement))?;
        for table in &shared.tables.all {
            // This creates the tables for statistics, so the schema never changes later.
            writer.connection.execute_batch(&format!("ANALYZE main.{}", quote(&table.name)))?;
        }
        Ok(writer)
    }

    /// Syncs a filled file, and reopens it with a journal.
    pub(crate) fn finish_building(mut self, path: &Path) -> Result<Self, Fault> {
        self.commit()?;
        let shared = self.shared.clone();
        let logged_misfits = std::mem::take(&mut self.logged_misfits);
        drop(self);
        let synced = File::options().write(true).open(path).and_then(|file| file.sync_all());
        synced.map_err(|error| Fault::Failed(format!("cannot sync {}: {error}", path.display())))?;
        let mut writer = Self { logged_misfits, ..Self::connect(path, &shared, false)? };
        writer.load_counts()?;
        Ok(writer)
    }

    /// Opens an existing file of this declaration.
    pub(crate) fn open(path: &Path, shared: &Arc<Shared>) -> Result<(Self, Record), Fault> {
        let mut writer = Self::connect(path, shared, false)?;
        let sql = "SELECT generation, vector FROM _state WHERE declaration = ?";
        let read = |row: &rusqlite::Row<'_>| Ok((row.get::<_, i64>(0)?, row.get::<_, Vec<u8>>(1)?));
        let found = writer.connection.query_row(sql, [shared.tables.declaration()], read).optional()?;
        let (generation, vector) = found.ok_or(Fault::Stale("the last rebuild did not finish"))?;
        let vector =
            VersionVector::decode(vector.into()).map_err(|error| Fault::Damaged(error.to_string()))?;
        writer.load_counts()?;
        Ok((writer, Record { generation: generation.cast_unsigned(), vector }))
    }

    fn connect(path: &Path, shared: &Arc<Shared>, building: bool) -> Result<Self, Fault> {
        let create = if building { OpenFlags::SQLITE_OPEN_CREATE } else { OpenFlags::empty() };
        let connection = sqlite::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE | create)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
        connection.execute_batch(if building { BUILDING } else { FOLLOWING })?;
        connection.execute_batch(SETTINGS)?;
        let mut statements = schema::statement_count(shared.tables.declared()) + 16;
        if let Some(schema) = &shared.tables.schema {
            loader::prepare(&connection)?;
            statements += cache::statement_count(schema);
        }
        connection.set_prepared_statement_cache_capacity(statements);
        let mode = if building { Mode::Building } else { Mode::Following };
        Ok(Self {
            connection,
            shared: shared.clone(),
            tables: shared.tables.all.iter().map(|_| TableWriter::default()).collect(),
            statements: shared.tables.declared().iter().map(Statements::new).collect(),
            loader: shared.tables.schema.as_ref().map(|schema| Loader::new(schema, mode)),
            building,
            max_file_bytes: u64::MAX,
            logged_misfits: HashSet::new(),
            wal: Wal::of(path),
            misfits: 0,
            set_aside: 0,
            file_bytes: 0,
        })
    }

    fn load_counts(&mut self) -> Result<(), Fault> {
        for (table, state) in self.shared.tables.all.iter().zip(&mut self.tables) {
            let sql = format!(
                "SELECT count(*), (SELECT coalesce(max(CAST(stat AS INTEGER)), 0) FROM sqlite_stat1 WHERE tbl = ?) FROM {}",
                quote(&table.name)
            );
            (state.rows, state.analyzed_rows) =
                self.connection.query_row(&sql, [&table.name], |row| Ok((row.get(0)?, row.get(1)?)))?;
        }
        self.misfits = self.number("SELECT coalesce(sum(count), 0) FROM _misfits")?;
        if self.loader.is_some() {
            self.set_aside = aside::count(&self.connection)?;
        }
        self.file_bytes = self.number("PRAGMA page_count")? * PAGE_BYTES;
        Ok(())
    }

    fn number(&self, sql: &str) -> Result<u64, Fault> {
        let number: i64 = self.connection.prepare_cached(sql)?.query_row([], |row| row.get(0))?;
        Ok(number.unsigned_abs())
    }

    fn begin(&mut self) -> Result<(), Fault> {
        if self.in_transaction() {
            return Ok(());
        }
        let limit = self.shared.max_file_bytes.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.max_file_bytes, limit) != limit {
            let pages = (limit / PAGE_BYTES).clamp(1, u64::from(u32::MAX - 1));
            self.connection.execute_batch(&format!("PRAGMA max_page_count = {pages}"))?;
        }
        self.connection.prepare_cached("BEGIN IMMEDIATE")?.execute([])?;
        Ok(())
    }

    pub(crate) fn in_transaction(&self) -> bool {
        !self.connection.is_autocommit()
    }

    /// Inserts or updates a row, or deletes it if there is no content. It starts a transaction if none is open.
    pub(crate) fn write(&mut self, id: &RowId, content: Option<&Content>) -> Result<(), Fault> {
        self.begin()?;
        let shared = self.shared.clone();
        let table = &shared.tables.all[id.table];
        let state = &mut self.tables[id.table];
        if let Some((loader, index)) = self.loader.as_mut().zip(shared.tables.stored(id.table)) {
            state.rows += row::load(&self.connection, loader, (index, table), id, content)?;
            return Ok(());
        }
        let written =
            row::write(&self.connection, table, &self.statements[id.table], id, content, self.building)?;
        state.rows += i64::from(content.is_some()) - i64::from(written.existed);
        state.changed |= written.changed;

        for column in &written.misfits {
            if self.logged_misfits.insert((id.table, column.to_string())) {
                tracing::warn!(
                    table = %table.name, %column, key = %id.key,
                    "a value does not have the type of its column; correct the value or the column's type (only the first one of each column is logged)"
                );
            }
        }
        let name = table.id_of(id.key.as_bytes()).unwrap_or_default();
        self.count_misfits(id.table, name, &id.entry, written.existed, written.misfits.len())
    }

    fn count_misfits(
        &mut self,
        table: usize,
        id: &[u8],
        entry: &[u8],
        existed: bool,
        count: usize,
    ) -> Result<(), Fault> {
        let table = (table as u64).cast_signed();
        if existed && self.misfits > 0 {
            let sql = "SELECT count FROM _misfits WHERE number = ? AND id = ? AND entry = ?";
            let mut find = self.connection.prepare_cached(sql)?;
            if let Some(old) =
                find.query_row(params![table, id, entry], |row| row.get::<_, u32>(0)).optional()?
            {
                let sql = "DELETE FROM _misfits WHERE number = ? AND id = ? AND entry = ?";
                self.connection.prepare_cached(sql)?.execute(params![table, id, entry])?;
                self.misfits = self.misfits.saturating_sub(old.into());
            }
        }
        if count > 0 {
            let mut insert = self.connection.prepare_cached("INSERT INTO _misfits VALUES (?, ?, ?, ?)")?;
            insert.execute(params![table, id, entry, (count as u64).cast_signed()])?;
            self.misfits += count as u64;
        }
        Ok(())
    }

    /// Writes the state row. It starts a transaction if none is open.
    pub(crate) fn record(&mut self, declaration: &str, record: &Record) -> Result<(), Fault> {
        self.begin()?;
        let mut replace =
            self.connection.prepare_cached("INSERT OR REPLACE INTO _state VALUES (1, ?, ?, ?)")?;
        replace.execute(params![
            declaration,
            record.generation.cast_signed(),
            &record.vector.encode()[..]
        ])?;
        Ok(())
    }

    pub(crate) fn commit(&mut self) -> Result<Committed, Fault> {
        let mut committed = Committed::default();
        if let Some(loader) = &mut self.loader {
            loader.settle(&self.connection)?;
            for index in std::mem::take(&mut loader.changed) {
                self.tables[self.statements.len() + index].changed = true;
            }
            self.set_aside = aside::count(&self.connection)?;
        }
        for (index, (table, state)) in self.shared.tables.all.iter().zip(&mut self.tables).enumerate() {
            if !std::mem::take(&mut state.changed) {
                continue;
            }
            committed.tables.push(index);
            if state.rows.max(state.analyzed_rows) > 2 * state.rows.min(state.analyzed_rows) + ANALYSIS_SLACK
            {
                // The tables inside FTS5 get no statistics: its own statements are planned well without them.
                for name in schema::ordinary_tables(table) {
                    self.connection.execute_batch(&format!("ANALYZE main.{}", quote(&name)))?;
                }
                (state.analyzed_rows, committed.analyzed) = (state.rows, true);
            }
        }
        self.connection.prepare_cached("COMMIT")?.execute([])?;
        self.file_bytes = self.number("PRAGMA page_count")? * PAGE_BYTES;
        Ok(committed)
    }

    /// Empties the write-ahead log. This can wait for running queries.
    pub(crate) fn trim_wal(&mut self) {
        self.wal.trim(&self.connection, || self.shared.is_stopping());
    }
}
