//! Values of any size on an engine that sees none beyond a page.
//!
//! Engines read a large value whole on the way to the small rows beside it, and redb can keep its page when it is gone. So it lies
//! in pieces behind all rows, and its own row has a [`Stub`]. Keys must be [short](super::long_keys).
//!
//! A small batch can remove gigabytes, and the keys of all their pieces would not fit into memory. It then only notes them on a stack of
//! [garbage](GARBAGE), which is worked off behind it; after a crash, before the next batch.

use std::{
    ops::Bound::{Excluded, Included},
    path::Path,
};

use bytes::{Buf, Bytes};

use super::map::{Map, Read, Visit, Writes};
use crate::kv::{Between, KvError, LARGE_VALUE, MAX_ROW};

/// First byte of the keys of pieces. No other key has it, and no scan reaches it.
const PIECES: u8 = 0xff;

/// The key of the stack's height; with a number behind it, of an entry: the first piece, the one behind the last, and their row's key.
const GARBAGE: [u8; 2] = [PIECES, 0xff];

/// Pieces that one batch of the engine removes, and those of one value more.
const REMOVALS: usize = 4096;

/// Bytes of a piece and its row's key: a page of redb, less what is noted with them.
const PIECE: usize = 4096 - 32;

/// What a stub begins with. A small value that does so too gets one, without pieces.
const STUB: &[u8] = b"\xff\x00cut";

/// An engine with values of any size, or a view of it.
pub(super) struct LargeValues<M>(pub(super) M);

struct Stub<'a> {
    pieces: u32,
    /// The value's end, if that is too small for a page of its own.
    tail: &'a [u8],
}

impl Stub<'_> {
    fn decode(row: &[u8]) -> Option<Stub<'_>> {
        let (pieces, tail) = row.strip_prefix(STUB)?.split_first_chunk()?;
        Some(Stub { pieces: u32::from_be_bytes(*pieces), tail })
    }

    fn encode(&self) -> Bytes {
        [STUB, &self.pieces.to_be_bytes(), self.tail].concat().into()
    }
}

fn piece_key(row: &[u8], number: u32) -> Vec<u8> {
    [&[PIECES][..], &(row.len() as u16).to_be_bytes(), row, &number.to_be_bytes()].concat()
}

fn garbage_key(number: u32) -> Vec<u8> {
    [&GARBAGE[..], &number.to_be_bytes()].concat()
}

fn garbage_height(height: u32) -> (Vec<u8>, Option<Bytes>) {
    (GARBAGE.into(), (height > 0).then(|| Bytes::copy_from_slice(&height.to_be_bytes())))
}

fn take_number(bytes: &mut Bytes) -> Result<u32, KvError> {
    bytes.try_get_u32().map_err(|_| KvError::Corrupt {
        detail: "the record of a large value's removed pieces is truncated".to_owned(),
    })
}

impl<R: Read> LargeValues<R> {
    fn value(&self, key: &[u8], row: Bytes) -> Result<Bytes, KvError> {
        let Some(Stub { pieces, tail }) = Stub::decode(&row) else { return Ok(row) };
        let most = (pieces as usize).saturating_mul(PIECE).min(MAX_ROW);
        let mut value = Vec::with_capacity(most + tail.len());
        let mut left = pieces;
        if left > 0 {
            let first = piece_key(key, 0);
            let end = piece_key(key, pieces);
            self.0.scan((Included(&first), Excluded(&end)), false, &mut |_, piece| {
                value.extend_from_slice(&piece);
                left -= 1;
                Ok(left > 0)
            })?;
        }
        if left > 0 {
            return Err(KvError::Corrupt { detail: "pieces of a large value are missing".to_owned() });
        }
        value.extend_from_slice(tail);
        Ok(value.into_boxed_slice().into())
    }

    fn pieces(&self, key: &[u8]) -> Result<u32, KvError> {
        // Most rows have none, which an engine knows without reading from its disk.
        if self.0.get(&piece_key(key, 0))?.is_none() {
            return Ok(0);
        }
        Ok(self.0.get(key)?.as_deref().and_then(Stub::decode).map_or(0, |stub| stub.pieces))
    }

    /// The engine's writes for these. There must be no garbage.
    fn cut(&self, mut writes: Writes) -> Result<Writes, KvError> {
        let mut behind = Writes::new();
        let mut removed = 0;
        let mut garbage = 0;
        for (key, value) in &mut writes {
            let mut pieces = 0;
            if let Some(value) = value.as_mut().filter(|it| it.len() > LARGE_VALUE || it.starts_with(STUB)) {
                while value.len() > LARGE_VALUE {
                    let piece = value.split_to(value.len().min(PIECE - key.len()));
                    behind.push((piece_key(key, pieces), Some(piece)));
                    pieces += 1;
                }
                *value = Stub { pieces, tail: value }.encode();
            }
            let unused = pieces..self.pieces(key)?;
            if removed < REMOVALS || unused.is_empty() {
                removed += unused.len();
                behind.extend(unused.map(|number| (piece_key(key, number), None)));
            } else {
                let entry = [&unused.start.to_be_bytes()[..], &unused.end.to_be_bytes(), key].concat();
                behind.push((garbage_key(garbage), Some(entry.into())));
                garbage += 1;
            }
        }
        behind.extend((garbage > 0).then(|| garbage_height(garbage)));
        behind.sort();
        writes.append(&mut behind);
        Ok(writes)
    }

