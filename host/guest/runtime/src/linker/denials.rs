//! Functions that are wrapped because WASI's own refusal would not say which policy line is missing, or because WASI
//! has no refusal there at all.

use super::wrap::wrap_sync;
use crate::deterministic::Deadline;
use crate::instance::Data;
use numax_policy::Capability;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::WasiView;
use wasmtime_wasi::clocks::WasiClocksView;
use wasmtime_wasi::p2::bindings::clocks::monotonic_clock;
use wasmtime_wasi::p2::bindings::random::{insecure, random};
use wasmtime_wasi::p2::{DynPollable, subscribe};

pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    randomness(l)?;
    waiting(l)?;
    // They need no grant, but memory like the others.
    wrap_sync!(l, "wasi:random/insecure", "get-insecure-random-bytes", |d, len: u64| {
        let bytes = insecure::Host::get_insecure_random_bytes(d.ctx().ctx.random(), len)?;
        d.session.must_hold_answer(bytes.len())?;
        Ok((bytes,))
    });
    Ok(())
}

/// The secure generator has no error to answer with, and any number in its place would be taken for a secret.
fn randomness(l: &mut Linker<Data>) -> Result<()> {
    wrap_sync!(l, "wasi:random/random", "get-random-bytes", |d, len: u64| {
        d.session.require(Capability::Random)?;
        let bytes = random::Host::get_random_bytes(d.ctx().ctx.random(), len)?;
        d.session.must_hold_answer(bytes.len())?;
        Ok((bytes,))
    });
    wrap_sync!(l, "wasi:random/random", "get-random-u64", |d| {
        d.session.require(Capability::Random)?;
        Ok((random::Host::get_random_u64(d.ctx().ctx.random())?,))
    });
    Ok(())
}

/// With clocks that stand still, a loop that waits until a time has come would never end.
fn waiting(l: &mut Linker<Data>) -> Result<()> {
    wrap_sync!(l, "wasi:clocks/monotonic-clock", "subscribe-instant", |d, when: u64| {
        d.session.require(Capability::Time)?;
        if let Some(world) = &d.deterministic {
            let deadline = Deadline::at(world.clone(), when);
            return wait_for(d, deadline);
        }
        Ok((monotonic_clock::Host::subscribe_instant(&mut d.clocks(), when)?,))
    });
    wrap_sync!(l, "wasi:clocks/monotonic-clock", "subscribe-duration", |d, time: u64| {
        d.session.require(Capability::Time)?;
        if let Some(world) = &d.deterministic {
            let deadline = Deadline::after(world.clone(), time);
            return wait_for(d, deadline);
        }
        Ok((monotonic_clock::Host::subscribe_duration(&mut d.clocks(), time)?,))
    });
    Ok(())
}

fn wait_for(data: &mut Data, deadline: Deadline) -> Result<(Resource<DynPollable>,)> {
    let deadline = data.table.push(deadline)?;
    Ok((subscribe(&mut data.table, deadline)?,))
}
