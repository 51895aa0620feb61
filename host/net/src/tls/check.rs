//! The one check of a peer's certificate.

use std::sync::Arc;

use numax_crdt::NodeId;
use rustls::{
    RootCertStore,
    client::verify_server_cert_signed_by_trust_anchor,
    pki_types::{CertificateDer, UnixTime},
    server::{ParsedCertificate, WebPkiClientVerifier},
};

use super::Refusal;
use crate::{credentials::provider, identity::node_of_certificate, trust::Trust};

/// Which side of a connection a peer stands on; its certificate must be meant for that use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It dialled us (a TLS client).
    Dialer,
    /// We dialled it (a TLS server).
    Acceptor,
}

impl Trust {
    /// Who this is, if it may be connected with: chain and expiry, then the id computed from its key, compared with
    /// the one that was dialled and the lists. It does *not* prove possession of the key; the handshake's signature does.
    pub(crate) fn check(
        &self,
        role: Role,
        chain: &[CertificateDer<'_>],
        expected: Option<NodeId>,
        now: UnixTime,
    ) -> Result<NodeId, Refusal> {
        let (end_entity, intermediates) = chain.split_first().ok_or(Refusal::NoCertificate)?;
        verify_chain(role, self.credentials.roots(), end_entity, intermediates, now)?;
        let found = node_of_certificate(end_entity).map_err(Refusal::from_tls)?;
        if let Some(expected) = expected.filter(|expected| *expected != found) {
            return Err(Refusal::WrongNode { expected, found });
        }
        self.lets_in(found).map(|()| found)
    }
}

/// Whether a chain leads to the authority, is in its time and meant for this use.
pub(crate) fn verify_chain(
    role: Role,
    roots: &Arc<RootCertStore>,
    end_entity: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
) -> Result<(), Refusal> {
    match role {
        Role::Acceptor => {
            let algorithms = provider().signature_verification_algorithms;
            let parsed = ParsedCertificate::try_from(end_entity).map_err(Refusal::from_tls)?;
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, algorithms.all)
        }
        Role::Dialer => WebPkiClientVerifier::builder_with_provider(Arc::clone(roots), Arc::new(provider()))
            .build()
            .map_err(|e| Refusal::BadCertificate(format!("our authority cannot be used: {e}")))?
            .verify_client_cert(end_entity, intermediates, now)
            .map(|_| ()),
    }
    .map_err(Refusal::from_tls)
}
