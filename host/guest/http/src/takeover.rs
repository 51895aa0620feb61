//! What an application provides to take a connection over.

use std::pin::Pin;
use tokio::io::{AsyncRead, AsyncWrite};

/// A byte stream to a client. Writes fail if the client reads too slowly.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// Serves a held connection until it ends.
pub type Takeover = Box<dyn FnOnce(Box<dyn Io>) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;
