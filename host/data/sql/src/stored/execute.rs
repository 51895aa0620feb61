//! Runs a statement that writes, and copies the rows that it has changed to the turn's draft.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_crdt::{Key, Range};
use numax_replica::{Draft, DraftError, SavedMap};
use rusqlite::Connection;

use super::{
    format::{PRESENCE, encode_cell},
    ids::{self, BLOCK, IdSource},
    loader::{Loader, aside},
    notes::{self, Note, Notes},
    planner::Write,
    schema::{Row, Schema, StoredTable},
};
use crate::{
    error::{Error, QueryFault},
    query::{Answer, Query, Value},
    schema::quote,
    statement,
};

/// The fields that are listed at once.
const PAGE: usize = 256;

/// What a statement that writes has done.
#[derive(Debug)]
pub struct Executed {
    /// The rows of its RETURNING clause.
    pub answer: Answer,
    /// How many rows the statement itself has changed.
    pub changes: u64,
    /// The id of the last row that it has inserted into a table with an INTEGER PRIMARY KEY.
    pub last_id: Option<i64>,
    /// What the draft had written before, for each map that the statement has changed, in order.
    pub before: Vec<SavedMap>,
}

/// One statement on the scratch connection, into which the turn's view is loaded.
pub(crate) struct Execution<'a> {
    pub schema: &'a Schema,
    pub loader: &'a mut Loader,
    pub draft: &'a mut Draft,
    pub plan: &'a Write,
    pub ids: IdSource<'a>,
    pub before: Vec<SavedMap>,
}

impl Execution<'_> {
    /// After an error, the draft and the connection are as before, unless SQLite has rolled its whole transaction back.
    pub(crate) fn run(
        mut self,
        sqlite: &Connection,
        query: &Query<'_>,
        keep_going: impl FnMut() -> bool + Send + 'static,
    ) -> Result<Executed, QueryFault> {
        run_cached(sqlite, "SAVEPOINT _nx_statement")?;
        let result = self.run_in_savepoint(sqlite, query, keep_going).and_then(|executed| {
            run_cached(sqlite, "RELEASE _nx_statement")?;
            Ok(executed)
        });
        let Err(mut fault) = result else {
            return result.map(|executed| Executed { before: self.before, ..executed });
        };
        for saved in self.before.drain(..).rev() {
            self.draft.swap_map(saved);
        }
        self.loader.forget();
        if let QueryFault::Failed(Error::Failed { ends_transaction, .. }) = &mut fault {
            *ends_transaction = sqlite.is_autocommit();
        }
        if !sqlite.is_autocommit() && !fault.spoils_connection() {
            let undone = sqlite.execute_batch("ROLLBACK TO _nx_statement; RELEASE _nx_statement");
            // This turns the rules on again, if the loader had begun.
            let settled = undone.and_then(|()| self.loader.settle(sqlite));
            settled.map_err(|error| QueryFault::Damaged(error.to_string()))?;
        }
        Err(fault)
    }

    fn run_in_savepoint(
        &mut self,
        sqlite: &Connection,
        query: &Query<'_>,
        keep_going: impl FnMut() -> bool + Send + 'static,
    ) -> Result<Executed, QueryFault> {
        let starts = self.set_sequences(sqlite)?;
        let (answer, notes) =
            notes::collect(|| statement::limited(keep_going, || statement::run(sqlite, query, true)));
        let answer = answer?;
        let changes = sqlite.changes();
        let has_inserted =
            notes.rows.iter().any(|((table, _), note)| note.is_inserted && Some(*table) == self.plan.target);
        let last_id = has_inserted.then(|| sqlite.last_insert_rowid());
        statement::with_large_rows(sqlite, || {
            self.record_ids(&starts, &notes)?;
            self.copy_rows(sqlite, &notes)
        })?;
        Ok(Executed { answer, changes, last_id, before: Vec::new() })
    }

    /// Tells SQLite where each table's ids continue, and returns those places.
    fn set_sequences(&mut self, sqlite: &Connection) -> Result<Vec<(usize, i64)>, QueryFault> {
        let mut starts = Vec::new();
        for &index in &self.plan.id_tables {
            let table = &self.schema.tables[index];
            let query = format!(
                "SELECT coalesce(max({}), 0) FROM {}",
                quote(&table.columns[0].name),
                quote(&table.name)
            );
            let visible: i64 = sqlite.prepare_cached(&query)?.query_row([], |row| row.get(0))?;
            let counter = ids::counter(self.draft, &ids::map_of(&self.schema.declaration), &table.name)?;
            let greatest = visible.max(counter).max(aside::greatest_id(sqlite, index)?);
            let start = if table.merges { self.ids.next_block(greatest) } else { Some(greatest) };
            let start = start.filter(|start| *start < i64::MAX - BLOCK).ok_or_else(|| {
                QueryFault::invalid(format!(
                    "the table {} has no ids left, because it has had the id {greatest}",
                    table.name
                ))
            })?;
            let set = |sql| sqlite.prepare_cached(sql)?.execute((start, &table.name));
            if set("UPDATE sqlite_sequence SET seq = ? WHERE name = ?")? == 0 {
                set("INSERT INTO sqlite_sequence (seq, name) VALUES (?, ?)")?;
            }
            starts.push((index, start));
        }
        Ok(starts)
    }

    /// Raises the counters of the tables that do not merge. In the others, generated ids must be within the statement's block.
    fn record_ids(&mut self, starts: &[(usize, i64)], notes: &Notes) -> Result<(), QueryFault> {
        let map = ids::map_of(&self.schema.declaration);
        for &(index, start) in starts {
            let table = &self.schema.tables[index];
            let inserted = notes.rows.iter().filter(|((table, _), note)| *table == index && note.is_inserted);
            let ids = inserted.filter_map(|(_, note)| match note.key[..] {
                [Value::Integer(id)] => Some(id),
                _ => None,
            });
            let ids: BTreeSet<i64> = ids.collect();
            if table.merges && ids.contains(&(start + BLOCK)) {
                return Err(QueryFault::invalid(format!(
                    "one statement can generate at most {} ids in {}, because the table merges; insert fewer rows at a time",
                    BLOCK - 1,
                    table.name
                )));
            }
            if let Some(&id) = ids.last().filter(|_| !table.merges)
                && id > ids::counter(self.draft, &map, &table.name)?
            {
                self.before.push(self.draft.save_map(&map));
                self.draft.map_set(
                    &map,
                    ids::counter_field(&table.name).as_bytes(),
                    encode_cell(&Value::Integer(id)),
                )?;
            }
        }
        Ok(())
    }

    fn copy_rows(&mut self, sqlite: &Connection, notes: &Notes) -> Result<(), QueryFault> {
        for ((index, key), note) in &notes.rows {
            let table = &self.schema.tables[*index];
            let row = self.loader.find(sqlite, *index, &note.key)?;
            match self.loader.reason_aside(sqlite, *index, key)? {
                Some(_) if !note.is_inserted => continue,
                Some((reason, false)) => {
                    return Err(QueryFault::invalid(format!(
                        "the row {key} of {} exists, but is set aside ({reason}); `numax sql --checks` lists such rows",
                        table.name
                    )));
                }
                _ => {}
            }
            if row.is_some() && !note.is_inserted && note.assigned.is_empty() {
                continue;
            }
            let map = table.map(key).map_err(QueryFault::Failed)?;
            self.before.push(self.draft.save_map(&map));
            write_row(self.draft, table, &map, note, row.as_ref())?;
            let changes_search = row.is_none()
                || note.is_inserted
                || note.assigned.iter().any(|column| table.search.contains(column));
            self.loader.note_write(sqlite, (*index, key), row.as_ref(), changes_search)?;
        }
        match self.loader.settle(sqlite)? {
            Some(row) => Err(QueryFault::invalid(format!(
                "the statement would hide the row {row}, which conflicts with a row that is set aside; `numax sql --checks` lists such rows"
            ))),
            None => Ok(()),
        }
    }
}

