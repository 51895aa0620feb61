//! Who a node is: the key pair of its datastore.
//!
//! The key is made when a datastore is first opened and never changes; the node id is the SHA-256 of the public key
//! (SubjectPublicKeyInfo, DER). Certificates come and go around the same key without changing the id.

use std::{
    fmt,
    io::Write,
    path::{Path, PathBuf},
};

use numax_crdt::NodeId;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData, SigningKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::hmac::HMAC_SHA256;
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::ParsedCertificate;
use sha2::{Digest, Sha256};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo};

pub use crate::identity_error::IdentityError;
use crate::{files, key_format};

/// The folder below a datastore that holds its key and certificates.
pub const FOLDER: &str = "identity";
/// The key's file in that folder.
pub const KEY_FILE: &str = "key.pem";
/// The certificate's file beside a datastore's key.
pub const CERTIFICATE_FILE: &str = "cert.pem";

/// The authority's certificate beside a datastore's key.
pub const AUTHORITY_FILE: &str = "ca.pem";

/// A datastore's key pair (ECDSA P-256).
pub struct NodeKey {
    pair: KeyPair,
    id: NodeId,
    path: PathBuf,
}

impl NodeKey {
    /// The key of a datastore (`<datastore>/identity/key.pem`), made on first use: mode 0600, written as a whole and synced
    /// before it is used. Two processes that begin at once get the same key. The datastore's folder gets the mode 0700: its
    /// log holds what the key protects.
    ///
    /// # Errors
    /// A key file that is corrupt or readable by others is refused; a failure to write is passed on.
    pub fn load_or_create(datastore: &Path) -> Result<Self, IdentityError> {
        let dir = datastore.join(FOLDER);
        files::private_dir(datastore)?;
        files::private_dir(&dir)?;
        let _lock = files::lock(&dir)?;
        let path = dir.join(KEY_FILE);
        if let Some(text) = files::read_private(&path)? {
            return Self::parse(&text, path);
        }
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(IdentityError::crypto)?;
        files::write(&path, pair.serialize_pem().as_bytes(), true)?;
        Ok(Self::new(pair, path))
    }

    /// Makes a signing key in a new file that only its owner can read.
    ///
    /// # Errors
    /// The file exists, or cannot be written.
    pub fn create_file(path: &Path) -> Result<Self, IdentityError> {
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(IdentityError::crypto)?;
        let file = numax_os::owner::private_file().write(true).create_new(true).open(path);
        let mut file = file.map_err(|error| IdentityError::io("create", path, error))?;
        if let Err(error) = file.write_all(pair.serialize_pem().as_bytes()).and_then(|()| file.sync_all()) {
            let _ = std::fs::remove_file(path);
            return Err(IdentityError::io("write", path, error));
        }
        Ok(Self::new(pair, path.to_owned()))
    }

    /// The key of a datastore, if it has one. Writes nothing.
    pub(crate) fn load(datastore: &Path) -> Result<Option<Self>, IdentityError> {
        let path = datastore.join(FOLDER).join(KEY_FILE);
        files::read_private(&path)?.map(|text| Self::parse(&text, path)).transpose()
    }

    /// The key in a file of the operator's.
    ///
    /// # Errors
    /// The file is missing, writable by all users, or no ECDSA P-256 key.
    pub fn from_file(path: &Path) -> Result<Self, IdentityError> {
        Self::from_content(files::read_supplied(path)?, path)
    }

    /// A signing key in a file of the operator's.
    ///
    /// # Errors
    /// The file is missing, accessible by anyone but its owner, or no ECDSA P-256 key.
    pub fn from_owner_only_file(path: &Path) -> Result<Self, IdentityError> {
        Self::from_content(files::read_owner_only(path)?, path)
    }

    fn from_content(text: Option<String>, path: &Path) -> Result<Self, IdentityError> {
        let text = text.ok_or_else(|| IdentityError::Missing {
            path: path.to_owned(),
            hint: "check the path of the key",
        })?;
        Self::parse(&text, path.to_owned())
    }

