//! Calls `wasi:http/handler` of WASI 0.3.

use super::GuestResponse;
use crate::error::RunError;
use crate::gate::settled_body::{SettledBody, Source};
use crate::instance::Data;
use crate::instance::concurrent::drive;
use crate::linker::headers::{WRONG_LENGTH, counted};
use crate::wasi::WAITING;
use http::header::HOST;
use http::uri::{Authority, Scheme};
use http::{Request, StatusCode};
use numax_http::Client;
use numax_http::headers::{allows_body, content_length};
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use wasmtime::component::{Accessor, Resource};
use wasmtime::{AsContextMut, Result, Store, StoreContextMut};
use wasmtime_wasi_http::p3::bindings::Service;
use wasmtime_wasi_http::p3::bindings::http::types::ErrorCode;
use wasmtime_wasi_http::{Error, WasiBody, p3};

/// Bytes that are logged of an error code. The guest chooses its text.
const ERROR_TEXT: usize = 200;

/// Runs the guest until its response has ended and all its tasks have exited. Returns whether it has responded completely,
/// and not with 500. The body may be silent for `timeout`.
pub(super) async fn call(
    store: &mut Store<Data>,
    service: Arc<Service>,
    request: Request<WasiBody>,
    client: Client,
    respond: impl FnOnce(GuestResponse) + Send + 'static,
    timeout: Duration,
) -> Result<bool> {
    let request = incoming(store.data_mut(), request, client)?;
    drive(store, move |accessor| {
        Box::pin(async move {
            let response = service.wasi_http_handler().call_handle(accessor, request).await?;
            let has_succeeded = deliver(accessor, response, respond, timeout).await?;
            poll_fn(|cx| accessor.poll_no_interesting_tasks(cx)).await;
            Ok(has_succeeded)
        })
    })
    .await
}

fn incoming(data: &mut Data, request: Request<WasiBody>, client: Client) -> Result<Resource<p3::Request>> {
    let host = || Authority::try_from(request.headers().get(HOST)?.as_bytes()).ok();
    let authority = request.uri().authority().cloned().or_else(host);
    let mut request = p3::Request::from_http(&mut data.hooks, request).0;
    request.scheme = Some(if client.is_https { Scheme::HTTPS } else { Scheme::HTTP });
    request.authority = authority;
    let request = data.table.push(request)?;
    counted(data, request)
}

/// Sends the response after the next commit, and waits until the server has taken its body.
async fn deliver(
    accessor: &Accessor<Data>,
    response: Result<Resource<p3::Response>, ErrorCode>,
    respond: impl FnOnce(GuestResponse),
    timeout: Duration,
) -> Result<bool> {
    let (sender, source) = watch::channel(Source::Ahead);
    // No wait may come before this, or the driver would commit a failed request.
    let response = accessor.with(|mut store| take(store.as_context_mut(), response, source.clone()))?;
    let (gate, grant, is_head) = accessor.with(|mut store| {
        let data = store.data_mut();
        (data.session.gate().clone(), data.session.grant().clone(), data.outputs.is_head)
    });
    // The instance cannot end while this task runs in it.
    let _ = gate.settled().await;
    let response = match response {
        Ok(response) => response,
        Err(code) => {
            respond(Err(code));
            return Ok(false);
        }
    };
    let status = response.status();
    let length = content_length(response.headers());
    let room = accessor.with(|mut store| store.data_mut().session.memory.reserve(WAITING))?;
    respond(Ok(response.map(|body| {
        let mut body = SettledBody::new(body, gate, true, sender);
        body.read_ahead();
        body.gated(length, Some(room))
    })));
    let end = end_of_body(source, timeout).await?;
    let has_body = !is_head && allows_body(status);
    if has_body && end == Source::WrongLength && grant.may_log(&[]) {
        tracing::warn!(module = grant.name(), "{WRONG_LENGTH}");
    }
    Ok(status != StatusCode::INTERNAL_SERVER_ERROR && (!has_body || end == Source::Ended))
}

/// Takes the response from the guest, and rolls the turn back if it reports a failure.
fn take(
    mut store: StoreContextMut<'_, Data>,
    response: Result<Resource<p3::Response>, ErrorCode>,
    mut source: watch::Receiver<Source>,
) -> Result<GuestResponse> {
    let data = store.data_mut();
    data.session.forbid_requests_under_lock()?;
    data.session.leave_locked_section();
    let response = match response {
        Ok(response) => data.table.delete(response)?,
        Err(code) => {
            data.session.rollback();
            let text = code.to_string();
            return Ok(Err(text[..text.floor_char_boundary(ERROR_TEXT)].to_owned()));
        }
    };
    if response.status.is_server_error() {
        data.session.rollback();
    }
    // The guest can wait for this.
    let sent = async move {
        let end = source.wait_for(|source| source.is_over()).await.map(|end| *end);
        if matches!(end, Ok(Source::Ended)) { Ok(()) } else { Err(Error::ConnectionTerminated) }
    };
    response.into_http(store, sent).map(Ok)
}

/// Waits until the body has ended or has been dropped, and returns how far it came.
async fn end_of_body(mut source: watch::Receiver<Source>, limit: Duration) -> Result<Source, RunError> {
    loop {
        let state = *source.borrow_and_update();
        if state.is_over() {
            return Ok(state);
        }
        let changed = match state {
            Source::Awaited => tokio::time::timeout(limit, source.changed())
                .await
                .map_err(|_| RunError::SilentBody(limit))?,
            // The client reads slowly, for which the server has a timeout of its own.
            _ => source.changed().await,
        };
        if changed.is_err() {
            return Ok(state);
        }
    }
}
