//! Finds the linked peers that cannot read the pieces of releases, such as nodes of 0.2.2.

use std::sync::Arc;
use std::time::Duration;

use numax_crdt::NodeId;

use crate::calls::Request;
use crate::{Inspector, UNKNOWN_REQUEST};

/// How long each attempt waits for its reply. The request can overtake the link's hello, and is then dropped.
const TIMEOUTS_MS: [u64; 4] = [500, 2_000, 10_000, 120_000];

impl Inspector {
    /// Whether a linked peer needs the files of releases stored whole.
    pub fn has_peer_without_pieces(&self) -> bool {
        let peers = self.state.lock().without_pieces.clone();
        !peers.is_empty() && !peers.is_disjoint(&self.linked())
    }

    /// Whether a linked peer has not yet said if it reads pieces.
    pub fn is_asking_about_pieces(&self) -> bool {
        let peers = self.state.lock().asked_about_pieces.clone();
        !peers.is_disjoint(&self.linked())
    }

    /// Asks the peer of a new link. It may have been upgraded or rolled back since its last one.
    pub(crate) fn ask_about_pieces(self: &Arc<Self>, peer: NodeId) {
        self.state.lock().without_pieces.remove(&peer);
        self.state.lock().asked_about_pieces.insert(peer);
        let this = self.clone();
        numax_tasks::spawn(async move {
            for timeout in TIMEOUTS_MS.map(Duration::from_millis) {
                match this.calls.call::<()>(peer, Request::ReadsPieces, timeout).await {
                    Ok(()) => break,
                    Err(reason) if reason == UNKNOWN_REQUEST => {
                        this.state.lock().without_pieces.insert(peer);
                        break;
                    }
                    Err(_) => {}
                }
            }
            this.state.lock().asked_about_pieces.remove(&peer);
        });
    }
}
