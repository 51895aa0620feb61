//! On which node a timer goes off that is to do so on one: rendezvous hashing over the living members that run its module.
//!
//! Nothing is agreed upon. Nodes that see the same members choose the same one, and a member that comes or goes moves only
//! its own share of the timers. Members tell which modules they run in their facts:
//!
//! ```text
//! facts = salt 8 bytes | count u8 | count x the first 4 bytes of BLAKE3(salt | module's name) | further facts
//! ```
//!
//! The further facts are those of jobs. They get the room that is left, and older nodes ignore them.
//!
//! A node draws its salt when it starts. Without that anybody could find a name with a neighbour's four bytes, and win its timers on
//! nodes that do not run it. From 0.2.3 on, the salt ends with a fixed tag, by which members recognise older nodes.

use super::Bus;
use super::peer::{PeerState, PeerView};
use bytes::Bytes;
use numax_crdt::NodeId;
use std::collections::BTreeSet;

/// Modules that facts name, which leaves a fifth of their 512 bytes for other things.
const MAX_MARKS: usize = 100;

/// Bytes of facts that membership carries.
const MAX_FACTS: usize = 512;

/// Stands for a module's name.
type Mark = [u8; 4];

type Salt = [u8; 8];

/// The end of the salt of a node that encrypts the names of batches.
const SALT_TAG: [u8; 2] = *b"n3";

fn mark(salt: &Salt, module: &str) -> Mark {
    let [a, b, c, d, ..] =
        *blake3::Hasher::new().update(salt).update(module.as_bytes()).finalize().as_bytes();
    [a, b, c, d]
}

/// The modules of this node that have such timers.
#[derive(Debug)]
pub(super) struct Candidates {
    salt: Salt,
    modules: Vec<String>,
    further: Bytes,
}

impl Default for Candidates {
    fn default() -> Self {
        let mut salt: Salt = rand::random();
        [salt[6], salt[7]] = SALT_TAG;
        Self { salt, modules: Vec::new(), further: Bytes::new() }
    }
}

impl Bus {
    /// Sets the facts that follow those of the timers. What does not fit is cut off; at least 100 bytes fit.
    pub fn extend_facts(&self, further: Bytes) {
        self.change_facts(|candidates| candidates.further = further);
    }

    /// Gives the number of candidates, of which [`MAX_MARKS`] are told to other nodes.
    fn change_facts(&self, change: impl FnOnce(&mut Candidates)) -> usize {
        let mut candidates = self.0.candidates.lock();
        change(&mut candidates);
        let Candidates { salt, modules, further } = &*candidates;
        // Two versions of a module overlap when one replaces the other.
        let distinct: BTreeSet<Mark> = modules.iter().map(|module| mark(salt, module)).collect();
        let count = distinct.len().min(MAX_MARKS);
        let marks = distinct.iter().take(count).flatten().copied();
        let facts = salt.iter().copied().chain([count as u8]).chain(marks).chain(further.iter().copied());
        self.0.facts.send_replace(facts.take(MAX_FACTS).collect());
        distinct.len()
    }
}

impl PeerView {
    /// Whether the member encrypts the names of batches, and can read such names.
    pub(super) fn encrypts_names(&self) -> bool {
        self.facts.first_chunk().is_some_and(|salt: &Salt| salt.ends_with(&SALT_TAG))
    }

    /// What the member has passed to [`Bus::extend_facts`]. It is empty for an older node.
    pub fn further_facts(&self) -> &[u8] {
        let Some([count, rest @ ..]) = self.facts.get(size_of::<Salt>()..) else { return &[] };
        rest.get(usize::from(*count) * size_of::<Mark>()..).unwrap_or_default()
    }
}

/// This node runs a module with such timers, for as long as this lives.
#[derive(Debug)]
pub(crate) struct Candidacy {
    bus: Bus,
    node: NodeId,
    module: String,
}

impl Candidacy {
    pub(crate) fn new(bus: &Bus, node: NodeId, module: &str) -> Self {
        let candidacy = Self { bus: bus.clone(), node, module: module.to_owned() };
        if candidacy.change(|modules| modules.push(module.to_owned())) > MAX_MARKS {
            tracing::warn!(
                module,
                "more than {MAX_MARKS} modules have timers that run on one node; some of those timers will run on every node"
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
                .update(self.module.as_bytes())
                .update(timer.as_bytes())
                .finalize()
                .as_bytes()
        };
        others.chain(own).max_by_key(weight).is_none_or(|winner| winner == self.node)
    }

    fn is_in(&self, facts: &[u8]) -> bool {
        let Some((salt, [count, marks @ ..])) = facts.split_first_chunk() else { return false };
        let own = mark(salt, &self.module);
        marks.as_chunks().0.iter().take(usize::from(*count)).any(|mark| *mark == own)
    }

    fn change(&self, change: impl FnOnce(&mut Vec<String>)) -> usize {
        self.bus.change_facts(|candidates| change(&mut candidates.modules))
    }
}

impl Drop for Candidacy {
    fn drop(&mut self) {
        self.change(|modules| {
            if let Some(at) = modules.iter().position(|module| *module == self.module) {
                modules.swap_remove(at);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let a = candidate(1, "mail");
        let b = candidate(2, "mail");
        let stranger = candidate(3, "shop");
        for (to, of) in [(&a, &b), (&b, &a), (&a, &stranger), (&b, &stranger)] {
            tell(to, of, PeerState::Suspect);
        }
        let timers = || (0..100).map(|timer| timer.to_string());
        assert!(timers().all(|timer| a.wins(&timer) != b.wins(&timer)));
        assert!((30..70).contains(&timers().filter(|timer| a.wins(timer)).count()));
        tell(&a, &b, PeerState::Dead);
        assert!(timers().all(|timer| a.wins(&timer)));
    }

    #[test]
    fn further_facts_follow_the_timers_and_are_cut_to_fit() {
        let candidate = |node| Candidacy::new(&Bus::default(), NodeId([node; 32]), "mail");
        let a = candidate(1);
        let b = candidate(2);
        b.bus.extend_facts(vec![7; 600].into());
        tell(&a, &b, PeerState::Alive);
        assert_eq!(a.bus.peers()[0].further_facts(), [7; MAX_FACTS - 13]);
        assert!((0..100).any(|timer| !a.wins(&timer.to_string())));
    }

    #[test]
    fn a_name_that_looks_like_another_on_one_node_does_not_on_the_next() {
        let here = Bus::default();
        let mut seen = std::collections::HashMap::new();
        let salt = here.0.candidates.lock().salt;
        let mut names = (0..).map(|number: u64| number.to_string());
        let (own, twin) =
            names.find_map(|name| Some((seen.insert(mark(&salt, &name), name.clone())?, name))).unwrap();
        let own = Candidacy::new(&here, NodeId([1; 32]), &own);
        tell(&own, &Candidacy::new(&Bus::default(), NodeId([2; 32]), &twin), PeerState::Alive);
        assert!((0..100).all(|timer| own.wins(&timer.to_string())));
    }
}
