//! The engines that hold rows on disk. Each is one ordered map of bytes ([`map::Map`]); [`tables::Tables`] makes tables
//! of it, and keeps a failed engine from being written on. Between them and redb or fjall stand [`long_keys`] and
//! [`large_values`].

mod cache;
#[cfg(feature = "fjall")]
mod fjall;
mod large_values;
mod long_keys;
mod map;
mod redb;
#[cfg(feature = "sled")]
mod sled;
mod tables;

pub use cache::use_small_caches;
pub(crate) use map::sync_dir;

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use self::{large_values::LargeValues, long_keys::LongKeys};
use crate::{
    kv::{KvBackend, KvError},
    room::Room,
};

/// An engine to hold rows on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Engine {
    /// redb: one file with a copy-on-write tree.
    #[default]
    Redb,
    /// fjall: a log-structured merge tree.
    Fjall,
    /// sled 0.34: a log-structured tree.
    Sled,
}

impl Engine {
    /// All of them, also those that this program was built without.
    pub const ALL: [Self; 3] = [Self::Redb, Self::Fjall, Self::Sled];

    /// The word for it in settings, and in [`CURRENT`](crate::FsGenerations).
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Redb => "redb",
            Self::Fjall => "fjall",
            Self::Sled => "sled",
        }
    }

    /// The engine with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|engine| engine.name().eq_ignore_ascii_case(name))
    }
}

impl std::fmt::Display for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

/// How long to wait for a lock that somebody holds. A child that was forked just now holds its parent's locks, also those
/// that the parent has let go, until it runs its own program.
pub const LOCK_PATIENCE: Duration = Duration::from_millis(200);

/// Opens an engine in `dir`, which is made when it is not there and must be the engine's alone. With `room`, it does not
/// fill the disk beyond what that keeps free. Blocks.
///
/// # Errors
/// [`KvError::Corrupt`], [`KvError::Locked`], [`KvError::Io`]; [`KvError::NotBuilt`]: this program knows the engine by
/// name only.
pub fn open(engine: Engine, dir: &Path, room: Option<Arc<Room>>) -> Result<Arc<dyn KvBackend>, KvError> {
    open_in(engine, &Arc::new(Home::new(dir)), room)
}

/// A directory that one engine lives in.
#[derive(Debug)]
pub(crate) struct Home {
    dir: PathBuf,
    /// Whether to remove it once nobody has the engine open.
    rubbish: AtomicBool,
}

impl Home {
    pub(crate) fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), rubbish: Default::default() }
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Makes its files durable, with their names.
    pub(crate) fn sync(&self) -> Result<(), KvError> {
        map::sync_tree(&self.dir)
    }

    /// It is removed when the engine and all views of it are closed.
    pub(crate) fn abandon(&self) {
        self.rubbish.store(true, Ordering::Release);
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        if *self.rubbish.get_mut() {
            // What is left is cleared away at the next start.
            let _ = std::fs::remove_dir_all(&self.dir);
        }
    }
}

pub(crate) fn open_in(
    engine: Engine,
    home: &Arc<Home>,
    room: Option<Arc<Room>>,
) -> Result<Arc<dyn KvBackend>, KvError> {
    let deadline = Instant::now() + LOCK_PATIENCE;
    loop {
        let room = room.clone();
        let opened: Result<Arc<dyn KvBackend>, KvError> = match engine {
            Engine::Redb => tables::open::<LongKeys<LargeValues<redb::Redb>>>(home, room),
            #[cfg(feature = "fjall")]
            Engine::Fjall => tables::open::<LongKeys<LargeValues<fjall::Fjall>>>(home, room),
            #[cfg(feature = "sled")]
            Engine::Sled => tables::open::<sled::Sled>(home, room),
            #[allow(unreachable_patterns, reason = "reached in builds without some engine")]
            other => Err(KvError::NotBuilt { engine: other.name() }),
        };
        match opened {
            Err(KvError::Locked { .. }) if Instant::now() < deadline => thread::sleep(LOCK_PATIENCE / 20),
            opened => return opened,
        }
    }
}
