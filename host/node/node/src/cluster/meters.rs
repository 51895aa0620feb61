//! Counts what happens on the links to other nodes, and publishes the counts once a second.

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use numax_api_types::meters::{ClusterMeters, PeerMeters};
use numax_cluster::{Cluster, Report};
use numax_crdt::NodeId;
use numax_net::NetHandle;
use numax_wire::WireError;
use tokio::sync::watch;

/// Every value of the `error` label.
const ERRORS: [&str; 8] =
    ["protocol", "identity", "rejected", "malformed", "rate_limited", "ingest", "read", "other"];

/// The meters of a node that has not talked to any other.
pub(crate) fn zero() -> ClusterMeters {
    ClusterMeters { errors: ERRORS.map(|error| (error, 0)).into(), ..ClusterMeters::default() }
}

pub(super) struct Recorder {
    /// Measuring lag costs two small frames a second on a busy link. Without a listener for metrics, it needs a viewer.
    pub(super) measures_lag: bool,
    totals: ClusterMeters,
    peers: BTreeMap<NodeId, PeerMeters>,
    comparisons: u64,
    published: watch::Sender<ClusterMeters>,
}

impl Recorder {
    pub(super) fn new(measures_lag: bool) -> (Self, watch::Receiver<ClusterMeters>) {
        let (published, meters) = watch::channel(zero());
        (Self { measures_lag, totals: zero(), peers: BTreeMap::new(), comparisons: 0, published }, meters)
    }

    pub(super) fn peer(&mut self, peer: NodeId) -> &mut PeerMeters {
        self.peers.entry(peer).or_default()
    }

    pub(super) fn count(&mut self, report: &Report) {
        match report {
            Report::PushDropped { batches, .. } => self.totals.pushes_dropped += batches,
            Report::TransferEnds => self.totals.state_transfers += 1,
            Report::RowsDiffer { .. } => self.totals.divergences += 1,
            _ => {}
        }
        if let Some(error) = error_label(report) {
            *self.totals.errors.entry(error).or_default() += 1;
        }
    }

    /// Removes a retired peer from the published meters now. [`Self::publish`] keeps it out.
    pub(super) fn forget(&self, peer: NodeId) {
        self.published.send_modify(|meters| meters.peers.retain(|id, _| *id != peer.to_string()));
    }

    pub(super) fn publish(&mut self, cluster: &Cluster, with_lag: bool, net: &NetHandle) {
        let totals = cluster.totals();
        self.totals.messages_dropped = totals.messages_dropped;
        if std::mem::replace(&mut self.comparisons, totals.comparisons) < totals.comparisons {
            self.totals.compared_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        }
        self.peers.retain(|id, peer| {
            peer.connects > peer.disconnects || cluster.membership().member(*id).is_some()
        });
        let mut peers = self.peers.clone();
        for (id, lag) in cluster.lags().filter(|_| with_lag) {
            let peer = peers.entry(id).or_default();
            (peer.lag, peer.lacks) = (Some(Duration::from_millis(lag.ms)), Some(lag.batches));
        }
        peers.retain(|id, _| !net.is_retired(*id));
        let peers = peers.into_iter().map(|(id, peer)| (id.to_string(), peer)).collect();
        self.published.send_replace(ClusterMeters { peers, ..self.totals.clone() });
    }
}

fn error_label(report: &Report) -> Option<&'static str> {
    match report {
        Report::IngestFailed { .. } => Some("ingest"),
        Report::ReadFailed { .. } => Some("read"),
        Report::Refused { error, .. } | Report::RefusedBy { error, .. } => match error {
            WireError::Shutdown => None,
            WireError::ProtocolMismatch { .. } | WireError::NoHello => Some("protocol"),
            WireError::ClusterMismatch | WireError::SameNode | WireError::NotAuthorized { .. } => {
                Some("identity")
            }
            WireError::OpRejected { .. } => Some("rejected"),
            WireError::Malformed { .. } => Some("malformed"),
            WireError::RateLimited { .. } => Some("rate_limited"),
            WireError::Internal { .. } | WireError::Unknown { .. } => Some("other"),
        },
        _ => None,
    }
}
