//! The listener and its workers.

use super::buffers::{Buffers, LEAST_BUFFER};
use super::config::{HttpConfig, READERS};
use super::connections::{Connection, Connections, Lobby};
use super::protocol;
use super::request::Worker;
use super::router::Router;
use super::routes::Routes;
use super::scheduler::Scheduler;
use super::tls::Certificate;
use crate::error::StartError;
use crate::module::Module;
use crate::runtime::Runtime;
use numax_os::ports::{self, OwnPort};
use numax_os::process::raise_open_files;
use numax_replica::Seldom;
use socket2::{Domain, Protocol, Socket, TcpKeepalive, Type};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Connections that wait in the kernel for a worker.
const BACKLOG: i32 = 4096;

/// Connections that wait for room behind that, if there are files and memory enough.
const LOBBY: usize = 4096;

/// Bytes that hyper reads at once, whatever it is told.
const LEAST_HEAD: usize = 8 << 10;

/// Finds clients that have lost their network, on Linux within two minutes. No clock of ours runs while a stream of events is quiet.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(5));

/// A running HTTP server. Dropping it stops it without waiting for open requests.
#[derive(Debug)]
pub struct HttpServer {
    addr: SocketAddr,
    routes: Arc<Routes>,
    stop: CancellationToken,
    workers: Vec<oneshot::Receiver<()>>,
}

/// A connection on its way to its worker. It counts in that worker's load already, or a burst would all go to one.
type Accepted = (std::net::TcpStream, Connection, Arc<()>);

/// How connections get to a worker.
struct Inbox {
    sender: mpsc::UnboundedSender<Accepted>,
    /// Each of its connections holds one more.
    load: Arc<()>,
}

impl HttpServer {
    /// Serves modules on an address with the default settings; port 0 takes a free one.
    ///
    /// # Errors
    /// As [`HttpServer::start_with`].
    pub async fn start(
        runtime: &Runtime,
        modules: Vec<Module>,
        addr: SocketAddr,
    ) -> Result<HttpServer, StartError> {
        HttpServer::start_with(runtime, modules, addr, HttpConfig::default()).await
    }