fn write_row(
    draft: &mut Draft,
    table: &StoredTable,
    map: &Key,
    note: &Note,
    row: Option<&Row>,
) -> Result<(), DraftError> {
    let Some(row) = row else { return remove_fields(draft, map, |_| true) };
    if !note.is_inserted {
        let set = |column: &usize| {
            draft.map_set(map, table.columns[*column].field.as_bytes(), encode_cell(&row[*column]))
        };
        return note.assigned.iter().try_for_each(set);
    }
    // Another version of the schema may have stored other columns.
    let is_known =
        |field: &[u8]| field.is_empty() || table.fields().iter().any(|it| it.field.as_bytes() == field);
    remove_fields(draft, map, |field| !is_known(field))?;
    // An insert that arrives late must not undo the updates of a row with the same key.
    let set = if table.merges { Draft::map_set_early } else { Draft::map_set };
    set(draft, map, PRESENCE.as_bytes(), Bytes::new())?;
    for (column, value) in table.columns.iter().zip(row).skip(table.key_length) {
        set(draft, map, column.field.as_bytes(), encode_cell(value))?;
    }
    Ok(())
}

fn remove_fields(draft: &mut Draft, map: &Key, is_removed: impl Fn(&[u8]) -> bool) -> Result<(), DraftError> {
    let mut range = Range::default();
    while draft.map_size(map)? > 0 {
        let page = draft.map_entries(map, &range, PAGE)?;
        for (field, _) in page.items.iter().filter(|(field, _)| is_removed(field)) {
            draft.map_remove(map, field)?;
        }
        let Some(last) = page.next else { break };
        range = range.behind(&last);
    }
    Ok(())
}

fn run_cached(sqlite: &Connection, sql: &str) -> rusqlite::Result<()> {
    sqlite.prepare_cached(sql)?.execute([]).map(drop)
}

impl From<DraftError> for QueryFault {
    fn from(error: DraftError) -> Self {
        Self::Failed(match error {
            DraftError::Full => Error::Full,
            DraftError::Invalid(reason) => Error::Invalid(reason),
            other => Error::Unavailable(other.to_string()),
        })
    }
}
