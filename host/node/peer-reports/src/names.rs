//! The names under which views show nodes.

use std::collections::BTreeMap;

use numax_crdt::NodeId;
use numax_runtime::Bus;

use crate::known_nodes::KnownNodes;

/// The configured names of this node and of the other members.
pub struct Names(BTreeMap<NodeId, String>);

impl Names {
    /// The names of this node and of the members on the bus.
    pub fn new(own: NodeId, own_name: &str, bus: &Bus) -> Self {
        let members = bus.peers().into_iter().map(|peer| (peer.id, peer.name));
        Self(members.chain([(own, own_name.to_owned())]).filter(|(_, name)| !name.is_empty()).collect())
    }

    /// Adds the names of former members, whose writes outlast them.
    pub fn with_former(self, known: Option<&KnownNodes>) -> Self {
        let former = known.into_iter().flat_map(KnownNodes::all).map(|(id, entry)| (id, entry.name));
        Self(former.filter(|(_, name)| !name.is_empty()).chain(self.0).collect())
    }

    /// A node's name, or else the start of its id.
    pub fn of(&self, node: NodeId) -> String {
        self.0.get(&node).cloned().unwrap_or_else(|| node.short())
    }
}
