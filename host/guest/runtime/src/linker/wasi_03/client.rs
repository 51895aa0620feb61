//! Wraps `wasi:http/client`, so that a request without a path is sent to `/`. wasmtime would refuse it.

use crate::instance::Data;
use crate::linker::wrap::must_exist;
use http::uri::PathAndQuery;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi_http::p3::bindings::http::client::HostWithStore;
use wasmtime_wasi_http::p3::bindings::http::types::Request;
use wasmtime_wasi_http::{WasiHttp, WasiHttpView};

const CLIENT: &str = "wasi:http/client@0.3.0";

pub(super) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    must_exist(l, CLIENT, "send")?;
    l.instance(CLIENT)?.func_wrap_concurrent("send", |accessor, (request,): (Resource<Request>,)| {
        Box::pin(async move {
            accessor.with(|mut store| -> Result<()> {
                let path = &mut store.data_mut().table.get_mut(&request)?.path_with_query;
                path.get_or_insert(PathAndQuery::from_static("/"));
                Ok(())
            })?;
            let http = accessor.with_getter::<WasiHttp>(Data::http);
            Ok((match <WasiHttp as HostWithStore<Data>>::send(&http, request).await {
                Ok(response) => Ok(response),
                Err(error) => Err(error.downcast()?),
            },))
        })
    })
}
