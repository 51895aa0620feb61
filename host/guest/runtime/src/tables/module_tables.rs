//! One open database, and what the runtime adds around its queries: permits, a time limit for waiting, metrics and a warning.

use super::statement::Statement;
use numax_limits::{Permits, Quickness};
use numax_metrics::Histogram;
use numax_replica::{Reader, Replica, WriterId};
use numax_sql::{Answer, CATCH_UP_TIMEOUT, Database, Error, Executed, IdSource, Query, View, Write};
use parking_lot::Mutex;
use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::OwnedSemaphorePermit;

/// A module runs one query for each processor, within these bounds. Live queries take at most one of the permits.
const MIN_QUERIES: usize = 2;
const MAX_QUERIES: usize = 8;

/// Distinct statements whose scans are logged. A guest that builds its statements from input must not fill the log.
const MAX_LOGGED_SCANS: usize = 20;

/// Bytes of a statement in the log.
const MAX_LOGGED_STATEMENT: usize = 200;

/// Bytes of the largest statement, with its parameters, that can run on its guest's thread.
const MAX_QUICK_BYTES: usize = 16 << 10;

/// Statements share this many records of their speed, by their hashes.
const SPEEDS: usize = 1024;

const SLOW_MICROS: i32 = 1000;

/// What an interruption on the guest's thread counts as. It costs a connection.
const INTERRUPTION: Duration = Duration::from_millis(50);

/// The tables of one module, for one declaration.
pub(crate) struct ModuleTables {
    module: String,
    database: Database,
    reader: Reader,
    /// These two are shared by all versions of the module.
    permits: Permits,
    query_time: Arc<Histogram>,
    turn_permits: Permits,
    speeds: [Quickness<SLOW_MICROS>; SPEEDS],
    hasher: RandomState,
    logged_scans: Mutex<HashSet<blake3::Hash>>,
    logged_unlisted: Mutex<HashSet<blake3::Hash>>,
}

impl ModuleTables {
    pub(super) fn new(
        module: &str,
        database: Database,
        replica: &Replica,
        previous: Option<&ModuleTables>,
    ) -> ModuleTables {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let queries = processors.clamp(MIN_QUERIES, MAX_QUERIES);
        let (permits, query_time) = match previous {
            Some(previous) => (previous.permits.clone(), previous.query_time.clone()),
            None => (Permits::new(queries), Arc::default()),
        };
        let module = module.to_owned();
        let reader = replica.reader();
        ModuleTables {
            module,
            database,
            reader,
            permits,
            query_time,
            turn_permits: Permits::new(queries),
            speeds: std::array::from_fn(|_| Quickness::default()),
            hasher: RandomState::new(),
            logged_scans: Mutex::default(),
            logged_unlisted: Mutex::default(),
        }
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
        within_timeout(self.database.caught_up()).await
    }

    /// Waits for a rebuild. A query that gets a [`View`] catches up with the latest batches by itself.
    pub(crate) async fn rebuilt(&self) -> Result<(), Error> {
        within_timeout(self.database.rebuilt()).await
    }

    /// Waits until the module may use another thread for a query.
    pub(crate) async fn permit(&self) -> Option<OwnedSemaphorePermit> {
        self.permits.acquire().await
    }

    /// The same for a query that gets a [`View`]. A turn with a lease needs no permit, because the turns that wait for it may have
    /// all of them. They have their own permits, so that other queries do not queue behind them.
    pub(crate) async fn turn_permit(&self, writer: WriterId) -> Option<OwnedSemaphorePermit> {
        if self.database.has_lease(writer) { None } else { self.turn_permits.acquire().await }
    }

    /// Runs a query of the module's own, on the published rows or on a turn's view. It ends when `keep_going` returns false. Blocking.
    pub(crate) fn query(
        &self,
        query: Query<'_>,
        view: Option<&mut View<'_>>,
        has_lock: bool,
        keep_going: impl Fn() -> bool + Clone + Send + 'static,
    ) -> Result<Answer, Error> {
        let began = Instant::now();
        let answer = match view {
            Some(view) if has_lock => self.database.query_loaded(view, &query, keep_going),
            Some(view) => self.database.query_in(view, &query, keep_going),
            None => self.database.query(&query, keep_going),
        };
        self.finish(&query, began, answer).inspect(|answer| self.log_scan(query.statement, answer))
    }

    /// Runs a statement that writes. Blocking.
    pub(crate) fn execute(
        &self,
        view: &mut View<'_>,
        plan: &Write,
        query: Query<'_>,
        ids: IdSource<'_>,
        keep_going: impl Fn() -> bool + Clone + Send + 'static,
    ) -> Result<Executed, Error> {
        let began = Instant::now();
        let executed = self.database.execute(view, plan, &query, ids, keep_going);
        self.finish(&query, began, executed)
            .inspect(|executed| self.log_scan(query.statement, &executed.answer))
    }

    /// Whether a statement is likely to take less time than a change of threads.
    pub(crate) fn is_quick(&self, statement: &Statement) -> bool {
        statement.bytes() <= MAX_QUICK_BYTES && self.speed(&statement.text).is_quick()
    }

    fn speed(&self, text: &str) -> &Quickness<SLOW_MICROS> {
        &self.speeds[self.hasher.hash_one(text) as usize % SPEEDS]
    }

    /// Records the time of a statement. If it has given up on its guest's thread, the result is [`Error::Busy`].
    fn finish<T>(&self, query: &Query<'_>, began: Instant, result: Result<T, Error>) -> Result<T, Error> {
        match result {
            Err(Error::Interrupted) if !query.may_wait => {
                self.speed(query.statement).note(INTERRUPTION);
                Err(Error::Busy)
            }
            Err(Error::Busy) => result,
            result => {
                let time = began.elapsed();
                self.query_time.record(time);
                self.speed(query.statement).note(time);
                result
            }
        }
    }

    /// Tells the author of a module with `merge` which statements still need a majority.
    pub(crate) fn log_unlisted(&self, text: &str, plan: &Write) {
        let mut logged = self.logged_unlisted.lock();
        if logged.len() < MAX_LOGGED_SCANS && logged.insert(blake3::hash(text.as_bytes())) {
            // `numax dev` reads the field `unlisted`.
            tracing::info!(
                module = %self.module,
                unlisted = plan.unlisted.join(", ").as_str(),
                statement = &text[..text.floor_char_boundary(MAX_LOGGED_STATEMENT)],
                "a statement needs a majority, because it writes what `database.merge` does not list"
            );
        }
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
                "a query scans a large table; add an index to the schema, or under [tables] in the policy"
            );
        }
    }
}

async fn within_timeout(wait: impl Future<Output = Result<(), Error>>) -> Result<(), Error> {
    tokio::time::timeout(CATCH_UP_TIMEOUT, wait).await.unwrap_or_else(|_| Err(Error::catching_up()))
}

impl std::fmt::Debug for ModuleTables {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ModuleTables").field("module", &self.module).finish_non_exhaustive()
    }
}
