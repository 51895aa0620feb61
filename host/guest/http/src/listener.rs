//! Opens the listening socket, and derives the server's limits from the available memory and files.

use crate::buffers::{Buffers, LEAST_BUFFER};
use crate::config::Config;
use crate::connections::Connections;
use crate::held::HeldPool;
use crate::tls::Certificate;
use crate::worker::Shared;
use numax_os::ports::{self, OwnPort};
use socket2::{Domain, Protocol, Socket, TcpKeepalive, Type};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

/// Length of the kernel's accept queue.
const BACKLOG: u16 = 4096;

/// The smallest read buffer that hyper accepts.
const MIN_HEAD: usize = 8 << 10;

/// Detects clients that have lost their network, on Linux within two minutes. No timeout runs on a quiet event stream.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(5));

/// Why a server did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address cannot be bound.
    #[error("cannot listen: {0}")]
    Listen(io::Error),
    /// The certificate or its key is unusable.
    #[error("cannot serve HTTPS: {0}")]
    Tls(String),
    /// A thread or its event loop cannot be created.
    #[error("cannot start a thread for HTTP: {0}")]
    Thread(io::Error),
}

/// A bound socket. Pass it to [`Server::start`](crate::Server::start).
pub struct Listener {
    pub(crate) port: OwnPort,
    pub(crate) socket: TcpListener,
    pub(crate) shared: Shared,
    is_limited_by_memory: bool,
}

impl Listener {
    /// Loads the certificate and binds the address. Port 0 selects a free port.
    ///
    /// # Errors
    /// If either step fails.
    pub async fn bind(address: SocketAddr, mut config: Config) -> Result<Listener, StartError> {
        let files = usize::try_from(numax_os::process::raise_open_files()).unwrap_or(usize::MAX);
        config.max_head = config.max_head.max(MIN_HEAD);
        // A read buffer, a write buffer and the start of a body.
        let per_connection = config.max_head.saturating_mul(2).saturating_add(config.first_body);
        let memory = config.memory;
        let affordable = memory / per_connection;
        let limit = config.max_connections.min(files / 2).min(affordable).max(1);
        let buffers = Buffers::new(memory / 4, (memory / limit).saturating_sub(per_connection) / 2);
        // Connections in the accept queue receive data too.
        let receive_buffer = buffers.bound.min(memory / 2 / usize::from(BACKLOG)).max(LEAST_BUFFER);
        if !address.ip().is_loopback() {
            warn_about_kernel_limits(limit.saturating_mul(buffers.bound + receive_buffer));
        }
        let certificate = match config.tls.clone() {
            Some(files) => Some(Certificate::load(files).await.map_err(StartError::Tls)?),
            None => None,
        };
        let (socket, address) = listen(address, receive_buffer).map_err(StartError::Listen)?;
        let connections = Connections::new(limit);
        let held = HeldPool::new(files / 2, limit, memory);
        Ok(Listener {
            port: OwnPort::new(ports::Protocol::Tcp, address),
            socket,
            shared: Shared { config, address, connections, held, buffers, certificate },
            is_limited_by_memory: limit >= affordable,
        })
    }

    /// The connections that the server will accept.
    pub fn connections(&self) -> &Arc<Connections> {
        &self.shared.connections
    }

    /// How many connections the application may [take over](crate::Exchange::take_over) at once.
    pub fn held_limit(&self) -> usize {
        self.shared.held.limit
    }

    /// Whether [`Config::memory`] determines the connection limit.
    pub fn is_limited_by_memory(&self) -> bool {
        self.is_limited_by_memory
    }
}

fn warn_about_kernel_limits(socket_memory: usize) {
    if let Some(setting) = numax_os::tcp::memory_setting_for(socket_memory) {
        tracing::warn!(
            "clients can exhaust the system's TCP memory, which slows all uploads; run: sysctl net.ipv4.tcp_mem='{setting}'"
        );
    }
    if let Some(size) = numax_os::flows::tracked().and_then(|table| table.small_size()) {
        tracing::warn!(
            "the system's firewall tracks only {size} connections, so one client can block all others; see \
             \"Behind a firewall\" in docs/guides/http.md"
        );
    }
}

/// Accepted sockets inherit the options that are set here.
fn listen(address: SocketAddr, receive_buffer: usize) -> io::Result<(TcpListener, SocketAddr)> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(ports::REUSE_ADDRESS)?;
    socket.set_nonblocking(true)?;
    // A connection that the server does not close in order is reset.
    socket.set_linger(Some(Duration::ZERO))?;
    socket.set_tcp_keepalive(&KEEPALIVE)?;
    // Linux doubles the value. Other systems refuse a value above their own limit, which then applies.
    let _ = socket.set_recv_buffer_size(receive_buffer / 2);
    socket.bind(&address.into())?;
    socket.listen(BACKLOG.into())?;
    let listener = TcpListener::from(socket);
    let address = listener.local_addr()?;
    Ok((listener, address))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, copy, repeat, sink};

    #[test]
    fn connections_inherit_the_probes_for_a_client_that_has_vanished() {
        let (listener, addr) = listen(([127, 0, 0, 1], 0).into(), LEAST_BUFFER).unwrap();
        listener.set_nonblocking(false).unwrap();
        let _client = std::net::TcpStream::connect(addr).unwrap();
        assert!(socket2::SockRef::from(&listener.accept().unwrap().0).keepalive().unwrap());
    }

    #[test]
    fn a_fast_client_does_not_make_the_system_hold_more_of_its_input() {
        let (listener, addr) = listen(([127, 0, 0, 1], 0).into(), LEAST_BUFFER).unwrap();
        listener.set_nonblocking(false).unwrap();
        let mut client = std::net::TcpStream::connect(addr).unwrap();
        std::thread::spawn(move || copy(&mut repeat(0).take(64 << 20), &mut client));
        let (mut accepted, _) = listener.accept().unwrap();
        assert_eq!(copy(&mut accepted, &mut sink()).unwrap(), 64 << 20);
        assert!(socket2::SockRef::from(&accepted).recv_buffer_size().unwrap() <= LEAST_BUFFER);
    }
}
