//! Commit points of wasi:filesystem: whatever changes a file or a folder. Streams, by which standard libraries read too, are
//! covered by wasi:io.

use super::file_call::file_call;
use super::files::{answer, counted, file_permit, may_grow, may_open, opened, room, sync_permit};
use super::nesting::{Removal, alone, may_nest};
use super::point::{Wraps, point};
use crate::wasi::Growth;
use wasmtime::Result;
use wasmtime::component::Resource;
use wasmtime_wasi::filesystem::Descriptor;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    DescriptorFlags,
    DescriptorType::{Directory, RegularFile, SymbolicLink},
    ErrorCode, HostDescriptor, NewTimestamp, OpenFlags, PathFlags,
};

type Fd = Resource<Descriptor>;

/// In brackets stands what a change can add to the disk. A greater size alone takes nothing. Last stand the check
/// for what it can do to folders, and where it can remove one.
macro_rules! change {
    ($l:ident, $name:literal, $method:ident, $([$growth:expr],)? |$fd:ident $(, $arg:ident : $ty:ty)*| $($check:ident($($at:expr),*))? $(, removes $gone:expr)?) => {
        point!($l, "wasi:filesystem/types", $name, |d, $fd: Fd $(, $arg: $ty)*| {
            d.session.wait_durable().await?;
            counted(d).await;
            let large = d.disk.files.lock_if_large(None $(.or(Some($growth)))?).await;
            // First, or all that wait for it would have found the same room.
            let permit = file_permit(d).await;
            $(if !may_grow(d, $growth).await {
                return Ok((Err(ErrorCode::InsufficientSpace),));
            })?
            $(let permit = match $check(d, permit, $($at),*).await {
                Ok(held) => held,
                Err(e) => return answer(d, Err(e)),
            };)?
            let (removal, permit) = Removal::at(d, permit, None $(.or(Some($gone)))?).await?;
            let changing = d.disk.files.changing.clone().read_owned().await;
            let (r, ..) = file_call!(d, (permit, changing, large), $method($fd $(, $arg)*));
            removal.ended(r.is_err());
            answer(d, r)
        })
    };
}

macro_rules! sync {
    ($l:ident, $name:literal, $method:ident) => {
        point!($l, "wasi:filesystem/types", $name, |d, fd: Fd| {
            d.session.wait_durable().await?;
            let (r, ..) = file_call!(d, sync_permit(d).await, $method(fd));
            answer(d, r)
        })
    };
}

/// Whether opening like this can change something.
fn only_opens(flags: OpenFlags) -> bool {
    !flags.intersects(OpenFlags::CREATE | OpenFlags::TRUNCATE)
}

pub(super) fn add_to_linker(l: &mut Wraps<'_>) -> Result<()> {
    change!(l, "[method]descriptor.write", write, [Growth::Bytes(bytes.len() as u64)], |fd, bytes: Vec<u8>, offset: u64|);
    change!(l, "[method]descriptor.set-size", set_size, |fd, size: u64|);
    change!(l, "[method]descriptor.set-times", set_times, |fd, accessed: NewTimestamp, modified: NewTimestamp|);
    sync!(l, "[method]descriptor.sync", sync);
    sync!(l, "[method]descriptor.sync-data", sync_data);
    change!(
        l,
        "[method]descriptor.create-directory-at",
        create_directory_at,
        [Growth::Name],
        |fd, path: String| may_nest(None, (&fd, &path))
    );
    change!(
        l,
        "[method]descriptor.set-times-at",
        set_times_at,
        |fd, flags: PathFlags, path: String, accessed: NewTimestamp, modified: NewTimestamp|
    );
    change!(l, "[method]descriptor.link-at", link_at, [Growth::Name], |fd, flags: PathFlags, from: String, new: Fd, to: String|);
    change!(
        l,
        "[method]descriptor.remove-directory-at",
        remove_directory_at,
        |fd, path: String| alone(),
        removes(&fd, path.as_str())
    );
    change!(
        l,
        "[method]descriptor.rename-at",
        rename_at,
        [Growth::Name],
        |fd, from: String, new: Fd, to: String| may_nest(Some((&fd, &from)), (&new, &to)),
        removes(&new, to.as_str())
    );
    // No guest gets out through a link, but other programs that read the folder would.
    point!(
        l,
        "wasi:filesystem/types",
        "[method]descriptor.symlink-at",
        |d, _fd: Fd, _to: String, _at: String| {
            d.session.grant().refuse("makes a symbolic link, which no policy can allow");
            Ok((Err::<(), _>(ErrorCode::NotPermitted),))
        }
    );
    change!(l, "[method]descriptor.unlink-file-at", unlink_file_at, |fd, path: String|);
    point!(
        l,
        "wasi:filesystem/types",
        "[method]descriptor.open-at",
        unless only_opens(open),
        |d, fd: Fd, flags: PathFlags, path: String, open: OpenFlags, mode: DescriptorFlags| {
            if !only_opens(open) {
                d.session.wait_durable().await?;
                counted(d).await;
            }
            let permit = file_permit(d).await;
            if !may_open(d).await || open.contains(OpenFlags::CREATE) && !may_grow(d, Growth::Name).await {
                return Ok((Err(ErrorCode::InsufficientSpace),));
            }
            // A pipe or a device would hold a thread that rows are read on, for as long as it likes.
            let folder = Resource::new_borrow(fd.rep());
            let name = path.clone();
            let (there, _, permit) = file_call!(d, permit, stat_at(folder, flags, name));
            if there.is_ok_and(|there| !matches!(there.type_, RegularFile | Directory | SymbolicLink)) {
                return Ok((Err(ErrorCode::NotPermitted),));
            }
            let room = match room(d, 0) {
                Ok(room) => room,
                Err(e) => return answer(d, Err(e)),
            };
            let (r, mut table, (room, _)) = file_call!(d, (room, permit), open_at(fd, flags, path, open, mode));
            let r = r.and_then(|fd| Ok(d.table.push(table.delete(fd)?)?)).map(|fd| opened(d, fd, room));
            answer(d, r)
        }
    );
    Ok(())
}
