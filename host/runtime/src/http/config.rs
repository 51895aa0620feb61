//! Settings of the HTTP server.

use super::tls::TlsFiles;
use std::num::NonZeroUsize;
use std::time::Duration;

/// Threads of each worker that read files and rows: so many files are open for it at a time, however many clients ask.
pub(super) const READERS: usize = 32;

/// Settings of an [`HttpServer`](crate::HttpServer).
#[derive(Clone, Debug)]
pub struct HttpConfig {
    /// Threads that serve. None: one for each core.
    pub workers: Option<NonZeroUsize>,
    /// Modules whose calls compute for long run on other threads than those.
    pub heavy_threads: bool,
    /// Bytes of a request's body. A longer one is refused with 413, or cut off with an error if that shows only when a
    /// guest reads it already.
    pub max_body: usize,
    /// Bytes of a request's body that have to be there, if it is as long, before a guest is asked: a client that only
    /// announces one holds no instance. 0 asks at once, for guests that answer while they are still being asked.
    pub first_body: usize,
    /// Bytes of a request's line and headers; at least 8 KiB.
    pub max_head: usize,
    /// Header lines of a request.
    pub max_headers: usize,
    /// Time that a client may keep the node waiting: for the head of a request, for its body, and for taking the answer.
    /// Every 4 KiB of a body or an answer give it another second, up to this again.
    pub slow_timeout: Duration,
    /// Time for a guest to begin its answer, and for what it goes on to do after the end of it. An answer that takes longer
    /// gives way when its module needs room.
    pub timeout: Duration,
    /// Time that a client which has closed its sending side may wait for more of its answer. Then it is taken for gone.
    pub linger: Duration,
    /// Routes of modules that do not run yet. Their requests get 503, and do not go to a module with a shorter route.
    pub awaited: Vec<numax_policy::KeyPattern>,
    /// Speaks TLS, and nothing else, with this certificate.
    pub tls: Option<TlsFiles>,
    /// Tells clients why a guest failed, and its stack: for development.
    pub show_errors: bool,
    /// Connections that are open at the same time. Half of the files that the process may open is the limit in any case,
    /// because the rest is for storage; and what they hold takes at most half as much memory as guests may have. One more
    /// ends the one that has been idle longest, and waits if there is none.
    pub max_connections: usize,
    /// How long requests may go on after [`HttpServer::shutdown`](crate::HttpServer::shutdown) was called.
    pub drain: Duration,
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
            timeout: Duration::from_secs(120),
            linger: Duration::from_secs(5),
            awaited: Vec::new(),
            tls: None,
            show_errors: false,
            max_connections: 4096,
            drain: Duration::from_secs(10),
        }
    }
}
