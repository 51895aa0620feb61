//! Input that comes a little in each poll. The other side can send without end what never reaches a reader: interim answers, tickets and new
//! keys of TLS. A poll can be measured, but not interrupted.

use std::io::Result;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf, Take};

/// Bytes that are read before others have their turn: a record of TLS.
const SIP: u64 = 16 << 10;

pub(crate) struct Sips<R>(Take<R>);

impl<R: AsyncRead> Sips<R> {
    pub(crate) fn of(input: R) -> Self {
        Sips(input.take(SIP))
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Sips<R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let input = &mut self.get_mut().0;
        if input.limit() == 0 {
            input.set_limit(SIP);
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Pin::new(input).poll_read(cx, buf)
    }
}
