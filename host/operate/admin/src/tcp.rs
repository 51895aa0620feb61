//! The API on a TCP address.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use numax_api_types::RuntimeControl;
use numax_os::ports::{OwnPort, Protocol};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, spawn_blocking};
use tokio::time::timeout;

use crate::access::{self, Access};
use crate::api::{self, Caller};
use crate::tls::{Reloading, TlsFiles};
use crate::token::Token;
use crate::{browser, compress, serve};

/// Clients connect before they authenticate, and must not use up the file descriptors that storage needs.
const MAX_CONNECTIONS: usize = 128;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// The settings of the TCP listener.
pub struct ApiConfig {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// The token that allows everything.
    pub token: Token,
    /// The token that allows reading.
    pub read_token: Option<Token>,
    /// The certificate. Without it the API speaks plain HTTP.
    pub tls: Option<TlsFiles>,
    /// Allows plain HTTP beyond loopback.
    pub behind_proxy: bool,
    /// Additional names that the `Host` header may have.
    pub hosts: Vec<String>,
}

impl ApiConfig {
    /// Checks that the listener would be protected, and that its files are valid. Blocking.
    ///
    /// # Errors
    /// What is wrong, and which setting to change.
    pub fn validate(&self) -> Result<(), String> {
        if !self.listen.ip().is_loopback() && self.tls.is_none() && !self.behind_proxy {
            return Err(format!(
                "the listener on {} would receive tokens unencrypted; set `tls_cert` and `tls_key` under [api], \
                 or `behind_proxy = true` if a proxy terminates TLS",
                self.listen
            ));
        }
        if Some(self.token.read()?) == self.read_token.as_ref().map(Token::read).transpose()? {
            return Err(
                "the admin token and the read-only token are the same; make them different".to_owned()
            );
        }
        if let Some(host) = self.hosts.iter().find(|host| host.contains([':', '/', '*'])) {
            return Err(format!(
                "`hosts` under [api] has {host:?}; write host names without a scheme, port or wildcard"
            ));
        }
        self.tls.clone().map_or(Ok(()), |files| Reloading::load(files).map(drop))
    }
}

/// Serves the API until it is dropped.
#[derive(Debug)]
pub struct ApiListener {
    url: String,
    _port: OwnPort,
    task: AbortHandle,
}

impl ApiListener {
    /// Validates the settings and starts to listen.
    ///
    /// # Errors
    /// The settings are invalid, or the address is not available.
    pub async fn start(config: ApiConfig, node: Arc<dyn RuntimeControl>) -> io::Result<Self> {
        let guarded = |access| api::router(node).layer(from_fn_with_state(access, access::guard));
        Self::listen(config, "/api/v1", guarded).await
    }

    /// Serves `pages` to browsers, which send a token as the password of Basic authentication. Each request has a
    /// [`Viewer`](crate::Viewer) extension. Methods that change something need the admin token.
    ///
    /// # Errors
    /// As for [`start`](Self::start).
    pub async fn for_browsers(config: ApiConfig, pages: Router) -> io::Result<Self> {
        Self::listen(config, "", |access| pages.layer(from_fn_with_state(access, browser::guard))).await
    }

    async fn listen(
        config: ApiConfig,
        path: &str,
        guarded: impl FnOnce(Arc<Access>) -> Router,
    ) -> io::Result<Self> {
        config.validate().map_err(io::Error::other)?;
        let tls = config.tls.map(Reloading::load).transpose().map_err(io::Error::other)?.map(Arc::new);
        let listener = TcpListener::bind(config.listen).await?;
        let address = listener.local_addr()?;
        let url = format!("{}://{address}{path}", if tls.is_some() { "https" } else { "http" });
        let router = guarded(Access::new(config.token, config.read_token, config.hosts))
            .layer(from_fn(compress::gzip));
        let serve = move |stream| connection(stream, tls.clone(), router.clone());
        let task = tokio::spawn(serve::all(listener, MAX_CONNECTIONS, serve)).abort_handle();
        Ok(Self { url, _port: OwnPort::new(Protocol::Tcp, address), task })
    }

    /// The base URL of the API.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for ApiListener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn connection(stream: TcpStream, tls: Option<Arc<Reloading>>, router: Router) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let address = stream.peer_addr()?;
    let Some(tls) = tls else {
        return serve::api(stream, router, Caller::Tcp { address, certificate: None }).await;
    };
    let certificate = spawn_blocking(move || tls.current()).await?;
    let stream = timeout(HANDSHAKE_TIMEOUT, certificate.acceptor.accept(stream)).await??;
    serve::api(stream, router, Caller::Tcp { address, certificate: Some(certificate) }).await
}
