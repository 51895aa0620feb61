//! Turns the response of a guest that made `live` calls into a WebSocket or an event stream.

mod connection;
pub(super) mod documents;
mod guest;
mod hocuspocus;
mod origin;

pub(super) use guest::Worker;

use super::failure::FailureLog;
use super::instances::InstancePool;
use super::reply::{EVENTS, plain};
use crate::error::RunError;
use crate::grant::Quota;
use crate::live::{Close, Hub, Transport};
use crate::runtime::Runtime;
use crate::session::live::Plan;
use bytes::{Bytes, BytesMut};
use connection::Connection;
use guest::{BAD_BODY, Guest, MAX_BODY, read_body};
use http::header::{
    CACHE_CONTROL, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, SEC_WEBSOCKET_VERSION,
};
use http::{HeaderValue, Method, Response, StatusCode, Version, request, response};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use numax_http::websocket::{self, WebSocket};
use numax_http::{Client, Exchange, Takeover};
use numax_limits::{LivePermit, LivePool, Reservation, WeakMap};
use numax_yjs::MAX_DOCUMENT;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::io::AsyncReadExt;
use tokio_util::sync::CancellationToken;
use wasmtime_wasi_http::WasiBody;

/// Bytes that an HTTP/2 event stream buffers.
const STREAM_BUFFER: usize = 4 << 10;

/// Bytes of a message on a hocuspocus socket before the guest has granted any document.
const MAX_UNAUTHORISED: usize = 512 << 10;

/// The live connections of one server.
pub(super) struct Live {
    limit: usize,
    permits: Arc<LivePool>,
    /// By module.
    hubs: WeakMap<usize, Hub>,
    stop: CancellationToken,
}

/// A request that may become a live connection.
pub(super) struct Candidate<'a> {
    pub(super) request: Box<request::Parts>,
    pub(super) client: Client,
    pub(super) exchange: &'a Exchange,
    pub(super) pool: &'a Arc<InstancePool>,
    pub(super) worker: &'a Arc<Worker>,
}

impl Live {
    /// All connections close when `stop` is cancelled.
    pub(super) fn new(runtime: &Runtime, limit: usize, stop: CancellationToken) -> Arc<Live> {
        let permits = LivePool::new(limit as u64, &runtime.engine().config().guarantees);
        Arc::new(Live { limit, permits, hubs: WeakMap::default(), stop })
    }

    fn admit(
        &self,
        pool: &InstancePool,
        guest: &Guest,
    ) -> Result<(Arc<Hub>, LivePermit, Reservation), RunError> {
        let grant = pool.module.grant();
        let Some(permit) = self.permits.try_acquire(grant.account()) else {
            grant.exceeded(Quota::Connections);
            return Err(RunError::Busy(format!("{} live connections", self.limit)));
        };
        let hub = self.hubs.get(grant.identity(), || Hub::new(&pool.runtime, grant));
        let memory = hub
            .reserve(guest.size())
            .map_err(|_| RunError::out_of_memory(pool.runtime.pools().total_memory()))?;
        Ok((hub, permit, memory))
    }

    /// Accepts a request for which [`is_hocuspocus`] is true. Access and origin are checked later, for each document.
    pub(super) fn hold_hocuspocus(&self, candidate: Candidate<'_>) -> Response<WasiBody> {
        let Candidate { request, client, exchange, pool, worker } = candidate;
        let mut response = Response::new(WasiBody::default());
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        if websocket::accept(&request.headers, response.headers_mut()).is_none() {
            return bad_handshake();
        }
        let guest = Guest::new(worker.clone(), pool.module.grant().identity(), &request, client);
        let (hub, permit, memory) = match self.admit(pool, &guest) {
            Ok(admitted) => admitted,
            Err(error) => {
                return FailureLog { grant: pool.module.grant(), target: &request.uri }
                    .respond(&error, false);
            }
        };
        let stop = self.stop.child_token();
        let permits = self.permits.clone();
        let is_authorised = Arc::<AtomicBool>::default();
        let shared = hocuspocus::Shared { guest, hub, permits, is_authorised: is_authorised.clone() };
        exchange.take_over(Box::new(move |stream| {
            Box::pin(async move {
                let mut buffer = memory.another();
                let reserve = Box::new(move |bytes: usize| {
                    (bytes <= MAX_UNAUTHORISED || is_authorised.load(Relaxed)) && buffer.resize(bytes as u64)
                });
                let mut client = Transport::websocket(WebSocket::new(stream, MAX_DOCUMENT, reserve).await);
                let mut socket = hocuspocus::Socket::new(shared);
                let close = tokio::select! {
                    Err(close) = socket.run(&mut client) => close,
                    () = stop.cancelled() => Close::new(Close::RESTART, "the node is shutting down"),
                };
                drop(socket);
                client.close(close).await;
                drop((permit, memory));
            })
        }));
        response
    }

