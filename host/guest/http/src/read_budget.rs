//! Limits the input of one poll. A peer can send endless data that never reaches the caller, such as TLS key updates
//! or interim responses, and nothing can interrupt the poll that reads it.

use std::io::Result;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf, Take};

/// The size of one TLS record.
const BUDGET: u64 = 16 << 10;

/// A reader that yields to other tasks after every 16 KiB.
pub struct ReadBudget<R>(Take<R>);

impl<R: AsyncRead> ReadBudget<R> {
    /// Wraps a reader.
    pub fn new(input: R) -> Self {
        ReadBudget(input.take(BUDGET))
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for ReadBudget<R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let input = &mut self.get_mut().0;
        if input.limit() == 0 {
            input.set_limit(BUDGET);
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Pin::new(input).poll_read(cx, buf)
    }
}
