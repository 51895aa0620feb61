//! TLS for the requests of guests.

use super::Network;
use crate::backend::Backend;
use numax_http::BoundedTls;
use numax_policy::network::Host;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::OnceCell;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use wasmtime_wasi_http::Error;

/// Set up by the first request that needs it: reading the system's authorities takes longer than starting a node.
#[derive(Default)]
pub(crate) struct Tls(OnceCell<TlsConnector>);

impl Tls {
    /// Shakes hands with a server that must prove to be this host.
    pub(super) async fn secure<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
        &self,
        network: &Network,
        host: &Host,
        stream: S,
    ) -> Result<BoundedTls<TlsStream<S>>, Error> {
        let name = match host {
            Host::Address(address) => ServerName::from(*address),
            name => ServerName::try_from(name.to_string()).map_err(|_| Error::HttpRequestUriInvalid)?,
        };
        let connector = self.0.get_or_try_init(|| connector(network.uplink.backend.clone())).await?;
        // A server can send certificates among which the search for a chain takes many seconds.
        let secured = network.grant.processors().clone().handshake(connector.connect(name, stream));
        secured.await.ok_or(Error::TlsProtocolError)?.map(BoundedTls::new).map_err(|error| match error.downcast() {
            Ok(rustls::Error::InvalidCertificate(why)) => {
                // The guest's error has no place for it. It can list all names that the server claims.
                let why: String = why.to_string().chars().take(200).collect();
                if network.grant.may_log(&[&why]) {
                    tracing::warn!(module = network.grant.name(), %host, why, "rejected a server's TLS certificate");
                }
                Error::TlsCertificateError
            }
            _ => Error::TlsProtocolError,
        })
    }
}

async fn connector(backend: Arc<dyn Backend>) -> Result<TlsConnector, Error> {
    let authorities = numax_tasks::spawn_blocking(move || backend.authorities()).await;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.map_err(|_| Error::ConfigurationError)?);
    if roots.is_empty() {
        tracing::warn!(
            "this system has no CA certificates, so modules cannot use HTTPS; install them or set SSL_CERT_FILE, and restart the node"
        );
    }
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|_| Error::ConfigurationError)?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config).into())
}
