//! The SQL databases that the modules of one runtime have open. `numax_sql` builds and queries each of them.
//!
//! Versions of a module with the same declaration share one database. During a reload that changes the declaration, the module has
//! two. A database closes when the last version that uses it is dropped.

mod module_tables;
mod statement;

pub(crate) use module_tables::ModuleTables;
pub(crate) use statement::Statement;

use crate::backend::Backend;
use numax_metrics::Histogram;
use numax_policy::Policy;
use numax_sql::{Database, Error, Layout, Status};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::sync::OnceCell;

/// Characters of a module's name that appear in the name of its folder.
const FOLDER_NAME_LENGTH: usize = 40;

/// How long a removal waits for a database that is still closing, and how often it checks.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
const CLOSE_POLL: Duration = Duration::from_millis(10);

/// The state of a module's tables.
#[derive(Debug, Clone)]
pub struct TablesStatus {
    /// The state of the database. During a reload, a rebuild is that of the new version.
    pub database: Status,
    /// How long the module's queries have run in SQLite, over all its versions.
    pub query_time: Arc<Histogram>,
    /// The columns of each table of `[database]`.
    pub stored_columns: BTreeMap<String, Vec<String>>,
}

/// The open databases of all modules.
#[derive(Default)]
pub(crate) struct Databases {
    /// With the name of each one's module, oldest first.
    open: Mutex<Vec<(String, Weak<ModuleTables>)>>,
    /// Holds the databases if the backend has no folder for them.
    temporary: OnceCell<TempDir>,
}

impl Databases {
    /// Returns the module's database for this declaration. A new one builds its tables in the background.
    pub(crate) async fn open(
        &self,
        backend: &dyn Backend,
        module: &str,
        policy: &Policy,
    ) -> Result<Arc<ModuleTables>, Error> {
        let replica = backend.replica().await.map_err(Error::Unavailable)?;
        let root = self.root(backend).await?;
        let layout = compile(policy).await?;
        let mut list = self.open.lock();
        list.retain(|(_, tables)| tables.strong_count() > 0);
        let versions = versions(&list, module);
        if let Some(same) = versions.iter().find(|tables| tables.database().layout().is_of(policy)) {
            return Ok(same.clone());
        }
        let database = tracing::error_span!("tables", module)
            .in_scope(|| Database::open(&replica, &folder(&root, module), layout))?;
        let tables =
            Arc::new(ModuleTables::new(module, database, &replica, versions.last().map(Arc::as_ref)));
        list.push((module.to_owned(), Arc::downgrade(&tables)));
        Ok(tables)
    }

    /// The folder that has the modules' folders.
    pub(crate) async fn root(&self, backend: &dyn Backend) -> Result<PathBuf, Error> {
        match backend.tables_folder() {
            Some(folder) => Ok(folder),
            None => Ok(self.temporary_folder().await?.to_owned()),
        }
    }

    async fn temporary_folder(&self) -> Result<&Path, Error> {
        let create = || async {
            let created = numax_tasks::spawn_blocking(|| TempDir::with_prefix("numax-tables-")).await;
            created.map_err(io::Error::other)?
        };
        let created = self.temporary.get_or_try_init(create).await;
        created.map(TempDir::path).map_err(|error| {
            Error::Unavailable(format!("cannot create a folder for the SQL tables: {error}"))
        })
    }

    /// Returns `None` if the module has no open database.
    pub(crate) fn status(&self, module: &str) -> Option<TablesStatus> {
        let latest = versions(&self.open.lock(), module).pop()?;
        Some(TablesStatus {
            database: latest.database().status(),
            query_time: latest.query_time().clone(),
            stored_columns: latest.database().layout().stored_columns(),
        })
    }

    /// Closes the module's databases and deletes their files.
    pub(crate) async fn remove(&self, backend: &dyn Backend, module: &str) -> io::Result<()> {
        let open = Vec::from_iter(self.open.lock().extract_if(.., |(name, _)| name == module));
        for tables in open.iter().filter_map(|(_, tables)| tables.upgrade()) {
            tables.database().close().await;
        }
        let temporary = || self.temporary.get().map(|folder| folder.path().to_owned());
        let Some(root) = backend.tables_folder().or_else(temporary) else { return Ok(()) };
        let folder = folder(&root, module);
        let patience = if open.is_empty() { Duration::ZERO } else { CLOSE_TIMEOUT };
        numax_tasks::spawn_blocking(move || remove_folder(&folder, patience))
            .await
            .map_err(io::Error::other)?
    }
}

/// Compiles a policy's schema on another thread.
async fn compile(policy: &Policy) -> Result<Layout, Error> {
    if policy.database().is_none() {
        return Layout::of(policy);
    }
    let policy = policy.clone();
    let compiled = numax_tasks::spawn_blocking(move || Layout::of(&policy)).await;
    compiled.map_err(|error| Error::Unavailable(error.to_string()))?
}

/// A database whose module was just dropped closes in the background, and its files stay until then. So this retries for up to
/// `patience`. Blocking.
fn remove_folder(folder: &Path, patience: Duration) -> io::Result<()> {
    let began = Instant::now();
    loop {
        numax_sql::remove(folder)?;
        if began.elapsed() >= patience || !folder.exists() {
            return Ok(());
        }
        std::thread::sleep(CLOSE_POLL);
    }
}

fn versions(list: &[(String, Weak<ModuleTables>)], module: &str) -> Vec<Arc<ModuleTables>> {
    list.iter().filter(|(name, _)| name == module).filter_map(|(_, tables)| tables.upgrade()).collect()
}

/// A module's name can contain any character, and some file systems ignore case. A hash keeps the folders apart.
fn folder(root: &Path, module: &str) -> PathBuf {
    let safe = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
    let name = String::from_iter(module.chars().take(FOLDER_NAME_LENGTH).map(safe));
    root.join(format!("{name}-{:.16}", blake3::hash(module.as_bytes()).to_hex().as_str()))
}
