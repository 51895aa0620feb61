//! Heads and trailers of requests and answers while a guest builds or keeps them: they are the host's memory, so they count as the module's.
//!
//! Each set of headers has a place in the instance's table, and what it becomes a part of takes the same place. So every
//! place is paid for once, by the first set that has it, and nothing has to be noted when one goes.

use super::wrap::wrap_sync;
use crate::instance::Data;
use crate::outbound::HEADERS;
use http::HeaderName;
use numax_http::headers::trimmed;
use std::collections::hash_map::Entry;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi_http::p2::bindings::http::types::{self, HostFields, HostOutgoingRequest, Method};
use wasmtime_wasi_http::{DEFAULT_FORBIDDEN_HEADERS, FieldMap, WasiHttpCtx, WasiHttpView};

/// Entries of one. Thousands of tiny ones would take several times those bytes, also after they are deleted.
const ENTRIES: usize = 500;

/// Bytes of a set and of the longest path, which a request has beside them.
const HEAD: u64 = 2 * (64 << 10);

/// Bytes of a method, and of a server's name: wasi:http itself takes any number.
pub(super) const WORD: usize = 1 << 10;

/// The warning for a body that is not what its headers announce.
pub(crate) const WRONG_LENGTH: &str = "the response was aborted because its body does not match its content-length; send the exact number of bytes, or omit the header";

static IGNORED: [HeaderName; 9] = DEFAULT_FORBIDDEN_HEADERS;

const TYPES: &str = "wasi:http/types";

type Awaited = Resource<types::FutureIncomingResponse>;
pub(super) type Fields = Resource<FieldMap>;
type Request = Resource<types::OutgoingRequest>;

/// The context of an instance.
pub(crate) fn context() -> WasiHttpCtx {
    let mut context = WasiHttpCtx::new();
    context.set_field_size_limit(HEADERS);
    context
}

pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    sets(l)?;
    view(l, "[method]incoming-request.headers", |d, of| {
        types::HostIncomingRequest::headers(&mut d.http(), of)
    })?;
    view(l, "[method]incoming-response.headers", |d, of| {
        types::HostIncomingResponse::headers(&mut d.http(), of)
    })?;
    view(l, "[method]outgoing-request.headers", |d, of| HostOutgoingRequest::headers(&mut d.http(), of))?;
    view(l, "[method]outgoing-response.headers", |d, of| {
        types::HostOutgoingResponse::headers(&mut d.http(), of)
    })?;
    arrivals(l)?;
    words(l)
}

/// Pays for the place of a set of headers, or of a request that has one.
pub(crate) fn counted<T: 'static>(data: &mut Data, fields: Resource<T>) -> Result<Resource<T>> {
    if let Entry::Vacant(place) = data.outputs.heads.entry(fields.rep()) {
        place.insert(data.session.memory.reserve(HEAD)?);
    }
    Ok(fields)
}

/// Ends a guest whose set has too many entries, or is too large when it is written out: wasmtime counts a name once, however many
/// values it has.
fn check_size(data: &Data, fields: u32) -> Result<()> {
    let set = data.table.get(&Fields::new_borrow(fields))?;
    check_map_size(set.len(), set.iter().map(|(name, value)| name.as_str().len() + value.len()).sum())
}

/// The same for the number of headers, and the bytes of their names and values.
pub(crate) fn check_map_size(entries: usize, bytes: usize) -> Result<()> {
    wasmtime::ensure!(entries <= ENTRIES, "a message has more than {ENTRIES} headers");
    wasmtime::ensure!(bytes <= HEADERS, "the headers of a message have more than {HEADERS} bytes");
    Ok(())
}

/// The guest's result of making a set from a list. `refusal` converts wasmtime's error to the guest's, or to a trap.
pub(super) fn created<E, R>(
    data: &mut Data,
    made: Result<Fields, E>,
    refusal: fn(&mut Data, E) -> Result<R>,
) -> Result<(Result<Fields, R>,)> {
    Ok((match made {
        Ok(made) => Ok(check_size(data, made.rep()).and_then(|()| counted(data, made))?),
        Err(error) => Err(refusal(data, error)?),
    },))
}

/// The same for a change to a set. A change that makes it too large stops the guest.
pub(super) fn changed<E, R>(
    data: &mut Data,
    fields: u32,
    done: Result<(), E>,
    refusal: fn(&mut Data, E) -> Result<R>,
) -> Result<(Result<(), R>,)> {
    Ok((match done {
        Ok(()) => Ok(check_size(data, fields)?),
        Err(error) => Err(refusal(data, error)?),
    },))
}

/// Whether a header is `host` or hop-by-hop. The node sets those itself, and ignores a guest's. wasi:http would return an error,
/// but HTTP libraries set them routinely.
pub(super) fn is_ignored(name: &str) -> bool {
    IGNORED.iter().any(|ignored| ignored.as_str().eq_ignore_ascii_case(name))
}

/// The same for a parsed name.
pub(crate) fn is_hop_by_hop(name: &HeaderName) -> bool {
    IGNORED.contains(name)
}

/// A guest's header value without the spaces around it. Django, for example, starts each `Set-Cookie` with one.
pub(super) fn trim(value: Vec<u8>) -> Vec<u8> {
    match trimmed(&value) {
        inner if inner.len() < value.len() => inner.to_vec(),
        _ => value,
    }
}

