//! Keys of any length on an engine that sees only short ones: sets have elements of a megabyte, which are keys here.
//!
//! Engines copy keys into their indexes, keep them there when their rows are gone, and read them on the way to other rows. So a
//! long key is cut into segments, which form a trie. Each segment but the last is the key of a [`Link`] to the node that has all
//! its continuations. That key ends with one more byte: it sorts right behind the row whose key ends with the segment, and before all
//! greater ones. So order is kept, and what a key costs depends on its own length alone.

use std::{
    collections::BTreeMap,
    ops::Bound::{self, Excluded, Included, Unbounded},
    path::Path,
};

use bytes::Bytes;

use super::map::{Map, Read, Visit, Writes, cross};
use crate::kv::{Between, KvError, LONG_KEY as SEGMENT};

/// First byte of the keys of all nodes but the root; no table has this number. Alone it is the key of the last number that a node got.
const NODES: u8 = 0xfe;
const ROOT: u64 = 0;

/// An engine with keys of any length.
pub(super) struct LongKeys<M>(M);

#[derive(Clone, Copy)]
struct Link {
    node: u64,
    /// Rows and links in that node. The link is removed with the last of them.
    entries: u64,
}

impl Link {
    fn decode(row: Bytes) -> Result<Link, KvError> {
        let (node, entries) = row.split_at(row.len() / 2);
        Ok(Link { node: number(node)?, entries: number(entries)? })
    }

    fn encode(self) -> Option<Bytes> {
        (self.entries > 0).then(|| [self.node, self.entries].map(u64::to_be_bytes).concat().into())
    }
}

fn number(bytes: &[u8]) -> Result<u64, KvError> {
    bytes.try_into().map(u64::from_be_bytes).map_err(|_| damaged())
}

fn damaged() -> KvError {
    KvError::Corrupt { detail: "a long key cannot be read".to_owned() }
}

/// The key in a node for the rest of a key: that of its row, or of the link that leads on.
fn entry(node: u64, rest: &[u8]) -> Vec<u8> {
    let mut key = if node == ROOT { Vec::new() } else { [&[NODES][..], &node.to_be_bytes()].concat() };
    key.extend_from_slice(rest.get(..SEGMENT).unwrap_or(rest));
    key.extend(behind_link(rest).map(|_| 0));
    key
}

/// What is left of a key behind its first segment, if anything is.
fn behind_link(rest: &[u8]) -> Option<&[u8]> {
    rest.get(SEGMENT..).filter(|more| !more.is_empty())
}

/// A view, which does not change between the reads that one key takes.
pub(super) struct View<R>(R);

impl<R: Read> Read for View<R> {
    fn get(&self, mut key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let mut node = ROOT;
        while let Some(more) = behind_link(key) {
            let Some(link) = self.0.get(&entry(node, key))? else { return Ok(None) };
            (node, key) = (Link::decode(link)?.node, more);
        }
        if node == ROOT { self.0.get(key) } else { self.0.get(&entry(node, key)) }
    }

    /// Without recursion: a key can have thousands of segments.
    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        let mut path = vec![Cursor::new(Link { node: ROOT, entries: u64::MAX }, keys, 0)];
        let mut key = Vec::new();
        let mut goes_on = true;
        while goes_on && let Some(mut at) = path.pop() {
            let left = (at.from.as_ref().map(Vec::as_slice), at.to.as_ref().map(Vec::as_slice));
            if at.link.entries == 0 || cross(left) {
                continue;
            }
            let prefix = entry(at.link.node, &[]).len();
            let mut found = None;
            self.0.scan(left, back, &mut |stored, value| {
                let rest = stored.get(prefix..).filter(|it| it.len() <= SEGMENT + 1).ok_or_else(damaged)?;
                at.link.entries -= 1;
                key.truncate(at.depth);
                key.extend_from_slice(rest.get(..SEGMENT).unwrap_or(rest));
                match behind_link(rest) {
                    Some(_) => found = Some((stored.to_vec(), Link::decode(value)?)),
                    None => goes_on = visit(&key, value)?,
                }
                Ok(goes_on && found.is_none() && at.link.entries > 0)
            })?;
            let Some((stored, link)) = found else { continue };
            // A node is younger than its parent, so there is no circle.
            if link.node <= at.link.node {
                return Err(damaged());
            }
            *if back { &mut at.to } else { &mut at.from } = Excluded(stored);
            let segment = key.get(at.depth..).unwrap_or_default();
            let child = Cursor::new(link, (below(at.keys.0, segment), below(at.keys.1, segment)), key.len());
            path.extend([at, child]);
        }
        Ok(())
    }
}

