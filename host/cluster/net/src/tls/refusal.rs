//! Why a peer is not let in.

use numax_crdt::NodeId;
use rustls::{CertificateError, Error as TlsError};

pub(crate) const NO_PROTOCOL: &str =
    "it supports none of this node's protocols: it is not a numax node, or runs an incompatible version";

pub(crate) const LEGACY_ADVICE: &str = "Nodes of 0.1 and of this version cannot connect: remove each from the other's \
     peers, and copy the data as docs/guides/legacy.md describes";

/// Why a connection was refused, by us or by the peer. Each text says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The chain does not end at our authority.
    #[error(
        "its certificate is not signed by our authority: it belongs to another cluster, or needs a certificate from ours"
    )]
    UntrustedAuthority,
    /// The certificate's time is over.
    #[error("its certificate has expired: renew it with `numax ca renew` (or its clock or ours is wrong)")]
    Expired,
    /// The certificate's time has not begun.
    #[error("its certificate is not valid yet: compare the clocks of both machines")]
    NotYetValid,
    /// The peer showed no certificate.
    #[error("it sent no certificate: it is not a numax node, or runs without credentials")]
    NoCertificate,
    /// The certificate is unusable for another reason.
    #[error("its certificate is not acceptable: {0}")]
    BadCertificate(String),
    /// The peer could not prove that it holds the key of its certificate.
    #[error("it does not hold the private key of its certificate: the certificate may have been copied")]
    BadSignature,
    /// Somebody else answers where this node was expected.
    #[error("found node {found} at this address, but expected {expected}: correct the peer's id or address")]
    WrongNode {
        /// Who was dialled.
        expected: NodeId,
        /// Who answered.
        found: NodeId,
    },
    /// A trusted certificate, but not one of the allowed nodes.
    #[error("node {0} is not on the list of allowed peers: add it to allow the connection")]
    NotAllowed(NodeId),
    /// The authority has revoked the node.
    #[error("node {0} is revoked: its machine can rejoin only with a new datastore")]
    Revoked(NodeId),
    /// The same authority, but another cluster's name.
    #[error(
        "it belongs to cluster `{theirs}` and this node to `{ours}`: correct the peer's address, or --cluster"
    )]
    OtherCluster {
        /// The name of this node's cluster.
        ours: String,
        /// The name of the peer's.
        theirs: String,
    },
    /// We would talk to ourselves.
    #[error("the address is this node's own, and is ignored")]
    SelfConnection,
    /// Another address than loopback with development credentials.
    #[error(
        "development certificates are for loopback addresses only: make an authority with `numax ca init` and \
         certificates with `numax ca issue`"
    )]
    NotLoopback,
    /// The peer sent the hello of numax 0.1.
    #[error("it runs numax 0.1. {LEGACY_ADVICE}")]
    Legacy,
    /// The handshake failed before anybody showed who he is.
    #[error("the handshake failed: {0}")]
    Handshake(String),
    /// The handshake did not end in time.
    #[error("the handshake timed out")]
    Timeout,
    /// The peer refused us and said why.
    #[error("the peer refused this node: {0}")]
    ByPeer(String),
}

impl Refusal {
    /// A short stable word for metrics and for telling repeated reports from new ones.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::UntrustedAuthority => "untrusted-authority",
            Self::Expired => "expired",
            Self::NotYetValid => "not-yet-valid",
            Self::NoCertificate => "no-certificate",
            Self::BadCertificate(_) => "bad-certificate",
            Self::BadSignature => "bad-signature",
            Self::WrongNode { .. } => "wrong-node",
            Self::NotAllowed(_) => "not-allowed",
            Self::Revoked(_) => "revoked",
            Self::OtherCluster { .. } => "other-cluster",
            Self::SelfConnection => "self",
            Self::NotLoopback => "not-loopback",
            Self::Legacy => "legacy",
            Self::Handshake(_) => "handshake",
            Self::Timeout => "timeout",
            Self::ByPeer(_) => "refused-by-peer",
        }
    }

    pub(crate) fn from_tls(error: TlsError) -> Self {
        use CertificateError as E;
        match error {
            TlsError::InvalidCertificate(e) => match e {
                E::UnknownIssuer => Self::UntrustedAuthority,
                E::Expired | E::ExpiredContext { .. } => Self::Expired,
                E::NotValidYet | E::NotValidYetContext { .. } => Self::NotYetValid,
                // In a chain: an authority of the same name but with another key.
                E::BadSignature => Self::UntrustedAuthority,
                other => Self::BadCertificate(other.to_string()),
            },
            TlsError::NoCertificatesPresented => Self::NoCertificate,
            TlsError::NoApplicationProtocol => Self::Handshake(NO_PROTOCOL.into()),
            TlsError::AlertReceived(alert) => Self::from_alert(alert.into()),
            other => Self::Handshake(other.to_string()),
        }
    }

    /// What the TLS library shall tell the peer: the alert belonging to the reason, nothing more.
    pub(crate) fn to_tls(&self) -> TlsError {
        TlsError::InvalidCertificate(match self {
            Self::UntrustedAuthority => CertificateError::UnknownIssuer,
            Self::Expired => CertificateError::Expired,
            Self::Revoked(_) => CertificateError::Revoked,
            Self::NotYetValid => CertificateError::NotValidYet,
            Self::BadSignature => CertificateError::BadSignature,
            Self::NoCertificate => return TlsError::NoCertificatesPresented,
            Self::WrongNode { .. } | Self::NotAllowed(_) | Self::SelfConnection | Self::NotLoopback => {
                CertificateError::ApplicationVerificationFailure
            }
            _ => CertificateError::BadEncoding,
        })
    }

    /// The meaning of an alert that the peer closed the handshake with.
    pub(crate) fn from_alert(alert: u8) -> Self {
        Self::ByPeer(alert_text(alert))
    }
}

/// A dialler has given up its handshake, which is everyday.
pub(crate) const WITHDRAWN: &str = "the peer cancelled the connection";

/// The TLS alert `certificate_revoked`.
pub(crate) const REVOKED_ALERT: u8 = 44;

/// What a peer's TLS alert means to the one who gets it.
pub(crate) fn alert_text(alert: u8) -> String {
    match alert {
        REVOKED_ALERT => "this node is revoked: its machine can rejoin only with a new datastore".into(),
        45 => "our certificate has expired or is not valid yet, by its clock: renew it with `numax ca renew`".into(),
        48 => "our certificate is not signed by its authority: the two nodes belong to different clusters".into(),
        49 => "it does not expect or allow this node's id: correct the id in its peer address, or its list of allowed peers".into(),
        51 => "this node could not prove that it holds its certificate's key".into(),
        116 => "it requires a certificate, and this node sent none".into(),
        120 => NO_PROTOCOL.into(),
        other => format!("TLS alert {other}"),
    }
}
