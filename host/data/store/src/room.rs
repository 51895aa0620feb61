//! Room on the disk of a datastore.
//!
//! Every engine gives up for good when a write finds no space, in the background too, and then may not even read. So
//! writes stop **before** the disk is full: new batches below the [`Reserve`], rows on their way to the engine below
//! half of it. The half between is what the engine needs for rows that are in the log already, and for its own work on
//! them; once they are there, segments of the log can go and make room. Where more rows wait than
//! that half holds, batches stop earlier: a log that took the room of their flush could never be trimmed. Batches that only
//! remove data may use three eighths of the reserve, because they are how a full disk gets room again.
//!
//! Somebody else may fill the disk all the same, and an engine needs some room to be opened. For that a file without
//! content, the **ballast**, takes a quarter of the reserve. It is given up when a datastore is opened on a disk that is
//! nearly full, and made again at an opening with room for it.

use parking_lot::Mutex;
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use numax_os::files::{self, Space};

/// The ballast's name in the datastore's directory.
const BALLAST: &str = "ballast";
/// How long an answer of the system counts. At 1 GB/s another program writes 10 MB meanwhile, which the reserve has.
const FRESH: Duration = Duration::from_millis(10);

/// What is kept free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reserve {
    /// Bytes below which no batches are taken. On small disks a sixteenth of them, if that is less.
    pub bytes: u64,
}

impl Default for Reserve {
    /// 64 MiB. Rows may go to the engine down to half of it: 32 MiB, which an engine may need to write the 16 MiB of a
    /// flush to its log and once more to its tables. By design and not by measurement.
    fn default() -> Self {
        Self { bytes: 64 << 20 }
    }
}

/// What a write is for: how far the disk may be filled with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// New batches.
    Batches,
    /// New batches that only remove data.
    Removals,
    /// Rows of batches that the log holds.
    Rows,
}

/// There is too little.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Low {
    /// Bytes that are free.
    pub free: u64,
    /// Bytes that have to be.
    pub kept: u64,
}

/// Watches how much is free on the disk of one datastore.
#[derive(Debug)]
pub struct Room {
    dir: PathBuf,
    reserve: Reserve,
    /// The system's last answer, and when.
    asked: Mutex<Option<(Instant, Space)>>,
}

impl Room {
    /// Watches the disk of the datastore in `dir`, which exists. Makes the ballast when there is room for it, and gives
    /// it up when the disk is nearly full, so that the datastore can be opened.
    #[must_use]
    pub fn watch(dir: &Path, reserve: Reserve) -> Self {
        let room = Self { dir: dir.to_owned(), reserve, asked: Mutex::default() };
        let path = dir.join(BALLAST);
        match Space::of(dir) {
            Ok(space) if space.free < room.kept(space) => drop(fs::remove_file(&path)),
            Ok(space) if !path.exists() && space.free / 2 > room.kept(space) => {
                let made =
                    File::create(&path).and_then(|file| files::reserve(&file, 0, room.kept(space) / 4));
                if made.is_err() {
                    // Without one the datastore is not worse off than before.
                    let _ = fs::remove_file(&path);
                }
            }
            _ => {}
        }
        room
    }

    /// Whether a write may go on while so many bytes of rows have yet to reach the disk, where they take up to twice that.
    ///
    /// # Errors
    /// [`Low`] when not. Where the system does not tell, it may.
    pub fn check(&self, what: Use, bytes: u64) -> Result<(), Low> {
        let Some(space) = self.space() else { return Ok(()) };
        let reserve = self.kept(space);
        let for_rows = bytes.saturating_mul(2).saturating_add(reserve / 2);
        let kept = match what {
            // A quarter more than the flush asks for, or any byte that is taken before it begins would keep it out.
            Use::Batches => for_rows.saturating_add(reserve / 4).max(reserve),
            Use::Removals => for_rows.saturating_add(reserve / 8),
            Use::Rows => for_rows,
        };
        if space.free < kept { Err(Low { free: space.free, kept }) } else { Ok(()) }
    }

    /// Whether so many bytes may be set aside for later: then nobody else can have them.
    pub(crate) fn has_spare(&self, bytes: u64) -> bool {
        self.space().is_none_or(|space| space.free / 2 > self.kept(space).saturating_add(bytes))
    }

    /// Bytes that are free beyond the reserve at this moment, if the system tells.
    pub(crate) fn spare(&self) -> Option<u64> {
        Space::of(&self.dir).ok().map(|space| space.free.saturating_sub(self.kept(space)))
    }

    /// Has the next check ask the system.
    pub(crate) fn forget(&self) {
        *self.asked.lock() = None;
    }

    fn kept(&self, space: Space) -> u64 {
        self.reserve.bytes.min(space.total / 16)
    }

    fn space(&self) -> Option<Space> {
        let mut asked = self.asked.lock();
        match *asked {
            Some((at, space)) if at.elapsed() < FRESH => Some(space),
            _ => {
                let space = Space::of(&self.dir).ok()?;
                *asked = Some((Instant::now(), space));
                Some(space)
            }
        }
    }
}

impl std::fmt::Display for Low {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        write!(
            f,
            "the disk is nearly full: {:.1} MiB are free, and {:.1} MiB are required",
            mib(self.free),
            mib(self.kept)
        )
    }
}
