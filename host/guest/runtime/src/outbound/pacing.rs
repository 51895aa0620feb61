//! Holds a module's TCP connections to its `bytes_sent_per_sec`. Without that quota, TCP is not limited.

use crate::grant::{ModuleGrant, PACKET_HEADERS};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::AsyncWrite;

/// Bytes that wasmtime lets a guest write to a socket at once.
const MAX_WRITE: usize = 64 << 10;

/// Waits until the module may make one write of `bytes`.
pub(crate) async fn pace_write(grant: Arc<ModuleGrant>, bytes: usize) {
    grant.pace_sending(bytes.min(MAX_WRITE) + PACKET_HEADERS).await;
}

/// A writer that waits for the module's rate.
pub(super) struct Paced<W> {
    output: W,
    grant: Arc<ModuleGrant>,
    waiting: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    /// Bytes that are paid for and not written yet.
    allowed: usize,
}

impl<W> Paced<W> {
    pub(super) fn new(output: W, grant: Arc<ModuleGrant>) -> Self {
        Paced { output, grant, waiting: None, allowed: 0 }
    }
}

impl<W: AsyncWrite + Unpin> AsyncWrite for Paced<W> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let me = self.get_mut();
        if me.allowed == 0 && !bytes.is_empty() {
            me.allowed = bytes.len().min(MAX_WRITE);
            me.waiting = Some(Box::pin(pace_write(me.grant.clone(), me.allowed)));
        }
        if let Some(waiting) = &mut me.waiting {
            ready!(waiting.as_mut().poll(cx));
            me.waiting = None;
        }
        let written = ready!(Pin::new(&mut me.output).poll_write(cx, &bytes[..bytes.len().min(me.allowed)]))?;
        me.allowed -= written;
        Poll::Ready(Ok(written))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().output).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().output).poll_shutdown(cx)
    }
}
