//! Heads and trailers of requests and answers while a guest builds or keeps them: they are the host's memory, so they count as the module's.
//!
//! Each set of headers has a place in the instance's table, and what it becomes a part of takes the same place. So every
//! place is paid for once, by the first set that has it, and nothing has to be noted when one goes.

use crate::instance::Data;
use crate::wrap::{WASI, must_exist};
use std::collections::hash_map::Entry;
use wasmtime::component::{Linker, Resource};
use wasmtime::{Result, StoreContextMut};
use wasmtime_wasi_http::p2::HeaderResult;
use wasmtime_wasi_http::p2::bindings::http::types::{self, HostFields, HostOutgoingRequest, Method};
use wasmtime_wasi_http::{FieldMap, WasiHttpCtx, WasiHttpView};

/// Bytes of a set of headers, with what the host needs to keep them apart.
pub(crate) const HEADERS: usize = 64 << 10;

/// Entries of one. Thousands of tiny ones would take several times those bytes, also after they are deleted.
const ENTRIES: usize = 500;

/// Bytes of a set and of the longest path, which a request has beside them.
const HEAD: u64 = 2 * (64 << 10);

/// Bytes of a method, and of a server's name: wasi:http itself takes any number.
const WORD: usize = 1 << 10;

type Fields = Resource<FieldMap>;
type Request = Resource<types::OutgoingRequest>;

/// The context of an instance.
pub(crate) fn context() -> WasiHttpCtx {
    let mut context = WasiHttpCtx::new();
    context.set_field_size_limit(HEADERS);
    context
}

pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    let interface = format!("wasi:http/types@{WASI}");
    for name in [
        "[constructor]fields",
        "[static]fields.from-list",
        "[method]fields.clone",
        "[method]fields.set",
        "[method]fields.append",
        "[method]future-incoming-response.get",
        "[method]future-trailers.get",
        "[method]incoming-response.consume",
        "[method]outgoing-request.set-method",
        "[method]outgoing-request.set-authority",
    ] {
        must_exist(l, &interface, name)?;
    }
    sets(l, &interface)?;
    view(l, &interface, "[method]incoming-request.headers", |d, of| {
        types::HostIncomingRequest::headers(&mut d.http(), of)
    })?;
    view(l, &interface, "[method]incoming-response.headers", |d, of| {
        types::HostIncomingResponse::headers(&mut d.http(), of)
    })?;
    view(l, &interface, "[method]outgoing-request.headers", |d, of| {
        HostOutgoingRequest::headers(&mut d.http(), of)
    })?;
    view(l, &interface, "[method]outgoing-response.headers", |d, of| {
        types::HostOutgoingResponse::headers(&mut d.http(), of)
    })?;
    arrivals(l, &interface)?;
    words(l, &interface)?;
    l.allow_shadowing(false);
    Ok(())
}

/// Pays for the place of a set of headers, or of a request that has one.
pub(crate) fn counted<T: 'static>(data: &mut Data, fields: Resource<T>) -> Result<Resource<T>> {
    if let Entry::Vacant(place) = data.outputs.heads.entry(fields.rep()) {
        place.insert(data.memory.lend(HEAD)?);
    }
    Ok(fields)
}

/// Ends a guest whose set has too many entries.
fn few(data: &Data, fields: u32) -> Result<()> {
    let entries = data.table.get(&Fields::new_borrow(fields))?.len();
    wasmtime::ensure!(entries <= ENTRIES, "a message has more than {ENTRIES} headers");
    Ok(())
}

fn added(
    data: &mut Data,
    fields: u32,
    done: HeaderResult<()>,
) -> Result<(std::result::Result<(), types::HeaderError>,)> {
    Ok((match done {
        Ok(()) => Ok(few(data, fields)?),
        Err(e) => Err(types::Host::convert_header_error(&mut data.http(), e)?),
    },))
}

