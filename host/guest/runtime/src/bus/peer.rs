//! The members of the cluster, as modules see them.

use bytes::Bytes;
use numax_crdt::NodeId;
use std::time::Duration;

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerView {
    /// Its id.
    pub id: NodeId,
    /// Its configured name; empty if it has none.
    pub name: String,
    /// Where it is reached, the best first; nowhere if it only dials.
    pub addresses: Vec<String>,
    /// What its [`Bus::facts`](super::Bus::facts) says.
    pub facts: Bytes,
    /// How it seems to be.
    pub state: PeerState,
    /// Round trip to it, if it was measured.
    pub rtt: Option<Duration>,
}

/// How a member of the cluster seems to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerState {
    /// It answers.
    Alive,
    /// It has been silent for a while.
    Suspect,
    /// It is taken for gone. Nothing of it is forgotten for that.
    Dead,
    /// It said goodbye.
    Left,
}
