//! One connection: TLS if the server has a certificate, then HTTP/1 or HTTP/2.

use super::abortive::{Abortive, LastRequest};
use super::buffers::Growth;
use super::connections::{Connection, Side};
use super::paced::{Pace, Paced, PacedOutput, Rounds};
use super::request::Worker;
use super::slow::{Hangup, TimedStream};
use super::{http1, http2};
use crate::bounded_tls::BoundedTls;
use crate::sips::Sips;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::io::{Interest, Join, copy, join, sink};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

/// Bytes of an answer that the system takes before the client has room for them.
const UNSENT: u32 = 128 << 10;

/// How long input is thrown away that is left when all has been answered. To close the socket would reset it, and take the end of
/// the answer with it.
const LINGER: Duration = Duration::from_secs(2);

type Socket<'a, R> = Join<R, PacedOutput<'a>>;

type Transport<'a> = Either<Socket<'a, Paced<'a>>, Box<BoundedTls<TlsStream<Socket<'a, Sips<Paced<'a>>>>>>>;

impl Hangup for Transport<'_> {
    fn has_hung_up(&self) -> bool {
        let socket = match self {
            Either::Left(plain) => plain.writer(),
            Either::Right(tls) => tls.stream.get_ref().0.writer(),
        };
        let ready = std::pin::pin!(socket.output.ready(Interest::READABLE));
        matches!(ready.poll(&mut Context::from_waker(Waker::noop())), Poll::Ready(Ok(ready)) if ready.is_read_closed())
    }
}

/// Serves a connection until it ends, or another one needs its room.
pub(super) async fn serve(
    worker: Arc<Worker>,
    stream: std::net::TcpStream,
    connection: Connection,
    stop: CancellationToken,
) {
    let (connection, pace) = (Arc::new(connection), Pace::new(Growth::of(&worker.buffers)));
    let client = connection.asker().client();
    let rounds = worker.rounds.get(client, Rounds::default);
    let last = LastRequest::default();
    // Without it small answers wait for the client's acknowledgement; if it fails, they do.
    let _ = stream.set_nodelay(true);
    // Of a large buffer only what is on its way is of use.
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT);
    let has_had_time = connection.has_had_time(|| numax_os::tcp::age(&stream));
    // Whatever it is going to speak, it could have begun.
    if has_had_time && stream.peek(&mut [0]).is_err() {
        connection.hurry();
    }
    let Ok(stream) = TcpStream::from_std(stream) else { return };
    let mut socket = Abortive { stream, silence: connection.silence(Side::Answer), last: &last, stop: &stop };
    let serving = async {
        rounds.next_for_request(false).await;
        let opening = async {
            let opening = std::pin::pin!(open(&worker, &mut socket.stream, &pace));
            worker.scheduler.share(client, || worker.certificate.is_some(), opening).await
        };
        let opening = Box::pin(timeout(worker.config.slow_timeout, opening));
        let Some(opened) = stop.run_until_cancelled(opening).await else { return Ok(()) };
        let (transport, is_http2) = opened??;
        // Not before its first bytes were seen, which can take a busy worker long. A client of TLS could not ask before now,
        // and one of HTTP/2 may wait for the settings.
        if has_had_time && worker.certificate.is_none() && !is_http2 {
            connection.hurry();
        }
        let stream = TimedStream::new(transport, &worker.config, connection.silence(Side::Answer));
        if is_http2 {
            last.is_http_2.store(true, Ordering::Relaxed);
            return Ok(Box::pin(http2::serve(&worker, stream, &connection, &rounds, &stop)).await?);
        }
        let served = http1::serve(&worker, stream, &connection, &rounds, &pace, &last, &stop).await;
        let is_answered = served.as_ref().err().is_none_or(hyper::Error::is_parse);
        let has_input = || socket.stream.try_read(&mut [0]).is_ok_and(|unread| unread > 0);
        if is_answered && (last.has_body.load(Ordering::Relaxed) || has_input()) {
            let (mut input, mut nowhere) = (Paced { input: socket.stream.split().0, pace: &pace }, sink());
            Box::pin(stop.run_until_cancelled(timeout(LINGER, copy(&mut input, &mut nowhere)))).await;
        }
        Ok::<(), Box<dyn Error + Send + Sync>>(served?)
    };
    let has_ended = {
        let serving = std::pin::pin!(serving);
        // Who has sent much has had his chance to ask.
        let held_up = |waits| connection.set_held_up(waits && (!pace.is_bulky() || connection.has_request()));
        tokio::select! {
            biased;
            ended = worker.scheduler.watch(held_up, serving) => {
                if let Err(error) = ended {
                    // What a module had to do with it was said where it happened.
                    tracing::debug!(?error, "a connection ended");
                }
                true
            }
            // Behind `serving`, which tells it what is wanted without waking it.
            never = pace.fetch(&rounds, &worker.scheduler, client) => match never {},
            () = connection.closed() => false,
        }
    };
    connection.set_held_up(false);
    // One that has ended by itself waits until that is acknowledged. One that gives way stays only for the rest of an answer.
    if !socket.is_cut_short()
        && (has_ended || socket.leftovers() > 0 && connection.stays())
        && !socket.finish()
    {
        tokio::select! {
            () = Box::pin(socket.deliver(&connection, &worker.config)) => {}
            () = connection.closed() => {}
        }
    }
}

/// Shakes hands, and finds out whether the client speaks HTTP/2: by ALPN, or without TLS by its first bytes.
async fn open<'a>(
    worker: &Worker,
    stream: &'a mut TcpStream,
    pace: &'a Pace,
) -> io::Result<(Transport<'a>, bool)> {
    // With the star, since a proxy passes on a request of HTTP/1 whose method is `PRI`.
    let mut first = [0; 5];
    if worker.certificate.is_none() {
        stream.peek(&mut first).await?;
    } else if stream.ready(Interest::READABLE).await?.is_read_closed() {
        // One that has left while it waited still has its hello to read, and would get a signature.
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let (input, output) = stream.split();
    let (input, output) = (Paced { input, pace }, PacedOutput { output, pace });
    let Some(certificate) = &worker.certificate else {
        return Ok((Either::Left(join(input, output)), &first == b"PRI *"));
    };
    let stream = certificate.acceptor().accept(join(Sips::of(input), output)).await?;
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    Ok((Either::Right(Box::new(BoundedTls::of(stream))), is_http2))
}
