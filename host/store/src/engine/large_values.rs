//! Values of any size on an engine that sees none beyond a page.
//!
//! Engines read a large value whole on the way to the small rows beside it, and redb can keep its page when it is gone. So it lies
//! in pieces behind all rows, and its own row has a [`Stub`]. Keys must be [short](super::long_keys).

use std::{
    ops::Bound::{Excluded, Included},
    path::Path,
};

use bytes::Bytes;

use super::map::{Map, Read, Visit, Writes};
use crate::kv::{Between, KvError, LARGE_VALUE, MAX_ROW};

/// First byte of the keys of pieces. No other key has it, and no scan reaches it.
const PIECES: u8 = 0xff;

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

impl<R: Read> LargeValues<R> {
    fn value(&self, key: &[u8], row: Bytes) -> Result<Bytes, KvError> {
        let Some(Stub { pieces, tail }) = Stub::decode(&row) else { return Ok(row) };
        let most = (pieces as usize).saturating_mul(PIECE).min(MAX_ROW);
        let (mut value, mut left) = (Vec::with_capacity(most + tail.len()), pieces);
        if left > 0 {
            let (first, end) = (piece_key(key, 0), piece_key(key, pieces));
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

    /// The engine's writes for these.
    fn cut(&self, mut writes: Writes) -> Result<Writes, KvError> {
        let mut behind = Writes::new();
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
            behind.extend((pieces..self.pieces(key)?).map(|number| (piece_key(key, number), None)));
        }
        behind.sort();
        writes.append(&mut behind);
        Ok(writes)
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
        // The view ends first, or redb could not use again the pages that it holds.
        let writes = self.view()?.cut(writes)?;
        self.0.apply(writes)
    }

    fn sync(&self) -> Result<(), KvError> {
        self.0.sync()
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
