//! A server that a guest asks can send without end what never reaches the guest: interim answers, tickets of TLS. So its connection
//! reads a little in each poll, and [those are counted](crate::cpu::Processors::beside).

use std::io::Result;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, Join, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

/// Bytes that are read before others have their turn.
const SIP: u64 = 32 << 10;

pub(super) type Socket = Join<Sips, OwnedWriteHalf>;

pub(super) fn socket(stream: TcpStream) -> Socket {
    let (input, output) = stream.into_split();
    tokio::io::join(Sips(input.take(SIP)), output)
}

pub(super) struct Sips(tokio::io::Take<OwnedReadHalf>);

impl AsyncRead for Sips {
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
