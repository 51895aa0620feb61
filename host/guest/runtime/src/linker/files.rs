//! The functions of wasi:filesystem that are no commit points, with the permits that all file calls need.

use super::file_call::file_call;
use super::wrap::{WASI, closes, must_exist, wrap};
use crate::instance::{Data, Direct};
use crate::wasi::folders::ClosedElsewhere;
use crate::wasi::{FileReader, Growth, disk};
use numax_limits::{FilePermit, Size};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource, ResourceType};
use wasmtime_wasi::filesystem::{Descriptor, Dir, File, WasiFilesystemView};
use wasmtime_wasi::p2::bindings::filesystem::types::{Advice, ErrorCode, Host, HostDescriptor, PathFlags};
use wasmtime_wasi::p2::bindings::io::streams::HostInputStream;
use wasmtime_wasi::p2::{DynInputStream, FsResult, ReaddirIterator};

const TYPES: &str = "wasi:filesystem/types";

/// wasmtime holds the whole listing of a folder, which takes about so many times what the folder does on the disk.
const LISTING: u64 = 4;

type Fd = Resource<Descriptor>;

/// The result of a call as WIT has it; what is no error of a file ends the guest.
pub(crate) fn answer<T>(
    data: &mut Data,
    result: FsResult<T>,
) -> Result<(std::result::Result<T, ErrorCode>,)> {
    let code = match result {
        Ok(value) => return Ok((Ok(value),)),
        Err(e) => Host::convert_error_code(&mut data.filesystem(), e)?,
    };
    // No denial: the system gives that code for other reasons too.
    if matches!(code, ErrorCode::NotPermitted) {
        data.session.grant().warn_once("a file operation was denied; a change needs `write = true` for its folder, and a path or link must stay inside that folder");
    }
    Ok((Err(code),))
}

/// Room for one more handle, for which the host holds so many bytes. Streams need their own: they keep a file open after
/// its descriptor is dropped.
pub(crate) fn room(data: &Data, bytes: u64) -> FsResult<FilePermit> {
    Ok(data.session.grant().open_file(data.session.memory.pools(), bytes).ok_or(ErrorCode::Quota)?)
}

/// Whether the guest may add this to its folders now.
pub(crate) async fn may_grow(data: &mut Data, growth: Growth) -> bool {
    let has_room = disk::has_room(data.disk.clone(), data.session.backend().clone(), data.disk_reserve).await;
    if has_room {
        data.disk.files.book(growth);
    }
    has_room
}

/// Whether the guest may open another file now.
pub(crate) async fn may_open(data: &mut Data) -> bool {
    disk::may_keep_more(data.disk.clone(), data.session.backend().clone(), data.disk_reserve).await
}

/// Waits until its files are counted: what it moves, or removes and keeps open, would escape that.
pub(crate) async fn counted(data: &mut Data) {
    disk::shared(&data.disk, data.disk_reserve).await;
}

/// Waits until the module may have one more call on a file.
pub(crate) async fn file_permit(data: &mut Data) -> Option<OwnedSemaphorePermit> {
    data.session.grant().clone().blocking().file_calls.acquire().await
}

/// The same for a sync, for which its other calls need not wait.
pub(crate) async fn sync_permit(data: &mut Data) -> Option<OwnedSemaphorePermit> {
    data.session.grant().clone().blocking().syncs.acquire().await
}

/// As [`file_permit`], if the stream with this handle is one of a file.
pub(crate) async fn stream_permit(data: &mut Data, stream: u32) -> Option<OwnedSemaphorePermit> {
    if data.outputs.direct.get(&stream) == Some(&Direct::File) { file_permit(data).await } else { None }
}

/// Keeps the room of a file that a guest has opened, and sees to its closing.
pub(crate) fn opened(data: &mut Data, fd: Fd, room: FilePermit) -> Fd {
    if let Ok(Descriptor::File(File { file, .. }) | Descriptor::Dir(Dir { dir: file, .. })) =
        data.table.get(&fd)
    {
        data.disk.files.add(file);
    }
    let file = data.table.get(&fd).ok().map(|file| (file.clone(), room));
    let file = ClosedElsewhere { file, grant: data.session.grant().clone() };
    data.outputs.files.insert(fd.rep(), Arc::new(file));
    fd
}

/// The same for a stream of a file, which keeps that open too.
fn stream<S: 'static>(
    data: &mut Data,
    fd: Fd,
    open: impl FnOnce(&mut Data, Fd) -> FsResult<Resource<S>>,
) -> FsResult<Resource<S>> {
    let room = room(data, 0)?;
    let file = data.outputs.files.get(&fd.rep()).cloned();
    let stream = open(data, fd)?;
    data.outputs.files.extend(file.map(|file| (stream.rep(), file)));
    data.outputs.direct.insert(stream.rep(), Direct::File);
    Ok(data.outputs.opened(stream, room))
}

