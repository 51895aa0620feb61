//! What a running node shows and whom it lets in. All of it may change while it runs, and links follow at once.

mod reload;
mod retirement;
mod revocations;
mod stored;

use std::{collections::BTreeSet, sync::Arc};

use numax_crdt::NodeId;
use rustls::pki_types::{CertificateDer, UnixTime};

pub(crate) use reload::{Reloader, save_and_revoke};
pub use retirement::Retirement;
pub use revocations::{REVOKED_FILE, Revocations};
pub use stored::{store_revocations, stored_revocations};

use crate::{Credentials, Refusal, Role, identity::node_of_certificate, tls::verify_chain};

/// The trust of one moment. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Trust {
    pub(crate) credentials: Credentials,
    pub(crate) allowed: Option<Arc<BTreeSet<NodeId>>>,
    pub(crate) revoked: Arc<Revocations>,
    /// A peer has said that this node is revoked, and no peer has accepted it since.
    pub(crate) has_revocation_notice: bool,
}

/// The trust in force, and the way to hear of changes.
pub(crate) type LiveTrust = tokio::sync::watch::Sender<Trust>;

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

    /// Whether a certified node may be linked with.
    pub(crate) fn lets_in(&self, node: NodeId) -> Result<(), Refusal> {
        // Our own key needs no place on the list: whether that is this process or a copy of its datastore is seen on the link.
        let listed =
            node == self.credentials.node_id() || self.allowed.as_ref().is_none_or(|all| all.contains(&node));
        match (self.revoked.contains(node), listed) {
            (true, _) => Err(Refusal::Revoked(node)),
            (false, false) => Err(Refusal::NotAllowed(node)),
            (false, true) => Ok(()),
        }
    }
}

/// Puts the revocations of a text in force. An error names the first line that is none; all others count.
pub(crate) fn revoke(trust: &LiveTrust, text: &str) -> Result<(), (usize, String)> {
    // Signatures are verified on a copy, so that handshakes do not wait for them.
    let before = trust.borrow().clone();
    let (news, result) = before.revoked.news_in(text, before.credentials.authority_key());
    if !news.is_empty() {
        trust.send_modify(|trust| Arc::make_mut(&mut trust.revoked).extend(news));
    }
    result
}
