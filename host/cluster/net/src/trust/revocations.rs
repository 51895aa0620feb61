//! The list of revoked nodes: one line each, `NODEID SIGNATURE`, in files and on links.
//!
//! It names nodes and not certificates: a node is a key, and a new certificate must not bring it back. Each line is signed
//! by itself, so lists merge by union: neither an old list nor an authority restored from a backup takes a revocation back.

use std::{collections::BTreeMap, fmt, path::Path};

use numax_crdt::NodeId;
use rcgen::{KeyPair, SigningKey};
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};

use crate::{IdentityError, files};

/// The list's file in an authority's folder, and where a node looks for it beside its key.
pub const REVOKED_FILE: &str = "revoked.txt";

/// After so many bad lines the rest of a text is not read: each may cost the verification of a signature.
const BAD_LINES: usize = 16;

/// Revoked nodes, each with a verified signature of the authority.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Revocations(BTreeMap<NodeId, Vec<u8>>);

impl Revocations {
    /// Whether a node is revoked.
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.contains_key(&node)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Those that `other` lacks.
    pub(crate) fn without(&self, other: &Self) -> Self {
        let lacking = self.0.iter().filter(|(node, _)| !other.contains(**node));
        Self(lacking.map(|(node, signature)| (*node, signature.clone())).collect())
    }

    pub(crate) fn signed(node: NodeId, authority: &KeyPair) -> Result<Self, IdentityError> {
        Ok(Self([(node, authority.sign(&statement(node)).map_err(IdentityError::crypto)?)].into()))
    }

    /// The revocations in a text that are not known here, and the first line that is none.
    pub(crate) fn news_in(&self, text: &str, authority_key: &[u8]) -> (Self, Result<(), (usize, String)>) {
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, authority_key);
        let mut news = Self::default();
        let mut bad = Vec::new();
        for (number, line) in files::lines(text) {
            let entry = line
                .split_once(' ')
                .and_then(|(node, signature)| node.parse().ok().zip(hex::decode(signature).ok()));
            match entry {
                _ if bad.len() == BAD_LINES => break,
                Some((node, _)) if self.contains(node) || news.contains(node) => {}
                Some((node, signature)) if key.verify(&statement(node), &signature).is_ok() => {
                    news.0.insert(node, signature);
                }
                Some(_) => bad.push((number, "this revocation is not signed by the cluster's authority")),
                None => bad.push((number, "this is not a revocation; `numax ca revoke` creates one")),
            }
        }
        (news, bad.first().map_or(Ok(()), |(number, what)| Err((*number, (*what).to_owned()))))
    }

    /// The list in a folder; empty if there is none.
    pub(crate) fn read(dir: &Path, authority_key: &[u8]) -> Result<Self, IdentityError> {
        let path = dir.join(REVOKED_FILE);
        let (all, result) = Self::default().news_in(&files::read(&path)?.unwrap_or_default(), authority_key);
        result.map(|()| all).map_err(|(line, detail)| IdentityError::BadLine { path, line, detail })
    }

    /// Adds these to the list in a folder.
    pub(crate) fn add_to(mut self, dir: &Path, authority_key: &[u8]) -> Result<(), IdentityError> {
        let _lock = files::lock(dir)?;
        self.extend(Self::read(dir, authority_key)?);
        files::write(&dir.join(REVOKED_FILE), self.to_string().as_bytes(), false)
    }
}

impl fmt::Display for Revocations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(node, signature)| writeln!(f, "{node} {}", hex::encode(signature)))
    }
}

/// What the authority signs. No certificate and no TLS handshake begins like it.
fn statement(node: NodeId) -> Vec<u8> {
    [b"numax revocation 1\0".as_slice(), &node.0].concat()
}
