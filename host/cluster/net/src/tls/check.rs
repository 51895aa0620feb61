//! The one check of a peer's certificate.

use std::sync::Arc;

use rustls::{
    RootCertStore,
    client::verify_server_cert_signed_by_trust_anchor,
    pki_types::{CertificateDer, UnixTime},
    server::{ParsedCertificate, WebPkiClientVerifier},
};

use super::Refusal;
use crate::identity::provider;

/// Which side of a connection a peer stands on; its certificate must be meant for that use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It dialled us (a TLS client).
    Dialer,
    /// We dialled it (a TLS server).
    Acceptor,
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
            .map_err(|e| {
                Refusal::BadCertificate(format!("this node's authority certificate cannot be used: {e}"))
            })?
            .verify_client_cert(end_entity, intermediates, now)
            .map(|_| ()),
    }
    .map_err(Refusal::from_tls)
}
