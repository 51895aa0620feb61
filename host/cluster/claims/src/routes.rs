//! Which voters there are, and by which link each is reached.
//!
//! In a large cluster a node has links with few others. So each voter floods a beacon, and the link by which a beacon arrives first
//! leads towards that voter.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{NodeId, Origin};

use crate::message::{Beacon, Profile};

/// The time between two beacons, in milliseconds.
pub(crate) const BEACON_MS: u64 = 1_000;

/// A voter counts as unreachable after this long without a beacon.
const SILENT_MS: u64 = 3_500;

/// How long a process is remembered. It is far longer than a copy of a beacon travels, so no copy is flooded twice.
const FORGET_MS: u64 = 60_000;

/// The most processes that are remembered. Each restart of a voter adds one.
const MAX_ROUTES: usize = 1_024;

#[derive(Debug)]
struct Route {
    number: u64,
    heard: u64,
    via: NodeId,
    profile: Profile,
}

#[derive(Debug, Default)]
pub(crate) struct Routes {
    pub(crate) peers: BTreeSet<NodeId>,
    routes: BTreeMap<Origin, Route>,
}

impl Routes {
    /// Records a beacon, and returns whether it is new.
    pub(crate) fn hear(&mut self, now: u64, via: NodeId, beacon: &Beacon) -> bool {
        self.routes.retain(|_, route| now < route.heard + FORGET_MS);
        let is_new = match self.routes.get(&beacon.origin) {
            Some(route) => route.number < beacon.number,
            None => self.routes.len() < MAX_ROUTES,
        };
        if is_new {
            let profile = beacon.profile.clone();
            self.routes.insert(beacon.origin, Route { number: beacon.number, heard: now, via, profile });
        }
        is_new
    }

    /// The latest route of each node that has one over an existing link.
    fn latest(&self) -> BTreeMap<NodeId, &Route> {
        let mut latest = BTreeMap::<NodeId, &Route>::new();
        for (origin, route) in &self.routes {
            let known = latest.entry(origin.node).or_insert(route);
            if known.heard < route.heard {
                *known = route;
            }
        }
        latest.retain(|node, route| self.peers.contains(node) || self.peers.contains(&route.via));
        latest
    }

    /// The peer to which a message for `node` goes.
    pub(crate) fn next_hop(&self, node: NodeId) -> Option<NodeId> {
        if self.peers.contains(&node) { Some(node) } else { self.latest().get(&node).map(|route| route.via) }
    }

    /// The other nodes whose beacons arrive.
    pub(crate) fn reachable(&self, now: u64) -> impl Iterator<Item = (NodeId, &Profile)> {
        let heard = self.latest().into_iter().filter(move |(_, route)| now < route.heard + SILENT_MS);
        heard.map(|(node, route)| (node, &route.profile))
    }
}