/// Where a scan stands in a node.
struct Cursor<'a> {
    /// With the entries that it has not met.
    link: Link,
    /// Bytes of a key that lead here, and the scan's bounds for the rest.
    depth: usize,
    keys: Between<'a>,
    /// The engine's keys that are still to be read.
    from: Bound<Vec<u8>>,
    to: Bound<Vec<u8>>,
}

impl<'a> Cursor<'a> {
    fn new(link: Link, keys: Between<'a>, depth: usize) -> Self {
        let stored = |bound: Bound<&[u8]>| match bound {
            Excluded(rest) if behind_link(rest).is_none() => Some(Excluded(entry(link.node, rest))),
            Excluded(rest) | Included(rest) => Some(Included(entry(link.node, rest))),
            Unbounded => None,
        };
        let end = || if link.node == ROOT { vec![NODES] } else { entry(link.node.wrapping_add(1), &[]) };
        let from = stored(keys.0).unwrap_or_else(|| Included(entry(link.node, &[])));
        Cursor { link, depth, keys, from, to: stored(keys.1).unwrap_or_else(|| Excluded(end())) }
    }
}

/// What a bound means behind the link of a segment that lies within it.
fn below<'a>(bound: Bound<&'a [u8]>, segment: &[u8]) -> Bound<&'a [u8]> {
    match bound.map(|rest| rest.strip_prefix(segment)) {
        Included(Some(more)) => Included(more),
        Excluded(Some(more)) => Excluded(more),
        _ => Unbounded,
    }
}

/// The engine's rows as a batch has changed them so far.
struct Changes<R> {
    before: R,
    rows: BTreeMap<Vec<u8>, Option<Bytes>>,
}

impl<R: Read> Changes<R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.rows.get(key).map_or_else(|| self.before.get(key), |row| Ok(row.clone()))
    }

    fn new_node(&mut self) -> Result<Link, KvError> {
        let node = self.get(&[NODES])?.map_or(Ok(ROOT), |last| number(&last))? + 1;
        self.rows.insert(vec![NODES], Some(node.to_be_bytes().to_vec().into()));
        Ok(Link { node, entries: 0 })
    }

    fn write(&mut self, mut rest: &[u8], value: Option<Bytes>) -> Result<(), KvError> {
        let mut links = Vec::new();
        let mut at = Link { node: ROOT, entries: 1 };
        let stays = value.is_some();
        let (key, was_there) = loop {
            let key = entry(at.node, rest);
            let found = if at.entries > 0 { self.get(&key)? } else { None };
            let Some(more) = behind_link(rest) else { break (key, found.is_some()) };
            at = match found {
                Some(link) => Link::decode(link)?,
                None if stays => self.new_node()?,
                None => return Ok(()),
            };
            links.push((key, at));
            rest = more;
        };
        self.rows.insert(key, value);
        // An entry that comes or goes is counted in the link to its node, which may come or go with it.
        let mut came_or_went = was_there != stays;
        while came_or_went && let Some((key, link)) = links.pop() {
            let entries = if stays { link.entries + 1 } else { link.entries.saturating_sub(1) };
            self.rows.insert(key, Link { entries, ..link }.encode());
            came_or_went = link.entries == 0 || entries == 0;
        }
        Ok(())
    }
}

