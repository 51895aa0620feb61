//! The links between nodes, and what depends on them: replication, majorities, and which node holds a cluster lock.

use crate::protocol::Id;
use numax_crdt::Key;
use numax_replica::Replica;
use std::collections::BTreeSet;

/// Pairs of nodes, in both directions.
type Links = BTreeSet<(Id, Id)>;

#[derive(Default)]
pub(crate) struct Network {
    links: Links,
    /// Every link that has ever existed. The nodes that these join are each other's voters.
    former_links: Links,
    /// One entry for each turn that holds a cluster lock.
    holds: Vec<(Key, Id)>,
}

impl Network {
    /// Returns whether the link is new.
    pub(crate) fn link(&mut self, [a, b]: [Id; 2]) -> bool {
        self.former_links.extend([(a, b), (b, a)]);
        self.links.insert((a, b)) | self.links.insert((b, a))
    }

    /// Returns whether there was a link.
    pub(crate) fn cut(&mut self, [a, b]: [Id; 2]) -> bool {
        self.links.remove(&(a, b)) | self.links.remove(&(b, a))
    }

    /// Cuts all links of a node. It stays a voter.
    pub(crate) fn remove(&mut self, node: Id) {
        self.links.retain(|(a, b)| *a != node && *b != node);
    }

    pub(crate) fn links(&self) -> Vec<(Id, Id)> {
        self.links.iter().copied().collect()
    }

    /// A node, and those that it reaches directly or through others.
    pub(crate) fn reachable(&self, node: Id) -> BTreeSet<Id> {
        component(&self.links, node)
    }

    pub(crate) fn voters(&self, node: Id) -> BTreeSet<Id> {
        component(&self.former_links, node)
    }

    pub(crate) fn check_majority(&self, node: Id) -> Result<(), String> {
        let reached = self.reachable(node).len();
        let voters = self.voters(node).len();
        match 2 * reached > voters {
            true => Ok(()),
            false => Err(format!("this node reaches {reached} of {voters} voters, and needs a majority")),
        }
    }

    /// Gives a turn a share of its node's hold on a lock. Returns false while another turn has one.
    pub(crate) fn try_hold(&mut self, key: &Key, node: Id) -> Result<bool, String> {
        self.check_majority(node)?;
        let voters = self.voters(node);
        let is_rival = |(held, holder): &(Key, Id)| held == key && voters.contains(holder);
        let is_free = !self.holds.iter().any(is_rival);
        if is_free {
            self.holds.push((key.clone(), node));
        }
        Ok(is_free)
    }

    pub(crate) fn release(&mut self, key: &Key, node: Id) {
        if let Some(index) = self.holds.iter().position(|(held, holder)| held == key && *holder == node) {
            self.holds.swap_remove(index);
        }
    }
}

fn component(links: &Links, start: Id) -> BTreeSet<Id> {
    let mut found = BTreeSet::new();
    let mut unvisited = vec![start];
    while let Some(node) = unvisited.pop() {
        if found.insert(node) {
            unvisited.extend(links.range((node, Id::MIN)..=(node, Id::MAX)).map(|(_, other)| *other));
        }
    }
    found
}

/// Applies the batches that one replica has and another lacks. Returns whether there were any.
pub(crate) async fn replicate(from: &Replica, to: &Replica) -> Result<bool, String> {
    const PAGE_BYTES: usize = 8 << 20;
    let known = to.vector();
    if known.covers_vector(&from.vector()) {
        return Ok(false);
    }
    let mut cursor = None;
    let mut has_applied = false;
    loop {
        let page = from.batches_after(&known, cursor, PAGE_BYTES).map_err(|error| error.to_string())?;
        let ingested = to.ingest(page.batches).await.map_err(|error| error.to_string())?;
        if ingested.rejected > 0 {
            return Err("the concurrent writes of two test nodes are too large to merge".to_owned());
        }
        has_applied |= ingested.applied > 0;
        if page.next.is_none() {
            return Ok(has_applied);
        }
        cursor = page.next;
    }
}
