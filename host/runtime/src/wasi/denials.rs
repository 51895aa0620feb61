//! Functions that are wrapped because WASI's own refusal would not say which policy line is missing, or because WASI
//! has no refusal there at all.

use crate::deterministic::Deadline;
use crate::instance::Data;
use crate::wrap::{WASI, must_exist};
use numax_policy::Capability;
use wasmtime::component::{Linker, Resource};
use wasmtime::{Result, StoreContextMut};
use wasmtime_wasi::WasiView;
use wasmtime_wasi::clocks::WasiClocksView;
use wasmtime_wasi::p2::bindings::clocks::monotonic_clock;
use wasmtime_wasi::p2::bindings::random::{insecure, random};
use wasmtime_wasi::p2::{DynPollable, subscribe};

pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    l.allow_shadowing(true);
    randomness(l)?;
    insecure_bytes(l)?;
    waiting(l)?;
    l.allow_shadowing(false);
    Ok(())
}

/// They need no grant, but memory like the others.
fn insecure_bytes(l: &mut Linker<Data>) -> Result<()> {
    let (interface, name) = (format!("wasi:random/insecure@{WASI}"), "get-insecure-random-bytes");
    must_exist(l, &interface, name)?;
    l.instance(&interface)?.func_wrap(name, |mut cx: StoreContextMut<'_, Data>, (len,): (u64,)| {
        let d = cx.data_mut();
        let bytes = insecure::Host::get_insecure_random_bytes(d.ctx().ctx.random(), len)?;
        d.session.must_hold_answer(bytes.len())?;
        Ok((bytes,))
    })
}

/// The secure generator has no error to answer with, and any number in its place would be taken for a secret.
fn randomness(l: &mut Linker<Data>) -> Result<()> {
    let interface = format!("wasi:random/random@{WASI}");
    must_exist(l, &interface, "get-random-bytes")?;
    must_exist(l, &interface, "get-random-u64")?;
    let mut l = l.instance(&interface)?;
    l.func_wrap("get-random-bytes", |mut cx: StoreContextMut<'_, Data>, (len,): (u64,)| {
        let d = cx.data_mut();
        d.session.require(Capability::Random)?;
        let bytes = random::Host::get_random_bytes(d.ctx().ctx.random(), len)?;
        d.session.must_hold_answer(bytes.len())?;
        Ok((bytes,))
    })?;
    l.func_wrap("get-random-u64", |mut cx: StoreContextMut<'_, Data>, (): ()| {
        let d = cx.data_mut();
        d.session.require(Capability::Random)?;
        Ok((random::Host::get_random_u64(d.ctx().ctx.random())?,))
    })?;
    Ok(())
}

/// With clocks that stand still, a loop that waits until a time has come would never end.
fn waiting(l: &mut Linker<Data>) -> Result<()> {
    type Pollable = Resource<DynPollable>;
    let interface = format!("wasi:clocks/monotonic-clock@{WASI}");
    must_exist(l, &interface, "subscribe-instant")?;
    must_exist(l, &interface, "subscribe-duration")?;
    let mut l = l.instance(&interface)?;
    l.func_wrap(
        "subscribe-instant",
        |mut cx: StoreContextMut<'_, Data>, (when,): (u64,)| -> Result<(Pollable,)> {
            let d = cx.data_mut();
            d.session.require(Capability::Time)?;
            if let Some(world) = &d.deterministic {
                let deadline = Deadline::at(world.clone(), when);
                return wait_for(d, deadline);
            }
            Ok((monotonic_clock::Host::subscribe_instant(&mut d.clocks(), when)?,))
        },
    )?;
    l.func_wrap(
        "subscribe-duration",
        |mut cx: StoreContextMut<'_, Data>, (time,): (u64,)| -> Result<(Pollable,)> {
            let d = cx.data_mut();
            d.session.require(Capability::Time)?;
            if let Some(world) = &d.deterministic {
                let deadline = Deadline::after(world.clone(), time);
                return wait_for(d, deadline);
            }
            Ok((monotonic_clock::Host::subscribe_duration(&mut d.clocks(), time)?,))
        },
    )?;
    Ok(())
}

fn wait_for(data: &mut Data, deadline: Deadline) -> Result<(Resource<DynPollable>,)> {
    let deadline = data.table.push(deadline)?;
    Ok((subscribe(&mut data.table, deadline)?,))
}
