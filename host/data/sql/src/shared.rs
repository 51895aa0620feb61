//! The state that a database's handles share with its follower.

use std::{
    path::Path,
    pin::pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    thread::{self, Thread},
    time::{Duration, Instant},
};

use numax_replica::{Moment, Reader};
use tokio::sync::watch;

use crate::{error::Error, tables::Tables, wal};

/// How long a statement waits for the tables to catch up. They need more than milliseconds only for a rebuild.
pub const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// How often a blocked thread asks whether it should keep waiting.
const WAIT_INTERVAL: Duration = Duration::from_millis(50);

/// The state of a database, for operators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// Whether the tables have been complete at least once since the database was opened.
    pub ready: bool,
    /// The rebuild in progress.
    pub rebuild: Option<Rebuild>,
    /// How many rebuilds have finished since the database was opened.
    pub rebuilds: u64,
    /// How long the tables have been behind the rows. Zero if they are current.
    pub lag: Duration,
    /// How many of the current values do not fit their column's type.
    pub misfits: u64,
    /// How many rows of `[database]` are set aside, because they break a rule.
    pub set_aside: u64,
    /// The size of the database file and its write-ahead log.
    pub file_bytes: u64,
    /// The part of `file_bytes` that the write-ahead log takes.
    pub wal_bytes: u64,
    /// Why the tables cannot be updated. The follower keeps trying.
    pub failure: Option<String>,
}

impl Status {
    /// The bytes that count towards the module's storage quota.
    ///
    /// Any writes fill the write-ahead log to its normal size, however few rows there are. That part does not count, or a module
    /// with a small quota could not keep writing.
    pub fn quota_bytes(&self) -> u64 {
        self.file_bytes - self.wal_bytes.min(wal::NORMAL_BYTES)
    }
}

/// The progress of a rebuild.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rebuild {
    /// The table that is being filled.
    pub table: String,
    /// How many tables are complete.
    pub tables_done: usize,
    /// The rows written to all tables so far.
    pub rows: u64,
}

/// The file that queries read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    pub path: Arc<Path>,
    /// Counts the updates of the planner's statistics. A connection loads them only when it opens.
    pub analyses: u64,
}

/// What the follower has published.
#[derive(Debug, Default)]
pub(crate) struct State {
    pub target: Option<Target>,
    /// The target includes all batches up to here.
    pub moment: Moment,
    /// The damage that was found in the target.
    pub damage: Option<String>,
    /// For each table, a number that grows when the table changes.
    pub versions: Vec<u64>,
    pub behind_since: Option<Instant>,
    /// Its `ready` and `lag` are not maintained here.
    pub status: Status,
    pub closed: bool,
}

impl State {
    pub(crate) fn includes(&self, moment: Moment) -> bool {
        self.target.is_some() && self.damage.is_none() && self.moment >= moment
    }
}

/// The sum of some tables' versions.
pub(crate) fn version(versions: &[u64], tables: &[usize]) -> u64 {
    tables.iter().filter_map(|table| versions.get(*table)).sum()
}

pub(crate) struct Shared {
    pub tables: Tables,
    pub reader: Reader,
    pub state: watch::Sender<State>,
    pub follower: OnceLock<Thread>,
    /// See [`Database::limit_file_size`](crate::Database::limit_file_size).
    pub max_file_bytes: AtomicU64,
    /// Somebody waits for the follower.
    urgent: AtomicBool,
    stopping: AtomicBool,
}

impl Shared {
    pub(crate) fn new(tables: &Tables, reader: Reader) -> Self {
        Self {
            tables: tables.clone(),
            reader,
            state: watch::Sender::new(State { versions: vec![0; tables.all.len()], ..State::default() }),
            follower: OnceLock::new(),
            max_file_bytes: AtomicU64::new(u64::MAX),
            urgent: AtomicBool::new(false),
            stopping: AtomicBool::new(false),
        }
    }

    /// Changes the state without waking those who wait.
    pub(crate) fn update_quietly(&self, change: impl FnOnce(&mut State)) {
        self.state.send_if_modified(|state| {
            change(state);
            false
        });
    }

    pub(crate) fn mark_behind(&self) {
        self.update_quietly(|state| _ = state.behind_since.get_or_insert_with(Instant::now));
    }

    /// Waits until the published file includes this moment.
    pub(crate) async fn reach(&self, moment: Moment) -> Result<(), Error> {
        if self.state.borrow().includes(moment) {
            return Ok(());
        }
        self.hurry();
        let mut states = self.state.subscribe();
        let state =
            states.wait_for(|state| state.includes(moment) || state.closed || state.status.failure.is_some());
        let state = state.await.map_err(|_| Error::closed())?;
        match &state.status.failure {
            _ if state.includes(moment) => Ok(()),
            Some(reason) => Err(Error::Unavailable(format!("cannot update the SQL tables: {reason}"))),
            None => Err(Error::closed()),
        }
    }

    /// The same for a thread that may block.
    pub(crate) fn wait_for(
        &self,
        moment: Moment,
        deadline: Instant,
        keep_going: &impl Fn() -> bool,
    ) -> Result<(), Error> {
        let give_up = || match keep_going() {
            true => (Instant::now() >= deadline).then(|| Err(Error::catching_up())),
            false => Some(Err(Error::Interrupted)),
        };
        block_on(self.reach(moment), WAIT_INTERVAL, give_up)
    }

    /// Asks for a rebuild, unless the file has been replaced already. Returns the error for the statement that found the damage.
    pub(crate) fn report_damage(&self, path: &Path, damage: &str) -> Error {
        self.update_quietly(|state| {
            if state.target.as_ref().is_some_and(|target| *target.path == *path) {
                state.damage.get_or_insert_with(|| damage.to_string());
            }
        });
        self.hurry();
        Error::Unavailable(format!("the SQL tables are damaged and are being rebuilt; try again ({damage})"))
    }

    /// Makes the follower catch up now.
    pub(crate) fn hurry(&self) {
        self.urgent.store(true, Ordering::SeqCst);
        if let Some(follower) = self.follower.get() {
            follower.unpark();
        }
    }

    pub(crate) fn is_urgent(&self) -> bool {
        self.urgent.load(Ordering::SeqCst)
    }

    pub(crate) fn clear_urgent(&self) {
        self.urgent.store(false, Ordering::SeqCst);
    }

    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::SeqCst);
        self.hurry();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst)
    }
}

/// Polls `future` on this thread until it is ready, or `give_up` returns a result. That is called whenever the thread is
/// unparked, and after each `interval`.
pub(crate) fn block_on<T>(
    future: impl Future<Output = T>,
    interval: Duration,
    mut give_up: impl FnMut() -> Option<T>,
) -> T {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(result) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return result;
        }
        if let Some(result) = give_up() {
            return result;
        }
        thread::park_timeout(interval);
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}
