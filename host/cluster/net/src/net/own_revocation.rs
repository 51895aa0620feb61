//! How a node learns that it is revoked itself.
//!
//! A peer that was connected passes on the authority's signed entry, which is final. A peer that refuses a handshake can
//! only send a notice without a signature. Any member could forge that, so a notice counts only on a node without links,
//! and the next link cancels it.

use std::{path::Path, sync::Arc};

use tokio::sync::watch;

use super::shared::Shared;
use crate::{
    Credentials, TlsFiles,
    close::{CloseCode, Closed},
    tls::{REVOKED_ALERT, alert_text},
    trust::{LiveTrust, Reloader, Trust},
};

/// Says whether this node is revoked. It does not keep the network's sockets open.
#[derive(Debug, Clone)]
pub struct OwnRevocation(pub(super) watch::Receiver<Trust>);

impl OwnRevocation {
    /// What a stopped node has recorded. Returns `None` unless its datastore holds its certificate. Blocks.
    pub fn read(datastore: &Path) -> Option<Self> {
        let credentials = Credentials::from_files(datastore, &TlsFiles::default()).ok()?;
        let trust =
            Trust { credentials, allowed: None, revoked: Arc::default(), has_revocation_notice: false };
        let trust = LiveTrust::new(trust);
        Reloader::new(&trust)?.start().ok()?;
        Some(Self(trust.subscribe()))
    }

    /// Whether the node knows that it is revoked. Cheap enough for every commit.
    pub fn is_revoked(&self) -> bool {
        let trust = self.0.borrow();
        trust.has_revocation_notice || trust.revoked.contains(trust.credentials.node_id())
    }
}

/// Records a notice if that is why an authenticated peer closed a connection.
pub(super) fn note_close(shared: &Shared, closed: &Closed) {
    let Closed::Peer { code: CloseCode::REFUSED, reason } = closed else { return };
    // Releases differ in the rest of the text.
    if *reason == alert_text(REVOKED_ALERT) || reason.starts_with(&format!("node {} is revoked", shared.own))
    {
        // Checked under the lock, so that a link that is just coming up cancels the notice.
        shared.trust.send_if_modified(|trust| {
            shared.links().is_empty() && !std::mem::replace(&mut trust.has_revocation_notice, true)
        });
    }
}

/// A peer has accepted this node.
pub(super) fn note_link(shared: &Shared) {
    shared.trust.send_if_modified(|trust| std::mem::take(&mut trust.has_revocation_notice));
}
