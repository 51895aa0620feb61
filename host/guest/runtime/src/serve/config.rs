//! Settings of the HTTP server.

use numax_http::TlsFiles;
use numax_http::files::Embedded;
use std::num::NonZeroUsize;
use std::time::Duration;

/// Settings of an [`HttpServer`](crate::HttpServer).
#[derive(Clone, Debug)]
pub struct HttpConfig {
    /// Worker threads. None means one for each core.
    pub workers: Option<NonZeroUsize>,
    /// Moves modules with long calls off the worker threads.
    pub heavy_threads: bool,
    /// Bytes of a request body. A longer body gets 413, or a read error if the guest has already started. A policy can
    /// replace this limit for some of its paths.
    pub max_body: usize,
    /// Bytes of a request body that must arrive before the request is admitted. A shorter body can go to
    /// `request-handler`. 0 starts the guest at once, always through `wasi:http`.
    pub first_body: usize,
    /// Bytes of a request line and its headers; at least 8 KiB.
    pub max_head: usize,
    /// Number of request headers.
    pub max_headers: usize,
    /// How long a client may delay its headers, its body or the response. Every 4 KiB transferred earn one second back.
    pub slow_timeout: Duration,
    /// How long a connection stays open between requests. Zero disables keep-alive.
    pub keep_alive_timeout: Duration,
    /// How long a guest may take to begin its response, and how long it may run after the response has ended.
    pub timeout: Duration,
    /// How long a half-closed connection waits for more of its response before the client counts as gone.
    pub linger: Duration,
    /// Routes of modules that do not run yet. Their requests get 503, and do not go to a module with a shorter route.
    pub awaited: Vec<numax_policy::KeyPattern>,
    /// The browser client. It is served on every host, whatever the routes of the modules are.
    pub browser_client: Option<Embedded>,
    /// Serves only HTTPS, with this certificate.
    pub tls: Option<TlsFiles>,
    /// Peers whose `X-Forwarded-For`, `-Host` and `-Proto` headers apply.
    pub trusted_proxies: Vec<ipnet::IpNet>,
    /// Logs one event for each request, with the target `access`.
    pub access_log: bool,
    /// Shows clients why a guest failed, with its stack trace. For development.
    pub show_errors: bool,
    /// Open connections, HTTP/2 streams included. Half of the open-file limit and half of guest memory also cap this number.
    pub max_connections: usize,
    /// How long requests may continue after [`HttpServer::shutdown`](crate::HttpServer::shutdown) is called.
    pub drain: Duration,
}

impl HttpConfig {
    /// The settings of a listener whose connections may use `memory` bytes.
    pub(super) fn listener(&self, memory: usize) -> numax_http::Config {
        numax_http::Config {
            max_connections: self.max_connections,
            memory,
            max_head: self.max_head,
            max_headers: self.max_headers,
            max_body: self.max_body,
            first_body: self.first_body,
            slow_timeout: self.slow_timeout,
            multiplexing_timeout: self.timeout,
            keep_alive_timeout: self.keep_alive_timeout,
            linger: self.linger,
            drain: self.drain,
            tls: self.tls.clone(),
            trusted_proxies: self.trusted_proxies.clone(),
        }
    }
}

impl Default for HttpConfig {
    fn default() -> Self {
        HttpConfig {
            workers: None,
            heavy_threads: true,
            max_body: 16 << 20,
            first_body: 64 << 10,
            max_head: 64 << 10,
            max_headers: 100,
            slow_timeout: Duration::from_secs(30),
            // Longer than the 60 s of common load balancers, so that they close first.
            keep_alive_timeout: Duration::from_secs(75),
            timeout: Duration::from_secs(120),
            linger: Duration::from_secs(5),
            awaited: Vec::new(),
            browser_client: None,
            tls: None,
            trusted_proxies: Vec::new(),
            access_log: false,
            show_errors: false,
            max_connections: 4096,
            drain: Duration::from_secs(10),
        }
    }
}