    /// Serves modules on an address; port 0 takes a free one.
    ///
    /// # Errors
    /// If the address cannot be listened on, if two modules have one route, if the certificate is of no use, or
    /// if no thread can be started.
    pub async fn start_with(
        runtime: &Runtime,
        modules: Vec<Module>,
        addr: SocketAddr,
        config: HttpConfig,
    ) -> Result<HttpServer, StartError> {
        let count =
            config.workers.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let routes = Arc::new(Routes::new(runtime.clone(), count));
        routes.set_awaited(config.awaited.clone())?;
        modules.iter().try_for_each(|module| routes.add(module))?;
        let files = usize::try_from(raise_open_files()).unwrap_or(usize::MAX);
        let memory = usize::try_from(runtime.engine().max_memory() / 2).unwrap_or(usize::MAX);
        // A head, the beginning of a body, and as much of an answer as is written at once.
        let max_head = config.max_head.max(LEAST_HEAD);
        let held = max_head.saturating_mul(2).saturating_add(config.first_body);
        let affordable = memory / held;
        let max_connections = config.max_connections.min(files / 2).min(affordable);
        // The least buffers come on top: streams have none, and count as connections too.
        let buffers = Buffers::new(memory / 4, (memory / max_connections.max(1)).saturating_sub(held) / 2);
        // Those in the lobby receive too, and have half as much memory again.
        let receive = buffers.bound.min(memory / 2 / LOBBY).max(LEAST_BUFFER);
        let seats = LOBBY.min(files / 8).min(memory / 2 / receive);
        if max_connections < config.max_connections
            && config.max_connections != HttpConfig::default().max_connections
        {
            let short =
                if max_connections == affordable { "guests.max_memory" } else { "the limit of open files" };
            tracing::warn!(
                "HTTP takes {max_connections} connections, not {}; raise {short}",
                config.max_connections
            );
        }
        if !addr.ip().is_loopback()
            && let Some(setting) =
                numax_os::tcp::memory_setting_for(max_connections.saturating_mul(buffers.bound + receive))
        {
            tracing::warn!(
                "clients can fill the system's memory for TCP, and then uploads crawl; run: sysctl net.ipv4.tcp_mem='{setting}'"
            );
        }
        if !addr.ip().is_loopback()
            && let Some(size) = numax_os::flows::tracked().and_then(|table| table.small_size())
        {
            tracing::warn!(
                "the system's firewall tracks only {size} connections, which one client can use up, and then nobody can connect; see \"Behind a firewall\" in docs/guides/http.md"
            );
        }
        let certificate = match config.tls.clone() {
            Some(files) => Some(Certificate::load(files).await?),
            None => None,
        };
        let config = HttpConfig { max_connections, max_head, ..config };
        let (listener, addr) = listen(addr, receive).map_err(|source| StartError::Listen { addr, source })?;
        let port = OwnPort::new(ports::Protocol::Tcp, addr);
        let stop = CancellationToken::new();
        let host = http::HeaderValue::try_from(addr.to_string())
            .map_err(|e| StartError::Engine(format!("{addr} is no host: {e}")))?;
        let mut server = HttpServer { addr, routes: routes.clone(), stop: stop.clone(), workers: Vec::new() };
        let heavy = config.heavy_threads.then(Arc::default);
        let mut inboxes = Vec::new();
        for number in 0..count {
            let worker = Worker {
                routes: routes.clone(),
                number,
                config: config.clone(),
                guests: TaskTracker::new(),
                host: host.clone(),
                buffers: buffers.clone(),
                rounds: Default::default(),
                scheduler: Scheduler::default(),
                heavy: heavy.clone(),
                certificate: certificate.clone(),
            };
            let (sender, inbox) = mpsc::unbounded_channel();
            inboxes.push(Inbox { sender, load: Arc::default() });
            let (done, ended) = oneshot::channel();
            let stop = stop.clone();
            thread(&format!("numax-http-{number}"), async move {
                serve(Arc::new(worker), inbox, stop).await;
                // Nobody may wait: then the server was dropped.
                let _ = done.send(());
            })
            .await?;
            server.workers.push(ended);
        }
        let connections = Connections::with(config.max_connections, runtime.engine().guarantees());
        runtime.shares().set_requests(Arc::<Connections>::downgrade(&connections));
        let lobby = Lobby::new(connections.clone(), seats);
        thread("numax-http", async move {
            if let Some(certificate) = certificate {
                tokio::spawn(certificate.renew());
            }
            let accepting = accept(listener, port, &connections, &lobby, &inboxes);
            let admitting = async {
                loop {
                    hand_over(lobby.next().await, &inboxes);
                }
            };
            tokio::select! {
                () = stop.cancelled() => {}
                Err(error) = accepting => tracing::error!(%error, "HTTP takes no more connections"),
                () = admitting => {}
            }
        })
        .await?;
        Ok(server)
    }

    /// Serves one module more, or another in the place of the one with its name. Requests that the old one has go on.
    ///
    /// # Errors
    /// If another module has one of its routes.
    pub fn add(&self, module: &Module) -> Result<(), StartError> {
        self.routes.add(module)
    }

    /// Whether two modules can be served side by side.
    ///
    /// # Errors
    /// If they have a route in common.
    pub fn check_routes(first: &Module, second: &Module) -> Result<(), StartError> {
        Router::new([first, second].into_iter(), &[]).map(drop)
    }

    /// Gives a module no more requests; those that it has go on. Another in its place stays.
    pub fn remove(&self, module: &Module) {
        // Fewer modules have no route in common that more had not.
        let _ = self.routes.remove(module);
    }

