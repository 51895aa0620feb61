//! Applies the [limits of headers](crate::linker::headers) to `wasi:http` 0.3.

use super::TYPES;
use crate::instance::Data;
use crate::linker::headers::{WORD, counted, limit_fields};
use crate::linker::wrap::wrap_sync;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi_http::WasiHttpView;
use wasmtime_wasi_http::p3::bindings::http::types::{self, HostFields, HostRequest, HostResponse, Method};

type Request = Resource<types::Request>;

pub(super) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    limit_fields!(l, TYPES, HostFields, |_, error| error.downcast());
    messages(l)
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
