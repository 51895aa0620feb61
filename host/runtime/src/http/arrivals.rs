//! New streams of HTTP/2: each gets room, waits in the [backlog](super::backlog), or is refused.

use super::backlog::{Backlog, urgency};
use super::connections::{AT_ONCE, Connection, Queued};
use super::http2::{KEPT, STREAMS};
use super::portioned::Portions;
use super::received::Received;
use super::request::content_length;
use crate::grant::ModuleGrant;
use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Error, Reason, RecvStream};
use http::header::COOKIE;
use http::{Request, Response, StatusCode, Uri};
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio::io::{AsyncRead, AsyncWrite};

/// Fields with cookies that count as one header. Browsers keep up to 180 for a site, and send each in a field of its own.
const COOKIES: usize = 200;

/// Bytes of a usual request in memory, and what a field takes there beside its name and value.
const LIGHT: usize = 12 << 10;
const FIELD: usize = 128;

type Stream = (Request<RecvStream>, SendResponse<Bytes>);

/// A new stream. If it has no room yet, something idle was told to give it some.
pub(super) struct Arrival {
    pub(super) request: Request<Received>,
    pub(super) respond: SendResponse<Bytes>,
    pub(super) room: Result<Connection, Queued>,
}

/// Those of one connection.
pub(super) struct Arrivals<'a, M> {
    connection: &'a Connection,
    portions: &'a Portions,
    max_headers: usize,
    module_of: M,
    ready: VecDeque<Arrival>,
    pub(super) backlog: Backlog<Stream>,
}

impl<'a, M: Fn(&Request<RecvStream>) -> Option<Arc<ModuleGrant>>> Arrivals<'a, M> {
    pub(super) fn new(
        connection: &'a Connection,
        portions: &'a Portions,
        max_headers: usize,
        module_of: M,
    ) -> Self {
        Arrivals {
            connection,
            portions,
            max_headers,
            module_of,
            ready: VecDeque::new(),
            backlog: Backlog::new(),
        }
    }

    /// Takes all new streams at once, beside so many that are `running`. h2 decodes every head that the socket has, to
    /// a hundred times its bytes on the wire: left in there while other connections are served, they would be in no budget.
    pub(super) fn poll(
        &mut self,
        h2: &mut h2::server::Connection<impl AsyncRead + AsyncWrite + Unpin, Bytes>,
        running: usize,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<(), Error>>> {
        let mut any = false;
        while let streams @ ..=KEPT = h2.num_wired_streams() {
            self.portions.count_streams(streams);
            let stream = match h2.poll_accept(cx)? {
                Poll::Ready(Some(stream)) => stream,
                Poll::Ready(None) => return Poll::Ready(None),
                Poll::Pending if !any => return Poll::Pending,
                Poll::Pending => return Poll::Ready(Some(Ok(()))),
            };
            any = true;
            if self.backlog.len() >= 2 * STREAMS as usize {
                self.backlog.retain(|(_, respond)| respond.poll_reset(cx).is_pending());
            }
            let stream = self.checked(stream).and_then(|stream| self.unless_deferred(stream, running));
            self.ready.extend(stream.and_then(|stream| self.with_room(stream)));
        }
        Poll::Ready(Some(Err(Reason::ENHANCE_YOUR_CALM.into())))
    }

    /// One that is to begin now, beside so many.
    pub(super) fn next(&mut self, running: usize) -> Option<Arrival> {
        let mut next = self.ready.pop_front();
        while next.is_none() {
            self.ready.shrink_to(AT_ONCE);
            let (request, mut respond) = self.backlog.pop(running)?;
            if respond.poll_reset(&mut Context::from_waker(Waker::noop())).is_pending() {
                next = self.with_room((request, respond));
            }
        }
        next
    }

    fn checked(&self, (mut request, mut respond): Stream) -> Option<Stream> {
        let (fields, cookies) = (request.headers().len(), request.headers().get_all(COOKIE).iter().count());
        // At once, as in HTTP/1: thousands of them are hundreds of kilobytes while their request waits. Cookies become one header.
        if fields - cookies.min(COOKIES).saturating_sub(1) > self.max_headers {
            let mut refusal = Response::new(());
            *refusal.status_mut() = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
            // It fails if the client has cancelled the stream.
            let _ = respond.send_response(refusal, true);
            return None;
        }
        let Some(uri) = copy_of(request.uri()) else {
            respond.send_reset(Reason::PROTOCOL_ERROR);
            return None;
        };
        *request.uri_mut() = uri;
        Some((request, respond))
    }

    fn unless_deferred(&mut self, stream: Stream, running: usize) -> Option<Stream> {
        let (request, _) = &stream;
        if running + self.ready.len() >= AT_ONCE
            && request.body().is_end_stream()
            && let Some(bytes) = bytes_if_light(request)
            && let Some(room) =
                (self.module_of)(request).and_then(|grant| self.connection.defer(grant, bytes))
        {
            self.backlog.push(urgency(request.headers()), room, stream);
            return None;
        }
        Some(stream)
    }

    fn with_room(&self, (request, mut respond): Stream) -> Option<Arrival> {
        let connection = self.connection;
        let extra =
            connection.extra_room_for_stream(|| bytes_if_light(&request).and((self.module_of)(&request)));
        let takes_trailers = extra.is_none();
        let room = extra.or_else(|| connection.room_for_stream());
        let Some(room) = room.map(Ok).or_else(|| connection.queue_stream().map(Err)) else {
            respond.send_reset(Reason::REFUSED_STREAM);
            return None;
        };
        let length = content_length(request.headers());
        let request = request.map(|stream| Received::new(stream, length, takes_trailers));
        Some(Arrival { request, respond, room })
    }
}

/// What head and body of a request hold while it waits, if that is at most [`LIGHT`]. h2 holds a body to its announced length.
fn bytes_if_light(request: &Request<RecvStream>) -> Option<usize> {
    let uri = request.uri();
    let line = [request.method().as_str(), uri.path(), uri.query().unwrap_or("")];
    let line = line.into_iter().chain(uri.authority().map(|host| host.as_str())).map(str::len);
    let fields = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + FIELD);
    let body = if request.body().is_end_stream() { 0 } else { content_length(request.headers())? };
    usize::try_from(body).ok()?.checked_add(line.chain(fields).sum()).filter(|bytes| *bytes <= LIGHT)
}

