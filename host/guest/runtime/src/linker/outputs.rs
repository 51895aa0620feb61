//! Functions that are wrapped though they are no commit points themselves: they attach the gate to bodies and keep the
//! standard streams apart. And `finish`, which is a point and ends a body.

use super::headers::WRONG_LENGTH;
use super::point::{Wraps, point};
use super::points::http;
use super::wrap::{WASI, must_exist, wrap_sync};
use crate::gate::body::{GateBody, TagStream, Tags};
use crate::instance::{Data, Direct};
use crate::wasi::WAITING;
use http::HeaderMap;
use http::header::CONTENT_LENGTH;
use std::time::Duration;
use tokio::time::timeout;
use wasmtime::component::{Resource, ResourceType};
use wasmtime::{Result, StoreContextMut, format_err};
use wasmtime_wasi::cli::WasiCliView;
use wasmtime_wasi::p2::bindings::cli::{stderr, stdout};
use wasmtime_wasi::p2::bindings::io::streams::HostOutputStream as Out;
use wasmtime_wasi::p2::{DynOutputStream, pipe::SinkOutputStream};
use wasmtime_wasi_http::WasiHttpView;
use wasmtime_wasi_http::p2::bindings::http::types;
use wasmtime_wasi_http::p2::body::{HostOutgoingBody, HyperOutgoingBody};
use wasmtime_wasi_http::p2::types::{HostOutgoingRequest, HostOutgoingResponse};

const TYPES: &str = "wasi:http/types";

type Request = Resource<HostOutgoingRequest>;
type Response = Resource<HostOutgoingResponse>;
type Body = Resource<HostOutgoingBody>;

pub(super) fn add_to_linker(l: &mut Wraps<'_>) -> Result<()> {
    bodies(l)?;
    finish(l)?;
    standard_streams(l)
}

/// Puts a body behind the instance's gate and remembers its tags under the body's handle.
fn gated(
    data: &mut Data,
    handle: u32,
    length: Option<u64>,
    body: HyperOutgoingBody,
    is_response: bool,
) -> Result<HyperOutgoingBody> {
    let room = data.session.memory.reserve(WAITING)?;
    let tags = Tags::new(is_response);
    data.outputs.bodies.insert(handle, tags.clone());
    data.outputs.bodiless.remove(&handle);
    Ok(GateBody::wrap(body, length, tags, data.session.gate().clone(), Some(room)))
}