fn sets(l: &mut Linker<Data>, interface: &str) -> Result<()> {
    let mut l = l.instance(interface)?;
    l.func_wrap("[constructor]fields", |mut cx: StoreContextMut<'_, Data>, (): ()| {
        let d = cx.data_mut();
        let made = HostFields::new(&mut d.http())?;
        Ok((counted(d, made)?,))
    })?;
    l.func_wrap(
        "[static]fields.from-list",
        |mut cx: StoreContextMut<'_, Data>, (entries,): (Vec<(String, Vec<u8>)>,)| {
            let d = cx.data_mut();
            Ok((match HostFields::from_list(&mut d.http(), entries) {
                Ok(made) => few(d, made.rep()).and_then(|()| counted(d, made)).map(Ok)?,
                Err(e) => Err(types::Host::convert_header_error(&mut d.http(), e)?),
            },))
        },
    )?;
    l.func_wrap(
        "[method]fields.set",
        |mut cx: StoreContextMut<'_, Data>, (fields, name, values): (Fields, String, Vec<Vec<u8>>)| {
            let (d, handle) = (cx.data_mut(), fields.rep());
            let done = HostFields::set(&mut d.http(), fields, name, values);
            added(d, handle, done)
        },
    )?;
    l.func_wrap(
        "[method]fields.append",
        |mut cx: StoreContextMut<'_, Data>, (fields, name, value): (Fields, String, Vec<u8>)| {
            let (d, handle) = (cx.data_mut(), fields.rep());
            let done = HostFields::append(&mut d.http(), fields, name, value);
            added(d, handle, done)
        },
    )?;
    l.func_wrap("[method]fields.clone", |mut cx: StoreContextMut<'_, Data>, (fields,): (Fields,)| {
        let d = cx.data_mut();
        let made = HostFields::clone(&mut d.http(), fields)?;
        Ok((counted(d, made)?,))
    })
}

/// A function that gives the headers of a message. They outlive it, in a place of their own.
fn view<T: 'static>(
    l: &mut Linker<Data>,
    interface: &str,
    name: &str,
    headers: fn(&mut Data, Resource<T>) -> Result<Fields>,
) -> Result<()> {
    must_exist(l, interface, name)?;
    l.instance(interface)?.func_wrap(name, move |mut cx: StoreContextMut<'_, Data>, (of,): (Resource<T>,)| {
        let made = headers(cx.data_mut(), of)?;
        Ok((counted(cx.data_mut(), made)?,))
    })
}

/// What other machines send outlives the connection that it came on.
fn arrivals(l: &mut Linker<Data>, interface: &str) -> Result<()> {
    let mut l = l.instance(interface)?;
    l.func_wrap(
        "[method]future-incoming-response.get",
        |mut cx: StoreContextMut<'_, Data>, (future,): (Resource<types::FutureIncomingResponse>,)| {
            let d = cx.data_mut();
            Ok((match types::HostFutureIncomingResponse::get(&mut d.http(), future)? {
                Some(Ok(Ok(answer))) => Some(Ok(Ok(counted(d, answer)?))),
                other => other,
            },))
        },
    )?;
    // A body that has been read holds its trailers, and so does the future that takes its place.
    l.func_wrap(
        "[method]incoming-response.consume",
        |mut cx: StoreContextMut<'_, Data>, (answer,): (Resource<types::IncomingResponse>,)| {
            let d = cx.data_mut();
            Ok((match types::HostIncomingResponse::consume(&mut d.http(), answer)? {
                Ok(body) => Ok(counted(d, body)?),
                Err(()) => Err(()),
            },))
        },
    )?;
    l.func_wrap(
        "[method]future-trailers.get",
        |mut cx: StoreContextMut<'_, Data>, (future,): (Resource<types::FutureTrailers>,)| {
            let d = cx.data_mut();
            Ok((match types::HostFutureTrailers::get(&mut d.http(), future)? {
                Some(Ok(Ok(Some(trailers)))) => Some(Ok(Ok(Some(counted(d, trailers)?)))),
                other => other,
            },))
        },
    )
}

fn words(l: &mut Linker<Data>, interface: &str) -> Result<()> {
    let mut l = l.instance(interface)?;
    l.func_wrap(
        "[method]outgoing-request.set-method",
        |mut cx: StoreContextMut<'_, Data>, (request, method): (Request, Method)| {
            if matches!(&method, Method::Other(name) if name.len() > WORD) {
                return Ok((Err(()),));
            }
            Ok((HostOutgoingRequest::set_method(&mut cx.data_mut().http(), request, method)?,))
        },
    )?;
    l.func_wrap(
        "[method]outgoing-request.set-authority",
        |mut cx: StoreContextMut<'_, Data>, (request, name): (Request, Option<String>)| {
            if name.as_ref().is_some_and(|name| name.len() > WORD) {
                return Ok((Err(()),));
            }
            Ok((HostOutgoingRequest::set_authority(&mut cx.data_mut().http(), request, name)?,))
        },
    )
}