    /// Makes the key in a file that of a datastore: a datastore without a key takes a copy, one with this key goes on.
    ///
    /// # Errors
    /// As [`NodeKey::from_file`]; also [`IdentityError::KeyChange`] if the datastore has another key.
    pub fn adopt(datastore: &Path, path: &Path) -> Result<Self, IdentityError> {
        // A refused key leaves no folder behind.
        Self::supplied_for(datastore, path)?;
        let dir = datastore.join(FOLDER);
        files::private_dir(datastore)?;
        files::private_dir(&dir)?;
        let _lock = files::lock(&dir)?;
        // Again under the lock: another process may have given the datastore a key.
        let key = Self::supplied_for(datastore, path)?;
        let own = dir.join(KEY_FILE);
        if !own.exists() {
            files::write(&own, key.pair.serialize_pem().as_bytes(), true)?;
        }
        Ok(Self::new(key.pair, own))
    }

    /// The key in a file, if the datastore has the same one or none. Writes nothing.
    pub(crate) fn supplied_for(datastore: &Path, path: &Path) -> Result<Self, IdentityError> {
        let given = Self::from_file(path).map_err(|error| match error {
            IdentityError::BadKey { path, detail } => IdentityError::UnsupportedKey { path, detail },
            other => other,
        })?;
        match Self::load(datastore)? {
            Some(held) if held.id != given.id => {
                Err(IdentityError::KeyChange { path: path.to_owned(), datastore: held.id, given: given.id })
            }
            held => Ok(held.unwrap_or(given)),
        }
    }

    /// The node this key makes.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// The public key: SubjectPublicKeyInfo, DER.
    pub fn public_key(&self) -> Vec<u8> {
        self.pair.subject_public_key_info()
    }

    /// Signs a message for [`signer_of`]. The key also signs handshakes, so the message must begin with a label of its own.
    ///
    /// # Errors
    /// The cryptographic library failed.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, IdentityError> {
        self.pair.sign(message).map_err(IdentityError::crypto)
    }

    /// Bytes for a purpose other than signing, which tell nothing of the key: HKDF-SHA-256 (RFC 5869) over it.
    pub(crate) fn derived(&self, purpose: &[u8]) -> Result<ring::hmac::Key, IdentityError> {
        let secret = Salt::new(HKDF_SHA256, b"numax node key").extract(self.pair.serialized_der());
        let info = [purpose];
        let okm = secret.expand(&info, HMAC_SHA256).map_err(IdentityError::crypto)?;
        Ok(ring::hmac::Key::from(okm))
    }

    /// Where the key lies.
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn pair(&self) -> &KeyPair {
        &self.pair
    }

    pub(crate) fn private_der(&self) -> PrivateKeyDer<'static> {
        PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(self.pair.serialize_der()))
    }

    fn new(pair: KeyPair, path: PathBuf) -> Self {
        let id = id_of_spki(&pair.subject_public_key_info());
        Self { pair, id, path }
    }

    fn parse(text: &str, path: PathBuf) -> Result<Self, IdentityError> {
        match key_format::parse(text) {
            Ok(pair) => Ok(Self::new(pair, path)),
            Err(e) => Err(IdentityError::BadKey { path, detail: e.to_string() }),
        }
    }
}

impl fmt::Debug for NodeKey {
    /// Names the node, never the key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeKey").field("id", &self.id).field("path", &self.path).finish_non_exhaustive()
    }
}

/// The id of a public key, if that key made this signature of this message.
pub fn signer_of(public_key: &[u8], message: &[u8], signature: &[u8]) -> Option<NodeId> {
    let (_, info) = SubjectPublicKeyInfo::from_der(public_key).ok()?;
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, &info.subject_public_key.data)
        .verify(message, signature)
        .ok()?;
    Some(id_of_spki(public_key))
}

/// SHA-256 of a public key (SubjectPublicKeyInfo, DER): a node's id, or an authority's fingerprint.
pub(crate) fn id_of_spki(spki: &[u8]) -> NodeId {
    NodeId(Sha256::digest(spki).into())
}

/// The node a certificate is for, computed from the public key in it. It proves nothing by itself: whoever presents the
/// certificate must also prove that he holds the key.
///
/// # Errors
/// The bytes are no X.509 certificate.
pub fn node_of_certificate(certificate: &CertificateDer<'_>) -> Result<NodeId, rustls::Error> {
    // The parser that verifies the chain, so that two parsers can never disagree on whose key it is.
    Ok(id_of_spki(&ParsedCertificate::try_from(certificate)?.subject_public_key_info()))
}

/// The cryptography that is used everywhere here, whatever the process' default is.
pub(crate) fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
