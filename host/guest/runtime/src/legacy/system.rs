//! The functions that touch no stored value: time, hashes, log, environment, events and the cluster.
//!
//! Clocks and random bytes come from the WASI context, so that a deterministic run controls them.

use super::call::{Answer, Call, Failure, INTERNAL, Listing, MAX_BUFFER, Span, invalid, with_room};
use crate::api::bindings::host::{info, messaging};
use crate::bus::PeerState;
use crate::grant::Cost;
use crate::instance::Data;
use numax_policy::{Capability, legacy};
use sha2::{Digest, Sha256};
use wasmtime::{Caller, Result, bail};
use wasmtime_wasi::WasiView;
use wasmtime_wasi::cli::WasiCliView;
use wasmtime_wasi::clocks::WasiClocksView;
use wasmtime_wasi::p2::bindings::cli::{environment::Host as _, stderr::Host as _};
use wasmtime_wasi::p2::bindings::clocks::{monotonic_clock, wall_clock};
use wasmtime_wasi::p2::bindings::random::random::Host as _;

/// Bytes of a message for the log or for `abort`.
const MAX_MESSAGE: usize = 8 << 10;
/// Bytes of the name of a variable or an event.
const MAX_NAME: usize = 128;
/// Bytes of an event's payload.
const MAX_PAYLOAD: usize = 64 << 10;

const NANOS_PER_MILLI: u64 = 1_000_000;

pub(super) fn unix_millis(data: &mut Data) -> Result<u64> {
    let now = wall_clock::Host::now(&mut data.legacy().wasi.clocks())?;
    Ok(now.seconds.saturating_mul(1000).saturating_add(u64::from(now.nanoseconds) / NANOS_PER_MILLI))
}

fn clock(data: &mut Data, read: fn(&mut Data) -> Result<u64>) -> Result<i64> {
    match data.session.authorise(Capability::Time, "", Cost::Free) {
        Ok(()) => read(data).map(u64::cast_signed),
        Err(_) => Ok(INTERNAL.into()),
    }
}

pub(super) fn time_now(mut caller: Caller<'_, Data>) -> Result<i64> {
    clock(caller.data_mut(), unix_millis)
}

pub(super) fn time_monotonic(mut caller: Caller<'_, Data>) -> Result<i64> {
    clock(caller.data_mut(), |data| {
        let state = data.legacy();
        let now = monotonic_clock::Host::now(&mut state.wasi.clocks())?;
        Ok(now.saturating_sub(*state.first_reading.get_or_insert(now)) / NANOS_PER_MILLI)
    })
}

pub(super) async fn random_bytes(mut c: Call<'_>, out: Span) -> Answer {
    out.check_capacity()?;
    c.data.session.authorise(Capability::Random, "", Cost::Free)?;
    let bytes = c.data.legacy().wasi.ctx().ctx.random().get_random_bytes(out.len.into());
    c.memory.write(out, &bytes.map_err(Failure::Fatal)?)
}

pub(super) async fn hash_sha256(mut c: Call<'_>, input: Span, out: Span) -> Answer {
    out.check_capacity()?;
    let hash = Sha256::digest(c.memory.bytes("input", input, MAX_BUFFER)?);
    c.memory.write(out, &hash)
}

pub(super) async fn hash_blake3(mut c: Call<'_>, input: Span, out: Span) -> Answer {
    out.check_capacity()?;
    let hash = blake3::hash(c.memory.bytes("input", input, MAX_BUFFER)?);
    c.memory.write(out, hash.as_bytes())
}

