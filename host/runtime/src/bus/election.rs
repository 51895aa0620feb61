//! On which node a timer goes off that is to do so on one: rendezvous hashing over the living members that run its module.
//!
//! Nothing is agreed upon. Nodes that see the same members choose the same one, and a member that comes or goes moves only
//! its own share of the timers. Members tell which modules they run in their facts:
//!
//! ```text
//! facts = count u8 | count x the first 4 bytes of BLAKE3(module's name) | what later versions add
//! ```

use super::Bus;
use crate::backend::PeerState;
use bytes::Bytes;
use numax_crdt::NodeId;
use std::collections::BTreeSet;
use std::sync::PoisonError;

/// Modules that facts name, which leaves a fifth of their 512 bytes for other things.
const MAX_MARKS: usize = 100;

/// Stands for a module's name.
pub(super) type Mark = [u8; 4];

/// This node runs a module with such timers, for as long as this lives.
#[derive(Debug)]
pub(crate) struct Candidacy {
    bus: Bus,
    node: NodeId,
    mark: Mark,
}

impl Candidacy {
    pub(crate) fn new(bus: &Bus, node: NodeId, module: &str) -> Self {
        let [a, b, c, d, ..] = *blake3::hash(module.as_bytes()).as_bytes();
        let candidacy = Self { bus: bus.clone(), node, mark: [a, b, c, d] };
        candidacy.change(|marks| marks.push(candidacy.mark));
        if !candidacy.is_in(&bus.0.facts.borrow()) {
            tracing::warn!(
                module,
                "more than {MAX_MARKS} modules have timers for one node; those of some go off on every node"
            );
        }
        candidacy
    }

    /// Whether the timer of this name is this node's. One whose facts had no room for the module stands back for any other.
    pub(crate) fn wins(&self, timer: &str) -> bool {
        let members = self.bus.0.members.borrow();
        let living =
            members.values().filter(|peer| matches!(peer.state, PeerState::Alive | PeerState::Suspect));
        let others = living.filter(|peer| self.is_in(&peer.facts)).map(|peer| peer.id);
        let own = self.is_in(&self.bus.0.facts.borrow()).then_some(self.node);
        let weight = |node: &NodeId| {
            *blake3::Hasher::new()
                .update(&node.0)
                .update(&self.mark)
                .update(timer.as_bytes())
                .finalize()
                .as_bytes()
        };
        others.chain(own).max_by_key(weight).is_none_or(|winner| winner == self.node)
    }

    fn is_in(&self, facts: &[u8]) -> bool {
        let Some((count, marks)) = facts.split_first() else { return false };
        marks.as_chunks().0.iter().take(usize::from(*count)).any(|mark| *mark == self.mark)
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Mark>)) {
        let mut marks = self.bus.0.candidacies.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut marks);
        // Two versions of a module overlap when one replaces the other.
        let distinct: BTreeSet<Mark> = marks.iter().copied().collect();
        let count = distinct.len().min(MAX_MARKS);
        let facts = [count as u8].into_iter().chain(distinct.into_iter().take(count).flatten());
        self.bus.0.facts.send_replace(facts.collect::<Bytes>());
    }
}

impl Drop for Candidacy {
    fn drop(&mut self) {
        self.change(|marks| {
            if let Some(at) = marks.iter().position(|mark| *mark == self.mark) {
                marks.swap_remove(at);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PeerView;

    fn tell(to: &Candidacy, of: &Candidacy, state: PeerState) {
        let facts = of.bus.facts().borrow().clone();
        to.bus.set_peer(PeerView {
            id: of.node,
            name: String::new(),
            addresses: vec![],
            facts,
            state,
            rtt: None,
        });
    }

    #[test]
    fn each_timer_has_one_winner_among_those_who_run_the_module_and_live() {
        let candidate = |node, module| Candidacy::new(&Bus::default(), NodeId([node; 32]), module);
        let (a, b, stranger) = (candidate(1, "mail"), candidate(2, "mail"), candidate(3, "shop"));
        for (to, of) in [(&a, &b), (&b, &a), (&a, &stranger), (&b, &stranger)] {
            tell(to, of, PeerState::Suspect);
        }
        let timers = || (0..100).map(|timer| timer.to_string());
        assert!(timers().all(|timer| a.wins(&timer) != b.wins(&timer)));
        assert!((30..70).contains(&timers().filter(|timer| a.wins(timer)).count()));
        tell(&a, &b, PeerState::Dead);
        assert!(timers().all(|timer| a.wins(&timer)));
    }
}
