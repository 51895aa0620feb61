//! The API's TLS certificate. Its files are read for each connection, so a renewal needs no restart.

use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use tokio_rustls::TlsAcceptor;

const MAX_FILE: u64 = 1 << 20;

/// A certificate chain and its private key, in PEM. Both may be in one file.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The certificate chain.
    pub cert: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// The content of both files, or why they cannot be read.
type Content = Result<[Vec<u8>; 2], String>;

impl TlsFiles {
    fn read(&self) -> Content {
        let read = |path: &Path| {
            numax_os::files::read_regular(path, MAX_FILE)
                .map(|bytes| numax_text::decode(&bytes).lossy().into_bytes())
                .map_err(|error| format!("cannot read {}: {error}", path.display()))
        };
        Ok([read(&self.cert)?, read(&self.key)?])
    }

    fn parse(&self, content: &Content) -> Result<Arc<Certificate>, String> {
        let [chain, secret] = content.as_ref()?;
        let cert = self.cert.display();
        let key = self.key.display();
        let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>().unwrap_or_default();
        let leaf = chain.first().cloned().ok_or_else(|| format!("{cert} holds no PEM certificate"))?;
        let secret =
            PrivateKeyDer::from_pem_slice(secret).map_err(|_| format!("{key} holds no PEM private key"))?;
        let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, secret))
            .map_err(|error| format!("cannot use the key {key} with the certificate {cert}: {error}"))?;
        Ok(Arc::new(Certificate { acceptor: Arc::new(config).into(), leaf }))
    }
}

pub(crate) struct Certificate {
    pub acceptor: TlsAcceptor,
    leaf: CertificateDer<'static>,
}

impl Certificate {
    /// Whether the certificate is valid for a host name.
    pub(crate) fn covers(&self, host: &str) -> bool {
        let parsed = ParsedCertificate::try_from(&self.leaf).ok().zip(ServerName::try_from(host).ok());
        parsed.is_some_and(|(leaf, name)| rustls::client::verify_server_name(&leaf, &name).is_ok())
    }
}

/// The newest valid certificate in the files. Both functions block.
pub(crate) struct Reloading {
    files: TlsFiles,
    last: Mutex<(Content, Arc<Certificate>)>,
}

impl Reloading {
    pub(crate) fn load(files: TlsFiles) -> Result<Self, String> {
        let content = files.read();
        let certificate = files.parse(&content)?;
        Ok(Self { files, last: Mutex::new((content, certificate)) })
    }

    pub(crate) fn current(&self) -> Arc<Certificate> {
        let (seen, certificate) = &mut *self.last.lock();
        let content = self.files.read();
        if content != *seen {
            match self.files.parse(&content) {
                Ok(renewed) => *certificate = renewed,
                Err(error) => tracing::warn!("the API keeps its previous certificate: {error}"),
            }
            *seen = content;
        }
        certificate.clone()
    }
}
