//! The connection on which a turn sees its own writes.
//!
//! It loads the turn's rows into a transaction that is never committed, so no other connection can see them. The transaction
//! stays open between statements, and also from one turn to the next. Each statement then loads only the rows that differ from
//! those of the statement before it. Anybody who has the [`WriteLock`](crate::write_lock::WriteLock) may roll it back.

use std::sync::Arc;

use numax_replica::{Draft, WriteMark};

use crate::{
    changes::{Changes, RowId, has_row_per_entry},
    columns::Content,
    connection::Connection,
    error::{Error, Fault, QueryFault},
    query::Query,
    row,
    schema::Statements,
    shared::{Shared, Target},
    source, statement,
    stored::{
        execute::{Executed, Execution},
        ids::IdSource,
        loader::{Loader, Mode},
        planner::Write,
    },
    view::View,
};

/// After any error it must be dropped, which rolls the transaction back.
pub(crate) struct Scratch {
    pub connection: Connection,
    shared: Arc<Shared>,
    statements: Vec<Statements>,
    loader: Option<Loader>,
    /// The writes of the draft that was loaded last.
    written: WriteMark,
    /// Its undecided rows. Nothing says when their content changes, so the next load reads them again.
    undecided: Changes,
}

impl Scratch {
    pub(crate) fn open(target: &Target, shared: &Arc<Shared>) -> Result<Self, Fault> {
        Ok(Self {
            connection: Connection::open_scratch(target, &shared.tables)?,
            shared: shared.clone(),
            statements: shared.tables.declared().iter().map(Statements::new).collect(),
            loader: shared.tables.schema.as_ref().map(|schema| Loader::new(schema, Mode::Scratch)),
            written: WriteMark::default(),
            undecided: Changes::default(),
        })
    }

    /// Whether the transaction is open. SQLite rolls it back after some errors.
    pub(crate) fn is_open(&self) -> bool {
        !self.connection.sqlite.is_autocommit()
    }

    /// Starts a transaction on the file as it is. The follower must have none.
    pub(crate) fn begin(&mut self) -> Result<(), Fault> {
        self.connection.sqlite.prepare_cached("BEGIN IMMEDIATE")?.execute([])?;
        Ok(())
    }

    pub(crate) fn roll_back(&mut self) -> Result<(), Fault> {
        self.written = WriteMark::default();
        self.undecided = Changes::default();
        if self.is_open() {
            self.connection.sqlite.prepare_cached("ROLLBACK")?.execute([])?;
        }
        Ok(())
    }

    /// Returns the rows that the caller must load for this view, and how many of them the draft has changed since the last call.
    pub(crate) fn outdated_rows(&mut self, view: &mut View<'_>) -> (Changes, usize) {
        let tables = &self.shared.tables.all;
        let mut rows = Changes::default();
        view.draft.written_since(&mut self.written, |kind, key, row| rows.add_row(tables, kind, key, row));
        let own = rows.len();
        rows.append(&mut self.undecided);
        for (kind, key, row) in view.undecided {
            rows.add_row(tables, *kind, key, row);
            self.undecided.add_row(tables, *kind, key, row);
        }
        (rows, own)
    }

    /// Reads a row as the view sees it. Call [`Scratch::outdated_rows`] first.
    ///
    /// Only the rows that the next turn's load will replace may come from the view. Its draft can see batches that were proposed
    /// after its list was taken, and no other turn may see those.
    pub(crate) fn read(
        &self,
        view: &mut View<'_>,
        published: &mut Draft,
        row: &RowId,
    ) -> Result<Option<Content>, Fault> {
        let table = &self.shared.tables.all[row.table];
        let entry = has_row_per_entry(table).then_some(&row.entry[..]);
        let is_private =
            self.undecided.contains(row) || view.draft.has_written(table.source.kind(), &row.key, entry);
        Ok(source::read(if is_private { &mut *view.draft } else { published }, table, row)?)
    }

    /// Gives each row this content, or deletes it if there is none.
    pub(crate) fn load(
        &mut self,
        rows: impl IntoIterator<Item = (RowId, Option<Content>)>,
    ) -> Result<(), Fault> {
        let sqlite = &self.connection.sqlite;
        let tables = &self.shared.tables;
        statement::with_large_rows(sqlite, || {
            for (id, content) in rows {
                let table = &tables.all[id.table];
                match self.loader.as_mut().zip(tables.stored(id.table)) {
                    Some((loader, index)) => {
                        _ = row::load(sqlite, loader, (index, table), &id, content.as_ref())?
                    }
                    None => {
                        _ = row::write(
                            sqlite,
                            table,
                            &self.statements[id.table],
                            &id,
                            content.as_ref(),
                            false,
                        )?
                    }
                }
            }
            Ok(())
        })
    }

    /// Call this after the last [`Scratch::load`] before a statement.
    pub(crate) fn settle(&mut self) -> Result<(), Fault> {
        let Some(loader) = &mut self.loader else { return Ok(()) };
        let sqlite = &self.connection.sqlite;
        statement::with_large_rows(sqlite, || Ok(loader.settle(sqlite).map(drop)?))
    }

    /// Runs a statement that writes. The view must be loaded.
    pub(crate) fn execute(
        &mut self,
        draft: &mut Draft,
        (plan, query): (&Write, &Query<'_>),
        ids: IdSource<'_>,
        keep_going: impl FnMut() -> bool + Send + 'static,
    ) -> Result<Executed, QueryFault> {
        let Some((schema, loader)) = self.shared.tables.schema.as_ref().zip(self.loader.as_mut()) else {
            return Err(QueryFault::Failed(Error::no_database()));
        };
        let execution = Execution { schema, loader, draft, plan, ids, before: Vec::new() };
        let executed = execution.run(&self.connection.sqlite, query, keep_going)?;
        // The connection has these rows now, and must lose them before another turn uses it.
        draft.written_since(&mut self.written, |_, _, _| {});
        Ok(executed)
    }
}
