//! The standard input of a command.

use crate::error::RunError;
use bytes::Bytes;
use numax_policy::Policy;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, ReadBuf};
use wasmtime_wasi::WasiCtxBuilder;
use wasmtime_wasi::cli::{IsTerminal, StdinStream};
use wasmtime_wasi::p2::pipe::MemoryInputPipe;
use wasmtime_wasi::p2::{InputStream, Pollable, StreamError, StreamResult};

/// What is offered to a command as standard input. A read stops the guest unless its policy has `stdin = true`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Stdin {
    /// Nothing.
    #[default]
    Empty,
    /// The standard input of this process.
    Process,
    /// These bytes.
    Given(Bytes),
}

impl Stdin {
    pub(crate) fn connect(&self, context: &mut WasiCtxBuilder, policy: &Policy) {
        match self {
            _ if !policy.stdin() => context.stdin(Denied),
            Stdin::Empty => context,
            Stdin::Process => context.inherit_stdin(),
            Stdin::Given(bytes) => context.stdin(MemoryInputPipe::new(bytes.clone())),
        };
    }

    /// The error that stops a guest which reads without the grant.
    pub(crate) fn denial() -> RunError {
        RunError::Denied("stdin = true".to_owned())
    }
}

/// An input that stops the guest at the first read. Opening it is allowed, because standard libraries do that unasked.
#[derive(Clone, Copy)]
struct Denied;

impl IsTerminal for Denied {
    fn is_terminal(&self) -> bool {
        false
    }
}

impl StdinStream for Denied {
    fn async_stream(&self) -> Box<dyn AsyncRead + Send + Sync> {
        Box::new(Denied)
    }

    fn p2_stream(&self) -> Box<dyn InputStream> {
        Box::new(Denied)
    }
}

impl AsyncRead for Denied {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<std::io::Result<()>> {
        Poll::Ready(Err(std::io::ErrorKind::PermissionDenied.into()))
    }
}

#[async_trait::async_trait]
impl Pollable for Denied {
    async fn ready(&mut self) {}
}

impl InputStream for Denied {
    fn read(&mut self, _: usize) -> StreamResult<Bytes> {
        Err(StreamError::Trap(Stdin::denial().into()))
    }
}
