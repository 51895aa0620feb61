//! HTTP on a listener of whatever kind.

use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use axum::Router;
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use numax_os::local_socket;
use numax_os::tcp::{ACCEPT_AGAIN, accept, undelivered};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;
use tokio::time::timeout;

use crate::api::Caller;

/// For the head of a request, and for the end of the last answer to be taken.
const PATIENCE: Duration = Duration::from_secs(30);

/// Bytes of a socket's buffers.
const BUFFER: usize = 64 << 10;

/// Bytes of a stranger's request. hyper may parse all that has come of one again for each new byte.
const HEAD: usize = 16 << 10;

/// Bytes of an API request's head. A percent-encoded key of 8 KiB must fit.
const API_BUFFER: usize = 128 << 10;

/// How long the rest of a refused request is read.
const DRAIN: Duration = Duration::from_secs(5);

/// Something that connections come to.
pub(crate) trait Listener: Send {
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    fn next(&self) -> impl Future<Output = Self::Stream> + Send;

    /// Where a connection comes from, if that tells clients apart.
    fn client(_: &Self::Stream) -> Option<IpAddr> {
        None
    }
}

impl Listener for local_socket::Listener {
    type Stream = local_socket::Stream;

    async fn next(&self) -> Self::Stream {
        loop {
            match self.accept().await {
                Ok((stream, _)) => return stream,
                Err(error) => cannot_accept(error),
            }
            tokio::time::sleep(ACCEPT_AGAIN).await;
        }
    }
}

impl Listener for TcpListener {
    type Stream = TcpStream;

    async fn next(&self) -> Self::Stream {
        accept(self, cannot_accept).await.0
    }

    fn client(stream: &Self::Stream) -> Option<IpAddr> {
        Some(numax_os::ports::client_at(stream.peer_addr().ok()?.ip()))
    }
}

fn builder() -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(PATIENCE);
    builder
}

/// Serves one connection to the API.
pub(crate) async fn api(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    router: Router,
    caller: Caller,
) -> io::Result<()> {
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(caller.clone());
        router.call(request)
    });
    let served = builder().max_buf_size(API_BUFFER).serve_connection(TokioIo::new(&mut stream), service);
    served.await.map_err(io::Error::other)?;
    // Closing with unread data resets the connection. A client that is still uploading would then miss the error response.
    timeout(DRAIN, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await?.map(drop)
}

/// Serves one request of an unauthenticated client. Pipelined requests would be answered without a pause, on threads
/// that the links to peers need too.
pub(crate) fn public(stream: TcpStream, router: Router) -> impl Future<Output = io::Result<()>> {
    // Not inside the future, which may be evicted before it first runs.
    let limited = keep_small(&SockRef::from(&stream));
    async move {
        limited?;
        respond_once(stream, router).await
    }
}

async fn respond_once(mut stream: TcpStream, router: Router) -> io::Result<()> {
    let service = TowerToHyperService::new(router);
    let served =
        builder().keep_alive(false).max_buf_size(HEAD).serve_connection(TokioIo::new(&mut stream), service);
    let served = served.await;
    // This fails if the client has gone already.
    let _ = stream.shutdown().await;
    let delivered = async {
        while undelivered(&stream) > 0 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(PATIENCE, delivered).await?;
    SockRef::from(&stream).set_linger(None)?;
    served.map_err(io::Error::other)
}

fn cannot_accept(error: io::Error) {
    tracing::debug!(%error, "cannot accept a connection");
}

/// A stranger makes the system hold little, and nothing once his connection has been pushed out.
fn keep_small(socket: &SockRef<'_>) -> io::Result<()> {
    socket.set_linger(Some(Duration::ZERO))?;
    socket.set_recv_buffer_size(BUFFER)?;
    socket.set_send_buffer_size(BUFFER)
}

/// Answers everything that comes, for ever. Beyond `most` connections the oldest of the client that has most is closed.
pub(crate) async fn all<L: Listener, F>(listener: L, most: usize, serve: impl Fn(L::Stream) -> F)
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let mut open = VecDeque::<(Option<IpAddr>, AbortHandle)>::new();
    loop {
        let stream = listener.next().await;
        let client = L::client(&stream);
        let served = serve(stream);
        let connection = tokio::spawn(async move {
            if let Err(error) = served.await {
                tracing::debug!(%error, "a connection ended");
            }
        });
        open.retain(|(_, connection)| !connection.is_finished());
        open.push_back((client, connection.abort_handle()));
        if open.len() > most
            && let Some((_, oldest)) = of_largest(&open).and_then(|at| open.remove(at))
        {
            oldest.abort();
            // Its file is closed before the next one is opened.
            tokio::task::yield_now().await;
        }
    }
}

/// The place of the first connection of the client that has most.
fn of_largest<T>(open: &VecDeque<(Option<IpAddr>, T)>) -> Option<usize> {
    let sizes = open.iter().map(|(client, _)| open.iter().filter(|(other, _)| other == client).count());
    sizes.enumerate().min_by_key(|(_, size)| std::cmp::Reverse(*size)).map(|(at, _)| at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_from_one_address_pushes_out_no_probe() {
        let from = |hosts: [u8; 4]| VecDeque::from(hosts.map(|host| (Some([10, 0, 0, host].into()), ())));
        assert_eq!([[1, 2, 2, 2], [1, 2, 3, 4]].map(|hosts| of_largest(&from(hosts))), [Some(1), Some(0)]);
    }
}
