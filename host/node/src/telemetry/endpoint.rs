//! Posts a report over HTTP or HTTPS. Redirects are not followed, so the node contacts only the configured host.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use numax_introspect::TelemetryReport;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

const TIMEOUT: Duration = Duration::from_secs(10);

type Error = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug)]
pub(super) struct Endpoint {
    tls: bool,
    host: ServerName<'static>,
    port: u16,
    authority: String,
    target: String,
}

impl Endpoint {
    pub(super) fn parse(url: &str) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let (tls, default_port) = match url.scheme_str()? {
            "http" => (false, 80),
            "https" => (true, 443),
            _ => return None,
        };
        let (authority, host) = (url.authority()?.as_str(), url.host()?);
        // `Uri` itself accepts credentials before the host, and ignores an invalid port.
        let port = match authority.strip_prefix(host)? {
            "" => default_port,
            rest => rest.strip_prefix(':')?.parse().ok()?,
        };
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Some(Self {
            tls,
            host: host.trim_matches(['[', ']']).to_owned().try_into().ok()?,
            port,
            authority: authority.to_owned(),
            target: format!("{}{query}", url.path()),
        })
    }

    /// The host and port. Logs omit the rest of the URL, which may contain a secret.
    pub(super) fn authority(&self) -> &str {
        &self.authority
    }

    pub(super) async fn post(&self, report: &TelemetryReport) -> Result<(), Error> {
        let request = Request::post(&self.target)
            .header(HOST, &self.authority)
            .header(CONTENT_TYPE, "application/json")
            .body(serde_json::to_string(report)?)?;
        let sent = tokio::time::timeout(TIMEOUT, self.send(request)).await;
        match sent.map_err(|_| format!("no response within {TIMEOUT:?}"))?? {
            status if status.is_success() => Ok(()),
            status => Err(format!("the response was {status}").into()),
        }
    }

    async fn send(&self, request: Request<String>) -> Result<StatusCode, Error> {
        let stream = TcpStream::connect((&*self.host.to_str(), self.port)).await?;
        if !self.tls {
            return exchange(stream, request).await;
        }
        let connector = tokio::task::spawn_blocking(tls_connector).await??;
        exchange(connector.connect(self.host.clone(), stream).await?, request).await
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<String>,
) -> Result<StatusCode, Error> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let response = sender.send_request(request).await?;
    let (status, mut body) = (response.status(), response.into_body());
    // A collector may roll the request back if its client leaves before the end of the response.
    while body.frame().await.transpose()?.is_some() {}
    Ok(status)
}

/// Trusts the system's certificate authorities. Blocking.
fn tls_connector() -> Result<TlsConnector, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config).into())
}
