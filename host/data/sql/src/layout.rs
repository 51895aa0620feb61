//! All tables of one policy.

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use numax_policy::{Policy, tables::Table};
use numax_replica::Reader;
use rusqlite::OpenFlags;

use crate::{
    error::{Error, Fault, QueryFault, Refusal},
    schema::Statements,
    sqlite::{self, StackLimit},
    statement,
    stored::{cache, compile, evolution, planner::Planner, transfer::Transfer, trial},
    tables::Tables,
};

/// How long the statements of a schema may run.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(10);

/// The tables of `[tables]`, followed by those of `[database]`. Other functions name a table by its index here.
pub struct Layout {
    pub(crate) tables: Tables,
    pub(crate) planner: Option<Planner>,
}

impl Layout {
    /// The layout of a policy without a `[database]`.
    pub fn of_tables(tables: &[Table]) -> Self {
        Self { tables: Tables { all: tables.to_vec(), schema: None }, planner: None }
    }

    /// Compiles the policy's schema, if it has one. Blocks.
    ///
    /// # Errors
    /// [`Error::Invalid`] with what is wrong in the schema or in `[database]`.
    pub fn of(policy: &Policy) -> Result<Self, Error> {
        let mut layout = Self::of_tables(policy.tables());
        let Some(declaration) = policy.database() else { return Ok(layout) };
        let compile = || {
            let _stack = StackLimit::new();
            let mut sqlite = sqlite::open(Path::new(":memory:"), OpenFlags::SQLITE_OPEN_READ_WRITE)?;
            statement::restrict(&mut sqlite, true)?;
            let schema = Arc::new(compile::compile(&sqlite, declaration)?);
            let searches = schema.tables.iter().filter_map(cache::create_search);
            for statement in searches.chain(policy.tables().iter().map(|table| Statements::new(table).create))
            {
                sqlite.execute_batch(&statement).map_err(|error| {
                    let Refusal(reason) = error.into();
                    Refusal(format!(
                        "{} does not fit `database.search` or [tables]: {reason}",
                        declaration.file
                    ))
                })?;
            }
            Ok((Planner::new(sqlite, schema.clone())?, schema))
        };
        let compile = || compile().map_err(|Refusal(reason)| QueryFault::invalid(reason));
        let (planner, schema) = statement::limited(statement::within(COMPILE_TIMEOUT), compile)?;
        layout.tables.all.extend(schema.tables.iter().map(|table| table.source()));
        layout.tables.schema = Some(schema);
        Ok(Self { planner: Some(planner), ..layout })
    }

    /// Whether [`Layout::of`] would give the same for this policy.
    pub fn is_of(&self, policy: &Policy) -> bool {
        self.tables.declared() == policy.tables()
            && self.tables.schema.as_ref().map(|it| &it.declaration) == policy.database()
    }

    /// All tables. One of `[database]` has the pattern of its maps, and their fields as columns.
    pub fn tables(&self) -> &[Table] {
        &self.tables.all
    }

    /// Whether the policy has a `[database]`.
    pub fn has_database(&self) -> bool {
        self.planner.is_some()
    }

    /// Whether a table is one of `[database]`.
    pub fn is_stored(&self, table: usize) -> bool {
        self.tables.stored(table).is_some()
    }

    /// Whether a table of `[database]` merges and has generated ids, so that a node needs a slot for them.
    pub fn needs_slot(&self) -> bool {
        self.tables.schema.iter().flat_map(|schema| &schema.tables).any(|table| table.merges && table.has_id)
    }

    /// The stored columns of each table of `[database]`, and of each full-text table.
    pub fn stored_columns(&self) -> BTreeMap<String, Vec<String>> {
        let mut all = BTreeMap::new();
        for table in self.tables.schema.iter().flat_map(|schema| &schema.tables) {
            let name = |column: usize| table.columns[column].name.clone();
            all.insert(table.name.clone(), (0..table.columns.len()).map(name).collect());
            let indexed = (0..table.key_length).chain(table.search.iter().copied());
            all.extend(table.search_table().map(|search| (search, indexed.map(name).collect())));
        }
        all
    }

    /// Begins an import or an export, with a new temporary file at `path`. Blocks.
    ///
    /// # Errors
    /// If there is no `[database]`, or the file cannot be created.
    pub fn transfer(&self, path: &Path) -> Result<Transfer, Error> {
        Transfer::create(self.tables.schema.as_ref().ok_or_else(Error::no_database)?, path)
    }

    /// Checks that the database of `new` can replace this one while both run, and that it shows the same rows. That reads all rows if
    /// the schema has changed, and needs an empty `folder` for two copies of them. Blocks.
    ///
    /// # Errors
    /// [`Error::Invalid`] with what the change would hide or alter, and what to do. [`Error::Unavailable`] if the trial fails.
    pub fn check_change(&self, new: &Layout, reader: &Reader, folder: &Path) -> Result<(), Error> {
        let Some((old, new)) = self.tables.schema.as_ref().zip(new.tables.schema.as_ref()) else {
            return Ok(());
        };
        let refuse = |obstacle| Err(Error::Invalid(format!("the new schema is refused, because {obstacle}")));
        if let Some(obstacle) = evolution::obstacle(old, new) {
            return refuse(obstacle);
        }
        if old.definitions == new.definitions && old.declaration.renamed == new.declaration.renamed {
            return Ok(());
        }
        match trial::changed_row(reader, [old, new], folder) {
            Ok(obstacle) => obstacle.map_or(Ok(()), refuse),
            Err(Fault::Failed(reason) | Fault::Damaged(reason)) => {
                Err(Error::Unavailable(format!("cannot try the new schema on the stored rows: {reason}")))
            }
            Err(Fault::Stopped | Fault::Stale(_)) => Err(Error::closed()),
        }
    }
}
