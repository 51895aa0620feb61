//! Links the parts of WASI 0.3 that the [import table](crate::import_table::wasi_03) lists, with their grants and limits.
//!
//! Never call `wasmtime_wasi::p3::add_to_linker`. It also links files and sockets, which numax does not guard in 0.3.

mod bodies;
mod client;
mod headers;

use super::wrap::{must_exist, wrap, wrap_sync};
use crate::instance::Data;
use crate::wasi::Stdin;
use numax_policy::Capability;
use std::time::Duration;
use wasmtime::component::{Access, Linker};
use wasmtime::{Result, StoreContextMut};
use wasmtime_wasi::cli::{WasiCli, WasiCliView};
use wasmtime_wasi::clocks::WasiClocksView;
use wasmtime_wasi::p3::bindings::cli::stdin;
use wasmtime_wasi::p3::bindings::clocks::monotonic_clock;
use wasmtime_wasi::p3::bindings::random::{insecure, random};
use wasmtime_wasi::{I32Exit, WasiView};

const TYPES: &str = "wasi:http/types@0.3.0";

pub(super) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    wasmtime_wasi::p3::cli::add_to_linker(l)?;
    wasmtime_wasi::p3::clocks::add_to_linker(l)?;
    wasmtime_wasi::p3::random::add_to_linker(l)?;
    wasmtime_wasi_http::p3::add_to_linker(l)?;
    crate::compat::add_async_to_linker(l)?;
    exits(l)?;
    standard_input(l)?;
    randomness(l)?;
    wait(l, "wait-for", |_, nanoseconds| Ok(nanoseconds))?;
    wait(l, "wait-until", |data, when| {
        Ok(when.saturating_sub(monotonic_clock::Host::now(&mut data.clocks())?))
    })?;
    headers::add_to_linker(l)?;
    bodies::add_to_linker(l)?;
    client::add_to_linker(l)?;
    // Wrapping has switched it on.
    l.allow_shadowing(false);
    Ok(())
}

fn exits(l: &mut Linker<Data>) -> Result<()> {
    const EXIT: &str = "wasi:cli/exit@0.3.0";
    wrap!(l, EXIT, "exit", |d, status: Result<(), ()>| exit(d, status.is_err().into()).await);
    wrap!(l, EXIT, "exit-with-code", |d, code: u8| exit(d, code.into()).await);
    Ok(())
}

/// Exit code 0 commits the turn, and any other rolls it back.
async fn exit(data: &mut Data, code: i32) -> Result<()> {
    match code {
        0 => data.session.commit().await?,
        _ => data.session.fail_turn().await?,
    }
    Err(I32Exit(code).into())
}

/// Without the grant, opening the stream stops the guest. A stream that only ended with an error would look empty to most guests.
fn standard_input(l: &mut Linker<Data>) -> Result<()> {
    const STDIN: &str = "wasi:cli/stdin@0.3.0";
    must_exist(l, STDIN, "read-via-stream")?;
    l.instance(STDIN)?.func_wrap("read-via-stream", |store: StoreContextMut<'_, Data>, (): ()| {
        if !store.data().session.grant().policy().stdin() {
            return Err(Stdin::denial().into());
        }
        let access = Access::<Data, WasiCli>::new(store, Data::cli);
        Ok((<WasiCli as stdin::HostWithStore<Data>>::read_via_stream(access)?,))
    })
}

fn randomness(l: &mut Linker<Data>) -> Result<()> {
    const RANDOM: &str = "wasi:random/random@0.3.0";
    wrap_sync!(l, RANDOM, "get-random-bytes", |d, most: u64| {
        d.session.require(Capability::Random)?;
        let bytes = random::Host::get_random_bytes(d.ctx().ctx.random(), most)?;
        d.session.must_hold_answer(bytes.len())?;
        Ok((bytes,))
    });
    wrap_sync!(l, RANDOM, "get-random-u64", |d| {
        d.session.require(Capability::Random)?;
        Ok((random::Host::get_random_u64(d.ctx().ctx.random())?,))
    });
    wrap_sync!(l, "wasi:random/insecure@0.3.0", "get-insecure-random-bytes", |d, most: u64| {
        let bytes = insecure::Host::get_insecure_random_bytes(d.ctx().ctx.random(), most)?;
        d.session.must_hold_answer(bytes.len())?;
        Ok((bytes,))
    });
    Ok(())
}

/// Links a wait that needs the grant for time. `nanoseconds` turns its argument into a duration.
fn wait(l: &mut Linker<Data>, name: &str, nanoseconds: fn(&mut Data, u64) -> Result<u64>) -> Result<()> {
    const CLOCK: &str = "wasi:clocks/monotonic-clock@0.3.0";
    must_exist(l, CLOCK, name)?;
    l.instance(CLOCK)?.func_wrap_concurrent(name, move |accessor, (argument,): (u64,)| {
        Box::pin(async move {
            let nanoseconds = accessor.with(|mut store| -> Result<u64> {
                store.data_mut().session.require(Capability::Time)?;
                // At once, because another task could commit the turn before the instance is idle.
                store
                    .data_mut()
                    .session
                    .forbid_under_lock("waited for a timer", "wasi:clocks/monotonic-clock")?;
                nanoseconds(store.data_mut(), argument)
            })?;
            if nanoseconds > 0 {
                tokio::time::sleep(Duration::from_nanos(nanoseconds)).await;
            }
            Ok(())
        })
    })
}
