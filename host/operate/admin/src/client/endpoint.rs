//! Connects to a node over its control socket, HTTP or HTTPS.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Uri;
use http_body_util::Full;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Detects a machine that disappears during a long request.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

type Sender = SendRequest<Full<Bytes>>;

#[derive(Clone)]
pub(super) struct Endpoint {
    /// The value of the `Host` header.
    pub authority: String,
    /// The path before `/api/v1`, for a node behind a proxy.
    pub prefix: String,
    transport: Transport,
}

#[derive(Clone)]
enum Transport {
    Socket(PathBuf),
    Tcp { host: String, port: u16, tls: Option<TlsConnector> },
}

impl Endpoint {
    pub(super) fn socket(path: PathBuf) -> Self {
        Self { authority: "localhost".to_owned(), prefix: String::new(), transport: Transport::Socket(path) }
    }

    pub(super) fn url(url: &str, ca_file: Option<&Path>) -> Result<Self, String> {
        let invalid = || format!("{url:?} is not the URL of a node; write https://HOST:9102");
        let uri: Uri = url.parse().map_err(|_| invalid())?;
        let authority = uri.authority().filter(|it| !it.as_str().contains('@')).ok_or_else(invalid)?;
        let host = authority.host().trim_matches(['[', ']']).to_owned();
        let is_loopback = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let (default_port, tls) = match uri.scheme_str() {
            Some("https") => (443, Some(connector(ca_file)?)),
            Some("http") if is_loopback => (80, None),
            Some("http") => {
                return Err(format!(
                    "{url} would send the token unencrypted; use https://, or a tunnel to localhost"
                ));
            }
            _ => return Err(invalid()),
        };
        let port = if authority == authority.host() {
            default_port
        } else {
            authority.port_u16().ok_or_else(invalid)?
        };
        let prefix = uri.path().trim_end_matches('/').trim_end_matches("/api/v1").to_owned();
        Ok(Self { authority: authority.to_string(), prefix, transport: Transport::Tcp { host, port, tls } })
    }

    pub(super) async fn connect(&self) -> io::Result<Sender> {
        let (host, port, tls) = match &self.transport {
            Transport::Socket(path) => {
                return handshake(numax_os::local_socket::connect(path).await?).await;
            }
            Transport::Tcp { host, port, tls } => (host, *port, tls),
        };
        let explain = |hint: &str, error| io::Error::other(format!("{}: {error}; {hint}", self.authority));
        let stream = TcpStream::connect((host.as_str(), port)).await;
        let stream = stream.map_err(|error| explain("check that the node runs with --api-listen", error))?;
        stream.set_nodelay(true)?;
        SockRef::from(&stream)
            .set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE).with_interval(KEEP_ALIVE))?;
        let Some(tls) = tls else { return handshake(stream).await };
        let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
        let hint = "check that the API uses TLS, and name a private authority with --ca-file";
        handshake(tls.connect(name, stream).await.map_err(|error| explain(hint, error))?).await
    }
}

async fn handshake(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> io::Result<Sender> {
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    // The request receives the connection's errors.
    tokio::spawn(connection);
    Ok(sender)
}

/// Trusts the certificates in `ca_file`, or else those of the system.
fn connector(ca_file: Option<&Path>) -> Result<TlsConnector, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match ca_file {
        Some(path) => {
            let bytes =
                std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            let pem = numax_text::decode(&bytes).lossy();
            CertificateDer::pem_slice_iter(pem.as_bytes())
                .collect::<Result<_, _>>()
                .map_err(|error| format!("{} is not valid PEM: {error}", path.display()))?
        }
        None => rustls_native_certs::load_native_certs().certs,
    });
    if roots.is_empty() {
        return Err("no trusted certificate was found; name a PEM file with --ca-file".to_owned());
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    Ok(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_only_for_loopback() {
        let prefix = |url| Endpoint::url(url, None).map(|endpoint| endpoint.prefix);
        assert_eq!(prefix("http://[::1]:9102/api/v1/").unwrap(), "");
        assert_eq!(prefix("http://localhost/shop-1").unwrap(), "/shop-1");
        assert!(prefix("http://shop.test:9102").unwrap_err().contains("unencrypted"));
        assert!(prefix("http://localhost:91020").is_err() && prefix("ssh://localhost").is_err());
    }
}
