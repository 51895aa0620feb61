//! The datastore's directory.

use std::{
    fs::{self, File, TryLockError},
    io,
    path::Path,
    sync::Arc,
    time::Instant,
};

use numax_store::{Disk, Engine, FsDisk, FsGenerations, Generations, KvError, LOCK_PATIENCE, Reserve, Room};

pub use crate::layout::ROWS;
use crate::{core::log_leads_on, error::OpenError, layout::check_dir, meta};

/// A datastore's directory, held so that nobody else opens it.
pub(super) struct Held {
    pub disk: Arc<dyn Disk>,
    pub generations: Arc<dyn Generations>,
    /// Kept as long as the datastore is open.
    pub lock: File,
}

/// Makes the directory if there is none, takes its lock, and opens the engine. One that cannot be opened is rebuilt
/// if the log has what it held.
pub(super) fn hold(dir: &Path, engine: Engine, reserve: Reserve) -> Result<Held, OpenError> {
    let DirLock(lock) = lock(dir)?;
    let room = Arc::new(Room::watch(dir, reserve));
    let disk = FsDisk::within(dir, room.clone())?;
    let rows = dir.join(ROWS);
    if !rows.exists() && dir.join(meta::FILE).exists() {
        tracing::warn!("the datastore had no rows; they were rebuilt from the log");
    }
    let failed = |error| match error {
        KvError::Locked { path } => OpenError::Locked { path },
        other => OpenError::Store(other),
    };
    let generations = match FsGenerations::open(&rows, engine, Some(room.clone())) {
        Err(error @ KvError::Corrupt { .. }) => {
            let copy = FsGenerations::saved_at(&rows).map_err(failed)?;
            let strays = FsGenerations::strays(&rows, engine).map_err(failed)?;
            if !log_leads_on(&disk, copy.as_deref(), &strays) {
                return Err(failed(error).without_log());
            }
            drop((copy, strays));
            tracing::warn!(%error, "the rows are rebuilt from the log");
            FsGenerations::anew(&rows, engine, Some(room))
        }
        opened => opened,
    };
    let generations = generations.map_err(failed)?;
    Ok(Held { disk: Arc::new(disk), generations: Arc::new(generations), lock })
}

/// The engine that a datastore was made with; none when it is new, or so damaged that nobody can tell: then its rows
/// are rebuilt.
///
/// # Errors
/// When it cannot be read, and those of [`check_dir`].
pub fn engine_of(dir: &Path) -> Result<Option<Engine>, OpenError> {
    check_dir(dir)?;
    match FsGenerations::engine_of(&dir.join(ROWS)) {
        Err(KvError::Corrupt { .. }) => Ok(None),
        known => Ok(known?),
    }
}

/// The lock of a datastore's directory: as long as it is held, nobody else opens or changes the datastore.
#[derive(Debug)]
pub struct DirLock(File);

/// Takes the lock of a datastore that is not open, for tools; the directory is made when it is not there. The system
/// releases it with the process, however that ends.
///
/// # Errors
/// [`OpenError::Locked`] when another process has it, [`OpenError::Io`], and those of [`check_dir`].
pub fn lock(dir: &Path) -> Result<DirLock, OpenError> {
    check_dir(dir)?;
    fs::create_dir_all(dir).map_err(failed("creating", dir))?;
    lock_any_format(dir)
}

/// Takes the lock of an existing datastore without checking its format, for migrations.
///
/// # Errors
/// [`OpenError::Locked`] when another process has it, and [`OpenError::Io`].
pub fn lock_any_format(dir: &Path) -> Result<DirLock, OpenError> {
    let path = dir.join("lock");
    // Who may only read may lock, too.
    let file = File::open(&path)
        .or_else(|_| File::options().create(true).truncate(false).write(true).open(&path))
        .map_err(failed("opening", &path))?;
    let deadline = Instant::now() + LOCK_PATIENCE;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(DirLock(file)),
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                std::thread::sleep(LOCK_PATIENCE / 20);
            }
            Err(TryLockError::WouldBlock) => {
                return Err(OpenError::Locked { path: dir.display().to_string() });
            }
            Err(TryLockError::Error(error)) => return Err(failed("locking", &path)(error)),
        }
    }
}

fn failed(what: &str, path: &Path) -> impl FnOnce(io::Error) -> OpenError {
    let what = format!("{what} {}", path.display());
    move |error| OpenError::Io { what, detail: error.to_string() }
}
