//! TLS configurations, one per handshake.

use std::{net::SocketAddr, sync::Arc};

use numax_crdt::NodeId;
use rustls::{
    ClientConfig, Error as TlsError, ServerConfig, client::Resumption, crypto::CryptoProvider,
    server::NoServerSessionStorage, sign::SingleCertAndKey, version::TLS13,
};

use super::{ALPN, Refusal, RefusalSlot, verifier::Verifier};
use crate::{
    identity::provider,
    trust::{LiveTrust, Trust},
};

/// What every handshake of a node has in common.
#[derive(Clone)]
pub(crate) struct TlsConfig {
    trust: LiveTrust,
    provider: Arc<CryptoProvider>,
}

impl TlsConfig {
    pub(crate) fn new(trust: LiveTrust) -> Self {
        Self { trust, provider: Arc::new(provider()) }
    }

    /// The trust in force now.
    pub(crate) fn trust(&self) -> Trust {
        self.trust.borrow().clone()
    }

    /// Whether the node's credentials may be used with an address.
    pub(crate) fn admits(&self, addr: SocketAddr) -> Result<(), Refusal> {
        match self.trust.borrow().credentials.loopback_only() && !addr.ip().to_canonical().is_loopback() {
            true => Err(Refusal::NotLoopback),
            false => Ok(()),
        }
    }

    fn certificate(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(self.trust.borrow().credentials.certified()).into())
    }

    /// For one incoming handshake.
    pub(crate) fn acceptor(&self, slot: RefusalSlot) -> Result<ServerConfig, TlsError> {
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(self.verifier(None, slot))
            .with_cert_resolver(self.certificate());
        config.alpn_protocols = vec![ALPN.to_vec()];
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.max_early_data_size = 0;
        Ok(config)
    }

    /// For one outgoing handshake, which expects this node if one is given.
    pub(crate) fn dialer(
        &self,
        expected: Option<NodeId>,
        slot: RefusalSlot,
    ) -> Result<ClientConfig, TlsError> {
        let mut config = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(self.verifier(expected, slot))
            .with_client_cert_resolver(self.certificate());
        config.alpn_protocols = vec![ALPN.to_vec()];
        config.resumption = Resumption::disabled();
        config.enable_early_data = false;
        // The id that is dialled stays inside the encrypted part.
        config.enable_sni = false;
        Ok(config)
    }

    fn verifier(&self, expected: Option<NodeId>, slot: RefusalSlot) -> Arc<Verifier> {
        let algorithms = self.provider.signature_verification_algorithms;
        Arc::new(Verifier { trust: self.trust(), expected, algorithms, slot })
    }
}
