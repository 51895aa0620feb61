//! WASI preview 1: wasmtime's, with the grants and commit points that the same calls have for a component.
//!
//! A core module has no folders and no sockets, so only a few functions need wrapping.

use super::call::Call;
use crate::instance::Data;
use numax_policy::Capability;
use numax_policy::legacy::PREVIEW1;
use wasmtime::{AsContextMut, Caller, Linker, Result, bail};
use wasmtime_wasi::I32Exit;
use wasmtime_wasi::p1::wasi_snapshot_preview1::{self as original, WasiSnapshotPreview1};
use wasmtime_wasi::p1::{self, WasiP1Ctx};
use wiggle::GuestMemory;

/// The names of all its functions. The standard is frozen.
pub(super) const FUNCTIONS: &str = "args_get args_sizes_get clock_res_get clock_time_get environ_get environ_sizes_get \
    fd_advise fd_allocate fd_close fd_datasync fd_fdstat_get fd_fdstat_set_flags fd_fdstat_set_rights fd_filestat_get \
    fd_filestat_set_size fd_filestat_set_times fd_pread fd_prestat_dir_name fd_prestat_get fd_pwrite fd_read fd_readdir \
    fd_renumber fd_seek fd_sync fd_tell fd_write path_create_directory path_filestat_get path_filestat_set_times \
    path_link path_open path_readlink path_remove_directory path_rename path_symlink path_unlink_file poll_oneoff \
    proc_exit proc_raise random_get sched_yield sock_accept sock_recv sock_send sock_shutdown";

/// Subscriptions of one `poll_oneoff`, each of which takes memory of the host. There are only clocks and three streams to wait for.
const MAX_SUBSCRIPTIONS: u32 = 128;

/// Buffers of one read or write, as many as Linux takes. Passing over millions of empty ones cannot be interrupted.
const MAX_BUFFERS: u32 = 1024;

pub(super) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    p1::add_to_linker_async(l, |data| &mut data.legacy().wasi)?;
    l.allow_shadowing(true);
    l.func_wrap(PREVIEW1, "random_get", random_get)?;
    l.func_wrap_async(PREVIEW1, "poll_oneoff", |caller, args| Box::new(poll_oneoff(caller, args)))?;
    l.func_wrap_async(PREVIEW1, "proc_exit", |caller, (code,)| Box::new(proc_exit(caller, code)))?;
    l.func_wrap_async(PREVIEW1, "fd_read", |caller, args| Box::new(fd_read(caller, args)))?;
    l.func_wrap_async(PREVIEW1, "fd_write", |caller, args| Box::new(fd_write(caller, args)))?;
    for name in ["fd_pread", "fd_pwrite"] {
        l.func_wrap(PREVIEW1, name, at_offset)?;
    }
    l.allow_shadowing(false);
    Ok(())
}

/// What wasmtime's own functions are called with.
fn context<'a>(caller: &'a mut Caller<'_, Data>) -> Result<(&'a mut WasiP1Ctx, GuestMemory<'a>)> {
    let fuel = caller.as_context_mut().hostcall_fuel();
    let Ok(Call { memory, data }) = Call::of(caller) else { bail!("the module exports no `memory`") };
    let wasi = &mut data.legacy().wasi;
    wasi.set_hostcall_fuel(fuel);
    Ok((wasi, GuestMemory::Unshared(memory.0)))
}

fn random_get(mut caller: Caller<'_, Data>, ptr: i32, len: i32) -> Result<i32> {
    caller.data().session.require(Capability::Random)?;
    let (wasi, mut memory) = context(&mut caller)?;
    original::random_get(wasi, &mut memory, ptr, len)
}

async fn poll_oneoff(
    mut caller: Caller<'_, Data>,
    (wanted, events, count, out): (i32, i32, i32, i32),
) -> Result<i32> {
    caller.data().session.require(Capability::Time)?;
    if caller.data().deterministic.is_some() {
        bail!("a core module cannot sleep in a deterministic run; build it as a component");
    }
    if count.cast_unsigned() > MAX_SUBSCRIPTIONS {
        return Ok(p1::types::Errno::Inval as i32);
    }
    caller.data_mut().session.commit().await?;
    let (wasi, mut memory) = context(&mut caller)?;
    original::poll_oneoff(wasi, &mut memory, wanted, events, count, out).await
}

async fn fd_read(
    mut caller: Caller<'_, Data>,
    (fd, buffers, count, out): (i32, i32, i32, i32),
) -> Result<i32> {
    if count.cast_unsigned() > MAX_BUFFERS {
        return Ok(p1::types::Errno::Inval as i32);
    }
    let (wasi, mut memory) = context(&mut caller)?;
    original::fd_read(wasi, &mut memory, fd, buffers, count, out).await
}

async fn fd_write(
    mut caller: Caller<'_, Data>,
    (fd, buffers, count, out): (i32, i32, i32, i32),
) -> Result<i32> {
    if count.cast_unsigned() > MAX_BUFFERS {
        return Ok(p1::types::Errno::Inval as i32);
    }
    let (wasi, mut memory) = context(&mut caller)?;
    original::fd_write(wasi, &mut memory, fd, buffers, count, out).await
}

/// No stream has offsets. wasmtime would find that out only after it has passed over all buffers.
fn at_offset(fd: i32, _buffers: i32, _count: i32, _offset: i64, _out: i32) -> i32 {
    (if matches!(fd, 0..=2) { p1::types::Errno::Spipe } else { p1::types::Errno::Badf }) as i32
}

async fn proc_exit(mut caller: Caller<'_, Data>, code: i32) -> Result<()> {
    match code {
        0 => caller.data_mut().session.commit().await?,
        _ => caller.data_mut().session.rollback(),
    }
    Err(I32Exit(code).into())
}
