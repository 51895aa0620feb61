//! Finds the current entry of each map key.
//!
//! A new entry names the entry that it overwrites as its origin. Of concurrent entries, the one of the highest client wins.
//! Every editor deletes the others by itself, so the node may never receive those deletions.

use std::cmp::Reverse;

use numax_crdt::text::ItemId;

use crate::structs::Struct;

/// One struct. If it has several units, each overwrites the one before.
#[derive(Clone, Copy)]
struct Entry {
    client: u64,
    clock: u32,
    end: u32,
}

impl Entry {
    /// Sorts concurrent entries with the winner first.
    fn rank(&self) -> (Reverse<u64>, u32) {
        (Reverse(self.client), self.clock)
    }
}

/// The entries of all maps of a document, including XML attributes.
#[derive(Default)]
pub(crate) struct MapEntries<'a> {
    /// Entries without an origin, with their encoded parent and key.
    first: Vec<(&'a [u8], Entry)>,
    /// The other entries, with their origins.
    later: Vec<(ItemId, Entry)>,
    /// Whether an entry has a right origin. No editor writes that, and the rule above does not cover it.
    is_irregular: bool,
}

impl<'a> MapEntries<'a> {
    /// Adds an entry. Its origin must have been added before.
    pub fn push(&mut self, item: &Struct<'a>) {
        let entry = Entry { client: item.client, clock: item.clock, end: item.end };
        self.is_irregular |= item.right.is_some();
        self.first.extend(item.parent_and_key().map(|key| (key, entry)));
        self.later.extend(item.origin.map(|origin| (origin, entry)));
    }

    /// The id of each key's current entry, or `None` if they cannot be determined.
    pub fn current(mut self) -> Option<Vec<ItemId>> {
        if self.is_irregular {
            return None;
        }
        self.first.sort_unstable_by_key(|(key, entry)| (*key, entry.rank()));
        self.first.dedup_by_key(|(key, _)| *key);
        self.later.sort_unstable_by_key(|(origin, entry)| (*origin, entry.rank()));
        let chains =
            self.first.iter().map(|(_, first)| std::iter::successors(Some(*first), |it| self.successor(it)));
        Some(
            chains
                .filter_map(Iterator::last)
                .map(|it| ItemId { client: it.client, clock: it.clock })
                .collect(),
        )
    }

    /// The winner among the entries that overwrite `entry`.
    fn successor(&self, entry: &Entry) -> Option<Entry> {
        let position = |clock| {
            self.later.partition_point(|(origin, _)| *origin < ItemId { client: entry.client, clock })
        };
        let candidates = self.later.get(position(entry.clock)..position(entry.end))?;
        // A candidate whose origin is not the last unit competes with the next unit of `entry`.
        let wins =
            |(origin, next): &&(ItemId, Entry)| origin.clock + 1 == entry.end || next.client > entry.client;
        candidates.iter().find(wins).map(|(_, next)| *next)
    }
}
