//! Sends requests to a URL from the settings. Redirects are not followed, so the node contacts only the configured host.

use std::sync::Arc;

use http_body_util::BodyExt;
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::OnceCell;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

/// Bytes of a response body that are kept.
const MAX_BODY: usize = 64 << 10;

/// Why a request got no response.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// An HTTP or HTTPS URL to which requests are sent.
#[derive(Debug)]
pub struct Endpoint {
    /// None for plain HTTP.
    tls: Option<OnceCell<Arc<ClientConfig>>>,
    host: ServerName<'static>,
    port: u16,
    authority: String,
    target: String,
}

impl Endpoint {
    /// Returns `None` if the URL is invalid, has another scheme, or contains credentials.
    pub fn parse(url: &str) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let (tls, default_port) = match url.scheme_str()? {
            "http" => (false, 80),
            "https" => (true, 443),
            _ => return None,
        };
        let authority = url.authority()?.as_str();
        let host = url.host()?;
        // `Uri` itself accepts credentials before the host, and ignores an invalid port.
        let port = match authority.strip_prefix(host)? {
            "" => default_port,
            rest => rest.strip_prefix(':')?.parse().ok()?,
        };
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Some(Self {
            tls: tls.then(OnceCell::new),
            host: host.trim_matches(['[', ']']).to_owned().try_into().ok()?,
            port,
            authority: authority.to_owned(),
            target: format!("{}{query}", url.path()),
        })
    }

    /// The host and port. Logs omit the rest of the URL, which may contain a secret.
    pub fn authority(&self) -> &str {
        &self.authority
    }

    /// The path and query.
    pub fn target(&self) -> &str {
        &self.target
    }

    /// Returns the status and the start of the body. The caller sets the `Host` header and the timeout.
    pub async fn send(&self, request: Request<String>) -> Result<(StatusCode, Vec<u8>), Error> {
        let stream = TcpStream::connect((&*self.host.to_str(), self.port)).await?;
        let Some(tls) = &self.tls else { return exchange(stream, request).await };
        let load = || async { Ok::<_, Error>(numax_tasks::spawn_blocking(tls_config).await??) };
        let connector = TlsConnector::from(tls.get_or_try_init(load).await?.clone());
        exchange(connector.connect(self.host.clone(), stream).await?, request).await
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<String>,
) -> Result<(StatusCode, Vec<u8>), Error> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let response = sender.send_request(request).await?;
    let status = response.status();
    let mut body = response.into_body();
    let mut kept = Vec::new();
    // A collector may roll the request back if its client leaves before the end of the response.
    while let Some(frame) = body.frame().await {
        kept.extend(frame?.into_data().unwrap_or_default().iter().take(MAX_BODY - kept.len()));
    }
    Ok((status, kept))
}

/// Trusts the system's certificate authorities. Blocking.
fn tls_config() -> Result<Arc<ClientConfig>, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}
