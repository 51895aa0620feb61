//! One connection: TLS if the server has a certificate, then HTTP/1 or HTTP/2.

use super::buffers::Growth;
use super::config::HttpConfig;
use super::connections::{Connection, Side, Silence};
use super::paced::{Pace, Paced, PacedOutput, Rounds};
use super::request::Worker;
use super::slow::{TimedStream, earned};
use super::{http1, http2};
use crate::sips::Sips;
use numax_os::tcp::undelivered;
use std::error::Error;
use std::io;
use std::net::Shutdown;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{Join, copy, join, sink};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

/// Bytes of an answer that the system takes before the client has room for them.
const UNSENT: u32 = 128 << 10;

/// How long input is thrown away that is left when all has been answered. To close the socket would reset it, and take the end of
/// the answer with it.
const LINGER: Duration = Duration::from_secs(2);

type Socket<'a, R> = Join<R, PacedOutput<'a>>;

type Transport<'a> = Either<Socket<'a, Paced<'a>>, Box<TlsStream<Socket<'a, Sips<Paced<'a>>>>>>;

/// What the end of a connection depends on.
#[derive(Default)]
pub(super) struct LastRequest {
    pub(super) is_http_10: AtomicBool,
    is_http_2: AtomicBool,
    /// Some of it may still be on its way.
    pub(super) has_body: AtomicBool,
}

/// A socket that is reset where closing it would do harm.
struct Abortive<'a> {
    stream: TcpStream,
    silence: Silence,
    last: &'a LastRequest,
    stop: &'a CancellationToken,
}

impl Abortive<'_> {
    /// Whether it is in the middle of an answer of HTTP/1.0, which ends where its connection does: nginx speaks that unless told
    /// otherwise, and would cache the beginning as the whole.
    fn is_cut_short(&self) -> bool {
        self.last.is_http_10.load(Ordering::Relaxed) && self.silence.is_asked()
    }

    /// Ends its output, unless that is cut short. True if the system has nothing left for the client: else it would keep the closed socket
    /// for minutes, outside of every limit. A node that stops leaves answers of HTTP/1 to it.
    fn finish(&self) -> bool {
        !self.is_cut_short() && {
            // It fails if the client has gone already.
            let _ = socket2::SockRef::from(&self.stream).shutdown(Shutdown::Write);
            self.leftovers() == 0
        }
    }

    fn leftovers(&self) -> usize {
        // A client of HTTP/2 writes while it reads, and a closed socket would answer that with a reset.
        let waits =
            |bytes| !self.stop.is_cancelled() || bytes > 1 && self.last.is_http_2.load(Ordering::Relaxed);
        Some(undelivered(&self.stream)).filter(|bytes| waits(*bytes)).unwrap_or(0)
    }

    /// Keeps its room while the client takes the rest, unless he falls far behind the least rate.
    async fn deliver(&self, connection: &Arc<Connection>, config: &HttpConfig) {
        // Its answer is whole.
        self.last.is_http_10.store(false, Ordering::Relaxed);
        // A slow reader's window opens only when it has read a buffer.
        let patience = config.slow_timeout.saturating_mul(2);
        let (mut before, mut waited) = (self.leftovers(), Duration::ZERO);
        // The end of the stream alone is worth nobody's wait.
        let claim = if before > 1 { connection.claim_again(config.timeout).await } else { None };
        for pause in (0..).map(|round: u32| Duration::from_millis(2 << round.min(7))) {
            if before == 0 || waited > patience {
                break;
            }
            self.silence.owes((before > 1 && claim.is_some()).then_some(waited));
            sleep(pause).await;
            // A ping or a line's end that stays unread would turn the close into a reset.
            let _ = self.stream.try_read(&mut [0; 1024]);
            let left = self.leftovers();
            waited = (waited + pause).saturating_sub(earned(before.saturating_sub(left)));
            before = left;
        }
    }
}

impl Drop for Abortive<'_> {
    fn drop(&mut self) {
        let linger = (!self.finish()).then_some(Duration::ZERO);
        // It fails if the client has gone already.
        let _ = socket2::SockRef::from(&self.stream).set_linger(linger);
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
    let has_ended = tokio::select! {
        biased;
        ended = serving => {
            if let Err(error) = ended {
                // What a module had to do with it was said where it happened.
                tracing::debug!(?error, "a connection ended");
            }
            true
        }
        never = pace.fetch(&rounds, &worker.scheduler, client) => match never {},
        () = connection.closed() => false,
    };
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
    let mut first = [0; 4];
    if worker.certificate.is_none() {
        stream.peek(&mut first).await?;
    }
    let (input, output) = stream.split();
    let (input, output) = (Paced { input, pace }, PacedOutput { output, pace });
    let Some(certificate) = &worker.certificate else {
        return Ok((Either::Left(join(input, output)), &first == b"PRI "));
    };
    let stream = certificate.acceptor().accept(join(Sips::of(input), output)).await?;
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    Ok((Either::Right(Box::new(stream)), is_http2))
}
