//! HTTP/2, on h2 itself. A client can stall one stream by flow control while its socket stays lively, and hyper would neither
//! show that nor end a single stream. Here each stream has the room, the clock and the rules of a connection of HTTP/1.

use super::arrivals::{Arrival, Arrivals};
use super::connections::{Connection, Side};
use super::paced::Rounds;
use super::polls::Polls;
use super::portioned::{Portioned, Portions};
use super::received::Received;
use super::request::{Worker, content_length, has_body};
use super::slow::Clock;
use super::spare::SentHeads;
use bytes::Bytes;
use h2::server::{Builder, SendResponse};
use h2::{Error, Reason, SendStream};
use http::header::{COOKIE, DATE};
use http::{HeaderMap, HeaderValue, Method, Request, Response};
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use wasmtime_wasi_http::WasiBody;

/// Streams of one connection at a time: the least that RFC 9113 recommends.
pub(super) const STREAMS: u32 = 100;

/// Streams that h2 may keep of one connection. It keeps those that were cancelled while they waited for the connection's window
/// for good, so at half as many the connection is asked to end.
pub(super) const KEPT: usize = 10 * STREAMS as usize;

/// Bytes of an answer that are handed to h2 at once: one frame. Streams take turns frame by frame, so with larger pieces
/// none of a hundred would be gone before nearly all are.
const PIECE: usize = 16 << 10;

/// Bytes of its body that each stream may send ahead. A connection's window has room for all of them, so that a guest which
/// does not read holds up no other stream.
const WINDOW: u32 = 64 << 10;

/// How long a client without streams has to take note that its connection ends.
const FAREWELL: Duration = Duration::from_secs(1);

/// What the streams of a connection share when they send.
struct Outlet {
    heads: SentHeads,
    polls: Polls,
}

impl Outlet {
    fn of(connection: &Connection) -> Outlet {
        Outlet { heads: SentHeads::new(connection.spare()), polls: Polls::default() }
    }
}

pub(super) async fn serve(
    worker: &Arc<Worker>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    connection: &Arc<Connection>,
    rounds: &Arc<Rounds>,
    stop: &CancellationToken,
) -> Result<(), Error> {
    let ((input, output), portions) = (tokio::io::split(stream), Portions::default());
    let stream = tokio::io::join(Portioned::new(input, &portions, connection.spare()), output);
    let outlet = Arc::new(Outlet::of(connection));
    let mut serving = pin!(serve_streams(worker, stream, connection, rounds, &portions, &outlet, stop));
    let portion = poll_fn(|cx| {
        portions.begin();
        let polled = serving.as_mut().poll(cx);
        outlet.polls.notify(cx);
        polled
    });
    worker.scheduler.share(connection.asker().client(), || true, pin!(portion)).await
}

/// Takes streams until the connection ends. It is asked to when it is [full](Portions::is_full).
async fn serve_streams(
    worker: &Arc<Worker>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    connection: &Arc<Connection>,
    rounds: &Arc<Rounds>,
    portions: &Portions,
    outlet: &Arc<Outlet>,
    stop: &CancellationToken,
) -> Result<(), Error> {
    let handshake = Builder::new()
        .max_concurrent_streams(STREAMS)
        // See `Pinned`.
        .header_table_size(0)
        // A browser that leaves a page cancels all that it has just asked for.
        .max_pending_accept_reset_streams(STREAMS as usize)
        // h2 would count them over all of a connection's life, and a proxy's has one for each upload that is answered early. Those that
        // have not left yet are among the `KEPT`, and `Portioned` lets few come between two looks at that.
        .max_local_error_reset_streams(None)
        .max_header_list_size(u32::try_from(worker.config.max_head).unwrap_or(u32::MAX))
        .initial_window_size(WINDOW)
        .initial_connection_window_size(WINDOW * STREAMS)
        .handshake(stream);
    let patience = worker.config.slow_timeout;
    let mut h2 = timeout(patience, handshake).await.map_err(|_| Reason::SETTINGS_TIMEOUT)??;
    let (mut streams, mut ending, mut is_first) = (JoinSet::new(), false, true);
    let module_of =
        |request: &Request<_>| Some(worker.routes.find(request, worker.number).ok()?.module.grant().clone());
    let mut arrivals = Arrivals::new(connection, portions, worker.config.max_headers, module_of);
    loop {
        while let Some(arrival) = arrivals.next(streams.len()) {
            streams.spawn(admit(
                worker.clone(),
                connection.clone(),
                rounds.clone(),
                outlet.clone(),
                arrival,
                is_first,
            ));
            is_first = false;
        }
        let (running, next_look) = (streams.len(), arrivals.backlog.next_look());
        let idle = sleep(if ending { FAREWELL } else { patience });
        tokio::select! {
            biased;
            Some(_) = streams.join_next() => continue,
            () = stop.cancelled(), if !ending => {}
            () = idle, if streams.is_empty() => match ending {
                // The end of an answer still waits in h2 or TLS, for as long as the socket's clock lets it.
                true if connection.has_request() => continue,
                true => return Ok(()),
                false => {}
            },
            () = next_look => {
                arrivals.backlog.look(connection.is_backed_up(), running);
                continue;
            }
            next = poll_fn(|cx| arrivals.poll(&mut h2, running, cx)) => {
                let Some(()) = next.transpose()? else { return Ok(()) };
                if ending || !portions.is_full() && h2.num_wired_streams() <= KEPT / 2 {
                    continue;
                }
            }
        }
        ending = true;
        h2.graceful_shutdown();
    }
}

