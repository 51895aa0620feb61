//! The handle of a derived database.

use std::{
    path::Path,
    sync::{Arc, atomic::Ordering},
    thread,
    time::{Duration, Instant},
};

use numax_policy::tables::Table;
use numax_replica::{Moment, Replica, WriterId};

use crate::{
    connection::Connection,
    error::{Error, QueryFault},
    follower,
    pool::Pool,
    query::{Answer, Query},
    shared::{CATCH_UP_TIMEOUT, Shared, Status, version},
    view::View,
    write_lock::WriteLock,
};

/// How long [`Database::explain`] may take to compile a statement.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The tables of one declaration, and the thread that keeps them up to date. Clones are the same database.
///
/// The thread stops when the last clone is dropped, or when the replica is closed.
#[derive(Clone)]
pub struct Database(Arc<Handle>);

struct Handle {
    shared: Arc<Shared>,
    pool: Arc<Pool>,
    lock: Arc<WriteLock>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.shared.stop();
    }
}

impl Database {
    /// Starts the thread that opens or rebuilds the database in `folder`, and returns at once. The thread logs in the current span.
    ///
    /// Each module needs its own folder. Databases with different declarations can share it, and each removes the files of
    /// those that are closed. A second database with the same declaration waits until the first is closed.
    ///
    /// # Errors
    /// When the thread cannot start.
    pub fn open(replica: &Replica, folder: &Path, tables: &[Table]) -> Result<Self, Error> {
        let shared = Arc::new(Shared::new(tables, replica.reader()));
        let pool = Arc::new(Pool::default());
        let lock = Arc::new(WriteLock::default());
        let follow = {
            let shared = shared.clone();
            let replica = replica.clone();
            let span = tracing::Span::current();
            let pool = pool.clone();
            let lock = lock.clone();
            let folder = folder.to_path_buf();
            move || span.in_scope(|| follower::run(&shared, &pool, &lock, replica, &folder))
        };
        let thread = thread::Builder::new().name("numax-sql".to_string()).spawn(follow);
        let thread = thread.map_err(|error| {
            Error::Unavailable(format!("cannot start the thread for SQL tables: {error}"))
        })?;
        shared.follower.get_or_init(|| thread.thread().clone());
        Ok(Self(Arc::new(Handle { shared, pool, lock })))
    }

    /// Waits until the tables are complete for the first time.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if they cannot be built, or the database is closed.
    pub async fn ready(&self) -> Result<(), Error> {
        self.0.shared.reach(Moment::default()).await
    }

    /// Waits until the tables include every batch that the node had applied when the call began. Call it before each query. It
    /// also waits for a rebuild, and has no timeout.
    ///
    /// # Errors
    /// [`Error::Unavailable`] while the tables cannot be updated, or if the database is closed.
    pub async fn caught_up(&self) -> Result<(), Error> {
        self.0.shared.reach(self.0.shared.reader.moment()).await
    }

    /// Waits until no rebuild is needed. Call it before a function that takes a [`View`], which would block a thread instead.
    ///
    /// # Errors
    /// As for [`Database::caught_up`].
    pub async fn rebuilt(&self) -> Result<(), Error> {
        self.0.shared.reach(Moment { position: 0, ..self.0.shared.reader.moment() }).await
    }

    /// Runs a query on the tables as they are now. Blocks.
    ///
    /// `keep_going` is called on this thread about once a millisecond, and stops the query by returning false. It must not
    /// panic or use a database.
    ///
    /// # Errors
    /// See [`Error`]. A query that finds damage starts a rebuild.
    pub fn query(
        &self,
        query: &Query<'_>,
        keep_going: impl FnMut() -> bool + Send + 'static,
    ) -> Result<Answer, Error> {
        let versions = self.0.shared.state.borrow().versions.clone();
        let answer = self.read(keep_going, |connection| connection.query(query))?;
        Ok(Answer { version: version(&versions, &answer.tables), ..answer })
    }

    /// Whether a turn can see other rows in some table than the published ones. If not, it can use [`Database::query`].
    pub fn differs_in(&self, view: &View<'_>) -> bool {
        view.changed_tables(self.tables()).next().is_some()
    }

