//! Short numbers for origins. An origin takes 40 bytes, and a batch names one for each write that was concurrent with
//! it: in a busy cluster they would be most of what is sent.
//!
//! Each process numbers origins for itself and tells its peers ([`Message::Aliases`](crate::Message::Aliases)). It uses
//! in batches only what the peer has confirmed, so streams may overtake each other.
//!
//! ```text
//! packed = 0 | count | count x (alias + 1, or 0 and the origin) | the batch behind its table of origins
//! ```
//! No batch begins with 0, so one that is not packed is sent as it is.

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_origin, put_varint};
use numax_crdt::limits::MAX_BATCH_ORIGINS;
use numax_crdt::{CodecError, Origin};
use std::collections::BTreeMap;

/// Aliases that a process gives: 160 KiB for each of its links. Later origins are spelled out.
pub const MAX_ALIASES: usize = 4_096;

const PACKED: u8 = 0;

/// The format of the batches that can be packed: it begins with a table of origins.
const FORMAT: u8 = 1;

const WHAT: &str = "origins of a batch";

/// The aliases that this process has given.
#[derive(Debug, Default)]
pub struct Aliases {
    origins: Vec<Origin>,
    numbers: BTreeMap<Origin, usize>,
}

impl Aliases {
    /// Gives an origin the next alias, unless it has one or none is left.
    pub fn add(&mut self, origin: Origin) {
        if self.origins.len() < MAX_ALIASES && !self.numbers.contains_key(&origin) {
            self.numbers.insert(origin, self.origins.len());
            self.origins.push(origin);
        }
    }

    /// The origins, by alias.
    #[must_use]
    pub fn origins(&self) -> &[Origin] {
        &self.origins
    }

    /// An origin's alias, if it is among the first `known`.
    #[must_use]
    pub fn get(&self, origin: &Origin, known: usize) -> Option<usize> {
        self.numbers.get(origin).copied().filter(|alias| *alias < known)
    }

    /// A batch for a peer that knows the first `known` aliases. Never longer than it was.
    #[must_use]
    pub fn pack(&self, batch: &Bytes, known: usize) -> Bytes {
        let packed = self.packed(batch, known).filter(|packed| packed.len() < batch.len());
        packed.map_or_else(|| batch.clone(), Bytes::from)
    }

    fn packed(&self, batch: &Bytes, known: usize) -> Option<Vec<u8>> {
        let mut body = Reader::new(batch.clone());
        body.u8(WHAT).ok().filter(|format| *format == FORMAT)?;
        let count = body.count(WHAT, MAX_BATCH_ORIGINS, 1).ok()?;
        let mut out = Vec::with_capacity(batch.len());
        out.push(PACKED);
        put_varint(&mut out, count as u64);
        for _ in 0..count {
            let origin = body.origin().ok()?;
            let alias = self.get(&origin, known);
            put_varint(&mut out, alias.map_or(0, |alias| alias as u64 + 1));
            if alias.is_none() {
                put_origin(&mut out, &origin);
            }
        }
        out.extend_from_slice(&body.take(body.remaining(), WHAT).ok()?);
        Some(out)
    }
}

/// The batch as its writer made it. `aliases` are the origins that its sender has told.
///
/// # Errors
/// When it is packed and cut off, or uses an alias that was not told.
pub fn unpack(batch: Bytes, aliases: &[Origin]) -> Result<Bytes, CodecError> {
    if batch.first() != Some(&PACKED) {
        return Ok(batch);
    }
    let mut body = Reader::new(batch);
    body.u8(WHAT)?;
    let count = body.count(WHAT, MAX_BATCH_ORIGINS, 1)?;
    let mut out = Vec::with_capacity(4 + count * size_of::<Origin>() + body.remaining());
    out.push(FORMAT);
    put_varint(&mut out, count as u64);
    for _ in 0..count {
        let origin = match body.varint(WHAT)?.checked_sub(1) {
            None => body.origin()?,
            Some(alias) => {
                let told = usize::try_from(alias).ok().and_then(|alias| aliases.get(alias));
                *told.ok_or(CodecError::Malformed { what: WHAT })?
            }
        };
        put_origin(&mut out, &origin);
    }
    out.extend_from_slice(&body.take(body.remaining(), WHAT)?);
    Ok(out.into())
}
