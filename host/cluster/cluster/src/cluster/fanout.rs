//! Which children a batch is pushed to, and how congestion lowers their number.
//!
//! A tree starts with all links as children. A node tries K of them at a time, and most prune it. Each of those costs
//! duplicates until its prune arrives, which takes longest on a congested link. So a node *sheds* the congested links
//! that it has not tried yet. A peer that is left without a parent pulls and grafts one.
//!
//! A child that already gets pushes is never shed. It may depend on them, and its repair would cost more than they do.

use super::Cluster;
use crate::congestion::PROBE_ID;
use crate::event::{Effect, LinkId};
use numax_crdt::Dot;
use numax_wire::Message;

impl Cluster {
    /// K: the most listening peers that a batch is pushed to. With a value just above the logarithm of the cluster's size,
    /// a writer's first batch reaches nearly every node in a few hops.
    pub(super) fn fanout(&self) -> usize {
        let nodes = self.swim.count_living().max(self.routes.links()) + 1;
        self.config.fanout.unwrap_or((nodes.next_power_of_two().trailing_zeros() as usize + 1).max(3))
    }

    /// Calls `push` for each child that is to get the batch `dot`, and sheds congested ones.
    pub(super) fn choose_children(&mut self, dot: Dot, mut push: impl FnMut(LinkId)) {
        let mut room = self.fanout();
        // A writer's own pushes are no duplicates, and its copies should not wait for a relay.
        let is_own = dot.origin.node == self.identity.node;
        let min_tried = if is_own { usize::MAX } else { self.config.congested_fanout };
        let route = self.routes.of(dot.origin.node, &mut self.rng);
        route.children.retain(|child| {
            let Some(link) = self.links.get(child).filter(|link| link.needs_push(dot)) else { return true };
            // A peer that does not listen may have no other link, and would pull the same bytes a second later.
            if !link.only_dials(&self.swim) {
                if room == 0 {
                    return true;
                }
                if route.untried.remove(child) {
                    if route.tried >= min_tried && link.is_congested(self.config.congestion_bytes, self.now) {
                        self.totals.children_shed += 1;
                        return false;
                    }
                    route.tried += 1;
                }
                room -= 1;
            }
            push(*child);
            true
        });
    }

    /// Measures the round-trip time of a link on which much is pushed, unless this node has too few links to shed one.
    pub(super) fn probe_if_busy(&mut self, link: LinkId, pushed_bytes: usize, fx: &mut Vec<Effect>) {
        if self.routes.links() > self.config.congested_fanout
            && let Some(state) = self.links.get_mut(&link)
            && state.probes.note_push(pushed_bytes as u64, self.config.congestion_bytes, self.now)
        {
            fx.push(Effect::Send { link, message: Message::Members(numax_swim::Message::Ping(PROBE_ID)) });
        }
    }
}
