//! The small numbers that rows use for origins.

use bytes::Bytes;
use numax_crdt::{
    CodecError, Origin,
    codec::{Reader, put_origin, put_varint},
};

use super::map::HashMap;

/// Origins by number and numbers by origin. Held in memory whole: an origin takes some 100 bytes.
#[derive(Debug, Default, Clone)]
pub(crate) struct Origins {
    by_number: Vec<Origin>,
    numbers: HashMap<Origin, u32>,
}

impl Origins {
    pub(crate) fn lookup(&self, origin: &Origin) -> Option<u32> {
        self.numbers.get(origin).copied()
    }

    pub(crate) fn origin(&self, number: u32) -> Option<Origin> {
        self.by_number.get(number as usize).copied()
    }

    /// The number the next new origin gets.
    pub(crate) fn next(&self) -> u32 {
        u32::try_from(self.by_number.len()).unwrap_or(u32::MAX)
    }

    /// Gives the next number to an origin.
    pub(crate) fn push(&mut self, origin: Origin) {
        self.numbers.insert(origin, self.next());
        self.by_number.push(origin);
    }
}

/// What the engine keeps of an origin, under its number: who it is, and how many of its batches there are. So no row holds
/// a whole vector, and only what has changed is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OriginRow {
    pub origin: Origin,
    /// The number of the last batch that is in the rows.
    pub seq: u64,
    /// The number of the last one that came by rows and is not in the log.
    pub unlogged: u64,
}

impl OriginRow {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(48);
        put_origin(&mut out, &self.origin);
        put_varint(&mut out, self.seq);
        put_varint(&mut out, self.unlogged);
        out.into()
    }

    pub(crate) fn decode(row: Bytes) -> Result<Self, CodecError> {
        const WHAT: &str = "row of an origin";
        let mut reader = Reader::new(row);
        let row =
            Self { origin: reader.origin()?, seq: reader.varint(WHAT)?, unlogged: reader.varint(WHAT)? };
        reader.finish().map(|()| row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::NodeId;

    #[test]
    fn rows_of_origins_lead_back_and_are_frozen() {
        let origin = Origin { node: NodeId([7; 32]), start: 3 };
        let row = OriginRow { origin, seq: 300, unlogged: 2 };
        assert_eq!(row.encode(), [&[7; 32][..], &[0, 0, 0, 0, 0, 0, 0, 3, 0xac, 2, 2]].concat());
        assert_eq!(OriginRow::decode(row.encode()), Ok(row));
        assert!(OriginRow::decode(row.encode().slice(..42)).is_err());
    }
}
