//! The accept thread and the worker threads.

use crate::buffers::Growth;
use crate::connection::Connection;
use crate::connections::Slot;
use crate::handler::Handler;
use crate::http2::Budgets;
use crate::listener::{Listener, StartError};
use crate::socket::Socket;
use crate::worker::Worker;
use crate::{log, protocol};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Threads for the blocking work of each worker. This also bounds the static files that are open at once.
pub const BLOCKING_THREADS: usize = 32;

/// A running server. Dropping it begins a shutdown without waiting for its end.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    stop: CancellationToken,
    workers: TaskTracker,
}

/// A connection on its way to a worker.
struct Accepted {
    stream: std::net::TcpStream,
    peer: SocketAddr,
    slot: Slot,
    load: Arc<()>,
}

struct Inbox {
    sender: mpsc::UnboundedSender<Accepted>,
    /// Each connection of the worker holds a clone, so the reference count is the worker's load.
    load: Arc<()>,
}

impl Server {
    /// Starts one worker thread for each handler, and begins to accept connections.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub async fn start<H: Handler>(listener: Listener, handlers: Vec<H>) -> Result<Server, StartError> {
        let stop = CancellationToken::new();
        let server =
            Server { address: listener.shared.address, stop: stop.clone(), workers: TaskTracker::new() };
        let budgets = Arc::new(Budgets::new(listener.connections().clone()));
        let mut inboxes = Vec::new();
        for (number, handler) in handlers.into_iter().enumerate() {
            let (sender, receiver) = mpsc::unbounded_channel();
            inboxes.push(Inbox { sender, load: Arc::default() });
            let worker = Arc::new(Worker { shared: listener.shared.clone(), handler });
            let work = server.workers.track_future(work(worker, budgets.clone(), receiver, stop.clone()));
            spawn_thread(format!("numax-http-{number}"), work).await.map_err(StartError::Thread)?;
        }
        let accepting = async move {
            if let Some(certificate) = listener.shared.certificate.clone() {
                tokio::spawn(certificate.renew());
            }
            if let Some(Err(error)) = stop.run_until_cancelled(accept(listener, &inboxes)).await {
                tracing::error!(%error, "the HTTP listener has stopped accepting connections");
            }
        };
        spawn_thread("numax-http".to_owned(), accepting).await.map_err(StartError::Thread)?;
        Ok(server)
    }

    /// The address that the server listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Stops accepting, and waits up to [`Config::drain`](crate::Config::drain) for open requests.
    pub async fn shutdown(self) {
        self.stop.cancel();
        self.workers.close();
        self.workers.wait().await;
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Runs a task on a new thread with its own event loop.
async fn spawn_thread(name: String, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
    let (report, started) = oneshot::channel();
    let span = tracing::Span::current();
    std::thread::Builder::new().name(name).spawn(move || {
        let _entered = span.enter();
        let mut builder = tokio::runtime::Builder::new_current_thread();
        // By default, tasks woken by other threads get only one turn in 31 on a busy worker.
        builder.global_queue_interval(2);
        match builder.enable_all().max_blocking_threads(BLOCKING_THREADS).build() {
            Ok(runtime) => {
                let _ = report.send(Ok(()));
                runtime.block_on(task);
            }
            Err(error) => drop(report.send(Err(error))),
        }
    })?;
    started.await.map_err(io::Error::other)?
}

/// Gives each new connection to the worker that has the fewest. Pauses while the server is full.
async fn accept(listener: Listener, workers: &[Inbox]) -> io::Result<Infallible> {
    let socket = TcpListener::from_std(listener.socket)?;
    // Dropped before the socket, after which another program may own the port.
    let _port = listener.port;
    let connections = listener.shared.connections;
    let last_warning = Mutex::default();
    loop {
        let on_error = |error| {
            if log::is_due(&last_warning) {
                tracing::warn!(%error, "cannot accept a connection");
            }
            connections.close_idle();
        };
        let (stream, peer) = numax_os::tcp::accept(&socket, on_error).await;
        let Ok(stream) = stream.into_std() else { continue };
        let slot = connections.acquire().await;
        let running = workers.iter().filter(|worker| !worker.sender.is_closed());
        if let Some(worker) = running.min_by_key(|worker| Arc::strong_count(&worker.load)) {
            // If the worker has just stopped, the connection is reset.
            let _ = worker.sender.send(Accepted { stream, peer, slot, load: worker.load.clone() });
        }
    }
}

/// Serves connections until the accept thread ends, then drains them.
async fn work<H: Handler>(
    worker: Arc<Worker<H>>,
    budgets: Arc<Budgets>,
    mut inbox: mpsc::UnboundedReceiver<Accepted>,
    stop: CancellationToken,
) {
    let tasks = TaskTracker::new();
    let shared = &worker.shared;
    let maintained = worker.clone();
    tokio::spawn(async move { maintained.handler.maintain().await });
    while let Some(Accepted { stream, peer, slot, load }) = inbox.recv().await {
        let Ok(stream) = TcpStream::from_std(stream) else { continue };
        let registration = shared.connections.register(Connection::default());
        // A child token, because every poll locks the token.
        let socket = Socket::new(stream, slot, registration, Growth::of(&shared.buffers), stop.child_token());
        let worker = worker.clone();
        let budgets = budgets.clone();
        tasks.spawn(async move {
            protocol::serve(worker, budgets, socket, peer).await;
            drop(load);
        });
    }
    tasks.close();
    let drained = async {
        tasks.wait().await;
        worker.handler.drain().await;
    };
    if tokio::time::timeout(shared.config.drain, drained).await.is_err() {
        tracing::warn!(
            connections = tasks.len(),
            "requests did not finish within the shutdown timeout and were aborted; their open turns are rolled back"
        );
    }
}
