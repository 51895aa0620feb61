//! Opens a copy of a datastore, without changing it: tools see what the node's next start would see.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use numax_crdt::{Key, Kind, NodeId, VersionVector, limits::MAX_KEY};
use numax_replica::{
    Core, CoreConfig, Engine, Meta, OpenError, Replica,
    at_rest::{LOG, ROWS, Record, Salvaged, StateView, now_ms, salvage},
    engine_of, lock,
};
use numax_store::{FsDisk, FsGenerations, Generations, copy_dir};
use numax_text::escape;

use crate::{DatastoreError, scratch::Scratch};

/// The rows of one moment and the log: of a copy of a stopped datastore, or of one that this process has open.
pub struct Store {
    view: StateView,
    /// None for a past state, which has neither a log nor node-local values.
    disk: Option<Arc<FsDisk>>,
    path: String,
    node: NodeId,
    engine: Engine,
    /// The time of the view in Unix milliseconds, which decides what has expired.
    now_ms: u64,
    /// Removed behind the rest.
    _scratch: Option<Scratch>,
}

impl Store {
    /// Copies the datastore at `dir` into a new directory in `scratch` (none: the system's for temporary files), which goes with
    /// this value, and opens it there. Blocks, long.
    ///
    /// # Errors
    /// When there is no datastore, a running node has it, or it cannot be copied or opened.
    pub fn open(dir: &Path, scratch: Option<&Path>) -> Result<Self, DatastoreError> {
        let path = dir.display().to_string();
        let failed = |source: OpenError| DatastoreError::Open { path: path.clone(), source };
        let meta = dir.join("meta.json");
        if !meta.exists() {
            return Err(DatastoreError::NoDatastore { path });
        }
        let within: PathBuf = scratch.map_or_else(std::env::temp_dir, Path::to_path_buf);
        let scratch = Scratch::make(&within)
            .map_err(DatastoreError::io(format!("making a scratch directory in {}", within.display())))?;
        let copy = scratch.path().join("data");
        let engine = engine_of(dir).map_err(failed)?.unwrap_or_default();
        {
            // A copy that no node ever had has no lock, and gets none.
            let _lock =
                dir.join("lock").exists().then(|| lock(dir)).transpose().map_err(|error| match error {
                    OpenError::Locked { .. } => DatastoreError::InUse { path: path.clone() },
                    other => failed(other),
                })?;
            fs::create_dir_all(&copy).map_err(DatastoreError::io("making a scratch directory"))?;
            fs::copy(&meta, copy.join("meta.json"))
                .map_err(DatastoreError::io(format!("copying {}", meta.display())))?;
            if dir.join(LOG).exists() {
                copy_dir(&dir.join(LOG), &copy.join(LOG))?;
            }
            match FsGenerations::copy(&dir.join(ROWS), &copy.join(ROWS)) {
                // Then the log has all, or says what is lost.
                Err(numax_store::KvError::Corrupt { .. }) => {}
                copied => copied.map_err(|error| failed(error.into()))?,
            }
        }
        let disk = Arc::new(FsDisk::open(copy.clone())?);
        let (node, view) = recover(&copy, engine).map_err(failed)?;
        Ok(Self { view, disk: Some(disk), path, node, engine, now_ms: now_ms(), _scratch: Some(scratch) })
    }

    /// What a datastore at `dir` has now that this process has open. Blocks.
    ///
    /// # Errors
    /// When its rows cannot be read.
    pub fn of(replica: &Replica, dir: &Path) -> Result<Self, DatastoreError> {
        let view = replica.view().map_err(|error| DatastoreError::Rows(error.to_string()))?;
        let disk = Arc::new(FsDisk::open(dir)?);
        let path = dir.display().to_string();
        Ok(Self {
            view,
            disk: Some(disk),
            path,
            node: replica.node(),
            engine: replica.engine(),
            now_ms: replica.now_ms(),
            _scratch: None,
        })
    }

    /// The rows that a cluster had at `at_ms`, which also decides what has expired.
    #[must_use]
    pub fn past(view: StateView, at_ms: u64) -> Self {
        let (path, node, engine) = Default::default();
        Self { view, disk: None, path, node, engine, now_ms: at_ms, _scratch: None }
    }

    /// Whether it is a [past](Self::past) state.
    pub(crate) fn is_past(&self) -> bool {
        self.disk.is_none()
    }

    /// Where the datastore lies, as it was named.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Whose datastore it is.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The engine of its rows.
    #[must_use]
    pub fn engine(&self) -> Engine {
        self.engine
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Everything that is in the rows.
    #[must_use]
    pub fn vector(&self) -> &VersionVector {
        self.view.vector()
    }

    /// All rows.
    #[must_use]
    pub fn rows(&self) -> &StateView {
        &self.view
    }

    /// Reads the log, see [`salvage`].
    ///
    /// # Errors
    /// See there.
    pub fn log(&self, visit: impl FnMut(u64, Record)) -> Result<Salvaged, DatastoreError> {
        let Some(disk) = &self.disk else { return Ok(Salvaged::default()) };
        Ok(salvage(&**disk, LOG, visit)?)
    }
}

/// Applies the log of the datastore at `dir` to its rows, as the start of a node does. Returns its owner and all rows. The caller must
/// hold the datastore's lock until it drops the view. Blocks.
///
/// # Errors
/// The datastore is damaged, or cannot be read or written.
pub fn recover(dir: &Path, engine: Engine) -> Result<(NodeId, StateView), OpenError> {
    let disk = Arc::new(FsDisk::open(dir)?);
    let node = Meta::load(&*disk)?.map(|meta| meta.owner()).transpose()?.unwrap_or_default();
    let rows = Arc::new(FsGenerations::open(&dir.join(ROWS), engine, None)?);
    let mut core = Core::open(CoreConfig::new(node), disk, rows.clone(), now_ms())?;
    core.close().map_err(|detail| OpenError::Io { what: "writing the rows".to_string(), detail })?;
    Ok((node, StateView::new(rows.current().view()?)?))
}

/// The key that an argument names, in the form of [`escape`](numax_text::escape).
///
/// # Errors
/// [`DatastoreError::Usage`] when it does not lead to bytes, or is longer than keys are.
pub fn key(text: &str) -> Result<Key, DatastoreError> {
    let bytes = escape::unescape(text).map_err(|error| DatastoreError::Usage(format!("KEY: {error}")))?;
    let len = bytes.len();
    Key::new(bytes)
        .map_err(|_| DatastoreError::Usage(format!("KEY: {len} bytes; a key has at most {MAX_KEY}")))
}

/// Every replicated family that the tools show.
pub fn families() -> impl Iterator<Item = Kind> {
    Kind::ALL.into_iter().chain(Kind::EXTENDED)
}

/// The replicated family with this name.
#[must_use]
pub fn family(name: &str) -> Option<Kind> {
    Kind::from_config_name(name).or_else(|| families().find(|kind| kind.config_name() == name))
}

/// The families that an argument chooses: one by its name, or all.
///
/// # Errors
/// [`DatastoreError::Usage`] when there is no such family.
pub fn kinds(name: Option<&str>) -> Result<Vec<Kind>, DatastoreError> {
    let Some(name) = name else { return Ok(families().collect()) };
    family(name).map(|kind| vec![kind]).ok_or_else(|| {
        let known = Vec::from_iter(families().map(Kind::config_name)).join(", ");
        DatastoreError::Usage(format!("--family: `{name}` is not a family; use one of: {known}"))
    })
}
