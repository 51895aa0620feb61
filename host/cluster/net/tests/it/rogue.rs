//! Peers that do not keep the rules: bare QUIC or TLS that trusts everybody and shows whatever it likes.

use std::{net::SocketAddr, path::Path, sync::Arc};

use numax_net::{ALPN, CERTIFICATE_FILE, NodeKey};
use quinn::{
    Connection, Endpoint,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    server::danger::{ClientCertVerified, ClientCertVerifier},
    sign::{CertifiedKey, SingleCertAndKey},
};

/// The beginning of a link's own stream: its class, and READY of cluster `default`.
pub const READY: &[u8] = b"\xff\0\0\0\x11\x01instance\x07default";

/// What a rogue shows: a certificate and the key it signs with, which need not belong together.
pub struct Rogue {
    shown: Option<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>,
    alpn: Vec<u8>,
}

impl Rogue {
    /// The certificate of one datastore with the key of another.
    pub fn with(certificate_of: &Path, key_of: &Path) -> Self {
        let certificate = certificate_of.join(numax_net::identity::FOLDER).join(CERTIFICATE_FILE);
        let chain = CertificateDer::pem_file_iter(certificate).unwrap().map(Result::unwrap).collect();
        let key = PrivateKeyDer::from_pem_file(NodeKey::load_or_create(key_of).unwrap().path()).unwrap();
        Self { shown: Some((chain, key)), alpn: ALPN.to_vec() }
    }

    pub fn nameless() -> Self {
        Self { shown: None, alpn: ALPN.to_vec() }
    }

    pub fn speaking(mut self, alpn: &[u8]) -> Self {
        self.alpn = alpn.to_vec();
        self
    }

    fn key(self) -> Option<Arc<SingleCertAndKey>> {
        let (chain, key) = self.shown?;
        let signing = provider().key_provider.load_private_key(key).unwrap();
        Some(Arc::new(CertifiedKey::new(chain, signing).into()))
    }

    fn client(self, version: &'static rustls::SupportedProtocolVersion) -> ClientConfig {
        let alpn = self.alpn.clone();
        let builder = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[version])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Gullible));
        let mut tls = match self.key() {
            Some(key) => builder.with_client_cert_resolver(key),
            None => builder.with_no_client_auth(),
        };
        tls.alpn_protocols.extend(Some(alpn).filter(|alpn| !alpn.is_empty()));
        tls
    }

    pub async fn dial_tcp(
        self,
        addr: SocketAddr,
        version: &'static rustls::SupportedProtocolVersion,
    ) -> std::io::Result<tokio_rustls::client::TlsStream<tokio::net::TcpStream>> {
        let stream = tokio::net::TcpStream::connect(addr).await?;
        tokio_rustls::TlsConnector::from(Arc::new(self.client(version)))
            .connect(addr.ip().into(), stream)
            .await
    }

    /// Dials; the endpoint must live as long as the connection is used.
    pub async fn dial(self, addr: SocketAddr) -> (Endpoint, Result<Connection, quinn::ConnectionError>) {
        let tls = self.client(&rustls::version::TLS13);
        let config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls).unwrap()));
        let endpoint = Endpoint::client(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let connection = endpoint.connect_with(config, addr, "anybody.invalid").unwrap().await;
        (endpoint, connection)
    }

    fn server(self) -> ServerConfig {
        let alpn = self.alpn.clone();
        let mut tls = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_client_cert_verifier(Arc::new(Gullible))
            .with_cert_resolver(self.key().unwrap());
        tls.alpn_protocols.extend(Some(alpn).filter(|alpn| !alpn.is_empty()));
        tls
    }

    pub async fn accept_tcp(
        self,
        stream: tokio::net::TcpStream,
    ) -> std::io::Result<tokio_rustls::server::TlsStream<tokio::net::TcpStream>> {
        tokio_rustls::TlsAcceptor::from(Arc::new(self.server())).accept(stream).await
    }

    /// Listens and lets everybody in.
    pub fn listen(self) -> Endpoint {
        let tls = self.server();
        let config = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls).unwrap()));
        let endpoint = Endpoint::server(config, SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let accepting = endpoint.clone();
        tokio::spawn(async move {
            while let Some(incoming) = accepting.accept().await {
                tokio::spawn(async move { incoming.await.unwrap().closed().await });
            }
        });
        endpoint
    }
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Believes everything.
#[derive(Debug)]
struct Gullible;

impl ServerCertVerifier for Gullible {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for Gullible {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}
