//! The folders that a policy shows to a module. They are opened once, when it is loaded; wasmtime keeps every path inside of
//! them, wherever `..` and links lead. What a guest opens in them counts against its share of the node's open files.

use crate::error::LoadError;
use crate::grant::ModuleGrant;
use numax_limits::FilePermit;
use numax_os::files::without_links;
use numax_policy::Policy;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Handle;
use wasmtime_wasi::filesystem::{Descriptor, WasiFilesystemCtx};
use wasmtime_wasi::{FsPerms, WasiCtxBuilder};

/// Opens the folders of a module's policy, and follows no link to those of a signed one. Blocking.
pub(crate) fn open(module: &str, policy: &Policy, signed: bool) -> Result<WasiFilesystemCtx, LoadError> {
    let mut context = WasiCtxBuilder::new();
    for folder in policy.fs() {
        let rights = if folder.write { FsPerms::ReadWrite } else { FsPerms::ReadOnly };
        let mut show = |path: &Path| context.preopened_dir(path, &folder.guest, rights).map(drop);
        let shown = match signed {
            true => without_links(&folder.base, &folder.host, show).unwrap_or_else(|error| Err(error.into())),
            false => show(&folder.path()),
        };
        shown.map_err(|error| LoadError::Folder {
            module: module.to_owned(),
            folder: std::path::absolute(folder.path()).unwrap_or_else(|_| folder.path()),
            detail: error.to_string(),
        })?;
    }
    Ok(context.build().filesystem().clone())
}

/// A file that is closed on another thread: the last close of one that has been removed frees its blocks, which can take seconds. It
/// keeps its permit until then.
pub(crate) struct ClosedElsewhere {
    pub(crate) file: Option<(Descriptor, FilePermit)>,
    pub(crate) grant: Arc<ModuleGrant>,
}

impl Drop for ClosedElsewhere {
    fn drop(&mut self) {
        let (Some(file), Ok(runtime)) = (self.file.take(), Handle::try_current()) else { return };
        let grant = self.grant.clone();
        runtime.spawn(async move {
            let permit = grant.blocking().closes.acquire().await;
            numax_tasks::spawn_blocking(move || drop((file, permit)));
        });
    }
}