fn reader(data: &mut Data, fd: &Fd, offset: u64) -> FsResult<Resource<DynInputStream>> {
    let Descriptor::File(File { file, .. }) = data.table.get(fd)? else {
        return Err(ErrorCode::IsDirectory.into());
    };
    let reader = FileReader::new(file.clone(), offset, data.session.grant().clone());
    Ok(data.table.push::<DynInputStream>(Box::new(reader))?)
}

async fn listing(data: &mut Data, fd: Fd) -> FsResult<Resource<ReaddirIterator>> {
    let folder = Fd::new_borrow(fd.rep());
    let size = file_call!(data, file_permit(data).await, stat(folder)).0?.size;
    let room = room(data, size.saturating_mul(LISTING))?;
    // All of it is read at once, on another thread.
    let turn = data.cpu.clone().blocking_permit(Size::Small).await;
    let (listing, mut table, (room, _turn)) = file_call!(data, (room, turn), read_directory(fd));
    let listing = data.table.push(table.delete(listing?)?)?;
    Ok(data.outputs.opened(listing, room))
}

/// A call that changes nothing. It takes a permit all the same: it blocks one of the threads that read the rows of all modules.
macro_rules! look {
    ($l:ident, $name:literal, $method:ident $(, $arg:ident: $ty:ty)*) => {
        wrap!($l, TYPES, $name, |d, fd: Fd $(, $arg: $ty)*| {
            let (found, ..) = file_call!(d, file_permit(d).await, $method(fd $(, $arg)*));
            answer(d, found)
        })
    };
}

/// All but the commit points.
pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    wrap!(l, TYPES, "[method]descriptor.read-via-stream", |d, fd: Fd, offset: u64| {
        let made = stream(d, fd, |d, fd| reader(d, &fd, offset));
        answer(d, made)
    });
    wrap!(l, TYPES, "[method]descriptor.write-via-stream", |d, fd: Fd, offset: u64| {
        let made = stream(d, fd, |d, fd| d.filesystem().write_via_stream(fd, offset));
        answer(d, made)
    });
    wrap!(l, TYPES, "[method]descriptor.append-via-stream", |d, fd: Fd| {
        let made = stream(d, fd, |d, fd| d.filesystem().append_via_stream(fd));
        answer(d, made)
    });
    wrap!(l, TYPES, "[method]descriptor.read-directory", |d, fd: Fd| {
        let made = listing(d, fd).await;
        answer(d, made)
    });
    look!(l, "[method]descriptor.read", read, length: u64, offset: u64);
    look!(l, "[method]descriptor.get-flags", get_flags);
    look!(l, "[method]descriptor.get-type", get_type);
    look!(l, "[method]descriptor.stat", stat);
    look!(l, "[method]descriptor.stat-at", stat_at, flags: PathFlags, path: String);
    look!(l, "[method]descriptor.metadata-hash", metadata_hash);
    look!(l, "[method]descriptor.metadata-hash-at", metadata_hash_at, flags: PathFlags, path: String);
    look!(l, "[method]descriptor.readlink-at", readlink_at, path: String);
    wrap!(l, TYPES, "[method]descriptor.is-same-object", |d, one: Fd, other: Fd| {
        Ok((file_call!(d, file_permit(d).await, is_same_object(one, other)).0?,))
    });
    // Advice may be ignored, and this would have the system read, or forget, as much as a guest likes.
    wrap!(l, TYPES, "[method]descriptor.advise", |d, fd: Fd, _offset: u64, _length: u64, _advice: Advice| {
        d.table.get(&fd)?;
        answer(d, Ok(()))
    });
    closes::<Descriptor>(l, TYPES, "descriptor", |_, _| {})?;
    closes::<ReaddirIterator>(l, TYPES, "directory-entry-stream", |_, _| {})?;
    let streams = format!("wasi:io/streams@{WASI}");
    must_exist(l, &streams, "input-stream")?;
    l.instance(&streams)?.resource_async(
        "input-stream",
        ResourceType::host::<DynInputStream>(),
        |mut cx, handle| {
            Box::new(async move {
                let d = cx.data_mut();
                let dropped = HostInputStream::drop(&mut d.table, Resource::new_own(handle)).await;
                d.outputs.closed(handle);
                dropped
            })
        },
    )
}
