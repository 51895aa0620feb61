//! The control socket and the metrics listener.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use numax_api_types::{RuntimeControl, RuntimeIntrospection};
use numax_os::local_socket::Listener;
use numax_os::ports::{OwnPort, Protocol};
use tokio::net::TcpListener;
use tokio::task::AbortHandle;

use crate::access::{self, Access};
use crate::api::{self, Caller};
use crate::compress;
use crate::key::Key;
use crate::serve;
use crate::token::Token;

/// Connections to the address for health and metrics. Anybody may open them, and they must not take the files that storage
/// needs; probes and scrapers have a few.
const STRANGERS: usize = 32;

/// The open control socket of a node. It is gone when this is dropped.
#[derive(Debug)]
pub struct Door {
    key: Key,
    task: AbortHandle,
}

impl Door {
    /// Opens it in the folder of a datastore that this process has open: what an earlier one left there is removed.
    /// Within a tokio runtime.
    ///
    /// # Errors
    /// The system's.
    pub fn open(datastore: &Path, node: Arc<dyn RuntimeControl>) -> io::Result<Self> {
        let datastore = datastore.canonicalize()?;
        if let Ok(Some(old)) = Key::of(&datastore) {
            old.remove();
        }
        let (listener, socket) = listen(&datastore)?;
        numax_os::owner::set_mode(&socket, 0o600)?;
        let key = Key::new(datastore, socket)?;
        key.leave()?;
        let token = Token::Value { source: "control.json", value: key.token.clone() };
        let guard = from_fn_with_state(Access::new(token, None, Vec::new()), access::guard);
        // Most runs never get a connection, and should not pay for the router at startup.
        let router = LazyLock::new(move || api::router(node).layer(guard));
        let answer = move |stream| serve::api(stream, Router::clone(&router), Caller::ControlSocket);
        let task = tokio::spawn(serve::all(listener, usize::MAX, answer)).abort_handle();
        Ok(Self { key, task })
    }
}

impl Drop for Door {
    fn drop(&mut self) {
        self.task.abort();
        self.key.remove();
    }
}

/// An address at which anybody learns whether a node is well, and its metrics, until this is dropped.
#[derive(Debug)]
pub struct Observed {
    address: SocketAddr,
    _port: OwnPort,
    task: AbortHandle,
}

impl Observed {
    /// Listens there.
    ///
    /// # Errors
    /// If that cannot be.
    pub async fn listen(at: SocketAddr, node: Arc<dyn RuntimeIntrospection>) -> io::Result<Self> {
        let listener = TcpListener::bind(at).await?;
        let address = listener.local_addr()?;
        let router = api::public_router(node).layer(from_fn(compress::gzip));
        let answer = move |stream| serve::public(stream, router.clone());
        let _port = OwnPort::new(Protocol::Tcp, address);
        Ok(Self {
            address,
            _port,
            task: tokio::spawn(serve::all(listener, STRANGERS, answer)).abort_handle(),
        })
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Observed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// In the datastore, or where users have their sockets if that path is too long for one.
fn listen(datastore: &Path) -> io::Result<(Listener, PathBuf)> {
    let socket = datastore.join("control.sock");
    let _ = fs::remove_file(&socket);
    match Listener::bind(&socket) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            let folder = std::env::var_os("XDG_RUNTIME_DIR").map_or_else(std::env::temp_dir, PathBuf::from);
            // A process may have several nodes, and other users must not take the name beforehand.
            let socket = folder.join(format!("numax-{:016x}.sock", rand::random::<u64>()));
            Ok((Listener::bind(&socket)?, socket))
        }
        listener => Ok((listener?, socket)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn nodes_of_one_process_with_long_paths_have_a_socket_each() {
        let sockets = ["a", "b"].map(|name| listen(Path::new(&name.repeat(120))).unwrap().1);
        assert_ne!(sockets[0], sockets[1]);
        sockets.iter().for_each(|socket| fs::remove_file(socket).unwrap());
    }
}
