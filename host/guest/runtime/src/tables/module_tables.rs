//! One open database, and what the runtime adds around its queries: permits, a time limit for waiting, metrics and a warning.

use super::Statement;
use numax_limits::Permits;
use numax_metrics::Histogram;
use numax_replica::{Reader, Replica};
use numax_sql::{Answer, Database, Error, Query};
use parking_lot::Mutex;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::OwnedSemaphorePermit;

/// How long a query waits for the tables to catch up. They need more than milliseconds only for a rebuild.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// A module runs one query for each processor, within these bounds. Live queries take at most one of the permits.
const MIN_QUERIES: usize = 2;
const MAX_QUERIES: usize = 8;

/// Distinct statements whose scans are logged. A guest that builds its statements from input must not fill the log.
const MAX_LOGGED_SCANS: usize = 20;

/// Bytes of a statement in the log.
const MAX_LOGGED_STATEMENT: usize = 200;

/// The tables of one module, for one declaration.
pub(crate) struct ModuleTables {
    module: String,
    database: Database,
    reader: Reader,
    /// These two are shared by all versions of the module.
    permits: Permits,
    query_time: Arc<Histogram>,
    logged_scans: Mutex<HashSet<blake3::Hash>>,
}

impl ModuleTables {
    pub(super) fn new(
        module: &str,
        database: Database,
        replica: &Replica,
        previous: Option<&ModuleTables>,
    ) -> ModuleTables {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let (permits, query_time) = match previous {
            Some(previous) => (previous.permits.clone(), previous.query_time.clone()),
            None => (Permits::new(processors.clamp(MIN_QUERIES, MAX_QUERIES)), Arc::default()),
        };
        let module = module.to_owned();
        let reader = replica.reader();
        ModuleTables { module, database, reader, permits, query_time, logged_scans: Mutex::default() }
    }

    pub(crate) fn database(&self) -> &Database {
        &self.database
    }

    /// The rows that the tables come from. Its marks tell what a result must wait for at the output gate.
    pub(crate) fn reader(&self) -> &Reader {
        &self.reader
    }

    pub(super) fn query_time(&self) -> &Arc<Histogram> {
        &self.query_time
    }

    /// Waits until the tables have every batch that the node has applied by now.
    pub(crate) async fn caught_up(&self) -> Result<(), Error> {
        tokio::time::timeout(CATCH_UP_TIMEOUT, self.database.caught_up()).await.unwrap_or_else(|_| {
            Err(Error::Unavailable("the SQL tables are catching up or being rebuilt; try again".to_owned()))
        })
    }

    /// Waits until the module may use another thread for a query.
    pub(crate) async fn permit(&self) -> Option<OwnedSemaphorePermit> {
        self.permits.acquire().await
    }

    /// Runs a query of the module's own. It ends when `keep_going` returns false. Blocking.
    pub(crate) fn query(
        &self,
        statement: &Statement,
        max_rows: usize,
        uncommitted: &[usize],
        keep_going: impl FnMut() -> bool + Send + 'static,
    ) -> Result<Answer, Error> {
        let query = Query { max_rows, uncommitted, ..Query::new(&statement.text, &statement.parameters) };
        let began = Instant::now();
        let answer = self.database.query(&query, keep_going);
        self.query_time.record(began.elapsed());
        answer.inspect(|answer| self.log_scan(&statement.text, answer))
    }

    fn log_scan(&self, text: &str, answer: &Answer) {
        if !answer.scans_large_table() {
            return;
        }
        let mut logged = self.logged_scans.lock();
        if logged.len() < MAX_LOGGED_SCANS && logged.insert(blake3::hash(text.as_bytes())) {
            // `numax dev` reads the field `scanned_rows`.
            tracing::info!(
                module = %self.module,
                scanned_rows = answer.scanned,
                statement = &text[..text.floor_char_boundary(MAX_LOGGED_STATEMENT)],
                "a query scans a large table; add an index under [tables] in the policy"
            );
        }
    }
}

impl std::fmt::Debug for ModuleTables {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ModuleTables").field("module", &self.module).finish_non_exhaustive()
    }
}
