//! Starts the HTTP server, and changes the modules that it serves.

use super::admit::Admission;
use super::config::HttpConfig;
use super::handler::ModuleHandler;
use super::invoke::Invoker;
use super::live::{self, Live};
use super::router::Router;
use super::routes::Routes;
use crate::error::StartError;
use crate::module::Module;
use crate::opaque::Opaque;
use crate::runtime::Runtime;
use numax_http::{Listener, Server};
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use tokio_util::sync::{CancellationToken, DropGuard};

/// A running HTTP server. Dropping it stops it without waiting for open requests.
#[derive(Debug)]
pub struct HttpServer {
    server: Server,
    routes: Opaque<Arc<Routes>>,
    /// Dropping it closes all live connections.
    live: DropGuard,
}

impl HttpServer {
    /// Serves modules with the default settings.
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

    /// Serves modules on an address. Port 0 selects a free port.
    ///
    /// # Errors
    /// If the address cannot be bound, two modules have the same route, the certificate is unusable, or no thread starts.
    pub async fn start_with(
        runtime: &Runtime,
        modules: Vec<Module>,
        addr: SocketAddr,
        config: HttpConfig,
    ) -> Result<HttpServer, StartError> {
        let workers =
            config.workers.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let routes = Arc::new(Routes::new(runtime.clone(), workers));
        routes.set_awaited(config.awaited.clone())?;
        modules.iter().try_for_each(|module| routes.add(module))?;

        let failed = |error| match error {
            numax_http::StartError::Listen(source) => StartError::Listen { addr, source },
            numax_http::StartError::Tls(reason) => StartError::Tls(reason),
            numax_http::StartError::Thread(_) => StartError::Engine(error.to_string()),
        };
        let memory = usize::try_from(runtime.pools().total_memory() / 2).unwrap_or(usize::MAX);
        let listener = Listener::bind(addr, config.listener(memory)).await.map_err(failed)?;
        let limit = listener.connections().limit();
        let wanted = config.max_connections;
        if limit < wanted && wanted != HttpConfig::default().max_connections {
            let cap =
                if listener.is_limited_by_memory() { "guests.max_memory" } else { "the limit of open files" };
            tracing::warn!("HTTP is limited to {limit} connections instead of {wanted}; raise {cap}");
        }

        let admission = Admission::new(runtime, listener.connections().clone());
        let heavy = config.heavy_threads.then(Arc::default);
        let config = Arc::new(config);
        let stop = CancellationToken::new();
        let live = Live::new(runtime, listener.held_limit(), stop.clone());
        let handlers = (0..workers).map(|worker| {
            let invoker = Invoker::new(config.clone(), admission.clone(), heavy.clone());
            let live_worker = live::Worker {
                index: worker,
                routes: routes.clone(),
                admission: admission.clone(),
                invoker: invoker.clone(),
            };
            ModuleHandler {
                worker,
                routes: routes.clone(),
                config: config.clone(),
                admission: admission.clone(),
                invoker,
                live: live.clone(),
                live_worker: Arc::new(live_worker),
            }
        });
        let server = Server::start(listener, handlers.collect()).await.map_err(failed)?;
        Ok(HttpServer { server, routes: Opaque::new(routes), live: stop.drop_guard() })
    }

    /// Adds a module, or replaces the one with the same name. Open requests of the old version continue.
    ///
    /// # Errors
    /// If another module has one of its routes.
    pub fn add(&self, module: &Module) -> Result<(), StartError> {
        self.routes.add(module)
    }

    /// Checks that two modules can be served side by side.
    ///
    /// # Errors
    /// If they have a route in common.
    pub fn check_routes(first: &Module, second: &Module) -> Result<(), StartError> {
        Router::new([first, second].into_iter(), &[]).map(drop)
    }

    /// Stops routing requests to this version of a module.
    pub fn remove(&self, module: &Module) {
        // Removing a module cannot cause a route conflict.
        let _ = self.routes.remove(module);
    }

    /// Changes [`HttpConfig::awaited`].
    pub fn set_awaited(&self, routes: Vec<numax_policy::KeyPattern>) {
        // Awaited routes never conflict.
        let _ = self.routes.set_awaited(routes);
    }

    /// The address that the server listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.server.local_addr()
    }

    /// Closes live connections, stops accepting, and waits up to [`HttpConfig::drain`] for open requests.
    pub async fn shutdown(self) {
        drop(self.live);
        self.server.shutdown().await;
    }
}
