//! Applies the [limits of headers](crate::linker::headers) to `wasi:http` 0.3.

use super::TYPES;
use crate::instance::Data;
use crate::linker::headers::{WORD, accepted, check_size, counted, is_ignored, trim};
use crate::linker::wrap::wrap_sync;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::TrappableError;
use wasmtime_wasi_http::p3::bindings::http::types::{
    self, HeaderError, HostFields, HostRequest, HostResponse, Method,
};
use wasmtime_wasi_http::{FieldMap, WasiHttpView};

type Fields = Resource<FieldMap>;
type Request = Resource<types::Request>;

pub(super) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    fields(l)?;
    messages(l)
}

/// The result of a change to these fields. A change that makes them too large stops the guest.
fn changed(
    data: &Data,
    fields: u32,
    done: Result<(), TrappableError<HeaderError>>,
) -> Result<(Result<(), HeaderError>,)> {
    Ok((match done {
        Ok(()) => Ok(check_size(data, fields)?),
        Err(error) => Err(error.downcast()?),
    },))
}

fn fields(l: &mut Linker<Data>) -> Result<()> {
    wrap_sync!(l, TYPES, "[constructor]fields", |d| {
        let made = HostFields::new(&mut d.http())?;
        Ok((counted(d, made)?,))
    });
    wrap_sync!(l, TYPES, "[static]fields.from-list", |d, entries: Vec<(String, Vec<u8>)>| {
        Ok((match HostFields::from_list(&mut d.http(), accepted(entries)) {
            Ok(made) => check_size(d, made.rep()).and_then(|()| counted(d, made)).map(Ok)?,
            Err(error) => Err(error.downcast()?),
        },))
    });
    wrap_sync!(l, TYPES, "[method]fields.set", |d, fields: Fields, name: String, values: Vec<Vec<u8>>| {
        let (handle, values) = (fields.rep(), values.into_iter().map(trim).collect());
        let done =
            if is_ignored(&name) { Ok(()) } else { HostFields::set(&mut d.http(), fields, name, values) };
        changed(d, handle, done)
    });
    wrap_sync!(l, TYPES, "[method]fields.append", |d, fields: Fields, name: String, value: Vec<u8>| {
        let (handle, value) = (fields.rep(), trim(value));
        let done =
            if is_ignored(&name) { Ok(()) } else { HostFields::append(&mut d.http(), fields, name, value) };
        changed(d, handle, done)
    });
    wrap_sync!(l, TYPES, "[method]fields.delete", |d, fields: Fields, name: String| {
        let handle = fields.rep();
        let done = if is_ignored(&name) { Ok(()) } else { HostFields::delete(&mut d.http(), fields, name) };
        changed(d, handle, done)
    });
    wrap_sync!(l, TYPES, "[method]fields.clone", |d, fields: Fields| {
        let made = HostFields::clone(&mut d.http(), fields)?;
        Ok((counted(d, made)?,))
    });
    Ok(())
}

fn messages(l: &mut Linker<Data>) -> Result<()> {
    wrap_sync!(l, TYPES, "[method]request.get-headers", |d, request: Request| {
        let made = HostRequest::get_headers(&mut d.http(), request)?;
        Ok((counted(d, made)?,))
    });
    wrap_sync!(l, TYPES, "[method]response.get-headers", |d, response: Resource<types::Response>| {
        let made = HostResponse::get_headers(&mut d.http(), response)?;
        Ok((counted(d, made)?,))
    });
    wrap_sync!(l, TYPES, "[method]request.set-method", |d, request: Request, method: Method| {
        if matches!(&method, Method::Other(name) if name.len() > WORD) {
            return Ok((Err(()),));
        }
        Ok((HostRequest::set_method(&mut d.http(), request, method)?,))
    });
    wrap_sync!(l, TYPES, "[method]request.set-authority", |d, request: Request, name: Option<String>| {
        if name.as_ref().is_some_and(|name| name.len() > WORD) {
            return Ok((Err(()),));
        }
        Ok((HostRequest::set_authority(&mut d.http(), request, name)?,))
    });
    Ok(())
}