/// Serves a stream until it ends, or another one needs its room. A connection's first takes its client's time without waiting for it: the
/// connection could be closed as silent meanwhile.
async fn admit(
    worker: Arc<Worker>,
    connection: Arc<Connection>,
    rounds: Arc<Rounds>,
    outlet: Arc<Outlet>,
    arrival: Arrival,
    is_first: bool,
) {
    let Arrival { request, mut respond, room } = arrival;
    let room = match room {
        Ok(room) => Some(room),
        Err(_queued) => connection.admit_stream().await,
    };
    let Some(room) = room.map(Arc::new) else {
        return respond.send_reset(Reason::REFUSED_STREAM);
    };
    let serving = async {
        // A few requests of its client, and then the others.
        let place = rounds.next_for_stream().await;
        let mut exchange = pin!(async {
            drop(place);
            exchange(&worker, &room, &outlet, request, &mut respond).await
        });
        // Only its beginning, which is all of most: later its guest may hold what other clients wait for.
        let (client, begins) = (room.asker().client(), || !room.has_request());
        let exchange = pin!(poll_fn(|cx| match is_first && begins() {
            true => worker.scheduler.measure(client, || exchange.as_mut().poll(cx)),
            false => exchange.as_mut().poll(cx),
        }));
        worker.scheduler.share(client, || !is_first && begins(), exchange).await
    };
    let ended = tokio::select! {
        ended = serving => ended,
        () = room.closed() => Err(if room.was_claimed() { Reason::CANCEL } else { Reason::REFUSED_STREAM }.into()),
        () = room.overstayed() => Err(Reason::REFUSED_STREAM.into()),
    };
    if let Err(error) = ended {
        respond.send_reset(error.reason().unwrap_or(Reason::INTERNAL_ERROR));
    }
}

async fn exchange(
    worker: &Worker,
    room: &Arc<Connection>,
    outlet: &Outlet,
    mut request: Request<Received>,
    respond: &mut SendResponse<Bytes>,
) -> Result<(), Error> {
    let busy = room.begin();
    join_cookies(request.headers_mut());
    let is_head = request.method() == Method::HEAD;
    // No `100 Continue`: HAProxy 2.6 drops the body of an answer whose head it reads together with that.
    let answer = tokio::select! {
        biased;
        _ = poll_fn(|cx| respond.poll_reset(cx)) => return Ok(()),
        answer = worker.answer(request, &busy) => answer,
    };
    let (mut head, body) = answer.into_parts();
    if !outlet.heads.make_room(&head.headers) {
        return Err(Reason::ENHANCE_YOUR_CALM.into());
    }
    // The head holds its stream's room until h2 has let go of its date.
    let now = || httpdate::fmt_http_date(SystemTime::now()).into_bytes();
    let (date, gone) =
        Piece::in_header(head.headers.get(DATE).map_or_else(now, |date| date.as_bytes().into()))?;
    head.headers.insert(DATE, date);
    let length = content_length(&head.headers).or(body.size_hint().exact());
    let bodiless = is_head || !has_body(head.status) || length == Some(0);
    let stream = respond.send_response(Response::from_parts(head, ()), bodiless)?;
    let mut clock = Clock::new(worker.config.slow_timeout, room.silence(Side::Answer));
    taken(gone, 0, &mut clock, room, outlet).await?;
    if bodiless { Ok(()) } else { send(body, length, stream, clock, room, outlet).await }
}

/// Sends a body of which so many bytes are left, if that is known. Each piece waits until the one before is gone, so h2 never
/// holds more than one, and none of a stream that has given its room back.
async fn send(
    mut body: WasiBody,
    mut left: Option<u64>,
    mut stream: SendStream<Bytes>,
    mut clock: Clock,
    room: &Connection,
    outlet: &Outlet,
) -> Result<(), Error> {
    while left != Some(0) {
        let frame = tokio::select! {
            biased;
            _ = poll_fn(|cx| stream.poll_reset(cx)) => return Ok(()),
            frame = body.frame() => frame.transpose().map_err(|_| Reason::INTERNAL_ERROR)?,
        };
        let mut bytes = match frame.map(Frame::into_data) {
            Some(Ok(bytes)) => bytes,
            Some(Err(trailers)) => {
                let mut trailers = trailers.into_trailers().unwrap_or_default();
                if !outlet.heads.make_room(&trailers) {
                    return Err(Reason::ENHANCE_YOUR_CALM.into());
                }
                let Some(first) = trailers.values_mut().next() else {
                    return stream.send_data(Bytes::new(), true);
                };
                // They can be as large as a head, and hold the stream's room as that does.
                let gone;
                (*first, gone) = Piece::in_header(first.as_bytes().into())?;
                stream.send_trailers(trailers)?;
                return Ok(taken(gone, 0, &mut clock, room, outlet).await?);
            }
            None => return stream.send_data(Bytes::new(), true),
        };
        while !bytes.is_empty() {
            let length = bytes.len().min(PIECE);
            let (piece, gone) = Piece::of(bytes.split_to(length));
            left = left.map(|left| left.saturating_sub(length as u64));
            stream.send_data(piece, left == Some(0))?;
            taken(gone, length, &mut clock, room, outlet).await?;
        }
    }
    Ok(())
}