    /// Runs a query on the tables as a turn sees them: with its own writes, and with every batch that the node has applied by
    /// now. Blocks, also for up to [`CATCH_UP_TIMEOUT`] while the tables catch up.
    ///
    /// # Errors
    /// As for [`Database::query`].
    pub fn query_in(
        &self,
        view: &mut View<'_>,
        query: &Query<'_>,
        keep_going: impl Fn() -> bool + Clone + Send + 'static,
    ) -> Result<Answer, Error> {
        let Handle { shared, lock, .. } = &*self.0;
        // A turn with a lease must not wait for the follower, which waits for that lease.
        if !lock.is_leased_to(view.draft.writer()) {
            let read =
                self.read(keep_going.clone(), |connection| connection.accept(query.statement.trim()))?;
            if !view.changed_tables(self.tables()).any(|table| read.contains(&table)) {
                shared.wait_for(shared.reader.moment(), Instant::now() + CATCH_UP_TIMEOUT, &keep_going)?;
                return self.query(query, keep_going);
            }
        }
        let mut entered = lock.enter(shared, view, &keep_going)?;
        let tracker = &mut *entered.tracker;
        let scratch = tracker.scratch().ok_or_else(Error::catching_up)?;
        match scratch.connection.limited(keep_going, |connection| connection.query(query)) {
            Ok(answer) => Ok(Answer { version: self.version(&answer.tables), ..answer }),
            Err(fault) => {
                if fault.spoils_connection() {
                    tracker.close_scratch();
                }
                Err(self.report(fault, &tracker.path))
            }
        }
    }

    /// Whether this writer's rows are loaded, so that other turns wait for it. It should not queue behind them.
    pub fn has_lease(&self, writer: WriterId) -> bool {
        self.0.lock.is_leased_to(writer)
    }

    /// Says that this writer no longer needs its loaded rows. Without this call, the others wait until it seems idle.
    pub fn end_lease(&self, writer: WriterId) {
        self.0.lock.end_lease(Some(writer));
    }

    /// Returns the lines of a query's plan without running it. The parameters may be omitted. Blocks.
    ///
    /// # Errors
    /// As for [`Database::query`].
    pub fn explain(&self, query: &Query<'_>) -> Result<Vec<String>, Error> {
        let began = Instant::now();
        self.read(move || began.elapsed() < EXPLAIN_TIMEOUT, |connection| connection.explain(query))
    }

    fn read<T>(
        &self,
        keep_going: impl FnMut() -> bool + Send + 'static,
        work: impl FnOnce(&mut Connection) -> Result<T, QueryFault>,
    ) -> Result<T, Error> {
        let Handle { shared, pool, .. } = &*self.0;
        let mut slot = pool.take();
        let target = shared.state.borrow().target.clone();
        let target = target
            .ok_or_else(|| Error::Unavailable("the SQL tables are not built yet; try again".to_string()))?;
        let connection = match slot.connection.take() {
            Some(connection) if connection.target == target => Ok(connection),
            _ => Connection::open(&target, &shared.tables),
        };
        let result =
            connection.and_then(|connection| slot.connection.insert(connection).limited(keep_going, work));
        result.map_err(|fault| {
            slot.connection.take_if(|_| fault.spoils_connection());
            self.report(fault, &target.path)
        })
    }

    /// Starts a rebuild if a statement has found damage, and returns its error.
    fn report(&self, fault: QueryFault, path: &Path) -> Error {
        match fault {
            QueryFault::Failed(error) => error,
            QueryFault::Damaged(damage) => self.0.shared.report_damage(path, &damage),
        }
    }

    /// The declared tables. Other functions name a table by its index here.
    pub fn tables(&self) -> &[Table] {
        &self.0.shared.tables
    }

    /// A number that grows whenever one of these tables changes.
    pub fn version(&self, tables: &[usize]) -> u64 {
        version(&self.0.shared.state.borrow().versions, tables)
    }

    /// Waits until the [version](Self::version) of these tables is above `since`.
    ///
    /// # Errors
    /// [`Error::Unavailable`] if the database is closed.
    pub async fn changed(&self, tables: &[usize], since: u64) -> Result<(), Error> {
        let mut states = self.0.shared.state.subscribe();
        let state = states.wait_for(|state| state.closed || version(&state.versions, tables) > since).await;
        if state.is_ok_and(|state| !state.closed) { Ok(()) } else { Err(Error::closed()) }
    }

    /// The current state. It does no I/O.
    pub fn status(&self) -> Status {
        let state = self.0.shared.state.borrow();
        let lag = state.behind_since.map_or(Duration::ZERO, |since| since.elapsed());
        Status { ready: state.target.is_some(), lag, ..state.status.clone() }
    }

    /// Stops the thread, and waits until it has released the file and the replica.
    pub async fn close(&self) {
        self.0.shared.stop();
        // The sender lives as long as this handle, so the wait cannot fail.
        let _ = self.0.shared.state.subscribe().wait_for(|state| state.closed).await;
    }

    /// For tests: from the next transaction on, SQLite reports a full disk when the file would grow beyond `bytes`.
    #[doc(hidden)]
    pub fn limit_file_size(&self, bytes: u64) {
        self.0.shared.max_file_bytes.store(bytes, Ordering::Relaxed);
    }
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Database").field("status", &self.status()).finish_non_exhaustive()
    }
}
