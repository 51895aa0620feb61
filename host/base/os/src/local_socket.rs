//! Connections between processes of one machine, named by a path. These are Unix domain sockets.

use std::{io, path::Path};

pub use tokio::net::{UnixListener as Listener, UnixStream as Stream};

/// Connects to the [`Listener`] at `path`.
///
/// # Errors
/// If no process listens there, or this user has no access.
pub async fn connect(path: &Path) -> io::Result<Stream> {
    Stream::connect(path).await
}
