//! Standard output and error of a command whose caller is elsewhere: a caller that is slow makes the guest wait.

use super::async_writer::async_writer;
use bytes::Bytes;
use std::future::poll_fn;
use std::task::{Context, Poll, Waker};
use tokio::io::AsyncWrite;
use tokio::sync::mpsc::Sender;
use tokio_util::sync::PollSender;
use wasmtime_wasi::cli::{IsTerminal, StdoutStream};
use wasmtime_wasi::p2::{OutputStream, Pollable, StreamError, StreamResult};

/// What a guest may write at once.
const PERMIT: usize = 64 << 10;

/// One standard stream of an instance.
#[derive(Clone)]
pub(crate) struct Pipe(PollSender<Bytes>);

impl Pipe {
    pub(crate) fn new(sender: Sender<Bytes>) -> Pipe {
        Pipe(PollSender::new(sender))
    }

    /// Whether there is room for a piece now.
    fn room(&mut self) -> StreamResult<bool> {
        match self.0.poll_reserve(&mut Context::from_waker(Waker::noop())) {
            Poll::Pending => Ok(false),
            Poll::Ready(Ok(())) => Ok(true),
            Poll::Ready(Err(_)) => Err(StreamError::Closed),
        }
    }
}

impl IsTerminal for Pipe {
    fn is_terminal(&self) -> bool {
        false
    }
}

impl StdoutStream for Pipe {
    fn async_stream(&self) -> Box<dyn AsyncWrite + Send + Sync> {
        async_writer(self.p2_stream())
    }

    fn p2_stream(&self) -> Box<dyn OutputStream> {
        Box::new(self.clone())
    }
}

#[async_trait::async_trait]
impl Pollable for Pipe {
    async fn ready(&mut self) {
        // That nobody listens any more, the next write says.
        let _ = poll_fn(|cx| self.0.poll_reserve(cx)).await;
    }
}

impl OutputStream for Pipe {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        if !self.room()? || bytes.len() > PERMIT {
            return Err(StreamError::trap("a write that was not permitted"));
        }
        self.0.send_item(bytes).map_err(|_| StreamError::Closed)
    }

    fn flush(&mut self) -> StreamResult<()> {
        Ok(())
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        Ok(if self.room()? { PERMIT } else { 0 })
    }
}
