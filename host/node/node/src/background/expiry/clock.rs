//! Decides by which time the clean-up works, and when it pauses.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_expiry::{ClusterTime, Trust};
use numax_peer_reports::Inspector;
use numax_replica::Replica;

/// How long the node waits for a link before it cleans up without one.
const PEER_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct ClockCheck {
    /// `None` outside a cluster.
    inspector: Option<Arc<Inspector>>,
    /// When a peer's clock was last known, or the clean-up began.
    compared: Instant,
    has_warned: bool,
}

impl ClockCheck {
    pub(super) fn new(inspector: Option<Arc<Inspector>>) -> Self {
        Self { inspector, compared: Instant::now(), has_warned: false }
    }

    /// `None` while the time is disputed, or while a member has no peer's clock that supports it.
    pub(super) async fn time(&mut self, replica: &Replica) -> Option<ClusterTime> {
        let Some(inspector) = &self.inspector else { return Some(ClusterTime::alone(replica.now_ms())) };
        let time = inspector.cluster_time().await;
        if time.trust == Trust::Unconfirmed {
            if self.compared.elapsed() < PEER_TIMEOUT {
                return None;
            }
            // Removals replicate later, so a wrong clock would also delete values on the nodes where they have not expired.
            let is_safe = inspector.peers_support(time.now_ms) || inspector.members().is_empty();
            self.report(!is_safe);
            return is_safe.then_some(time);
        }
        self.compared = Instant::now();
        self.report(time.trust == Trust::Disputed);
        (time.trust == Trust::Confirmed).then_some(time)
    }

    fn report(&mut self, is_paused: bool) {
        match (std::mem::replace(&mut self.has_warned, is_paused), is_paused) {
            (false, true) => tracing::warn!(
                "this node removes no expired values until its peers confirm its time; `numax status` names absent peers and wrong clocks"
            ),
            (true, false) => tracing::info!("this node removes expired values again"),
            _ => {}
        }
    }
}
