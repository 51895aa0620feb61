//! Guests do not nest folders without end. For one open file the system keeps every folder above it in memory that it cannot free, about
//! 2 KiB each, and on the disk even after they were removed. Nothing shows what is kept so below a folder, so none moves deeper.

use super::file_call::file_call;
use crate::instance::Data;
use crate::wasi::FilesInUse;
use numax_os::depth::levels_above;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::OwnedMutexGuard;
use wasmtime::component::Resource;
use wasmtime_wasi::filesystem::Descriptor;
use wasmtime_wasi::p2::FsResult;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    DescriptorFlags, DescriptorType, ErrorCode, HostDescriptor, OpenFlags, PathFlags,
};

/// Levels from the root of the system. So many take less than the [memory](numax_limits::FILE_BUFFERS) that an open file counts as.
const MAX_LEVELS: usize = 96;

type Fd = Resource<Descriptor>;

/// A path, with the folder from which it counts.
pub(crate) type At<'a> = (&'a Fd, &'a str);

/// Checks that a folder may come `to` a path: a new one, or what is moved `from` another. Its module makes and moves no other while the
/// result is held, which includes what was `held` before.
pub(crate) async fn may_nest<H: Send + 'static>(
    data: &mut Data,
    held: H,
    from: Option<At<'_>>,
    to: At<'_>,
) -> FsResult<(H, OwnedMutexGuard<()>)> {
    let held = alone(data, held).await?;
    let (moved, held) = match from {
        None => (None, held),
        Some((fd, path)) => match open(data, held, fd, Path::new(path)).await? {
            (Ok(moved), held) => (Some(moved), held),
            // A file may go wherever there is a folder. A link to a folder counts as its target.
            (
                Err(ErrorCode::NotDirectory | ErrorCode::NoEntry | ErrorCode::NotPermitted | ErrorCode::Loop),
                held,
            ) => {
                return Ok(held);
            }
            (Err(error), _) => return Err(error.into()),
        },
    };
    let (parent, held) = open(data, held, to.0, Path::new(to.1).parent().unwrap_or(Path::new(""))).await?;
    let parent = parent?;
    let checked = numax_tasks::spawn_blocking(move || check(moved.as_deref(), &parent).map(|()| held)).await;
    let checked = checked.map_err(|_| ErrorCode::Io)?;
    match checked.as_ref().err().and_then(|error| error.downcast_ref()) {
        Some(ErrorCode::NameTooLong) => data.session.grant().refuse("nests folders too deeply, which no policy can allow"),
        Some(ErrorCode::CrossDevice) => data.session.grant().refuse(
            "moves a folder to a deeper level, which no policy can allow; make it on that level, or move its files",
        ),
        _ => {}
    }
    checked
}

/// Its module makes, moves and removes no other folder while the result is held.
pub(crate) async fn alone<H>(data: &mut Data, held: H) -> FsResult<(H, OwnedMutexGuard<()>)> {
    Ok((held, data.disk.files.nesting.clone().lock_owned().await))
}

/// A folder of so many bytes that a call may remove or replace. It is booked when this is dropped, since a call goes on without its guest.
pub(crate) struct Removal(Option<(Arc<FilesInUse>, u64)>);

impl Removal {
    pub(crate) async fn at<H: Send + 'static>(
        data: &mut Data,
        held: H,
        at: Option<At<'_>>,
    ) -> wasmtime::Result<(Removal, H)> {
        let Some((fd, path)) = at else { return Ok((Removal(None), held)) };
        let fd = Fd::new_borrow(fd.rep());
        let links = PathFlags::empty();
        let path = path.to_owned();
        let (there, _, held) = file_call!(data, held, stat_at(fd, links, path));
        let folder = there.ok().filter(|there| there.type_ == DescriptorType::Directory);
        Ok((Removal(folder.map(|folder| (data.disk.files.clone(), folder.size))), held))
    }

    pub(crate) fn ended(mut self, has_failed: bool) {
        self.0.take_if(|_| has_failed);
    }
}

impl Drop for Removal {
    fn drop(&mut self) {
        self.0.iter().for_each(|(files, bytes)| files.removes(*bytes));
    }
}

/// Opens the folder at a path, by the rules that hold for the guest.
async fn open<H: Send + 'static>(
    data: &mut Data,
    held: H,
    fd: &Fd,
    path: &Path,
) -> FsResult<(Result<Arc<File>, ErrorCode>, H)> {
    // With the dot nothing but a folder is opened, and no pipe that would hold the thread.
    let fd = Fd::new_borrow(fd.rep());
    let path = path.join(".").to_string_lossy().into_owned();
    let links = PathFlags::empty();
    let kind = OpenFlags::DIRECTORY;
    let mode = DescriptorFlags::READ;
    let (opened, mut table, held) = file_call!(data, held, open_at(fd, links, path, kind, mode));
    let folder = match opened.map(|fd| table.delete(fd)) {
        Ok(Ok(Descriptor::Dir(folder))) => Ok(folder.dir),
        Ok(_) => Err(ErrorCode::NotDirectory),
        Err(error) => Err(error.downcast_ref().copied().ok_or(error)?),
    };
    Ok((folder, held))
}

/// Blocking.
fn check(moved: Option<&File>, parent: &File) -> FsResult<()> {
    let level = levels_above(parent, MAX_LEVELS)? + 1;
    match moved {
        // Programs that move trees answer that by copying. Where levels cannot be told, all folders are on the first.
        Some(moved) if level > levels_above(moved, MAX_LEVELS)?.max(1) => Err(ErrorCode::CrossDevice.into()),
        None if level > MAX_LEVELS => Err(ErrorCode::NameTooLong.into()),
        _ => Ok(()),
    }
}
