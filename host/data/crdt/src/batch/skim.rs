//! Reads the head and the keys of batches without allocating, for searches through a whole log.

use super::{
    BatchHeader, FORMAT_VERSION, PUT, PUT_AT, ROW, ROW_NAMED, ROW_SHARED, SAME_VALUE, TAKES, origins::MIN_DOT,
};
use crate::{
    codec::{CodecError, Reader},
    hlc::Hlc,
    id::{Dot, Origin},
    limits::{MAX_BATCH_DOTS, MAX_BATCH_OPS, MAX_BATCH_ORIGINS, MAX_KEY, MAX_VALUE},
};

/// Reads one batch after another into the same memory. It checks less than [`Batch::decode`](super::Batch::decode), so it
/// is for batches that a node has accepted before.
#[derive(Debug)]
pub struct Skimmer {
    header: BatchHeader,
    origins: Vec<Origin>,
}

/// The operations of a batch whose head was read.
#[derive(Debug)]
pub struct SkimmedOps<'a>(Reader<&'a [u8]>);

impl Default for Skimmer {
    fn default() -> Self {
        let header = BatchHeader { origin: Origin::default(), seq: 0, hlc: Hlc::ZERO, heads: Vec::new() };
        Self { header, origins: Vec::new() }
    }
}

impl Skimmer {
    /// Reads the head of an encoded batch.
    ///
    /// # Errors
    /// When the head is malformed.
    pub fn read<'a>(&mut self, batch: &'a [u8]) -> Result<(&BatchHeader, SkimmedOps<'a>), CodecError> {
        let mut reader = Reader::borrowing(batch);
        let found = reader.u8("format version")?;
        if found != FORMAT_VERSION {
            return Err(CodecError::Version { found, known: FORMAT_VERSION });
        }
        self.origins.clear();
        for _ in 0..reader.count("batch origins", MAX_BATCH_ORIGINS, 1)? {
            self.origins.push(reader.origin()?);
        }
        let origin = |index: u64| {
            let found = usize::try_from(index).ok().and_then(|index| self.origins.get(index));
            found.copied().ok_or(CodecError::Malformed { what: "batch origins" })
        };
        self.header.origin = origin(0)?;
        self.header.seq = reader.varint("sequence number")?;
        self.header.hlc = Hlc::from_u64(reader.u64("time")?);
        self.header.heads.clear();
        for _ in 0..reader.count("heads", MAX_BATCH_ORIGINS, MIN_DOT)? {
            let origin = origin(reader.varint("heads")?)?;
            self.header.heads.push(Dot { origin, seq: reader.varint("heads")? });
        }
        Ok((&self.header, SkimmedOps(reader)))
    }
}

impl SkimmedOps<'_> {
    /// Whether an operation has a key for which `wants` is true.
    ///
    /// # Errors
    /// When the operations are truncated.
    pub fn any_key(self, wants: impl Fn(&[u8]) -> bool) -> Result<bool, CodecError> {
        let mut reader = self.0;
        for _ in 0..reader.count("batch operations", MAX_BATCH_OPS, 1)? {
            let form = reader.u8("operation")?;
            if form & SAME_VALUE == 0 {
                reader.u8("kind")?;
                if wants(reader.bytes("key", MAX_KEY)?) {
                    return Ok(true);
                }
            }
            if form & ROW == ROW_SHARED {
                reader.varint("row")?;
            }
            if matches!(form & ROW, ROW_NAMED | ROW_SHARED) {
                reader.bytes("row", MAX_VALUE)?;
            }
            if form & TAKES != 0 {
                for _ in 0..2 * reader.count("batch dots", MAX_BATCH_DOTS, MIN_DOT)? {
                    reader.varint("batch dots")?;
                }
            }
            if form & PUT == PUT_AT {
                reader.varint("time")?;
            }
            if form & PUT != 0 {
                reader.bytes("value", MAX_VALUE)?;
            }
        }
        reader.finish().map(|()| false)
    }
}