    /// Holds the connection if the guest has asked for that. Any other response is returned unchanged.
    pub(super) async fn hold(
        &self,
        candidate: Candidate<'_>,
        response: Response<WasiBody>,
    ) -> Response<WasiBody> {
        let Candidate { request, client, exchange, pool, worker } = candidate;
        let (mut head, body) = response.into_parts();
        let Some(plan) = head.extensions.remove::<Plan>().filter(|_| head.status.is_success()) else {
            return Response::from_parts(head, body);
        };
        let Some(body) = read_body(body).await else { return plain(StatusCode::BAD_GATEWAY, BAD_BODY) };
        let is_websocket = request.version == Version::HTTP_11 && websocket::is_requested(&request.headers);
        let has_events =
            head.headers.get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(EVENTS.as_bytes()));
        let body = if has_events && !is_websocket { body } else { Bytes::new() };
        if let Err((status, reason)) = negotiate(&request, &mut head, &plan, is_websocket) {
            return plain(status, reason);
        }
        if is_websocket && websocket::accept(&request.headers, &mut head.headers).is_none() {
            return bad_handshake();
        }

        let guest = Guest::new(worker.clone(), pool.module.grant().identity(), &request, client);
        let (hub, permit, memory) = match self.admit(pool, &guest) {
            Ok(admitted) => admitted,
            Err(error) => {
                return FailureLog { grant: pool.module.grant(), target: &request.uri }
                    .respond(&error, false);
            }
        };

        let is_gzip = !is_websocket
            && numax_gzip::is_accepted(&request.headers)
            && numax_gzip::mark_encoded(&mut head.headers);
        let max_message = if plan.edit.is_some() { MAX_DOCUMENT } else { MAX_BODY };
        let stop = self.stop.child_token();
        let last_id = last_event_id(&request);
        let mut connection = Connection::new(guest, hub, plan, pool);
        let serve: Takeover = Box::new(move |stream| {
            Box::pin(async move {
                let mut client = if is_websocket {
                    let mut buffer = memory.another();
                    let reserve = Box::new(move |bytes: usize| buffer.resize(bytes as u64));
                    Transport::websocket(WebSocket::new(stream, max_message, reserve).await)
                } else {
                    Transport::event_stream(stream, is_gzip)
                };
                let close = tokio::select! {
                    Err(close) = connection.run(&mut client, body, last_id) => close,
                    () = stop.cancelled() => Close::new(Close::RESTART, "the node is shutting down"),
                };
                client.close(close).await;
                drop((permit, memory));
            })
        });
        if request.version == Version::HTTP_2 {
            return Response::from_parts(head, as_body(serve));
        }
        exchange.take_over(serve);
        Response::from_parts(head, WasiBody::default())
    }
}

/// Whether a request opens a WebSocket at the root of one of the module's `http.yjs` routes.
pub(super) fn is_hocuspocus(pool: &InstancePool, request: &request::Parts) -> bool {
    let routes = &pool.module.grant().policy().http().yjs;
    routes.iter().any(|route| route.start().trim_end_matches('/') == request.uri.path().trim_end_matches('/'))
        && request.method == Method::GET
        && request.version == Version::HTTP_11
        && websocket::is_requested(&request.headers)
}

/// Refuses a WebSocket handshake. RFC 6455 requires the header with the supported version.
fn bad_handshake() -> Response<WasiBody> {
    let reason = "a WebSocket handshake needs a valid Sec-WebSocket-Key and Sec-WebSocket-Version: 13";
    let mut response = plain(StatusCode::BAD_REQUEST, reason);
    response.headers_mut().insert(SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
    response
}

/// Sets the status and headers that open the connection, or says why it is refused.
fn negotiate(
    request: &request::Parts,
    response: &mut response::Parts,
    plan: &Plan,
    is_websocket: bool,
) -> Result<(), (StatusCode, &'static str)> {
    let headers = &mut response.headers;
    if !origin::is_allowed(request, headers, is_websocket) {
        return Err((StatusCode::FORBIDDEN, origin::REFUSAL));
    }
    for name in [CONTENT_LENGTH, CONTENT_ENCODING, CONTENT_TYPE] {
        headers.remove(name);
    }
    if is_websocket {
        response.status = StatusCode::SWITCHING_PROTOCOLS;
        return Ok(());
    }
    if plan.edit.is_some() {
        return Err((
            StatusCode::UPGRADE_REQUIRED,
            "this document needs a WebSocket; a proxy must pass on the Upgrade header",
        ));
    }
    response.status = StatusCode::OK;
    let close = (request.version != Version::HTTP_2).then_some((CONNECTION, "close"));
    for (name, value) in [(CONTENT_TYPE, EVENTS), (CACHE_CONTROL, "no-store")].into_iter().chain(close) {
        let inserted = headers.try_insert(name, HeaderValue::from_static(value));
        inserted.map_err(|_| (StatusCode::BAD_GATEWAY, "the module's response has too many headers"))?;
    }
    Ok(())
}

fn last_event_id(request: &request::Parts) -> Option<String> {
    let header = request.headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let id = header.or_else(|| request.uri.query()?.split('&').find_map(|pair| pair.strip_prefix("at=")))?;
    (!id.is_empty()).then(|| id.to_owned())
}

/// An HTTP/2 stream cannot be taken over, so its events pass through a pipe into an ordinary body.
fn as_body(serve: Takeover) -> WasiBody {
    let (input, output) = tokio::io::duplex(STREAM_BUFFER);
    numax_tasks::spawn(serve(Box::new(input)));
    let chunks = futures_util::stream::unfold(output, |mut output| async move {
        let mut chunk = BytesMut::with_capacity(STREAM_BUFFER);
        let length = output.read_buf(&mut chunk).await.ok()?;
        (length > 0).then(|| (Ok(Frame::data(chunk.freeze())), output))
    });
    StreamBody::new(chunks).boxed_unsync()
}