    /// Changes [`HttpConfig::awaited`].
    pub fn set_awaited(&self, routes: Vec<numax_policy::KeyPattern>) {
        // These are in nobody's way.
        let _ = self.routes.set_awaited(routes);
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Takes no new requests, lets the open ones end within the drain time, and stops.
    pub async fn shutdown(mut self) {
        self.stop.cancel();
        for worker in self.workers.drain(..) {
            // An error means that the worker is gone already.
            let _ = worker.await;
        }
    }
}

impl Drop for HttpServer {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// A listener whose connections hold so many bytes of input, and where it is.
fn listen(addr: SocketAddr, receive: usize) -> std::io::Result<(std::net::TcpListener, SocketAddr)> {
    let socket = Socket::new(Domain::for_address(addr), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(ports::REUSE_ADDRESS)?;
    socket.set_nonblocking(true)?;
    // Connections inherit it: one that is turned away is reset, and leaves nothing with the system.
    socket.set_linger(Some(Duration::ZERO))?;
    socket.set_tcp_keepalive(&KEEPALIVE)?;
    // Linux takes twice what it is told. Other systems refuse what is beyond their own limit, which then holds.
    let _ = socket.set_recv_buffer_size(receive / 2);
    socket.bind(&addr.into())?;
    socket.listen(BACKLOG)?;
    let listener = std::net::TcpListener::from(socket);
    let addr = listener.local_addr()?;
    Ok((listener, addr))
}

/// Runs something on a thread with an event loop of its own.
async fn thread(name: &str, task: impl Future<Output = ()> + Send + 'static) -> Result<(), StartError> {
    let failed = |e| StartError::Engine(format!("cannot start a thread for HTTP: {e}"));
    let (started, start) = oneshot::channel();
    let span = tracing::Span::current();
    let run = move || {
        let _within = span.enter();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        // What other threads have woken would otherwise have one turn in 31 on a busy worker.
        runtime.global_queue_interval(2);
        let runtime = runtime.enable_all().max_blocking_threads(READERS).build();
        // Somebody waits for it below.
        let _ = started.send(runtime.as_ref().map(drop).map_err(|e| e.to_string()));
        if let Ok(runtime) = runtime {
            runtime.block_on(task);
        }
    };
    std::thread::Builder::new().name(name.to_owned()).spawn(run).map_err(|e| failed(e.to_string()))?;
    start.await.unwrap_or_else(|e| Err(e.to_string())).map_err(failed)
}

/// Takes new connections from the kernel.
async fn accept(
    listener: std::net::TcpListener,
    port: OwnPort,
    connections: &Arc<Connections>,
    lobby: &Lobby<std::net::TcpStream>,
    workers: &[Inbox],
) -> std::io::Result<Infallible> {
    let (listener, failures) = (TcpListener::from_std(listener)?, Seldom::default());
    // Dropped before the listener: then the port may be another program's.
    let _port = port;
    loop {
        let failed = |error| {
            if let Some(times) = failures.due(Instant::now()) {
                tracing::warn!(%error, times, "cannot accept a connection");
            }
            connections.close_idle();
        };
        let (stream, from) = numax_os::tcp::accept(&listener, failed).await;
        if let Ok(stream) = stream.into_std()
            && let Some(admitted) = lobby.enter(stream, from.ip()).await
        {
            hand_over(admitted, workers);
        }
    }
}

/// Gives a connection to the worker that has the fewest.
fn hand_over((stream, connection): (std::net::TcpStream, Connection), workers: &[Inbox]) {
    let there = workers.iter().filter(|worker| !worker.sender.is_closed());
    if let Some(worker) = there.min_by_key(|worker| Arc::strong_count(&worker.load)) {
        // An error would mean that it has ended meanwhile, and the client connects again.
        let _ = worker.sender.send((stream, connection, worker.load.clone()));
    }
}

/// A worker: serves what it is given until nothing more comes, and then lets that end.
async fn serve(worker: Arc<Worker>, mut inbox: mpsc::UnboundedReceiver<Accepted>, stop: CancellationToken) {
    let connections = TaskTracker::new();
    tokio::spawn(sweep(worker.clone()));
    let scheduling = worker.clone();
    tokio::spawn(async move { scheduling.scheduler.run().await });
    while let Some((stream, connection, load)) = inbox.recv().await {
        // A token of its own: each poll locks it.
        let (worker, stop) = (worker.clone(), stop.child_token());
        connections.spawn(async move {
            protocol::serve(worker, stream, connection, stop).await;
            drop(load);
        });
    }
    connections.close();
    worker.guests.close();
    let drained = async {
        connections.wait().await;
        worker.guests.wait().await;
    };
    if tokio::time::timeout(worker.config.drain, drained).await.is_err() {
        tracing::warn!(
            connections = connections.len(),
            guests = worker.guests.len(),
            "requests did not end in time and are cut off; their open turns are rolled back"
        );
    }
}

/// Lets go of idle instances for as long as the worker lives.
async fn sweep(worker: Arc<Worker>) {
    loop {
        let (now, sites) = (Instant::now(), worker.routes.sites(worker.number));
        let pause = sites.iter().map(|site| site.sweep(now)).min().unwrap_or(Duration::from_secs(1));
        drop(sites);
        tokio::time::sleep(pause).await;
    }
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