pub(super) async fn host_log_v2(c: Call<'_>, message: Span) -> Answer {
    let message = String::from_utf8_lossy(c.memory.bytes("message", message, MAX_MESSAGE)?);
    if !c.data.session.grant().may_log(&[&message]) {
        return Ok(0);
    }
    if c.data.legacy().settings.structured_log {
        tracing::info!(target: "numax::guest", module = %c.data.session.grant().name(), "{message}");
        return Ok(0);
    }
    // The message may hold a stranger's text, which must neither pass for the node's nor steer a terminal.
    let steers = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    let message = message.replace(steers, "\u{fffd}").replace('\n', "\n[guest] ");
    let wasi = &mut c.data.legacy().wasi;
    let handle = wasi.cli().get_stderr().map_err(Failure::Fatal)?;
    let mut stderr = wasi.ctx().table.delete(handle).map_err(|e| Failure::Fatal(e.into()))?;
    // A log that nobody reads any more is no failure of the guest.
    let _ = stderr.blocking_write_and_flush(format!("[guest] {message}\n").into()).await;
    Ok(0)
}

pub(super) fn abort(mut caller: Caller<'_, Data>, ptr: u32, len: u32) -> Result<()> {
    let call = Call::of(&mut caller).ok();
    match call.as_ref().and_then(|c| c.memory.bytes("message", Span { ptr, len }, MAX_MESSAGE).ok()) {
        Some(message) => bail!("guest abort: {}", String::from_utf8_lossy(message)),
        None => bail!("guest abort: (its message cannot be read)"),
    }
}

pub(super) async fn env_get(mut c: Call<'_>, name: Span, out: Span) -> Answer {
    out.check_capacity()?;
    let name = c.memory.text("name", name, MAX_NAME)?;
    if !legacy::is_variable(name) {
        return Err(Failure::NotFound);
    }
    c.data.session.authorise(Capability::Env, name, Cost::Free)?;
    let variables = c.data.legacy().wasi.cli().get_environment().map_err(Failure::Fatal)?;
    let (_, value) = variables.into_iter().rfind(|(known, _)| known == name).ok_or(Failure::NotFound)?;
    c.memory.write(out, value.as_bytes())
}

pub(super) async fn module_id(mut c: Call<'_>, out: Span) -> Answer {
    out.check_capacity()?;
    c.memory.write(out, c.data.legacy().settings.id.as_bytes())
}

pub(super) async fn host_capabilities(mut c: Call<'_>, out: Span) -> Answer {
    out.check_capacity()?;
    c.memory.write(out, legacy::FUNCTIONS.map(|(name, _)| name).join("\n").as_bytes())
}

pub(super) async fn event_emit(c: Call<'_>, name: Span, payload: Span) -> Answer {
    let name = c.memory.text("name", name, MAX_NAME)?;
    if name.is_empty() || !name.bytes().all(|b| b.is_ascii_alphanumeric() || b"_.:-".contains(&b)) {
        return Err(invalid("the name of an event consists of letters, digits and _ . : -"));
    }
    let payload = c.memory.bytes("payload", payload, MAX_PAYLOAD)?;
    let grant = c.data.session.grant();
    if grant.policy().allows(Capability::Publish, name) {
        messaging::Host::publish(with_room(&mut c.data.session).await?, name.to_owned(), payload.to_vec())
            .await?;
    } else if grant.may_log(&[name]) {
        tracing::info!(target: "numax::guest", module = %grant.name(), event = name, payload_len = payload.len());
    }
    Ok(0)
}

pub(super) async fn net_node_id(mut c: Call<'_>, out: Span) -> Answer {
    out.check_capacity()?;
    let id = info::Host::node(&mut c.data.session).await?;
    c.memory.write(out, id.as_bytes())
}

pub(super) async fn net_peers(mut c: Call<'_>, out: Span) -> Answer {
    let mut listing = Listing::new(out, &c.data.session)?;
    c.data.session.authorise(Capability::Cluster, "", Cost::Free)?;
    let mut peers = c.data.session.backend().peers();
    peers.retain(|peer| matches!(peer.state, PeerState::Alive | PeerState::Suspect));
    peers.sort_by(|a, b| a.addresses.cmp(&b.addresses));
    for peer in peers {
        let address = peer.addresses.first().map_or("", String::as_str);
        listing.push(&[address.as_bytes(), peer.id.to_string().as_bytes()])?;
    }
    listing.write(&mut c.memory)
}
