//! An HTTP/1 and HTTP/2 server with TLS, timeouts and bounded memory. It knows nothing of WebAssembly or modules.
//!
//! Bind a [`Listener`] and give it one [`Handler`] for each worker thread. Every worker has its own event loop, and a
//! connection stays on one worker. The server does not tell clients apart: per-client limits belong in a reverse proxy.

mod body;
mod buffers;
mod clock;
mod config;
mod connection;
mod connections;
pub mod endpoint;
pub mod files;
#[doc(hidden)]
pub mod fuzz;
mod handler;
pub mod headers;
mod held;
mod http1;
mod http2;
mod listener;
mod log;
mod protocol;
mod proxy;
mod read_budget;
mod server;
mod socket;
mod takeover;
mod timed_stream;
mod tls;
pub mod websocket;
mod worker;

pub use body::{BodyError, RequestBody};
pub use config::Config;
pub use connection::{Activity, Exchange, STALL_TIME};
pub use connections::Connections;
pub use handler::Handler;
pub use listener::{Listener, StartError};
pub use proxy::Client;
pub use read_budget::ReadBudget;
pub use server::{BLOCKING_THREADS, Server};
pub use takeover::{Io, Takeover};
pub use tls::{BoundedTls, TlsFiles};