/// A guest's headers without those that are ignored, and with trimmed values.
pub(super) fn accepted(entries: Vec<(String, Vec<u8>)>) -> Vec<(String, Vec<u8>)> {
    let kept = entries.into_iter().filter(|(name, _)| !is_ignored(name));
    kept.map(|(name, value)| (name, trim(value))).collect()
}

/// Applies the limits to the `fields` resource of one version of wasi:http. It is a macro because each version has its own
/// `HostFields` trait. `$refusal` is that of [`created`].
macro_rules! limit_fields {
    ($l:expr, $types:expr, $host:ident, $refusal:expr) => {{
        use $crate::linker::headers::{Fields, accepted, changed, counted, created, is_ignored, trim};
        use $crate::linker::wrap::wrap_sync;
        wrap_sync!($l, $types, "[constructor]fields", |d| {
            let made = $host::new(&mut d.http())?;
            Ok((counted(d, made)?,))
        });
        wrap_sync!($l, $types, "[static]fields.from-list", |d, entries: Vec<(String, Vec<u8>)>| {
            let made = $host::from_list(&mut d.http(), accepted(entries));
            created(d, made, $refusal)
        });
        wrap_sync!(
            $l,
            $types,
            "[method]fields.set",
            |d, fields: Fields, name: String, values: Vec<Vec<u8>>| {
                let handle = fields.rep();
                let values = values.into_iter().map(trim).collect();
                let done =
                    if is_ignored(&name) { Ok(()) } else { $host::set(&mut d.http(), fields, name, values) };
                changed(d, handle, done, $refusal)
            }
        );
        wrap_sync!($l, $types, "[method]fields.append", |d, fields: Fields, name: String, value: Vec<u8>| {
            let handle = fields.rep();
            let value = trim(value);
            let done =
                if is_ignored(&name) { Ok(()) } else { $host::append(&mut d.http(), fields, name, value) };
            changed(d, handle, done, $refusal)
        });
        wrap_sync!($l, $types, "[method]fields.delete", |d, fields: Fields, name: String| {
            let handle = fields.rep();
            let done = if is_ignored(&name) { Ok(()) } else { $host::delete(&mut d.http(), fields, name) };
            changed(d, handle, done, $refusal)
        });
        wrap_sync!($l, $types, "[method]fields.clone", |d, fields: Fields| {
            let made = $host::clone(&mut d.http(), fields)?;
            Ok((counted(d, made)?,))
        });
    }};
}
#[cfg(feature = "wasi-03")]
pub(super) use limit_fields;

fn sets(l: &mut Linker<Data>) -> Result<()> {
    limit_fields!(l, TYPES, HostFields, |d, error| types::Host::convert_header_error(&mut d.http(), error));
    Ok(())
}

/// A function that gives the headers of a message. They outlive it, in a place of their own.
fn view<T: 'static>(
    l: &mut Linker<Data>,
    name: &'static str,
    headers: fn(&mut Data, Resource<T>) -> Result<Fields>,
) -> Result<()> {
    wrap_sync!(l, TYPES, name, |d, of: Resource<T>| {
        let made = headers(d, of)?;
        Ok((counted(d, made)?,))
    });
    Ok(())
}

/// What other machines send outlives the connection that it came on.
fn arrivals(l: &mut Linker<Data>) -> Result<()> {
    wrap_sync!(l, TYPES, "[method]future-incoming-response.get", |d, future: Awaited| {
        Ok((match types::HostFutureIncomingResponse::get(&mut d.http(), future)? {
            Some(Ok(Ok(answer))) => Some(Ok(Ok(counted(d, answer)?))),
            other => other,
        },))
    });
    // A body that has been read holds its trailers, and so does the future that takes its place.
    wrap_sync!(
        l,
        TYPES,
        "[method]incoming-response.consume",
        |d, answer: Resource<types::IncomingResponse>| {
            Ok((match types::HostIncomingResponse::consume(&mut d.http(), answer)? {
                Ok(body) => Ok(counted(d, body)?),
                Err(()) => Err(()),
            },))
        }
    );
    wrap_sync!(l, TYPES, "[method]future-trailers.get", |d, future: Resource<types::FutureTrailers>| {
        Ok((match types::HostFutureTrailers::get(&mut d.http(), future)? {
            Some(Ok(Ok(Some(trailers)))) => Some(Ok(Ok(Some(counted(d, trailers)?)))),
            other => other,
        },))
    });
    Ok(())
}

fn words(l: &mut Linker<Data>) -> Result<()> {
    wrap_sync!(l, TYPES, "[method]outgoing-request.set-method", |d, request: Request, method: Method| {
        if matches!(&method, Method::Other(name) if name.len() > WORD) {
            return Ok((Err(()),));
        }
        Ok((HostOutgoingRequest::set_method(&mut d.http(), request, method)?,))
    });
    wrap_sync!(
        l,
        TYPES,
        "[method]outgoing-request.set-authority",
        |d, request: Request, name: Option<String>| {
            if name.as_ref().is_some_and(|name| name.len() > WORD) {
                return Ok((Err(()),));
            }
            Ok((HostOutgoingRequest::set_authority(&mut d.http(), request, name)?,))
        }
    );
    Ok(())
}
