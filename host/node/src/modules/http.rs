//! The one listener of all modules that answer HTTP, there as soon as one of them does.

use std::io::ErrorKind;
use std::net::SocketAddr;

use numax_runtime::{HttpConfig, HttpServer, Module, Runtime, StartError, TlsFiles};
use tokio::sync::Mutex;

use super::ModuleError;
use crate::config::{ByteSize, NodeConfig};

#[derive(Default)]
pub(super) struct Http(Mutex<Option<HttpServer>>);

impl Http {
    /// Lets a module answer, in the place of the one with its name.
    pub(super) async fn add(
        &self,
        config: &NodeConfig,
        runtime: &Runtime,
        module: &Module,
    ) -> Result<(), ModuleError> {
        let mut server = self.0.lock().await;
        match &*server {
            Some(server) => server.add(module)?,
            None => *server = Some(listen(config, runtime, module).await?),
        }
        Ok(())
    }

    pub(super) async fn remove(&self, module: &Module) {
        if let Some(server) = &*self.0.lock().await {
            server.remove(module);
        }
    }

    pub(super) async fn address(&self) -> Option<SocketAddr> {
        self.0.lock().await.as_ref().map(HttpServer::local_addr)
    }

    /// The same without waiting for a listener that is being opened.
    pub(super) fn address_now(&self) -> Option<SocketAddr> {
        self.0.try_lock().ok()?.as_ref().map(HttpServer::local_addr)
    }

    pub(super) async fn take(&self) -> Option<HttpServer> {
        self.0.lock().await.take()
    }
}

/// Opens the listener, with the first module behind it already; a default port that is taken gives way to a free one.
async fn listen(config: &NodeConfig, runtime: &Runtime, first: &Module) -> Result<HttpServer, ModuleError> {
    let start = |at| HttpServer::start_with(runtime, vec![first.clone()], at, settings(config));
    let at = &config.http;
    match start(at.value).await {
        Err(StartError::Listen { source, .. }) if source.kind() == ErrorKind::AddrInUse && !at.explicit() => {
            tracing::warn!("{} is taken, so HTTP goes to a free port; --http chooses one", at.value);
            Ok(start(SocketAddr::new(at.value.ip(), 0)).await?)
        }
        Err(error @ StartError::Listen { .. }) => {
            Err(ModuleError::Listen { error, setting: at.source.clone() })
        }
        started => Ok(started?),
    }
}

fn settings(config: &NodeConfig) -> HttpConfig {
    let default = HttpConfig::default();
    let bytes = |size: ByteSize| usize::try_from(size.0).unwrap_or(usize::MAX);
    let (cert, key) = (config.http_cert.value.as_ref(), config.http_key.value.as_ref());
    HttpConfig {
        // One file may hold both. A key alone is then an error, and never plain HTTP.
        tls: cert.or(key).cloned().zip(key.or(cert).cloned()).map(|(cert, key)| TlsFiles { cert, key }),
        show_errors: config.show_errors,
        max_connections: config.http_max_connections.value.unwrap_or(default.max_connections),
        max_body: bytes(config.http_max_body.value),
        first_body: bytes(config.http_first_body.value),
        max_head: config.http_max_head.value.0,
        max_headers: config.http_max_headers.value.0,
        slow_timeout: config.http_slow_timeout.value.0,
        timeout: config.http_timeout.value.0,
        // Cut off early enough for all else to end in order.
        drain: config.shutdown_timeout.value / 2,
        ..default
    }
}
