//! The newest signature that a node has accepted for each module's name.
//!
//! The copies lie beside the node's key and not among its rows, so restoring a snapshot brings no old policy back.

use std::fs::File;
use std::path::PathBuf;

use numax_os::files::sync_dir;
use numax_os::owner::create_private_dir;
use numax_os::replace::{Access, Temporary, replace_file};
use numax_policy::signature::{Signed, Statement};

use super::{Reason, read};

/// The folder of the copies.
#[derive(Debug)]
pub(super) struct Serials(pub(super) PathBuf);

impl Serials {
    /// A module's name may hold any character, so its file is named by a hash.
    fn file(&self, module: &str) -> PathBuf {
        self.0.join(format!("{}.sig", blake3::hash(module.as_bytes())))
    }

    pub(super) fn has(&self, module: &str) -> bool {
        self.file(module).exists()
    }

    pub(super) fn forget(&self, module: &str) -> std::io::Result<bool> {
        match std::fs::remove_file(self.file(module)) {
            Ok(()) => sync_dir(&self.0).map(|()| true),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// True for a statement that supersedes the accepted one, false for that one itself; any other is an error.
    pub(super) fn is_new(&self, statement: &Statement) -> Result<bool, Reason> {
        match read(&self.file(&statement.module))?.map(|accepted| accepted.statement) {
            Some(accepted) if accepted == *statement => Ok(false),
            Some(accepted) if accepted.serial >= statement.serial => {
                Err(Reason::Superseded { serial: statement.serial, accepted: accepted.serial })
            }
            _ => Ok(true),
        }
    }

    pub(super) fn record(&self, signed: &Signed) -> Result<(), Reason> {
        let failed = |error| Reason::Io(self.0.clone(), error);
        create_private_dir(&self.0).map_err(failed)?;
        // Commands that need no values run without the datastore's lock, perhaps several at once.
        let lock = File::create(self.0.join("lock")).map_err(failed)?;
        lock.lock().map_err(failed)?;
        if self.is_new(&signed.statement)? {
            self.replace(signed).map_err(failed)?;
        }
        Ok(())
    }

    fn replace(&self, signed: &Signed) -> std::io::Result<()> {
        let path = self.file(&signed.statement.module);
        replace_file(&path, signed.to_string().as_bytes(), Access::Umask, Temporary::Fixed)?;
        // The folder itself may be new.
        self.0.parent().map_or(Ok(()), sync_dir)
    }
}
