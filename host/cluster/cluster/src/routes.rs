//! For each node that writes, a tree of links along which its batches are pushed (Plumtree, Leitão et al. 2007).
//!
//! At first every link carries everything. A node that is pushed a batch twice *prunes* the later link, which leaves the
//! fastest ways. A node that has to pull what should have been pushed *grafts* the link that has it. Trees belong to nodes
//! and not to origins, so they outlive a writer's restart. A wrong tree costs time or copies, never a batch.

use crate::LinkId;
use numax_crdt::{Dot, NodeId};
use numax_swim::MAX_MEMBERS;
use rand::Rng;
use rand::seq::SliceRandom;
use std::collections::{BTreeMap, BTreeSet};

/// This node's place in all trees.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    /// The links that are ready.
    links: Vec<LinkId>,
    by_writer: BTreeMap<NodeId, Route>,
}

/// This node's place in one writer's tree.
#[derive(Debug, Default)]
pub(crate) struct Route {
    /// The links that have not pruned us. Where they are more than the fanout, the first are served.
    pub(crate) children: Vec<LinkId>,
    /// The first children that have neither grafted nor got a push yet.
    pub(crate) untried: BTreeSet<LinkId>,
    /// How many of the first children have got a push.
    pub(crate) tried: usize,
    /// Where the writer's batches come from.
    parent: Option<Parent>,
    /// The links that we have pruned.
    pruned: Vec<LinkId>,
    /// The newest batch that any link has pushed, of each of the last two origins. A node that takes locks alternates between two.
    newest: [Option<Dot>; 2],
    /// It was needed again since it was made, or since routes were last forgotten.
    used: bool,
}

#[derive(Clone, Copy, Debug)]
struct Parent {
    link: LinkId,
    /// It is the writer itself.
    direct: bool,
    /// Something was pulled since it pushed last.
    late: bool,
}

/// What a pushed batch says of the link that brought it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// No link has pushed it before.
    First,
    /// The link is to be told that it is pruned.
    Prune,
    /// Nothing.
    Again,
}

impl Routes {
    /// A writer's route. A new one has all links as children.
    pub(crate) fn of(&mut self, writer: NodeId, rng: &mut impl Rng) -> &mut Route {
        // Writers come and go, and peers can name any number of them. One that is forgotten begins anew.
        if self.by_writer.len() >= MAX_MEMBERS && !self.by_writer.contains_key(&writer) {
            let mut kept = 0;
            self.by_writer.retain(|_, route| {
                kept += usize::from(route.used);
                std::mem::take(&mut route.used) && kept <= MAX_MEMBERS / 2
            });
        }
        self.by_writer.entry(writer).and_modify(|route| route.used = true).or_insert_with(|| {
            let mut children = self.links.clone();
            children.shuffle(rng);
            Route { untried: children.iter().copied().collect(), children, ..Route::default() }
        })
    }

    /// How many links are ready.
    pub(crate) fn links(&self) -> usize {
        self.links.len()
    }

    /// Adds a link. Of the trees that there are it joins only that of this node: its peer has parents, or grafts one. When
    /// halves of a cluster meet, all their new links would else bring every batch.
    pub(crate) fn link_up(&mut self, link: LinkId, own: NodeId) {
        self.links.push(link);
        if let Some(route) = self.by_writer.get_mut(&own) {
            route.set_child(link, true);
        }
    }

    pub(crate) fn link_down(&mut self, link: LinkId) {
        self.links.retain(|other| *other != link);
        for route in self.by_writer.values_mut() {
            route.set_child(link, false);
            route.pruned.retain(|other| *other != link);
            route.parent.take_if(|parent| parent.link == link);
        }
    }

    /// Whether a writer's batches can be expected to come by themselves.
    pub(crate) fn has_parent(&self, writer: NodeId) -> bool {
        self.by_writer.get(&writer).is_some_and(|route| route.parent.is_some())
    }

    /// A writer's batches are pulled by a link. Says whether that link is to be grafted: a parent may be late once, as
    /// any is when a packet is lost.
    pub(crate) fn pulled(&mut self, writer: NodeId, link: LinkId) -> bool {
        let Some(route) = self.by_writer.get_mut(&writer) else { return true };
        if route.parent.as_mut().is_some_and(|parent| !std::mem::replace(&mut parent.late, true)) {
            return false;
        }
        route.pruned.retain(|other| *other != link);
        true
    }
}

impl Route {
    /// A peer grafts or prunes its link. A graft comes last: before the others, it would only make an orphan of one of them.
    pub(crate) fn set_child(&mut self, link: LinkId, wanted: bool) {
        self.untried.remove(&link);
        if !wanted {
            self.children.retain(|other| *other != link);
        } else if !self.children.contains(&link) {
            self.children.push(link);
        }
    }

    /// A link with `peer` has pushed a batch.
    pub(crate) fn pushed(&mut self, link: LinkId, peer: NodeId, dot: Dot) -> Arrival {
        let first =
            !self.newest.iter().flatten().any(|newest| newest.origin == dot.origin && newest.seq >= dot.seq);
        if first {
            let other = self.newest.into_iter().flatten().find(|newest| newest.origin != dot.origin);
            self.newest = [Some(dot), other];
        }
        // What was under way when the link was pruned must not make it the parent: the true one would be pruned too.
        if self.pruned.contains(&link) {
            return Arrival::Again;
        }
        let direct = peer == dot.origin.node;
        let stays = |parent: Parent| parent.link != link && (!first || (parent.direct && !parent.late));
        if !direct && self.parent.is_some_and(stays) {
            self.pruned.push(link);
            return Arrival::Prune;
        }
        self.parent = Some(Parent { link, direct, late: false });
        if first { Arrival::First } else { Arrival::Again }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::Origin;

    #[test]
    fn a_second_link_is_pruned_although_the_writer_alternates_between_two_origins() {
        let dot = |start| Dot { origin: Origin { node: NodeId([1; 32]), start }, seq: 1 };
        let mut route = Route::default();
        for start in [1, 2] {
            assert_eq!(route.pushed(LinkId(2), NodeId([2; 32]), dot(start)), Arrival::First);
        }
        assert_eq!(route.pushed(LinkId(3), NodeId([3; 32]), dot(1)), Arrival::Prune);
    }
}