/// h2 gives host and path as slices of its buffers, each of which can have hundreds of kilobytes.
fn copy_of(uri: &Uri) -> Option<Uri> {
    let mut parts = uri.clone().into_parts();
    parts.authority = parts.authority.map(|host| host.as_str().parse()).transpose().ok()?;
    parts.path_and_query = parts.path_and_query.map(|path| path.as_str().parse()).transpose().ok()?;
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::connections::Connections;
    use std::future::poll_fn;
    use tokio::io::AsyncWriteExt;

    #[tokio::test]
    async fn no_head_waits_unless_there_is_room_for_it() {
        let (mut client, server) = tokio::io::duplex(64 << 10);
        client.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.unwrap();
        for stream in (1..200).step_by(2) {
            // HEADERS: GET http://x/
            client.write_all(&[0, 0, 6, 1, 5, 0, 0, 0, stream, 0x82, 0x86, 0x84, 1, 1, b'x']).await.unwrap();
        }
        let mut h2 = h2::server::handshake(server).await.unwrap();
        let connection = Connections::new(5).admit([127, 0, 0, 1].into()).await;
        let portions = Portions::default();
        let mut arrivals = Arrivals::new(&connection, &portions, 100, |_| None);
        poll_fn(|cx| arrivals.poll(&mut h2, 0, cx)).await.unwrap().unwrap();
        let arrivals = Vec::from_iter(std::iter::from_fn(|| arrivals.next(0)));
        assert_eq!(arrivals.iter().filter(|arrival| arrival.room.is_ok()).count(), 4 + 1);
        assert!(arrivals.len() <= 5 + 6, "one more for each that was told to give way");
        assert!(poll_fn(|cx| Poll::Ready(h2.poll_accept(cx).is_pending())).await);
    }

    #[test]
    fn a_copied_uri_keeps_no_buffer_alive() {
        for text in ["http://x/a?b", "https://x", "x:1", "/a", "*"] {
            let buffer = Bytes::from(text.to_owned());
            let copy = copy_of(&Uri::from_maybe_shared(buffer.clone()).unwrap()).unwrap();
            assert!(copy == text && buffer.is_unique(), "{text}");
        }
    }
}