/// Waits until a piece is gone, in its client's time from when it was offered to him.
/// What the other streams of its connection send meanwhile earns it time too: a hundred of
/// them on a slow line take turns.
async fn taken(
    mut gone: oneshot::Receiver<()>,
    length: usize,
    clock: &mut Clock,
    room: &Connection,
    outlet: &Outlet,
) -> Result<(), Reason> {
    let (mut before, mut offered) = (room.carried_bytes(0), outlet.polls.next());
    poll_fn(|cx| {
        if Pin::new(&mut gone).poll(cx).is_ready() {
            let all = room.carried_bytes(length).wrapping_sub(before);
            clock.expired(cx, Some(all));
            return Poll::Ready(Ok(()));
        }
        ready!(offered(cx));
        while clock.expired(cx, None) {
            let now = room.carried_bytes(0);
            if now == before {
                return Poll::Ready(Err(Reason::CANCEL));
            }
            clock.expired(cx, Some(now.wrapping_sub(std::mem::replace(&mut before, now))));
        }
        Poll::Pending
    })
    .await
}

/// Bytes that tell when h2 has let go of them.
struct Piece {
    bytes: Bytes,
    _gone: oneshot::Sender<()>,
}

impl Piece {
    fn of(bytes: Bytes) -> (Bytes, oneshot::Receiver<()>) {
        let (_gone, gone) = oneshot::channel();
        (Bytes::from_owner(Piece { bytes, _gone }), gone)
    }

    /// The same as the value of a header. It is sensitive, so that h2 never keeps it in its table.
    fn in_header(bytes: Vec<u8>) -> Result<(HeaderValue, oneshot::Receiver<()>), Reason> {
        let (bytes, gone) = Piece::of(bytes.into());
        let mut value = HeaderValue::from_maybe_shared(bytes).map_err(|_| Reason::INTERNAL_ERROR)?;
        value.set_sensitive(true);
        Ok((value, gone))
    }
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Clients send each cookie in a field of its own, and applications must get one (RFC 9113, 8.2.3).
fn join_cookies(headers: &mut HeaderMap) {
    let cookies: Vec<_> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1
        && let Ok(joined) = HeaderValue::try_from(cookies.join(&b"; "[..]))
    {
        headers.insert(COOKIE, joined);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::connections::Connections;
    use std::task::Context;

    #[tokio::test]
    async fn a_stream_lasts_until_its_trailers_have_left() {
        for first in ["", "1"] {
            let (client, server) = tokio::io::duplex(64 << 10);
            let (mut asks, client) = h2::client::handshake(client).await.unwrap();
            tokio::spawn(client);
            let (answer, _) = asks.send_request(Request::get("http://x/").body(()).unwrap(), true).unwrap();
            let mut h2 = h2::server::handshake(server).await.unwrap();
            let stream =
                h2.accept().await.unwrap().unwrap().1.send_response(Response::new(()), false).unwrap();
            let room = Connections::new(5).admit([127, 0, 0, 1].into()).await;
            let trailers = HeaderMap::from_iter([(COOKIE, HeaderValue::from_static(first))]);
            let end = std::future::ready(Some(Ok(trailers.clone())));
            let body = WasiBody::default().with_trailers(end).boxed_unsync();
            let clock = Clock::new(Duration::from_secs(60), room.silence(Side::Answer));
            let outlet = Outlet::of(&room);
            let mut sending = pin!(send(body, None, stream, clock, &room, &outlet));
            assert!(poll_fn(|cx| Poll::Ready(sending.as_mut().poll(cx).is_pending())).await);
            tokio::spawn(async move { h2.accept().await.is_none() });
            sending.await.unwrap();
            assert_eq!(answer.await.unwrap().into_body().trailers().await.unwrap(), Some(trailers));
        }
    }

    #[tokio::test]
    async fn a_clients_time_runs_only_once_its_connection_was_polled() {
        let room = Connections::new(5).admit([127, 0, 0, 1].into()).await;
        let (outlet, (_piece, gone)) = (Outlet::of(&room), Piece::of(Bytes::from("x")));
        let mut clock = Clock::new(Duration::from_millis(1), room.silence(Side::Answer));
        let mut waiting = pin!(taken(gone, 1, &mut clock, &room, &outlet));
        assert!(timeout(Duration::from_millis(50), waiting.as_mut()).await.is_err());
        outlet.polls.notify(&Context::from_waker(std::task::Waker::noop()));
        assert_eq!(timeout(Duration::from_secs(60), waiting).await, Ok(Err(Reason::CANCEL)));
    }
}