/// The length that a head announces. One that is no number was refused when the body was made.
fn announced(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

fn bodies(l: &mut Wraps<'_>) -> Result<()> {
    wrap_sync!(l.linker, TYPES, "[method]outgoing-response.body", |d, response: Response| {
        let made = types::HostOutgoingResponse::body(&mut d.http(), Resource::new_borrow(response.rep()))?;
        if let Ok(handle) = &made
            && let head = d.table.get_mut(&response)?
            && let Some(body) = head.body.take()
        {
            let length = announced(&head.headers);
            let is_bodiless = d.outputs.is_head || head.status == 304;
            let body = gated(d, handle.rep(), length, body, true)?;
            if is_bodiless {
                d.outputs.bodiless.insert(handle.rep());
            }
            d.table.get_mut(&response)?.body = Some(body);
        }
        Ok((made,))
    });
    wrap_sync!(l.linker, TYPES, "[method]outgoing-request.body", |d, request: Request| {
        let made = types::HostOutgoingRequest::body(&mut d.http(), Resource::new_borrow(request.rep()))?;
        if let Ok(handle) = &made
            && let head = d.table.get_mut(&request)?
            && let Some(body) = head.body.take()
        {
            let length = announced(&head.headers);
            let body = gated(d, handle.rep(), length, body, false)?;
            d.table.get_mut(&request)?.body = Some(body);
        }
        Ok((made,))
    });
    wrap_sync!(l.linker, TYPES, "[method]outgoing-body.write", |d, body: Body| {
        let made = types::HostOutgoingBody::write(&mut d.http(), Resource::new_borrow(body.rep()))?;
        if let Ok(stream) = &made {
            let tags =
                d.outputs.bodies.get(&body.rep()).ok_or_else(|| format_err!("a body without a gate"))?;
            let tags = tags.clone();
            let gate = d.session.gate().clone();
            if tags.is_response() {
                d.outputs.responses.insert(stream.rep());
            }
            let slot = d.table.get_mut(stream)?;
            let inner = std::mem::replace(slot, Box::new(SinkOutputStream) as DynOutputStream);
            *slot = Box::new(TagStream::new(inner, tags, gate));
        }
        Ok((made,))
    });
    Ok(())
}

type Trailers = Option<Resource<types::Trailers>>;

fn is_response(data: &Data, body: &Body) -> bool {
    data.outputs.bodies.get(&body.rep()).is_some_and(|tags| tags.is_response())
}

/// Lets the end of the body and the trailers out, after the batch before them.
fn finish(l: &mut Wraps<'_>) -> Result<()> {
    point!(l, "wasi:http/types", "[static]outgoing-body.finish", unless false, responds is_response(d, &body), |d, body: Body, trailers: Trailers| {
        if let Some(tags) = d.outputs.bodies.remove(&body.rep()) {
            tags.finish(d.session.gate());
        }
        let is_bodiless = d.outputs.bodiless.remove(&body.rep());
        let r = match types::HostOutgoingBody::finish(&mut d.http(), body, trailers) {
            Err(e)
                if is_bodiless
                    && matches!(e.downcast_ref(), Some(types::ErrorCode::HttpResponseBodySize(_))) =>
            {
                Ok(())
            }
            r => r,
        };
        if let Err(error) = &r
            && d.session.grant().may_log(&[])
        {
            let module = d.session.grant().name();
            tracing::warn!(module, %error, "{WRONG_LENGTH}");
        }
        http(d, r)
    });
    Ok(())
}

/// What a guest prints is a log and commits nothing, though it goes through the same functions as a body.
fn standard_streams(l: &mut Wraps<'_>) -> Result<()> {
    wrap_sync!(l.linker, "wasi:cli/stdout", "get-stdout", |d| {
        let stream = stdout::Host::get_stdout(&mut d.cli())?;
        d.outputs.stdio.insert(stream.rep());
        Ok((stream,))
    });
    wrap_sync!(l.linker, "wasi:cli/stderr", "get-stderr", |d| {
        let stream = stderr::Host::get_stderr(&mut d.cli())?;
        d.outputs.stdio.insert(stream.rep());
        Ok((stream,))
    });
    let streams = format!("wasi:io/streams@{WASI}");
    must_exist(l.linker, &streams, "output-stream")?;
    // Handle numbers are reused: a number that stayed here would exempt the next body that gets it.
    l.linker.instance(&streams)?.resource_async(
        "output-stream",
        ResourceType::host::<DynOutputStream>(),
        |mut cx: StoreContextMut<'_, Data>, handle| {
            Box::new(async move { close(cx.data_mut(), handle).await })
        },
    )?;
    Ok(())
}

/// How long a turn with locks or documents waits for a server to take the last bytes of a stream that it closes.
const LAST_BYTES: Duration = Duration::from_secs(1);

/// Drops a stream, which waits for its last write. That is no commit point, since a guest drops its streams on the way out with an
/// error too.
async fn close(data: &mut Data, stream: u32) -> Result<()> {
    let holds_others_up =
        data.session.holds_lock() && data.outputs.direct.get(&stream) == Some(&Direct::Socket);
    let dropped = Out::drop(&mut data.table, Resource::new_own(stream));
    let dropped = match holds_others_up {
        true => Box::pin(timeout(LAST_BYTES, dropped)).await.unwrap_or_else(|_| {
            Err(format_err!("the module closed a socket with unsent data while it held a lock or a document; flush the socket before taking the lock"))
        }),
        false => dropped.await,
    };
    data.outputs.closed(stream);
    dropped
}
