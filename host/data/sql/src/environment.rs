//! What a statement on a database can read besides rows: the time, random numbers, and what its call's last statement did.
//!
//! Connections serve many calls, so each statement brings its own values.

use std::cell::Cell;

use numax_policy::Capability;
use rusqlite::{Connection, ffi, functions::FunctionFlags};

use crate::{
    query::{Environment, MAX_BYTES},
    sqlite,
};

/// The functions that read it.
pub(crate) const FUNCTIONS: &str =
    "changes current_date current_time current_timestamp last_insert_rowid random randomblob sqlite_version";

thread_local! {
    static SEED: Cell<Option<u128>> = const { Cell::new(None) };
    static RANDOM_REFUSED: Cell<bool> = const { Cell::new(false) };
    static CHANGES: Cell<u64> = const { Cell::new(0) };
}

/// Statements on this thread have an environment until this is dropped.
pub(crate) struct Pinned(());

pub(crate) fn pin(connection: &Connection, environment: Environment) -> Pinned {
    sqlite::set_clock(environment.now_ms);
    sqlite::set_last_id(connection, environment.last_id);
    SEED.set(environment.seed);
    RANDOM_REFUSED.set(false);
    CHANGES.set(environment.changes);
    Pinned(())
}

impl Pinned {
    /// The grant for what a statement has asked for in vain.
    pub(crate) fn missing_grant(&self) -> Option<Capability> {
        let time = sqlite::was_clock_requested().then_some(Capability::Time);
        time.or(RANDOM_REFUSED.get().then_some(Capability::Random))
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        sqlite::set_clock(None);
        SEED.set(None);
    }
}

/// Replaces SQLite's own functions.
pub(crate) fn register(connection: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8;
    connection.create_scalar_function("changes", 0, flags, |_| Ok(CHANGES.get().cast_signed()))?;
    connection.create_scalar_function("random", 0, flags, |_| {
        let mut bytes = [0; 8];
        fill(&mut bytes);
        // `abs` fails for the smallest integer.
        Ok(i64::from_be_bytes(bytes).max(-i64::MAX))
    })?;
    connection.create_scalar_function("randomblob", 1, flags, |call| {
        let length = usize::try_from(call.get::<f64>(0)?.max(1.0) as i64).unwrap_or(usize::MAX);
        if length > MAX_BYTES {
            return Err(rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_TOOBIG), None));
        }
        let mut bytes = vec![0; length];
        fill(&mut bytes);
        Ok(bytes)
    })
}

fn fill(bytes: &mut [u8]) {
    let Some(seed) = SEED.get() else { return RANDOM_REFUSED.set(true) };
    SEED.set(Some(seed.wrapping_add(1)));
    blake3::Hasher::new().update(&seed.to_be_bytes()).finalize_xof().fill(bytes);
}
