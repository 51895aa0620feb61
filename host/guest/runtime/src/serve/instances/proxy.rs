//! Calls `wasi:http/incoming-handler` of WASI 0.2.

use super::GuestResponse;
use crate::instance::Data;
use crate::linker::headers::counted;
use http::{Request, StatusCode};
use numax_http::Client;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use wasmtime::Store;
use wasmtime::component::Resource;
use wasmtime_wasi_http::p2::bindings::Proxy;
use wasmtime_wasi_http::p2::bindings::http::types::{ResponseOutparam, Scheme};
use wasmtime_wasi_http::{WasiBody, WasiHttpView};

/// Runs the guest until it returns. Returns whether it has responded, and not with 500.
pub(super) async fn call(
    store: &mut Store<Data>,
    proxy: &Proxy,
    request: Request<WasiBody>,
    client: Client,
    respond: impl FnOnce(GuestResponse) + Send + Sync + 'static,
) -> wasmtime::Result<bool> {
    let data = store.data_mut();
    let scheme = if client.is_https { Scheme::Https } else { Scheme::Http };
    let request = data.http().new_incoming_request(scheme, request)?;
    // A reused instance could keep every request, so the headers count as its memory.
    let request = counted(data, request)?;
    let (out, has_succeeded) = response_outparam(data, respond)?;
    proxy.wasi_http_incoming_handler().call_handle(store, request, out).await?;
    Ok(has_succeeded.load(Relaxed))
}

/// The handle through which a guest responds, and a flag that is set once it has responded, and not with 500.
pub(super) fn response_outparam(
    data: &mut Data,
    respond: impl FnOnce(GuestResponse) + Send + Sync + 'static,
) -> wasmtime::Result<(Resource<ResponseOutparam>, Arc<AtomicBool>)> {
    let has_succeeded = Arc::new(AtomicBool::new(false));
    let outcome = has_succeeded.clone();
    // The callback runs after the commit of the turn before the response.
    let out = data.http().new_response_outparam_from_callback(move |response| {
        let is_good = response.as_ref().is_ok_and(|it| it.status() != StatusCode::INTERNAL_SERVER_ERROR);
        outcome.store(is_good, Relaxed);
        respond(response.map_err(|code| code.to_string()));
    })?;
    Ok((out, has_succeeded))
}
