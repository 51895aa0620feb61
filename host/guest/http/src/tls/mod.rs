//! The server's certificate. Its files are read again and again, so that a renewed one needs neither a signal nor a restart.

mod bounded;

pub use bounded::BoundedTls;

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsAcceptor;
use x509_parser::time::ASN1Time;

/// How often the files are read. Their content is compared: tools that renew them swap links and keep times.
const PERIOD: Duration = Duration::from_secs(1);

/// Where the certificate of a server is.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The certificate, followed by those of intermediate authorities; PEM.
    pub cert: PathBuf,
    /// Its key; PEM.
    pub key: PathBuf,
}

/// What is in both files, or why they cannot be read.
type Content = Result<[Vec<u8>; 2], String>;

impl TlsFiles {
    async fn read(&self) -> Content {
        async fn read(path: &Path) -> Result<Vec<u8>, String> {
            // A pipe would never end, and no later certificate be seen.
            if tokio::fs::metadata(path).await.is_ok_and(|it| !it.is_file()) {
                return Err(format!("{} is not a regular file", path.display()));
            }
            let bytes =
                tokio::fs::read(path).await.map_err(|e| format!("cannot read {}: {e}", path.display()))?;
            Ok(numax_text::decode(&bytes).lossy().into_bytes())
        }
        Ok([read(&self.cert).await?, read(&self.key).await?])
    }

    fn parse(&self, content: &Content) -> Result<Arc<ServerConfig>, String> {
        let [chain, secret] = content.as_ref()?;
        let cert = self.cert.display();
        let key = self.key.display();
        let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>().unwrap_or_default();
        if chain.is_empty() {
            return Err(format!("{cert} holds no PEM certificate"));
        }
        let secret =
            PrivateKeyDer::from_pem_slice(secret).map_err(|_| format!("{key} holds no PEM private key"))?;
        let mut config =
            ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
                .with_safe_default_protocol_versions()
                .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, secret))
                .map_err(|e| match e {
                    rustls::Error::General(_) => format!(
                        "{key} cannot be used ({e}); use an RSA key of 2048 to 4096 bits, or a P-256, P-384 or Ed25519 key"
                    ),
                    _ => format!("the key {key} does not match the certificate {cert}: {e}"),
                })?;
        config.alpn_protocols = vec![b"h2".into(), b"http/1.1".into(), b"http/1.0".into()];
        Ok(Arc::new(config))
    }
}

/// When the server's own certificate ends.
fn end(content: &Content) -> Option<ASN1Time> {
    let first = CertificateDer::from_pem_slice(&content.as_ref().ok()?[0]).ok()?;
    Some(x509_parser::parse_x509_certificate(&first).ok()?.1.validity().not_after)
}

/// The certificate that new connections get.
pub(crate) struct Certificate {
    files: TlsFiles,
    first: Content,
    config: ArcSwap<ServerConfig>,
}

impl Certificate {
    pub(crate) async fn load(files: TlsFiles) -> Result<Arc<Certificate>, String> {
        let first = files.read().await;
        let config = ArcSwap::new(files.parse(&first)?);
        Ok(Arc::new(Certificate { files, first, config }))
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.config.load_full().into()
    }

    /// Follows the files for as long as it is polled.
    pub(crate) async fn renew(self: Arc<Self>) {
        let mut last = self.first.clone();
        let mut ends = end(&self.first);
        let file = self.files.cert.display();
        loop {
            if let Some(ended) = ends.take_if(|ends| *ends < ASN1Time::now()) {
                tracing::warn!(%file, %ended, "the HTTPS certificate has expired, and clients will reject it; renew it");
            }
            tokio::time::sleep(PERIOD).await;
            let content = self.files.read().await;
            if content != last {
                match self.files.parse(&content) {
                    Ok(config) => {
                        self.config.store(config);
                        ends = end(&content);
                        tracing::info!(%file, "reloaded the HTTPS certificate");
                    }
                    Err(error) => {
                        tracing::warn!(error, "cannot reload the HTTPS certificate; keeping the previous one")
                    }
                }
                last = content;
            }
        }
    }
}
