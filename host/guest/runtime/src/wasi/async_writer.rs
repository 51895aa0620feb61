//! Lets WASI 0.3 write to a standard stream of WASI 0.2, so that both versions have the same limits.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::AsyncWrite;
use wasmtime_wasi::p2::{OutputStream, StreamError};

type Stream = Box<dyn OutputStream>;

/// The mutex only makes it `Sync`, which wasmtime requires.
struct AsyncWriter(Mutex<BoxFuture<'static, (Stream, Result<usize, StreamError>)>>);

pub(super) fn async_writer(stream: Stream) -> Box<dyn AsyncWrite + Send + Sync> {
    Box::new(AsyncWriter(Mutex::new(permit(stream))))
}

/// Waits until the stream permits a write, and returns how many bytes that may have.
fn permit(mut stream: Stream) -> BoxFuture<'static, (Stream, Result<usize, StreamError>)> {
    Box::pin(async move {
        loop {
            match stream.check_write() {
                Ok(0) => stream.ready().await,
                permit => return (stream, permit),
            }
        }
    })
}

impl AsyncWrite for AsyncWriter {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let waiting = self.get_mut().0.get_mut();
        let (mut stream, permitted) = ready!(waiting.as_mut().poll(cx));
        let written = permitted.and_then(|permitted| {
            let bytes = &bytes[..bytes.len().min(permitted)];
            stream.write(Bytes::copy_from_slice(bytes))?;
            stream.flush().map(|()| bytes.len())
        });
        *waiting = permit(stream);
        Poll::Ready(written.map_err(|_| ErrorKind::BrokenPipe.into()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
