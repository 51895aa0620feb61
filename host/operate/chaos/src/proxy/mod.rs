//! A round-robin reverse proxy that counts responses and injects the faults of requests.
//!
//! Like a proxy without health checks, it skips only a node that refuses the connection. A node that is cut off still gets its
//! share. A request to a paused node waits. If a node dies during a request, the client gets 502.

mod faults;
mod observe;
#[cfg(test)]
mod tests;
mod upstream;

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::report::Requests;
use crate::schedule::FaultKind;
use observe::{DefaultError, is_static};
pub use upstream::forward;

/// While a request fault lasts, it strikes the first request and one in this many of the others. So a client's retry usually succeeds.
const STRIKE_ONE_IN: u32 = 3;

type Body = UnsyncBoxBody<Bytes, hyper::Error>;

#[derive(Clone, Copy, Default)]
struct Backend {
    address: Option<SocketAddr>,
    /// The requests in progress whose method may write.
    writes: usize,
}

#[derive(Default)]
struct State {
    backends: Vec<Backend>,
    next: usize,
    fault: Option<FaultKind>,
    /// The requests that the present fault has struck.
    struck: u64,
    /// The requests that wait for a response, and the open WebSockets.
    open: u64,
    /// A moving average of the time until the response to a write.
    write_latency: Duration,
    requests: Requests,
    /// The folder of the files that the nodes serve without the module.
    files: Option<PathBuf>,
    default_errors: BTreeSet<DefaultError>,
}

/// A handle to the proxy.
#[derive(Clone)]
pub(crate) struct Proxy(Arc<Mutex<State>>);

impl Proxy {
    /// A proxy for this many nodes, all of which are down.
    pub(crate) fn new(nodes: usize) -> Self {
        Self(Arc::new(Mutex::new(State { backends: vec![Backend::default(); nodes], ..State::default() })))
    }

    /// Sets the folder of the module's static files.
    pub(crate) fn with_files(self, folder: Option<PathBuf>) -> Self {
        self.0.lock().files = folder;
        self
    }

    /// Serves clients until the future is dropped.
    pub(crate) async fn serve(self, listener: TcpListener) {
        let mut connections = JoinSet::new();
        loop {
            let (stream, _) = numax_os::tcp::accept(&listener, drop).await;
            let _ = stream.set_nodelay(true);
            let proxy = self.clone();
            let service = service_fn(move |request| proxy.clone().respond(request));
            let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
            connections.spawn(connection.with_upgrades());
            while connections.try_join_next().is_some() {}
        }
    }

    /// Sets a node's HTTP address, or `None` while it is down.
    pub(crate) fn attach(&self, node: usize, address: Option<SocketAddr>) {
        self.0.lock().backends[node].address = address;
    }

    /// Begins or ends a request fault.
    pub(crate) fn set_fault(&self, fault: Option<FaultKind>) {
        let mut state = self.0.lock();
        state.fault = fault;
        if fault.is_some() {
            state.struck = 0;
        }
    }

    /// The number of requests that the latest request fault has struck.
    pub(crate) fn struck(&self) -> u64 {
        self.0.lock().struck
    }

    pub(crate) fn requests(&self) -> Requests {
        self.0.lock().requests.clone()
    }

    /// The number of requests that wait for a response, and of open WebSockets.
    pub(crate) fn open(&self) -> u64 {
        self.0.lock().open
    }

    /// Whether a node is handling a request whose method may write.
    pub(crate) fn is_writing(&self, node: usize) -> bool {
        self.0.lock().backends[node].writes > 0
    }

    /// An error closes the client's connection without a response.
    async fn respond(self, request: Request<Incoming>) -> io::Result<Response<Body>> {
        let (node, fault) = {
            let state = &mut *self.0.lock();
            state.requests.total += 1;
            state.next = (state.next + 1) % state.backends.len();
            (state.next, state.fault.filter(|_| state.struck == 0 || rand::random_ratio(1, STRIKE_ONE_IN)))
        };
        let files = self.0.lock().files.clone();
        let is_file = files.is_some_and(|folder| is_static(&folder, request.method(), request.uri().path()));
        let request = request.map(BodyExt::boxed_unsync);
        let response = match fault {
            Some(FaultKind::Lose) => self.lose(node, request).await,
            Some(FaultKind::Drop) => self.drop_client(node, request).await,
            Some(FaultKind::Duplicate) => Some(self.duplicate(node, request).await),
            _ => Some(self.send(node, request).await),
        };
        let response = response.ok_or_else(|| io::Error::other("an injected fault"))?;
        let status = response.status().as_u16();
        let requests = &mut self.0.lock().requests;
        *requests.by_status.entry(status).or_default() += 1;
        requests.module_successes += u64::from(status < 400 && !is_file);
        Ok(response)
    }

    /// Sends a request to `first`, or to the next node that accepts a connection.
    async fn send(&self, first: usize, request: Request<Body>) -> Response<Body> {
        let backends = self.0.lock().backends.clone();
        for (node, backend) in backends.iter().enumerate().cycle().skip(first).take(backends.len()) {
            let Some(address) = backend.address else { continue };
            let Ok(stream) = TcpStream::connect(address).await else { continue };
            let is_write = !request.method().is_safe();
            let began = Instant::now();
            let result = forward(stream, request, Open::new(self, is_write.then_some(node))).await;
            return match result {
                Ok(response) => {
                    if is_write {
                        let average = &mut self.0.lock().write_latency;
                        *average = (*average * 3 + began.elapsed()) / 4;
                    }
                    self.record_default_error(node, response.map(BodyExt::boxed_unsync)).await
                }
                Err(error) if error.is_user() => {
                    plain(StatusCode::BAD_REQUEST, "the request body is incomplete\n")
                }
                Err(_) => plain(StatusCode::BAD_GATEWAY, "numax chaos: the node closed the connection\n"),
            };
        }
        plain(StatusCode::BAD_GATEWAY, "numax chaos: no node accepts connections\n")
    }
}

/// Counts a request as open until it is dropped.
struct Open {
    proxy: Proxy,
    writes_on: Option<usize>,
}

impl Open {
    fn new(proxy: &Proxy, writes_on: Option<usize>) -> Self {
        let mut state = proxy.0.lock();
        state.open += 1;
        if let Some(node) = writes_on {
            state.backends[node].writes += 1;
        }
        Self { proxy: proxy.clone(), writes_on }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        let mut state = self.proxy.0.lock();
        state.open -= 1;
        if let Some(node) = self.writes_on {
            state.backends[node].writes -= 1;
        }
    }
}

fn whole(bytes: Bytes) -> Body {
    Full::new(bytes).map_err(|never| match never {}).boxed_unsync()
}

fn plain(status: StatusCode, text: &'static str) -> Response<Body> {
    let mut response = Response::new(whole(text.into()));
    *response.status_mut() = status;
    response
}
