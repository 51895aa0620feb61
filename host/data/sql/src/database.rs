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
    layout::Layout,
    pool::Pool,
    query::{Answer, Query},
    scratch::Scratch,
    shared::{CATCH_UP_TIMEOUT, Shared, Status, version},
    stored::{
        execute::Executed,
        ids::IdSource,
        loader::aside::{self, SetAside},
        planner::{Plan, Planner, Write},
    },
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
    layout: Layout,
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
    pub fn open(replica: &Replica, folder: &Path, layout: Layout) -> Result<Self, Error> {
        let shared = Arc::new(Shared::new(&layout.tables, replica.reader()));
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
        Ok(Self(Arc::new(Handle { layout, shared, pool, lock })))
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
        let answer = self.read(query.may_wait, keep_going, |connection| connection.query(query))?;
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
            let accept = |connection: &mut Connection| connection.accept(query.statement.trim());
            let read = self.read(query.may_wait, keep_going.clone(), accept)?;
            // A change of a parent can hide or reveal the rows of other tables.
            let matters = |table| read.contains(&table) || self.layout().is_stored(table);
            if !view.changed_tables(self.tables()).any(matters) {
                let moment = shared.reader.moment();
                if !query.may_wait && !shared.state.borrow().includes(moment) {
                    return Err(Error::Busy);
                }
                shared.wait_for(moment, Instant::now() + CATCH_UP_TIMEOUT, &keep_going)?;
                return self.query(query, keep_going);
            }
        }
        self.query_loaded(view, query, keep_going)
    }

    /// The same, but always on the connection that has the turn's rows. That does not wait for the follower, so it is faster for a turn
    /// that holds the database's lock.
    ///
    /// # Errors
    /// As for [`Database::query`].
    pub fn query_loaded(
        &self,
        view: &mut View<'_>,
        query: &Query<'_>,
        keep_going: impl Fn() -> bool + Clone + Send + 'static,
    ) -> Result<Answer, Error> {
        self.in_scratch(view, query.may_wait, keep_going.clone(), |scratch, _| {
            let answer = scratch.connection.limited(keep_going, |connection| connection.query(query))?;
            Ok(Answer { version: self.version(&answer.tables), ..answer })
        })
    }

    /// Runs a statement that writes on the tables as a turn sees them, and adds the changed rows to its draft. Blocks.
    ///
    /// The turn must hold the database's lock if the plan has [unlisted](Write::unlisted) writes.
    ///
    /// # Errors
    /// See [`Error`]. The draft is unchanged then.
    pub fn execute(
        &self,
        view: &mut View<'_>,
        plan: &Write,
        query: &Query<'_>,
        ids: IdSource<'_>,
        keep_going: impl Fn() -> bool + Clone + Send + 'static,
    ) -> Result<Executed, Error> {
        let writer = view.draft.writer();
        self.in_scratch(view, query.may_wait, keep_going.clone(), |scratch, view| {
            let executed = scratch.execute(view.draft, (plan, query), ids, keep_going)?;
            self.0.lock.add_rows(writer, executed.before.len());
            Ok(executed)
        })
    }

    fn in_scratch<T>(
        &self,
        view: &mut View<'_>,
        may_wait: bool,
        keep_going: impl Fn() -> bool,
        work: impl FnOnce(&mut Scratch, &mut View<'_>) -> Result<T, QueryFault>,
    ) -> Result<T, Error> {
        let Handle { shared, lock, .. } = &*self.0;
        let mut entered =
            if may_wait { lock.enter(shared, view, &keep_going)? } else { lock.try_enter(shared, view)? };
        let tracker = &mut *entered.tracker;
        let scratch = tracker.scratch().ok_or_else(Error::catching_up)?;
        work(scratch, view).map_err(|fault| {
            if fault.spoils_connection() || !tracker.has_open_scratch() {
                tracker.close_scratch();
            }
            self.report(fault, &tracker.path)
        })
    }

    /// Says what a statement does. Blocks.
    ///
    /// # Errors
    /// [`Error::Failed`] if SQLite cannot compile it, and [`Error::Invalid`] if it is not supported.
    pub fn plan(&self, statement: &str) -> Result<Arc<Plan>, Error> {
        self.planner()?.plan(statement.trim())
    }

    /// The same without blocking, for a statement that was planned recently.
    pub fn cached_plan(&self, statement: &str) -> Option<Arc<Plan>> {
        self.planner().ok()?.cached(statement.trim())
    }

    /// Runs a statement whose plan is [`Plan::Describe`]. Blocks.
    ///
    /// # Errors
    /// As for [`Database::plan`].
    pub fn describe(&self, query: &Query<'_>) -> Result<Answer, Error> {
        self.planner()?.describe(query)
    }

    fn planner(&self) -> Result<&Planner, Error> {
        self.0.layout.planner.as_ref().ok_or_else(Error::no_database)
    }

    /// The first rows of `[database]` that are set aside. Blocks.
    ///
    /// # Errors
    /// As for [`Database::query`].
    pub fn set_aside(&self, limit: u32) -> Result<Vec<SetAside>, Error> {
        let Some(schema) = &self.0.shared.tables.schema else { return Ok(Vec::new()) };
        self.read(true, || true, |connection| Ok(aside::list(&connection.sqlite, schema, false, limit)?))
    }

    /// Whether the published rows of these tables are certainly still those of this [version](Self::version). It does not wait.
    pub fn is_unchanged(&self, tables: &[usize], since: u64) -> bool {
        let moment = self.0.shared.reader.moment();
        let state = self.0.shared.state.borrow();
        state.includes(moment) && version(&state.versions, tables) == since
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
        self.read(true, move || began.elapsed() < EXPLAIN_TIMEOUT, |connection| connection.explain(query))
    }

    fn read<T>(
        &self,
        may_wait: bool,
        keep_going: impl FnMut() -> bool + Send + 'static,
        work: impl FnOnce(&mut Connection) -> Result<T, QueryFault>,
    ) -> Result<T, Error> {
        let Handle { shared, pool, .. } = &*self.0;
        let mut slot = pool.take(may_wait).ok_or(Error::Busy)?;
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

    /// Its tables and its schema.
    pub fn layout(&self) -> &Layout {
        &self.0.layout
    }

    /// See [`Layout::tables`].
    pub fn tables(&self) -> &[Table] {
        self.0.layout.tables()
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
