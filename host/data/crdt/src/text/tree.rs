//! The order of a text as a function of its items.
//!
//! Yjs puts each new item in by walking over what stands between its neighbours. That takes the square of their number
//! for items at one place, and for items that lie about their neighbours the outcome depends on which came first. For
//! all others its walk comes to this order, which is defined for any items and takes n log n:
//!
//! - A unit is the child of its origin. It stands before its children, and each child with all that descends from it.
//! - Siblings are placed from right to left. One whose right origin is a sibling waits until that is placed. Of those
//!   that do not wait, the greatest client is next, and of one client the earliest unit.
//!
//! Any other right origin has no say. An honest writer names what stood right behind the origin: its first child, or
//! else something behind all its descendants.

use std::{cmp::Reverse, collections::BinaryHeap, iter::successors};

use super::{
    ItemId, State,
    order::{Order, Run},
};

/// What the tree of some items tells.
pub(super) struct Tree {
    /// Where their units stand.
    pub(super) order: Order,
    /// Whether a right origin is neither a sibling nor behind all that descends from the origin. If none is, Yjs comes to
    /// the same order.
    pub(super) has_lies: bool,
}

/// Units of one item, of which only the last is the origin of other items. Numbers are places among all nodes.
struct Node {
    run: Run,
    origin: Option<ItemId>,
    right: Option<ItemId>,
    /// The first of its children that wait for no sibling.
    children: Option<usize>,
    /// The first of the siblings that wait for it.
    waiters: Option<usize>,
    /// The next in the one of those lists that it is in.
    next: Option<usize>,
    /// Its place in the text, counted in nodes from 1.
    rank: usize,
}

impl Tree {
    /// The tree of items that [have their neighbours](State::ready).
    pub(super) fn of(state: &State) -> Self {
        let mut nodes = nodes(state);
        let top = link(&mut nodes);
        let order = Order::collect(walk(&mut nodes, top));
        Self { order, has_lies: nodes.iter().any(|node| lies(&nodes, node)) }
    }
}

/// The items in order of their ids, cut behind each origin.
fn nodes(state: &State) -> Vec<Node> {
    let mut origins: Vec<ItemId> = state.items.values().flatten().filter_map(|item| item.origin).collect();
    origins.sort_unstable();
    origins.dedup();
    let mut nodes = Vec::new();
    let mut origins = origins.into_iter().peekable();
    for (&client, items) in &state.items {
        for item in items {
            let mut clock = item.clock;
            let mut origin = item.origin;
            let last = ItemId { client, clock: item.end() - 1 };
            while clock < item.end() {
                let id = ItemId { client, clock };
                while origins.next_if(|origin| *origin < id).is_some() {}
                let until = origins.peek().map_or(last, |origin| last.min(*origin));
                let run = Run { id, len: until.clock + 1 - clock, dead: item.units.is_none() };
                let right = item.right;
                nodes.push(Node { run, origin, right, children: None, waiters: None, next: None, rank: 0 });
                (clock, origin) = (until.clock + 1, Some(until));
            }
        }
    }
    nodes
}

/// The node with this unit.
fn find(nodes: &[Node], id: ItemId) -> Option<(usize, &Node)> {
    let at = nodes.partition_point(|node| node.run.id <= id).checked_sub(1)?;
    Some((at, nodes.get(at)?))
}

/// The node that begins with the right origin of another.
fn right_of<'a>(nodes: &'a [Node], node: &Node) -> Option<(usize, &'a Node)> {
    find(nodes, node.right?).filter(|(_, right)| Some(right.run.id) == node.right)
}

/// Puts each node on the list of the sibling that it waits for, or else of its parent. Returns the list of the text itself.
fn link(nodes: &mut [Node]) -> Option<usize> {
    let mut top = None;
    for at in 0..nodes.len() {
        let Some(node) = nodes.get(at) else { break };
        let sibling = right_of(nodes, node).filter(|(_, right)| right.origin == node.origin);
        let list = match sibling {
            Some((sibling, _)) => nodes.get_mut(sibling).map(|sibling| &mut sibling.waiters),
            None => {
                let parent = node.origin.and_then(|id| find(nodes, id)).map(|(parent, _)| parent);
                parent.and_then(|parent| nodes.get_mut(parent)).map(|parent| &mut parent.children)
            }
        };
        let next = list.unwrap_or(&mut top).replace(at);
        if let Some(node) = nodes.get_mut(at) {
            node.next = next;
        }
    }
    top
}

/// Ranks the nodes, and returns their runs in that order. No recursion: a tree is as deep as its text is long.
fn walk(nodes: &mut [Node], top: Option<usize>) -> Vec<Run> {
    let mut runs = Vec::with_capacity(nodes.len());
    let mut stack = Vec::new();
    let mut free = BinaryHeap::new();
    let mut list = top;
    loop {
        let listed = successors(list, |at| nodes.get(*at)?.next);
        free.extend(listed.filter_map(|at| Some((nodes.get(at)?.run.id.client, Reverse(at)))));
        if let Some((_, Reverse(at))) = free.pop() {
            // Siblings come from right to left, so the leftmost ends up on top.
            stack.push(at);
            list = nodes.get(at).and_then(|node| node.waiters);
        } else if let Some(node) = stack.pop().and_then(|at| nodes.get_mut(at)) {
            runs.push(node.run);
            (node.rank, list) = (runs.len(), node.children);
        } else {
            return runs;
        }
    }
}

/// Whether a node's neighbours cannot have stood side by side: the right one is not behind the origin, or its own origin is.
fn lies(nodes: &[Node], node: &Node) -> bool {
    let rank = |id: Option<ItemId>| id.and_then(|id| find(nodes, id)).map_or(0, |(_, node)| node.rank);
    let fits = |(_, right): (_, &Node)| (rank(right.origin)..right.rank).contains(&rank(node.origin));
    node.right.is_some() && !right_of(nodes, node).is_some_and(fits)
}
