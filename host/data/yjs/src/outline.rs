//! How deep each unit of a document is nested. Building this visits the structs in causal order.

use std::collections::BTreeMap;

use numax_crdt::text::{Clocks, EditError, ItemId};

use crate::{
    Error, MAX_TYPE_DEPTH, Update,
    structs::{COLLECTED, DELETED, Struct, TYPE},
};

/// Consecutive units that are alike.
#[derive(Debug, Clone, Copy)]
struct Span {
    end: u32,
    depth: u16,
    can_be_parent: bool,
}

/// The spans of each client, from clock 0 on.
#[derive(Debug, Default)]
pub(crate) struct Outline(BTreeMap<u64, Vec<Span>>);

impl Outline {
    pub fn clock(&self, client: u64) -> u32 {
        self.0.get(&client).and_then(|spans| spans.last()).map_or(0, |span| span.end)
    }

    pub fn clocks(&self) -> Clocks {
        self.0.iter().filter_map(|(client, spans)| Some((*client, spans.last()?.end))).collect()
    }

    pub fn memory(&self) -> usize {
        self.0.values().map(|spans| 64 + spans.capacity() * size_of::<Span>()).sum()
    }

    fn find(&self, id: ItemId) -> Option<&Span> {
        let spans = self.0.get(&id.client)?;
        spans.get(spans.partition_point(|span| span.end <= id.clock))
    }

    /// A unit that must be added before `item`.
    fn missing(&self, item: &Struct<'_>) -> Option<ItemId> {
        let previous = item.clock.checked_sub(1).map(|clock| ItemId { client: item.client, clock });
        let causes = [previous, item.origin, item.right, item.parent];
        causes.into_iter().flatten().find(|id| id.clock >= self.clock(id.client))
    }

    /// Adds a struct, even if it is invalid.
    fn add(&mut self, item: &Struct<'_>) -> Result<(), Error> {
        let parent = item.parent.and_then(|id| self.find(id)).copied();
        let neighbours = [item.origin, item.right].into_iter().filter_map(|id| Some(self.find(id?)?.depth));
        let depth = neighbours.chain(parent.map(|parent| parent.depth.saturating_add(1))).max().unwrap_or(0);
        let can_be_parent = matches!(item.kind, TYPE | DELETED | COLLECTED);
        let spans = self.0.entry(item.client).or_default();
        spans.pop_if(|last| (last.depth, last.can_be_parent) == (depth, can_be_parent));
        spans.push(Span { end: item.end, depth, can_be_parent });
        match parent {
            Some(parent) if !parent.can_be_parent => Err(Error::InvalidParent),
            _ if depth > MAX_TYPE_DEPTH => Err(Error::DeepTypes),
            _ => Ok(()),
        }
    }

    /// Adds the structs of `update`, which must be new. Each is visited after its causes, with the result of its check.
    /// Returns the units that the remaining structs wait for.
    pub fn extend<'a>(
        &mut self,
        update: &'a Update,
        mut visit: impl FnMut(Struct<'a>, Result<(), Error>) -> Result<(), Error>,
    ) -> Result<Vec<ItemId>, Error> {
        let mut ready = update.clients();
        let queue = |client| update.runs_of(client).flat_map(move |run| run.structs(client)).peekable();
        // A client has a queue only while it waits.
        let mut queues = BTreeMap::new();
        let mut waiting = BTreeMap::<ItemId, Vec<u64>>::new();
        while let Some(client) = ready.pop() {
            let mut items = queues.remove(&client).unwrap_or_else(|| Box::new(queue(client)));
            loop {
                if let Some(Ok(item)) = items.peek()
                    && let Some(cause) = self.missing(item)
                {
                    waiting.entry(cause).or_default().push(client);
                    queues.insert(client, items);
                    break;
                }
                let Some(item) = items.next().transpose()? else { break };
                let checked = self.add(&item);
                visit(item, checked)?;
            }
            let added = ItemId { client, clock: 0 }..ItemId { client, clock: self.clock(client) };
            ready.extend(waiting.extract_if(added, |_, _| true).flat_map(|(_, clients)| clients));
        }
        Ok(waiting.into_keys().collect())
    }

    /// Checks that all of `update` could be added, and visits its structs in causal order. Leaves the outline unchanged.
    pub fn check<'a>(&mut self, update: &'a Update, mut visit: impl FnMut(Struct<'a>)) -> Result<(), Error> {
        let before: Vec<_> =
            update.clients().into_iter().map(|client| (client, self.clock(client))).collect();
        let awaited = self.extend(update, |item, checked| checked.map(|()| visit(item)));
        let mut deletes = update.deletes.iter();
        let deletes_unknown =
            deletes.any(|(client, own)| own.within(self.clock(*client), u32::MAX).next().is_some());
        for (client, clock) in before {
            self.truncate(client, clock);
        }
        let awaited = awaited?;
        let ids = update.ids();
        let is_in_update =
            |id: &ItemId| ids.get(&id.client).is_some_and(|own| own.covers(id.clock, id.clock + 1));
        match awaited.is_empty() {
            true if !deletes_unknown => Ok(()),
            false if awaited.iter().all(is_in_update) => Err(Error::Cycle),
            _ => Err(EditError::Missing.into()),
        }
    }

    fn truncate(&mut self, client: u64, clock: u32) {
        if clock == 0 {
            self.0.remove(&client);
        } else if let Some(spans) = self.0.get_mut(&client) {
            spans.truncate(spans.partition_point(|span| span.end < clock) + 1);
            if let Some(last) = spans.last_mut() {
                last.end = clock;
            }
        }
    }
}