impl<M: Map> Read for LongKeys<M> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.view()?.get(key)
    }

    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        self.view()?.scan(keys, back, visit)
    }
}

impl<M: Map> Map for LongKeys<M> {
    type View = View<M::View>;

    const MAX_UNWRITTEN: u64 = M::MAX_UNWRITTEN;

    fn open(dir: &Path) -> Result<Self, KvError> {
        M::open(dir).map(LongKeys)
    }

    fn view(&self) -> Result<Self::View, KvError> {
        self.0.view().map(View)
    }

    fn apply(&self, mut writes: Writes) -> Result<(), KvError> {
        if writes.iter().any(|(key, _)| key.len() > SEGMENT) {
            let mut changes = Changes { before: self.0.view()?, rows: BTreeMap::new() };
            for (key, value) in writes {
                match key.len() {
                    ..=SEGMENT => _ = changes.rows.insert(key, value),
                    _ => changes.write(&key, value)?,
                }
            }
            writes = changes.rows.into_iter().collect();
        }
        self.0.apply(writes)
    }

    fn sync(&self) -> Result<(), KvError> {
        self.0.sync()
    }

    fn compact(&self, fits: &dyn Fn(u64) -> bool) -> Result<bool, KvError> {
        self.0.compact(fits)
    }

    fn disk_bytes(&self) -> u64 {
        self.0.disk_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ALL_KEYS,
        engine::{large_values::LargeValues, redb::Redb},
    };
    use proptest::{collection::vec, prelude::*};
    use std::ops::RangeBounds;

    /// They end before, at and behind the borders of segments, and share many.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let end = prop::sample::select(&[0, 1, 2, SEGMENT - 1]);
        (vec(0..2u8, 0..4), 0..2u8, end).prop_map(|(segments, byte, end)| {
            segments.iter().flat_map(|it| [*it; SEGMENT]).chain(vec![byte; end]).collect()
        })
    }

    fn bound() -> impl Strategy<Value = Bound<Vec<u8>>> {
        prop_oneof![key().prop_map(Included), key().prop_map(Excluded), Just(Unbounded)]
    }

    fn rows(of: &impl Read, keys: Between<'_>, back: bool, limit: usize) -> Vec<(Vec<u8>, Bytes)> {
        let mut rows = Vec::new();
        let mut visit = |key: &[u8], value| {
            rows.push((key.to_vec(), value));
            Ok(rows.len() < limit)
        };
        of.scan(keys, back, &mut visit).unwrap();
        rows
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn the_trie_acts_like_a_map_and_leaves_nothing_behind(
            batches in vec(prop::collection::btree_map(key(), any::<Option<u8>>(), 0..40), 1..6),
            scans in vec((bound(), bound(), any::<bool>(), 1..30usize), 30),
        ) {
            let dir = tempfile::tempdir().unwrap();
            let map = LongKeys::<LargeValues<Redb>>::open(dir.path()).unwrap();
            let mut model = BTreeMap::new();
            for batch in batches {
                let value = |byte| Bytes::from(vec![byte; 40 * usize::from(byte)]);
                let writes: Writes = batch.into_iter().map(|(key, byte)| (key, byte.map(value))).collect();
                model.extend(writes.clone());
                map.apply(writes).unwrap();
                assert!(model.iter().all(|(key, value)| map.get(key).unwrap() == *value));
            }
            for (from, to, back, limit) in scans {
                let keys = (from.as_ref().map(Vec::as_slice), to.as_ref().map(Vec::as_slice));
                let within = model.iter().filter(|(key, _)| RangeBounds::<[u8]>::contains(&keys, &key[..]));
                let wanted = within.filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
                assert!(crate::directed(wanted, back).take(limit).eq(rows(&map, keys, back, limit)));
            }
            map.apply(model.into_keys().map(|key| (key, None)).collect()).unwrap();
            assert!(rows(&map.0.0.view().unwrap(), ALL_KEYS, false, 9).iter().all(|(key, _)| *key == [NODES]));
        }
    }
}
