//! Retirements: revocations that also tell every node to forget the revoked one.
//!
//! A retirement is two entries in the list of revoked nodes. One revokes the node. The other revokes the node's marker, an
//! id that is derived from the node's and for which nobody has a key. Older releases therefore store and forward a
//! retirement like any revocation, and the list keeps its format.

use std::fmt;

use numax_crdt::NodeId;
use rcgen::KeyPair;
use sha2::{Digest, Sha256};

use super::Revocations;
use crate::IdentityError;

/// The authority's signed decision to retire one node. It has no effect until a node applies it.
#[derive(Debug, Clone)]
pub struct Retirement(pub(crate) Revocations);

impl Retirement {
    pub(crate) fn signed(node: NodeId, authority: &KeyPair) -> Result<Self, IdentityError> {
        let mut entries = Revocations::signed(node, authority)?;
        entries.extend(Revocations::signed(marker(node), authority)?);
        Ok(Self(entries))
    }

    /// Reads the text form. Returns `None` unless the authority has signed it, and it retires this node and no other.
    pub(crate) fn verified(node: NodeId, text: &str, authority_key: &[u8]) -> Option<Self> {
        let (entries, result) = Revocations::default().news_in(text, authority_key);
        (result.is_ok() && entries.is_retired(node) && entries.len() == 2).then_some(Self(entries))
    }
}

impl fmt::Display for Retirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Revocations {
    /// Whether a node is revoked and is to be forgotten.
    pub fn is_retired(&self, node: NodeId) -> bool {
        self.contains(node) && self.contains(marker(node))
    }
}

/// A node's id is the hash of a DER-encoded key, which never starts with this text.
fn marker(node: NodeId) -> NodeId {
    NodeId(Sha256::new().chain_update(b"numax retirement 1\0").chain_update(node.0).finalize().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retirement_is_valid_for_one_node_and_one_authority() {
        let authority = KeyPair::generate().unwrap();
        let other = KeyPair::generate().unwrap();
        let node = NodeId([1; 32]);
        let bystander = NodeId([2; 32]);
        let is_valid =
            |node, text: &str| Retirement::verified(node, text, authority.public_key_raw()).is_some();
        let retirement = |node, key| Retirement::signed(node, key).unwrap().to_string();
        let revocation = |node| Revocations::signed(node, &authority).unwrap().to_string();

        assert!(is_valid(node, &retirement(node, &authority)));
        assert!(!is_valid(bystander, &retirement(node, &authority)));
        assert!(!is_valid(node, &retirement(node, &other)));
        assert!(!is_valid(node, &revocation(node)));
        assert!(!is_valid(node, &(retirement(node, &authority) + &revocation(bystander))));
    }

    /// Stored lists contain markers, so their derivation must never change.
    #[test]
    fn the_marker_is_stable() {
        assert_eq!(
            marker(NodeId([1; 32])).to_string(),
            "d0097b1573153d7e751a0cbd59dd6cac603b71c38fdc61812035f9cc91a358e6"
        );
    }
}
