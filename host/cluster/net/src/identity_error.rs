//! What can be wrong with keys, certificates and their files.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use numax_crdt::NodeId;

/// What can be wrong with keys, certificates and authorities on disk. Each text says what to do.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// A file operation failed.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// What was tried, as a verb.
        action: &'static str,
        /// On which file.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// A secret that others could have read or changed.
    #[error(
        "{} is accessible by other users (mode {mode:03o}): `chmod 600 {}` if nobody else could have read it, otherwise \
         treat the key as stolen and replace it",
        path.display(), path.display()
    )]
    Exposed {
        /// The key's file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// A key file that holds no usable key.
    #[error(
        "{} holds no ECDSA P-256 key in PEM ({detail}): restore the file from a backup. If the key is lost, give \
         the node a new datastore, and restore a snapshot into it or let it sync from its peers",
        path.display()
    )]
    BadKey {
        /// The key's file.
        path: PathBuf,
        /// What the parser said.
        detail: String,
    },
    /// The configured node key is not of the one supported kind.
    #[error(
        "{} holds no ECDSA P-256 key in PEM ({detail}). With cert-manager, set `privateKey.algorithm: ECDSA`, \
         `privateKey.size: 256` and `privateKey.rotationPolicy: Never` in the Certificate, then delete its Secret. \
         Otherwise create a key with `openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256`",
        path.display()
    )]
    UnsupportedKey {
        /// The key's file.
        path: PathBuf,
        /// What the file holds instead.
        detail: String,
    },
    /// A certificate file that holds no usable certificate.
    #[error("{} holds no usable certificate ({detail}): restore it from a backup, or issue a new node certificate with `numax ca issue`", path.display())]
    BadCertificate {
        /// The certificate's file.
        path: PathBuf,
        /// What the parser said.
        detail: String,
    },
    /// A file that was named does not exist.
    #[error("{} does not exist: {hint}", path.display())]
    Missing {
        /// The file.
        path: PathBuf,
        /// What to do.
        hint: &'static str,
    },
    /// Something would have been overwritten.
    #[error("{} already exists and was not overwritten: choose another folder, or remove it if nothing depends on it", path.display())]
    Exists {
        /// The file.
        path: PathBuf,
    },
    /// The certificate belongs to another key.
    #[error(
        "the certificate {} is for node {certificate}, but the key is that of node {key}: issue a certificate for this \
         datastore with `numax ca issue`",
        path.display()
    )]
    OtherKey {
        /// The certificate's file.
        path: PathBuf,
        /// The node the certificate is for.
        certificate: NodeId,
        /// The node the key belongs to.
        key: NodeId,
    },
    /// The datastore has a key already, and it is another one than the one given.
    #[error(
        "the datastore belongs to node {datastore}, but {} is the key of node {given}: a datastore keeps its key for ever. \
         With cert-manager, set `privateKey.rotationPolicy: Never` in the Certificate, put the datastore's identity/key.pem \
         into the Secret as tls.key, and renew. Otherwise leave the key option out and issue a certificate for the \
         datastore's own key",
        path.display()
    )]
    KeyChange {
        /// The key that was given.
        path: PathBuf,
        /// The node of the datastore.
        datastore: NodeId,
        /// The node of the given key.
        given: NodeId,
    },
    /// The node's own certificate would not be accepted by anybody.
    #[error("the certificate {} is not valid under the authority {}: {detail}. Issue it again with `numax ca issue`", path.display(), authority.display())]
    NotTrusted {
        /// The certificate's file.
        path: PathBuf,
        /// The authority's file.
        authority: PathBuf,
        /// Why.
        detail: String,
    },
    /// A signing request that cannot be fulfilled.
    #[error("the certificate request cannot be signed: {detail}")]
    BadRequest {
        /// Why.
        detail: String,
    },
    /// A line of a list or of the cluster's name that cannot be used.
    #[error("{}:{line}: {detail}; correct or remove the line", path.display())]
    BadLine {
        /// The file.
        path: PathBuf,
        /// From 1.
        line: usize,
        /// What is wrong with it.
        detail: String,
    },
    /// The datastore has kept another cluster's name than the one given.
    #[error(
        "the datastore belongs to cluster `{kept}`, not to `{given}`: use an empty datastore or a restored \
         snapshot. Removing {} would merge all its data into `{given}`",
        path.display()
    )]
    OtherCluster {
        /// The name's file.
        path: PathBuf,
        /// The datastore's.
        kept: String,
        /// The one that was given.
        given: String,
    },
    /// A datastore is certified by another authority than the one at hand.
    #[error("{} is certified by another authority: check --ca and --data", path.display())]
    OtherAuthority {
        /// The datastore.
        path: PathBuf,
    },
    /// A running node finds a certificate that it cannot change to.
    #[error("{} has a different key or authority than the one this node started with: restart the node to use it", path.display())]
    NeedsRestart {
        /// The certificate's file.
        path: PathBuf,
    },
    /// A revoked node asks for a certificate.
    #[error("node {0} is revoked and cannot get a certificate: give the machine a new datastore")]
    Revoked(NodeId),
    /// There is no place for the user's own data.
    #[error(
        "no folder for the development authority: set HOME or XDG_DATA_HOME, or give --tls-cert and --tls-ca"
    )]
    NoHome,
    /// A failure inside the cryptographic library.
    #[error("cryptography failed: {0}")]
    Crypto(String),
}

impl IdentityError {
    pub(crate) fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { action, path: path.to_owned(), source }
    }

    pub(crate) fn crypto(e: impl fmt::Display) -> Self {
        Self::Crypto(e.to_string())
    }
}
