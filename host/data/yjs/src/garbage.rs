//! Finds what Yjs discards beyond the units that deletions name: the items of deleted types, and overwritten map entries.
//!
//! No edit makes such a unit visible again, because undo inserts copies. A result therefore stays valid as the document changes.

use std::collections::BTreeMap;

use numax_crdt::text::{Deletes, ItemId, Ranges};

use crate::{
    Error, Update,
    map_entries::MapEntries,
    outline::Outline,
    structs::{COLLECTED, DELETED, Struct},
};

/// The garbage of a document.
#[derive(Debug, Default)]
pub(crate) struct Garbage {
    /// Units inside a deleted type. Only their ids are needed.
    collected: Deletes,
    /// Map entries that are overwritten, but that no deletion names.
    overwritten: Deletes,
    /// The number of deleted structs in each type that is not deleted. Deleting the type frees them without naming them.
    tombstones: BTreeMap<ItemId, u32>,
}

impl Garbage {
    /// Decodes a whole document.
    pub fn of(document: &Update) -> Result<Self, Error> {
        let mut tree = Tree::default();
        let mut entries = MapEntries::default();
        Outline::default().extend(document, |item, _| {
            let node = tree.add(&item, &document.deletes);
            if node.is_entry && !node.is_collected {
                entries.push(&item);
            }
            Ok(())
        })?;
        if let Some(current) = entries.current() {
            tree.mark_overwritten(&current);
        }
        tree.mark_collected();
        Ok(tree.into_garbage())
    }

    /// Whether a struct is inside a deleted type. All its units have the same parent.
    pub fn is_collected(&self, item: &Struct<'_>) -> bool {
        covers(&self.collected, item.client, item.clock, item.clock + 1)
    }

    pub fn is_overwritten(&self, item: &Struct<'_>) -> bool {
        covers(&self.overwritten, item.client, item.clock, item.end)
    }

    /// Whether any unit of a client from `start` to `end` is garbage.
    pub fn overlaps(&self, client: u64, start: u32, end: u32) -> bool {
        let mut own = [&self.collected, &self.overwritten].into_iter().filter_map(|ids| ids.get(&client));
        own.any(|ranges| ranges.within(start, end).next().is_some())
    }

    /// The number of deleted structs in the types that `deletes` names.
    pub fn tombstones_in(&self, deletes: &Deletes) -> usize {
        let ranges = deletes.iter().flat_map(|(&client, own)| {
            own.iter().map(move |(start, end)| ItemId { client, clock: start }..ItemId { client, clock: end })
        });
        ranges.flat_map(|range| self.tombstones.range(range)).map(|(_, count)| *count as usize).sum()
    }

    pub fn memory(&self) -> usize {
        let ranges = self.collected.values().chain(self.overwritten.values());
        ranges.map(|ranges| 64 + ranges.memory()).sum::<usize>() + 32 * self.tombstones.len()
    }
}

fn covers(ids: &Deletes, client: u64, start: u32, end: u32) -> bool {
    ids.get(&client).is_some_and(|ranges| ranges.covers(start, end))
}

/// What is known about one struct.
#[derive(Clone, Copy, Default)]
struct Node {
    /// An index into [`Tree::nodes`]. `None` if the parent is a part of the document, or is unknown.
    parent: Option<u32>,
    tombstones: u32,
    is_entry: bool,
    is_deleted: bool,
    is_overwritten: bool,
    is_collected: bool,
}

impl Node {
    fn is_visible(&self) -> bool {
        !(self.is_deleted || self.is_overwritten || self.is_collected)
    }
}

#[derive(Default)]
struct Tree {
    /// In causal order, so a parent precedes its children.
    nodes: Vec<Node>,
    /// The end and the index of each struct of a client, from clock 0 on.
    clients: BTreeMap<u64, Vec<(u32, u32)>>,
}

impl Tree {
    fn index(&self, id: ItemId) -> Option<u32> {
        let structs = self.clients.get(&id.client)?;
        structs.get(structs.partition_point(|(end, _)| *end <= id.clock)).map(|(_, index)| *index)
    }

    fn add(&mut self, item: &Struct<'_>, deletes: &Deletes) -> Node {
        let [left, right] = [item.origin, item.right].map(|id| self.nodes.get(self.index(id?)? as usize));
        let (parent, is_entry) = match left.or(right) {
            Some(neighbour) => (neighbour.parent, neighbour.is_entry),
            None => (item.parent.and_then(|id| self.index(id)), item.parent_and_key().is_some()),
        };
        let is_in_deleted_type =
            parent.and_then(|index| self.nodes.get(index as usize)).is_some_and(|it| !it.is_visible());
        let node = Node {
            parent,
            is_entry,
            is_deleted: item.kind == DELETED || covers(deletes, item.client, item.clock, item.end),
            is_collected: item.kind == COLLECTED
                || is_in_deleted_type
                || left.into_iter().chain(right).any(|it| it.is_collected),
            ..Node::default()
        };
        let index = u32::try_from(self.nodes.len()).unwrap_or(u32::MAX);
        self.clients.entry(item.client).or_default().push((item.end, index));
        self.nodes.push(node);
        node
    }

    fn mark_overwritten(&mut self, current: &[ItemId]) {
        for node in &mut self.nodes {
            node.is_overwritten = node.is_entry && !node.is_deleted;
        }
        for id in current {
            if let Some(node) = self.index(*id).and_then(|index| self.nodes.get_mut(index as usize)) {
                node.is_overwritten = false;
            }
        }
    }

    fn mark_collected(&mut self) {
        for index in 0..self.nodes.len() {
            let Some(parent) = self.nodes.get(index).and_then(|node| node.parent) else { continue };
            let Ok([node, parent]) = self.nodes.get_disjoint_mut([index, parent as usize]) else { continue };
            node.is_collected |= !parent.is_visible();
            parent.tombstones += u32::from(parent.is_visible() && !node.is_visible());
        }
    }

    fn into_garbage(self) -> Garbage {
        let mut garbage = Garbage::default();
        for (client, structs) in self.clients {
            let mut clock = 0;
            let mut collected = Vec::new();
            let mut overwritten = Vec::new();
            for (end, index) in structs {
                match self.nodes.get(index as usize) {
                    Some(node) if node.is_collected => append(&mut collected, clock, end),
                    Some(node) if node.is_overwritten => append(&mut overwritten, clock, end),
                    Some(node) if node.tombstones > 0 => {
                        garbage.tombstones.insert(ItemId { client, clock }, node.tombstones);
                    }
                    _ => {}
                }
                clock = end;
            }
            for (ids, ranges) in
                [(&mut garbage.collected, collected), (&mut garbage.overwritten, overwritten)]
            {
                ids.extend((!ranges.is_empty()).then(|| (client, Ranges::collect(ranges))));
            }
        }
        garbage
    }
}

fn append(ranges: &mut Vec<(u32, u32)>, start: u32, end: u32) {
    match ranges.last_mut() {
        Some(last) if last.1 == start => last.1 = end,
        _ => ranges.push((start, end)),
    }
}