    /// The writes that remove some of the garbage, if there is any. The view ends with this.
    fn sweep(self) -> Result<Option<Writes>, KvError> {
        let Some(mut height) = self.0.get(&GARBAGE)? else { return Ok(None) };
        let mut height = take_number(&mut height)?;
        let mut writes = Writes::new();
        while height > 0 && writes.len() < REMOVALS {
            height -= 1;
            let mut entry = self.0.get(&garbage_key(height))?.unwrap_or_default();
            let first = take_number(&mut entry)?;
            let end = take_number(&mut entry)?;
            // Whatever an entry says, none that is in use and no more than a value can have.
            let unused = first.max(self.pieces(&entry)?)..end;
            writes.extend(unused.take(MAX_ROW / LARGE_VALUE).map(|number| (piece_key(&entry, number), None)));
            writes.push((garbage_key(height), None));
        }
        writes.push(garbage_height(height));
        writes.sort();
        Ok(Some(writes))
    }
}

impl<M: Map> LargeValues<M> {
    fn collect_garbage(&self) -> Result<(), KvError> {
        while let Some(writes) = self.view()?.sweep()? {
            self.0.apply(writes)?;
        }
        Ok(())
    }
}

impl<R: Read> Read for LargeValues<R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.0.get(key)?.map(|row| self.value(key, row)).transpose()
    }

    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        self.0.scan(keys, back, &mut |key, row| visit(key, self.value(key, row)?))
    }
}

impl<M: Map> Map for LargeValues<M> {
    type View = LargeValues<M::View>;

    const MAX_UNWRITTEN: u64 = M::MAX_UNWRITTEN;

    fn open(dir: &Path) -> Result<Self, KvError> {
        M::open(dir).map(LargeValues)
    }

    fn view(&self) -> Result<Self::View, KvError> {
        self.0.view().map(LargeValues)
    }

    fn apply(&self, writes: Writes) -> Result<(), KvError> {
        // Or it would take new pieces with it.
        self.collect_garbage()?;
        // The view ends first, or redb could not use again the pages that it holds.
        let writes = self.view()?.cut(writes)?;
        self.0.apply(writes)?;
        self.collect_garbage()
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
    use crate::engine::redb::Redb;

    #[test]
    fn many_large_values_go_in_small_batches_also_over_a_crash() {
        let dir = tempfile::tempdir().unwrap();
        let map = LargeValues::<Redb>::open(dir.path()).unwrap();
        let large = Bytes::from(vec![7; 1 << 20]);
        let all = |value: Option<Bytes>| Vec::from_iter((0..50).map(|key| (vec![key], value.clone())));
        map.apply(all(Some(large.clone()))).unwrap();
        // The batch alone, as a crash behind it leaves things.
        let shorter = large.slice(..10_000);
        let writes = map.view().unwrap().cut(all(Some(shorter.clone()))).unwrap();
        assert!(writes.len() < REMOVALS + 500, "{}", writes.len());
        map.0.apply(writes).unwrap();
        assert!(map.view().unwrap().sweep().unwrap().unwrap().len() < REMOVALS + 500);
        map.apply(all(Some(large.clone())).split_off(25)).unwrap();
        assert!([24, 49].map(|key| map.view().unwrap().get(&[key]).unwrap()) == [Some(shorter), Some(large)]);
        map.apply(all(None)).unwrap();
        let everything = (std::ops::Bound::Unbounded, std::ops::Bound::Unbounded);
        map.0.view().unwrap().scan(everything, false, &mut |key, _| panic!("{key:?} is left")).unwrap();
    }

    #[test]
    fn no_value_is_taken_for_a_stub_and_a_missing_piece_is_damage() {
        let dir = tempfile::tempdir().unwrap();
        let map = LargeValues::<Redb>::open(dir.path()).unwrap();
        for value in [STUB.into(), Stub { pieces: 1, tail: b"x" }.encode(), STUB.repeat(PIECE).into()] {
            map.apply(vec![(vec![1], Some(Bytes::clone(&value)))]).unwrap();
            assert_eq!(map.view().unwrap().get(&[1]).unwrap(), Some(value));
        }
        map.0.apply(vec![(piece_key(&[1], 2), None)]).unwrap();
        assert!(matches!(map.view().unwrap().get(&[1]), Err(KvError::Corrupt { .. })));
    }
}
