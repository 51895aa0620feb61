//! HTTP for modules: an own server on hyper and h2, one thread with its own event loop per core, and one that gives each new
//! connection to the thread that has the fewest.
//!
//! A guest is polled inside its connection's task, so a request that never waits costs no task and no wake-up; one that
//! waits after its response head has gone moves to a task of its own. Files of a module's folder need no
//! guest. By default every request gets a fresh instance; a policy with `http.reuse.max` above one lets an instance serve
//! several, one after the other.
//!
//! | what clients share | where |
//! |---|---|
//! | room for connections and streams | `connections` |
//! | what h2 keeps beyond that room | `spare`; counted by `pinned` and `peaks` |
//! | a worker's rounds, by bytes and requests, for work that is cheap or cannot be told from a guest's | `paced` |
//! | a worker's time, as measured, for work that a client can make dear | `scheduler`; `portioned` and `sips` keep its polls short |

mod abortive;
mod arrivals;
mod backlog;
mod batch;
mod body;
mod buffers;
mod config;
mod connections;
mod files;
mod frames;
mod heavy;
mod http1;
mod http2;
mod kept;
mod paced;
mod patience;
mod peaks;
mod pinned;
mod polls;
mod portioned;
mod protocol;
mod received;
mod reply;
mod request;
mod router;
mod routes;
mod scheduled;
mod scheduler;
mod script;
mod server;
mod site;
mod slow;
mod spare;
mod tls;

pub use config::HttpConfig;
pub use script::HttpScript;
pub use server::HttpServer;
pub use tls::TlsFiles;
