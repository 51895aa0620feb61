//! Serves modules over HTTP: routes a request, admits it, and invokes the guest. The protocols are in `numax_http`.
//!
//! `handler` has the steps in order. A guest is polled in its connection's task, so a request that never waits costs no
//! task and no wake-up. A guest that continues after its response headers moves to a task of its own.

mod access_log;
mod admit;
mod batch;
mod blobs;
mod body;
mod check;
mod config;
mod failure;
mod handler;
mod heavy;
mod instances;
mod invoke;
mod kept;
mod live;
pub(crate) mod native;
mod reply;
mod router;
mod routes;
mod script;
mod server;
mod spin;

pub use config::HttpConfig;
pub use numax_http::TlsFiles;
pub use numax_http::files::Embedded;
pub use script::HttpScript;
pub use server::HttpServer;
