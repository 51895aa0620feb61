//! Refuses peers whose release is no longer supported.
//!
//! Every release of 0.2 speaks the same protocol version, so the handshake cannot tell them apart. The peer is asked once its link is
//! up. The link does not wait for the reply, because a supported peer on a slow connection must stay connected.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_api_types::format::printable;
use numax_crdt::NodeId;
use numax_net::CloseCode;

use crate::calls::Request;
use crate::report::Report;
use crate::{Inspector, UNKNOWN_REQUEST};

/// The previous release.
const OLDEST_SUPPORTED: &str = "0.2.2";

/// How long each attempt waits for its reply. A request can overtake the link's hello, and is then dropped.
const TIMEOUTS_MS: [u64; 4] = [500, 2_000, 10_000, 120_000];

/// How long a linked peer may leave the question unanswered. The attempts fail sooner while a link or this node is closing.
const SILENCE_LIMIT: Duration = Duration::from_secs(120);

impl Inspector {
    /// Asks the peer of a new link for its version, and ends the link if that is too old.
    pub fn check_version(self: &Arc<Self>, link: u64, peer: NodeId, name: String) {
        let this = self.clone();
        numax_tasks::spawn(async move {
            let began = Instant::now();
            let version = this.version_of(peer).await;
            let net = &this.node.net;
            let is_linked = net.links().iter().any(|info| info.link == link);
            let is_too_old = match &version {
                Some(version) => !is_supported(version),
                None => began.elapsed() >= SILENCE_LIMIT,
            };
            if !is_linked || !is_too_old {
                return;
            }
            let subject = match &version {
                Some(version) => format!("numax {}", printable(version)),
                None => "a numax that reports no version, such as 0.2.0,".to_owned(),
            };
            let reason =
                format!("{subject} is too old for this cluster; upgrade it to {OLDEST_SUPPORTED} or later");
            tracing::warn!(peer = %peer.short(), name, "refused a peer: {reason}");
            match version {
                Some(_) => net.refuse_process(link, &reason),
                // Silence proves nothing, so this peer may connect again.
                None => net.close(link, CloseCode::PROTOCOL, &reason),
            }
        });
    }

    async fn version_of(&self, peer: NodeId) -> Option<String> {
        for timeout in TIMEOUTS_MS.map(Duration::from_millis) {
            let reply = match self.calls.call::<String>(peer, Request::Version, timeout).await {
                // Up to 0.2.2, only the report has the version.
                Err(reason) if reason == UNKNOWN_REQUEST => self
                    .calls
                    .call::<Report>(peer, Request::Report, timeout)
                    .await
                    .map(|report| report.version),
                reply => reply,
            };
            if let Ok(version) = reply {
                return Some(version);
            }
        }
        None
    }
}

/// A version that is not made of numbers, such as `0.3.0-rc.1`, belongs to a later release.
fn is_supported(version: &str) -> bool {
    let numbers =
        |version: &str| version.split('.').map(|part| part.parse().ok()).collect::<Option<Vec<u64>>>();
    numbers(version).is_none_or(|theirs| Some(theirs) >= numbers(OLDEST_SUPPORTED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        assert_eq!(["0.2.0", "0.2.1"].map(is_supported), [false; 2]);
        assert_eq!(["0.2.2", "0.2.10", "0.3.0-rc.1", "1.0.0"].map(is_supported), [true; 4]);
    }
}
