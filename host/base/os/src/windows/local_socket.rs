//! Connections between processes of one machine, named by a path. The file at the path holds the name of a named pipe.

use std::hash::{BuildHasher, RandomState};
use std::{fs, io, path::Path, time::Duration};

pub use tokio::net::windows::named_pipe::NamedPipeServer as Stream;
use tokio::net::windows::named_pipe::{ClientOptions, NamedPipeClient, ServerOptions};
use tokio::sync::Mutex;
use windows_sys::Win32::Foundation::ERROR_PIPE_BUSY;

/// How long a client waits for the listener to offer a free instance of the pipe.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Accepts connections from this machine.
#[derive(Debug)]
pub struct Listener {
    name: String,
    /// The instance of the pipe that the next client gets.
    next: Mutex<Stream>,
}

impl Listener {
    /// Creates a pipe with a random name, and writes that name to `path`. Needs a tokio runtime.
    ///
    /// # Errors
    /// If the pipe or the file cannot be created.
    pub fn bind(path: &Path) -> io::Result<Self> {
        let id = RandomState::new().hash_one(path);
        let name = pipe_name(id);
        let first = ServerOptions::new().first_pipe_instance(true).create(&name)?;
        fs::write(path, id.to_string())?;
        Ok(Self { name, next: Mutex::new(first) })
    }

    /// Waits for a client. Unlike on Unix, a client has no address.
    ///
    /// # Errors
    /// If the connection fails, or no further instance of the pipe can be created.
    pub async fn accept(&self) -> io::Result<(Stream, ())> {
        let mut next = self.next.lock().await;
        let connected = next.connect().await;
        let stream = std::mem::replace(&mut *next, ServerOptions::new().create(&self.name)?);
        connected.map(|()| (stream, ()))
    }
}

/// Connects to the [`Listener`] at `path`.
///
/// # Errors
/// If no process listens there, or this user has no access.
pub async fn connect(path: &Path) -> io::Result<NamedPipeClient> {
    let name = pipe_name(fs::read_to_string(path)?.parse().map_err(io::Error::other)?);
    let open = async {
        loop {
            match ClientOptions::new().open(&name) {
                Err(error) if error.raw_os_error() == Some(ERROR_PIPE_BUSY.cast_signed()) => {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                opened => return opened,
            }
        }
    };
    tokio::time::timeout(CONNECT_TIMEOUT, open).await?
}

fn pipe_name(id: u64) -> String {
    format!(r"\\.\pipe\numax-{id}")
}
