//! Server settings.

use crate::tls::TlsFiles;
use ipnet::IpNet;
use std::time::Duration;

/// Settings of a [`Listener`](crate::Listener). Sizes are in bytes.
#[derive(Clone, Debug)]
pub struct Config {
    /// Open connections, HTTP/2 streams included. `memory` and half of the open-file limit also cap this number.
    pub max_connections: usize,
    /// Memory for the buffers of all connections.
    pub memory: usize,
    /// Size of a request line and its headers. Values below 8 KiB count as 8 KiB.
    pub max_head: usize,
    /// Number of request headers.
    pub max_headers: usize,
    /// Size of a request body.
    pub max_body: usize,
    /// How much of a request body the handler buffers.
    pub first_body: usize,
    /// How long a client may delay a handshake, request headers, a request body or a response.
    pub slow_timeout: Duration,
    /// How much longer an HTTP/2 upload may be silent while other uploads on its connection make progress.
    pub multiplexing_timeout: Duration,
    /// How long a connection stays open between requests. Zero disables keep-alive.
    pub keep_alive_timeout: Duration,
    /// How long a half-closed connection waits for more of its response before the client counts as gone.
    pub linger: Duration,
    /// How long open requests may continue after a shutdown begins.
    pub drain: Duration,
    /// Serves only HTTPS, with this certificate.
    pub tls: Option<TlsFiles>,
    /// Peers whose `X-Forwarded-For`, `-Host` and `-Proto` headers apply.
    pub trusted_proxies: Vec<IpNet>,
}
