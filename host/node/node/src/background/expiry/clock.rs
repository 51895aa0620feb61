//! Decides by which time the clean-up works, and when it pauses.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_expiry::{ClusterTime, Trust};
use numax_peer_reports::Inspector;
use numax_replica::Replica;

/// How long the node waits for a peer's clock before it relies on its own. It may have restarted with a wrong one.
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

    /// `None` while the time is disputed, or the node waits for a peer's clock.
    pub(super) async fn time(&mut self, replica: &Replica) -> Option<ClusterTime> {
        let Some(inspector) = &self.inspector else { return Some(ClusterTime::alone(replica.now_ms())) };
        let time = inspector.cluster_time().await;
        if time.trust == Trust::Unconfirmed {
            return (self.compared.elapsed() >= PEER_TIMEOUT).then_some(time);
        }
        self.compared = Instant::now();
        self.report(time.trust == Trust::Disputed);
        (time.trust == Trust::Confirmed).then_some(time)
    }

    fn report(&mut self, is_disputed: bool) {
        match (std::mem::replace(&mut self.has_warned, is_disputed), is_disputed) {
            (false, true) => tracing::warn!(
                "this node removes no expired values while no majority of the clocks agrees; `numax status` names the clocks"
            ),
            (true, false) => tracing::info!("most clocks agree again; this node removes expired values"),
            _ => {}
        }
    }
}
