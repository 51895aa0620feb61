//! `numax:runtime/cluster`.

use super::Answer;
use super::bindings::host::cluster::{self, Host, Peer};
use crate::bus::{PeerState, PeerView};
use crate::session::{Cost, Session};
use numax_policy::Capability;

impl Host for Session {
    async fn peers(&mut self) -> Answer<Vec<Peer>> {
        self.authorise(Capability::Cluster, "", Cost::Free)?;
        Ok(self.backend().peers().into_iter().map(Peer::from).collect())
    }
}

impl From<PeerView> for Peer {
    fn from(peer: PeerView) -> Peer {
        Peer {
            id: peer.id.to_string(),
            name: peer.name,
            addresses: peer.addresses,
            state: match peer.state {
                PeerState::Alive => cluster::PeerState::Alive,
                PeerState::Suspect => cluster::PeerState::Suspect,
                PeerState::Dead => cluster::PeerState::Dead,
                PeerState::Left => cluster::PeerState::Left,
            },
            rtt_micros: peer.rtt.map(|rtt| u64::try_from(rtt.as_micros()).unwrap_or(u64::MAX)),
        }
    }
}
