//! Keeps SQLite's write-ahead log bounded.
//!
//! SQLite can reset the log only while no query reads it, which never happens if queries overlap. So the follower stops writing
//! until the running queries have ended. Queries that start after the checkpoint read only the database file.

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use rusqlite::Connection;

/// The size at which the log is emptied.
pub(crate) const NORMAL_BYTES: u64 = 16 << 20;

/// How long the follower first waits for running queries. New queries wait for the follower, so one slow query must not hold it
/// for long. After a timeout, it waits twice as long once the log has grown by [`RETRY_BYTES`].
const FIRST_WAIT: Duration = Duration::from_secs(2);
const RETRY_BYTES: u64 = 8 << 20;

const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The log of one database file.
pub(crate) struct Wal {
    path: PathBuf,
    /// The size at which the follower next waits for queries, and for how long.
    wait_at_bytes: u64,
    wait: Duration,
}

impl Wal {
    pub(crate) fn of(database: &Path) -> Self {
        let mut path = database.as_os_str().to_owned();
        path.push("-wal");
        Self { path: path.into(), wait_at_bytes: NORMAL_BYTES, wait: FIRST_WAIT }
    }

    pub(crate) fn bytes(&self) -> u64 {
        fs::metadata(&self.path).map_or(0, |file| file.len())
    }

    /// Empties a log that has reached [`NORMAL_BYTES`]. The connection must have no open transaction.
    ///
    /// A failed checkpoint loses nothing, and the next call tries again. If the disk is failing, the next write reports that.
    pub(crate) fn trim(&mut self, connection: &Connection, is_stopping: impl Fn() -> bool) {
        let bytes = self.bytes();
        let wait = if bytes >= self.wait_at_bytes { self.wait } else { Duration::ZERO };
        let began = Instant::now();
        while let Ok(is_blocked) = checkpoint(connection) {
            if !is_blocked {
                (self.wait_at_bytes, self.wait) = (NORMAL_BYTES, FIRST_WAIT);
                return;
            }
            if began.elapsed() >= wait || is_stopping() {
                break;
            }
            thread::sleep(POLL_INTERVAL);
        }
        if !wait.is_zero() {
            (self.wait_at_bytes, self.wait) = (bytes + RETRY_BYTES, wait.saturating_mul(2));
        }
    }
}

/// Returns whether a query kept the log from being emptied.
///
/// SQLite's busy handler is not used: it waits for one reader's lock, which new queries can keep taking.
fn checkpoint(connection: &Connection) -> rusqlite::Result<bool> {
    let timeout_ms: u32 = connection.query_row("PRAGMA busy_timeout", [], |row| row.get(0))?;
    connection.busy_timeout(Duration::ZERO)?;
    let is_blocked = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0));
    connection.busy_timeout(Duration::from_millis(timeout_ms.into()))?;
    is_blocked
}
