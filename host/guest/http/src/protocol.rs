//! The task of one connection: the TLS handshake, then HTTP/1 or HTTP/2, then the close.

use crate::connection::Direction;
use crate::handler::Handler;
use crate::read_budget::ReadBudget;
use crate::socket::{Socket, SocketIo};
use crate::timed_stream::TimedStream;
use crate::tls::{BoundedTls, Certificate};
use crate::worker::Worker;
use crate::{http1, http2};
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::io::{Join, join};
use tokio::time::timeout;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

type Transport = Either<SocketIo, Box<BoundedTls<TlsStream<Join<ReadBudget<SocketIo>, SocketIo>>>>>;

/// Serves a connection until it ends, is closed as idle, or its request is evicted.
pub(crate) async fn serve<H: Handler>(
    worker: Arc<Worker<H>>,
    budgets: Arc<http2::Budgets>,
    socket: Arc<Socket>,
    peer: SocketAddr,
) {
    let connection = socket.connection();
    let config = &worker.shared.config;
    connection.become_idle();
    let serving = async {
        let opening =
            Box::pin(timeout(config.slow_timeout, open(&socket, worker.shared.certificate.as_deref())));
        let Some(opened) = socket.stop.run_until_cancelled(opening).await else { return Ok(()) };
        let (transport, is_http_2) = opened??;
        connection.become_idle();
        socket.is_http_2.store(is_http_2, Relaxed);
        let stream = TimedStream::new(transport, socket.clone(), config);
        if is_http_2 {
            Box::pin(http2::serve(&worker, &budgets, stream, &socket, peer)).await?;
        } else {
            http1::serve(&worker, stream, &socket, peer).await?;
        }
        Ok::<(), Box<dyn Error + Send + Sync>>(())
    };
    // A connection that looks idle may still have the end of its last response in the kernel.
    let closed = async {
        connection.closed().await;
        let is_stalled = connection.waiting_since(Direction::Response).get().is_some();
        !connection.is_evicted() && !is_stalled && socket.undelivered() > 0
    };
    let should_deliver = tokio::select! {
        biased;
        should_deliver = closed => should_deliver,
        result = serving => {
            if let Err(error) = result {
                tracing::debug!(?error, "a connection ended");
            }
            true
        }
    };
    if should_deliver && !socket.is_truncated() {
        connection.become_idle();
        tokio::select! {
            biased;
            // Twice the timeout, because a slow reader's window opens only after it has read a whole buffer.
            () = socket.deliver(config.slow_timeout.saturating_mul(2)) => {}
            () = connection.closed() => {}
        }
    }
}

/// Completes the TLS handshake, and detects HTTP/2: by ALPN, or without TLS by the first bytes.
async fn open(socket: &Arc<Socket>, certificate: Option<&Certificate>) -> io::Result<(Transport, bool)> {
    // The star is included because proxies pass on HTTP/1 requests with the method `PRI`.
    let mut first = [0; 5];
    socket.peek(&mut first).await?;
    let Some(certificate) = certificate else { return Ok((Either::Left(socket.io()), &first == b"PRI *")) };
    // Saves the signature for a client that left while it waited in the accept queue.
    if socket.has_hung_up() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let stream = certificate.acceptor().accept(join(ReadBudget::new(socket.io()), socket.io())).await?;
    let is_http_2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    Ok((Either::Right(Box::new(BoundedTls::new(stream))), is_http_2))
}
