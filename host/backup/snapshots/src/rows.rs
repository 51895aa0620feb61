//! The rows of a snapshot one by one.
//!
//! Engines change their files when they are opened, so a copy is read, which goes away at the end. Making it checks
//! every file.

use std::{path::Path, sync::Arc};

use numax_replica::at_rest::StateView;
use numax_store::{KvBackend, Table, for_each_row};
use numax_store_tools::scratch::Scratch;

use crate::{
    Progress, Row, Snapshot, SnapshotError,
    error::{damaged, failed},
    files,
};

/// A verified, private copy of a snapshot in an open engine. Its files are removed on drop.
pub struct OpenCopy {
    engine: Arc<dyn KvBackend>,
    scratch: Scratch,
}

impl OpenCopy {
    /// The engine. It must not be used after this copy is dropped.
    #[must_use]
    pub fn engine(&self) -> Arc<dyn KvBackend> {
        self.engine.clone()
    }

    /// A view of the rows. It must not be used after this copy is dropped.
    ///
    /// # Errors
    /// The engine's.
    pub fn view(&self) -> Result<StateView, SnapshotError> {
        Ok(StateView::new(self.engine.view()?)?)
    }
}

impl Snapshot {
    /// Copies the snapshot into `scratch`, a directory with room for its files, and opens it there. Blocks.
    ///
    /// # Errors
    /// When a file is damaged, or the copy cannot be made or opened.
    pub fn open_copy(&self, scratch: &Path, progress: Progress<'_>) -> Result<OpenCopy, SnapshotError> {
        self.manifest.check_schema()?;
        numax_os::owner::create_private_dir(scratch).map_err(failed("creating", scratch))?;
        files::check_room(scratch, self.manifest.bytes())?;
        let scratch = Scratch::make(scratch).map_err(failed("writing to", scratch))?;
        files::copy(&self.manifest, &*self.source, scratch.path(), progress)?;
        let engine = numax_store::open(self.manifest.engine()?, scratch.path(), None)?;
        Ok(OpenCopy { engine, scratch })
    }

    /// Gives all rows to `visit`, in order of table and key. `scratch` is a directory with room for the snapshot's files, where
    /// a copy lies meanwhile. Blocks.
    ///
    /// # Errors
    /// When a file is damaged, or the copy cannot be made or opened; and those of `visit`.
    pub fn each_row(
        &self,
        scratch: &Path,
        progress: Progress<'_>,
        mut visit: impl FnMut(Row) -> Result<(), SnapshotError>,
    ) -> Result<(), SnapshotError> {
        let copy = self.open_copy(scratch, progress)?;
        let mut rows = 0;
        for table in Table::ALL {
            for_each_row(&*copy.engine, table, |key, value| {
                rows += 1;
                visit((table, key, value))
            })?;
        }
        match self.manifest.rows.saturating_sub(rows) {
            0 => Ok(()),
            missing => {
                Err(damaged(copy.scratch.path().display(), format!("{missing} rows of it are missing")))
            }
        }
    }
}
