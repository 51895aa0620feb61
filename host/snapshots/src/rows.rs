//! The rows of a snapshot one by one.
//!
//! Engines change their files when they are opened, so a copy is read, which goes away at the end. Making it checks
//! every file.

use std::{fs, path::Path};

use numax_store::{Table, for_each_row};
use numax_store_tools::scratch::Scratch;

use crate::{
    Progress, Row, Snapshot, SnapshotError,
    error::{damaged, failed},
    files,
};

impl Snapshot {
    /// Gives all rows to `visit`, in order of table and key. `scratch` is a directory with room for the snapshot's files, where
    /// a copy lies meanwhile. Blocks.
    ///
    /// # Errors
    /// When a file is damaged, or the copy cannot be made or opened; and those of `visit`.
    pub fn each_row(
        &self,
        scratch: &Path,
        progress: Progress<'_>,
        visit: impl FnMut(Row) -> Result<(), SnapshotError>,
    ) -> Result<(), SnapshotError> {
        self.manifest.check_schema()?;
        fs::create_dir_all(scratch).map_err(failed("creating", scratch))?;
        files::check_room(scratch, self.manifest.bytes())?;
        let copy = Scratch::make(scratch).map_err(failed("writing to", scratch))?;
        self.read_copy(copy.path(), progress, visit)
    }

    fn read_copy(
        &self,
        copy: &Path,
        progress: Progress<'_>,
        mut visit: impl FnMut(Row) -> Result<(), SnapshotError>,
    ) -> Result<(), SnapshotError> {
        files::copy(&self.manifest, &*self.source, copy, progress)?;
        let (engine, mut rows) = (numax_store::open(self.manifest.engine()?, copy, None)?, 0);
        for table in Table::ALL {
            for_each_row(&*engine, table, |key, value| {
                rows += 1;
                visit((table, key, value))
            })?;
        }
        match self.manifest.rows.saturating_sub(rows) {
            0 => Ok(()),
            missing => Err(damaged(copy.display(), format!("{missing} rows of it are missing"))),
        }
    }
}
