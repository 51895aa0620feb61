//! HTTP on a listener of whatever kind.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use numax_os::local_socket;
use numax_os::tcp::{ACCEPT_AGAIN, accept, undelivered};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::AbortHandle;

/// For the head of a request, and for the end of the last answer to be taken.
const PATIENCE: Duration = Duration::from_secs(30);

/// Bytes of a socket's buffers.
const BUFFER: usize = 64 << 10;

/// Bytes of a stranger's request. hyper may parse all that has come of one again for each new byte.
const HEAD: usize = 16 << 10;

pub(crate) type Body = UnsyncBoxBody<Bytes, Infallible>;

/// Something that connections come to.
pub(crate) trait Listener: Send {
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    fn next(&self) -> impl Future<Output = Self::Stream> + Send;

    /// Where a connection comes from, if that tells clients apart.
    fn client(_: &Self::Stream) -> Option<IpAddr> {
        None
    }

    /// Limits what its clients may ask.
    fn limit(_: &mut http1::Builder) {}

    /// Ends a connection that has been served.
    fn close(_: Self::Stream) -> impl Future<Output = ()> + Send {
        async {}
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
    type Stream = tokio::net::TcpStream;

    async fn next(&self) -> Self::Stream {
        loop {
            let (stream, _) = accept(self, cannot_accept).await;
            // That fails, on BSD, for a client that has left again.
            if keep_small(&SockRef::from(&stream)).is_ok() {
                return stream;
            }
        }
    }

    fn client(stream: &Self::Stream) -> Option<IpAddr> {
        Some(numax_os::ports::client_at(stream.peer_addr().ok()?.ip()))
    }

    /// Requests sent in advance would be answered without a pause, on threads that the links to peers need too.
    fn limit(builder: &mut http1::Builder) {
        builder.keep_alive(false).max_buf_size(HEAD);
    }

    async fn close(mut stream: Self::Stream) {
        // Either fails if the client has gone already.
        let _ = stream.shutdown().await;
        let delivered = async {
            while undelivered(&stream) > 0 {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        if tokio::time::timeout(PATIENCE, delivered).await.is_ok() {
            let _ = SockRef::from(&stream).set_linger(None);
        }
    }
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
pub(crate) async fn all<L: Listener + 'static, A, F>(listener: L, most: usize, answer: A)
where
    A: Fn(Request<Incoming>) -> F + Clone + Send + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let mut open = VecDeque::<(Option<IpAddr>, AbortHandle)>::new();
    loop {
        let mut stream = listener.next().await;
        let (client, answer) = (L::client(&stream), answer.clone());
        let service = service_fn(move |request| {
            let answer = answer(request);
            async move { Ok::<_, Infallible>(answer.await) }
        });
        let mut builder = http1::Builder::new();
        builder.timer(TokioTimer::new()).header_read_timeout(PATIENCE);
        L::limit(&mut builder);
        let connection = tokio::spawn(async move {
            if let Err(error) = builder.serve_connection(TokioIo::new(&mut stream), service).await {
                tracing::debug!(%error, "a connection ended");
            }
            L::close(stream).await;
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
