//! Membership's place in the protocol. It speaks of nodes; the rest speaks of links.

use super::Cluster;
use crate::event::{Effect, LinkId, Report};
use bytes::Bytes;
use numax_crdt::NodeId;
use numax_swim::{self as swim, MAX_ADDRESS, MAX_ADDRESSES, MAX_FACTS, MAX_NAME, Profile};
use numax_wire::Message;

/// What a node says of itself, less what is too much for the others.
pub(super) fn profile(name: &str, mut addresses: Vec<String>, mut facts: Bytes) -> Profile {
    let name = name.get(..name.floor_char_boundary(MAX_NAME)).unwrap_or_default();
    addresses.retain(|address| address.len() <= MAX_ADDRESS);
    addresses.truncate(MAX_ADDRESSES);
    facts.truncate(MAX_FACTS);
    Profile::new(name.to_owned(), addresses, facts).unwrap_or_default()
}

impl Cluster {
    /// Tells all members this node's addresses and facts, if they are new.
    pub(super) fn describe(&mut self, addresses: Vec<String>, facts: Bytes, fx: &mut Vec<Effect>) {
        let profile = profile(&self.identity.name, addresses, facts);
        if profile != *self.swim.profile() {
            self.tell_members(swim::Event::Profile(profile), fx);
        }
    }

    /// Gives membership an event, and passes on what it wants done.
    pub(super) fn tell_members(&mut self, event: swim::Event, fx: &mut Vec<Effect>) {
        let mut effects = Vec::new();
        self.swim.step(self.now, event, &mut effects);
        for effect in effects {
            match effect {
                swim::Effect::Send { peer, message } => {
                    let send = |link| Effect::Send { link, message: Message::Members(message.clone()) };
                    fx.extend(self.links_with(peer).map(send));
                }
                swim::Effect::Dial { peer, addresses } => fx.push(Effect::Dial { peer, addresses }),
                swim::Effect::LetGo { peer } => {
                    for link in self.links_with(peer).collect::<Vec<_>>() {
                        fx.push(Effect::Close { link, error: None });
                        self.forget(link, fx);
                    }
                }
                swim::Effect::Changed { node, .. } | swim::Effect::Forgot { node } => {
                    fx.push(Effect::MemberChanged(node))
                }
                swim::Effect::Report(report) => fx.push(Effect::Report(Report::Members(report))),
            }
        }
    }

    /// The ready links with a node: one, unless an old one is not yet known to be gone, or two processes have its key.
    pub(super) fn links_with(&self, peer: NodeId) -> impl Iterator<Item = LinkId> {
        self.links.iter().filter(move |(_, link)| link.peer == peer && link.ready()).map(|(id, _)| *id)
    }
}
