//! Decides by which time the clean-up works, and how far it trusts that time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_expiry::{Trust, Uptime};
use numax_peer_reports::Inspector;
use numax_replica::Replica;

/// How long the node waits for a link before it removes rows by their deadlines without one.
const PEER_TIMEOUT: Duration = Duration::from_secs(60);

/// The monotonic clock of one run of a node.
#[derive(Clone, Copy)]
pub(super) struct UptimeClock {
    run: u64,
    started: Instant,
}

impl UptimeClock {
    pub(super) fn start() -> Self {
        Self { run: rand::random(), started: Instant::now() }
    }

    pub(super) fn read(self) -> Uptime {
        Uptime { run: self.run, ms: self.started.elapsed().as_millis() as u64 }
    }
}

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

    /// The cluster's time in Unix milliseconds. It also counts as disputed while a member has no peer's clock that supports it.
    pub(super) async fn time(&mut self, replica: &Replica) -> (u64, Trust) {
        let Some(inspector) = &self.inspector else { return (replica.now_ms(), Trust::Confirmed) };
        let time = inspector.cluster_time().await;
        if time.trust == Trust::Unconfirmed {
            if self.compared.elapsed() < PEER_TIMEOUT {
                return (time.now_ms, Trust::Disputed);
            }
            // Removals replicate later, so a wrong clock would also delete values on the nodes where they have not expired.
            let is_safe = inspector.peers_support(time.now_ms) || inspector.members().is_empty();
            self.report(!is_safe);
            return (time.now_ms, if is_safe { Trust::Unconfirmed } else { Trust::Disputed });
        }
        self.compared = Instant::now();
        self.report(time.trust == Trust::Disputed);
        (time.now_ms, time.trust)
    }

    fn report(&mut self, is_paused: bool) {
        match (std::mem::replace(&mut self.has_warned, is_paused), is_paused) {
            (false, true) => tracing::warn!(
                "this node keeps most expired values until its peers confirm its time; `numax status` names absent peers and wrong clocks"
            ),
            (true, false) => tracing::info!("this node removes expired values again"),
            _ => {}
        }
    }
}
