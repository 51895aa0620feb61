//! Segments: immutable updates, stored as ordinary rows of [`Kind::DOC_SEGMENTS`] under the document's key.
//!
//! ```text
//! row 0 | id          = size | the segment, if it has at most 1 KiB
//! row 1 | id | number = one MiB of a larger segment
//! segment             = version | source | runs | runs x (client | clock | units | structs | size | bytes) | deletions
//! ```
//! The id is a hash of 16 bytes. Structs and deletions are encoded as in a Yjs update. Numbers are
//! varints. A segment exists once it has its index row, row 0. All its rows are removed in one batch.

use bytes::Bytes;
use numax_crdt::{
    ApplyError, CodecError, Key, Kind, Op, Range, RowError, RowName, Rows, RowsInOrder,
    codec::{Reader, put_bytes, put_varint},
    family::{HEAD, entries, named},
    text::Clocks,
};
use sha2::{Digest, Sha256};

use crate::{
    Error,
    input::Input,
    update::{Run, Update},
};

const KIND: Kind = Kind::DOC_SEGMENTS;
const VERSION: u8 = 1;
const INDEX_ROW: u8 = 0;
const PART_ROW: u8 = 1;
/// Larger segments have rows of their own, so that listing a document's segments reads little.
const INLINE: usize = 1 << 10;
const PART: usize = 1 << 20;

/// Why a segment was written. Editors that are connected need only the edits.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Source {
    Edit = 0,
    Compaction = 1,
    Upload = 2,
}

#[derive(Debug, Clone)]
pub(crate) struct Segment {
    pub update: Update,
    bytes: Bytes,
    /// Bytes of its largest row. That has several copies if several nodes wrote the same segment.
    pub row_bytes: usize,
    /// About how many bytes a compaction would save, as far as that is known.
    pub waste: usize,
    /// Whether compaction has measured its waste and compared it with the other segments.
    pub is_examined: bool,
}

impl Segment {
    /// Encodes an update. Also returns the segment's id.
    pub fn new(mut update: Update, source: Source) -> (Bytes, Self) {
        let mut out = Vec::with_capacity(update.size() + 12);
        let mut ends = Vec::new();
        out.extend([VERSION, source as u8]);
        put_varint(&mut out, update.runs.len() as u64);
        for ((client, _), run) in &update.runs {
            for number in [*client, run.clock.into(), (run.end - run.clock).into(), run.count] {
                put_varint(&mut out, number);
            }
            put_bytes(&mut out, &run.bytes);
            ends.push(out.len());
        }
        update.write_deletes(&mut out);
        let bytes = Bytes::from(out);
        for (run, end) in update.runs.values_mut().zip(ends) {
            run.bytes = bytes.slice(end - run.bytes.len()..end);
        }
        let id = hash(&bytes);
        (id, Self { update, row_bytes: bytes.len().min(PART), bytes, waste: 0, is_examined: false })
    }

    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// The names and values of its rows. The index row is the last.
    pub fn rows(&self, id: &[u8]) -> Vec<(Bytes, Bytes)> {
        let mut index = Vec::new();
        let mut rows = Vec::new();
        put_varint(&mut index, self.size() as u64);
        if self.size() <= INLINE {
            index.extend_from_slice(&self.bytes);
        } else {
            rows.extend(
                part_names(id, self.size())
                    .zip(self.bytes.chunks(PART).map(|part| self.bytes.slice_ref(part))),
            );
        }
        rows.push(([&[INDEX_ROW], id].concat().into(), index.into()));
        rows
    }

    /// Loads a segment of the [`index`]. Returns `None` if it has been removed since.
    pub fn load(rows: &dyn Rows, id: &[u8], entry: &Bytes) -> Result<Option<Self>, ApplyError> {
        let mut row_bytes = entry.len();
        let bytes = assemble(id, entry, |name| {
            row_bytes = row_bytes.max(rows.get(&named(KIND, name))?.map_or(0, |row| row.len()));
            entries::get(rows, KIND, name)
        })?;
        let Some(bytes) = bytes else { return Ok(None) };
        if let Some(found) = bytes.first().filter(|found| **found > VERSION) {
            let why =
                format!("the document has format {found}, and this node reads format {VERSION}; upgrade it");
            return Err(RowError::Unavailable(why).into());
        }
        let update = decode(&bytes).map_err(|_| damaged())?;
        Ok(Some(Self { update, bytes, row_bytes, waste: 0, is_examined: false }))
    }
}

pub(crate) fn hash(bytes: &[u8]) -> Bytes {
    Sha256::digest(bytes).into_iter().take(16).collect()
}

pub(crate) fn damaged() -> ApplyError {
    ApplyError::Damaged { kind: Kind::Doc, source: CodecError::Malformed { what: "segment" } }
}

fn part_names(id: &[u8], size: usize) -> impl Iterator<Item = Bytes> {
    (0..=u8::MAX).take(size.div_ceil(PART)).map(move |number| [&[PART_ROW], id, &[number]].concat().into())
}

/// The size in an index row, and the bytes after it.
fn read_entry(entry: &Bytes) -> Result<(usize, Bytes), ApplyError> {
    let mut reader = Reader::borrowing(entry);
    let size = reader.varint("size").ok().and_then(|size| u32::try_from(size).ok()).ok_or_else(damaged)?;
    Ok((size as usize, entry.slice(entry.len() - reader.remaining()..)))
}

fn assemble(
    id: &[u8],
    entry: &Bytes,
    mut get: impl FnMut(&[u8]) -> Result<Option<Bytes>, ApplyError>,
) -> Result<Option<Bytes>, ApplyError> {
    let (size, inline) = read_entry(entry)?;
    if size <= INLINE {
        return Ok(Some(inline));
    }
    let parts: Option<Vec<Bytes>> = part_names(id, size).map(|name| get(&name)).collect::<Result<_, _>>()?;
    Ok(parts.map(|parts| if let [only] = parts.as_slice() { only.clone() } else { parts.concat().into() }))
}

fn decode(bytes: &Bytes) -> Result<Update, Error> {
    let mut input = Input::new(bytes);
    let mut update = Update::default();
    let (VERSION, _source) = (input.byte()?, input.byte()?) else { return Err(input.malformed("version")) };
    for _ in 0..input.number()? {
        let client = input.client()?;
        let clock = input.clock(0)?;
        let end = input.clock(clock)?;
        let count = input.number()?;
        let structs = input.buffer()?;
        if end == clock || count > structs.len() as u64 {
            return Err(input.malformed("run"));
        }
        update.runs.insert((client, clock), Run { clock, end, count, bytes: bytes.slice_ref(structs) });
    }
    Ok(Update { deletes: input.deletes()?, ..update })
}

/// The id and index row of each segment, ordered by id.
pub(crate) fn index(rows: &dyn RowsInOrder) -> Result<Vec<(Bytes, Bytes)>, ApplyError> {
    const PAGE: usize = 256;
    let mut all = Vec::new();
    let mut range = Range::default().within(&[INDEX_ROW]);
    loop {
        let page = entries::list(rows, KIND, &range, PAGE)?;
        all.extend(page.iter().map(|(name, entry)| (name.slice(1..), entry.clone())));
        match page.get(PAGE - 1) {
            Some((last, _)) => range = range.behind(last),
            None => return Ok(all),
        }
    }
}

/// Whether a document has segments. `rows` are those of [`Kind::DOC_SEGMENTS`].
///
/// # Errors
/// Rows cannot be read.
pub fn is_rich(rows: &dyn Rows) -> Result<bool, ApplyError> {
    Ok(rows.get(HEAD)?.is_some())
}

/// The bytes of a document's segments.
///
/// # Errors
/// Rows cannot be read or are damaged.
pub fn stored_bytes(rows: &dyn RowsInOrder) -> Result<u64, ApplyError> {
    if !is_rich(rows)? {
        return Ok(0);
    }
    index(rows)?.iter().map(|(_, entry)| Ok(read_entry(entry)?.0 as u64)).sum()
}

/// The Yjs update that a batch applies to a plain or rich document. `None` if the batch does not hold all of it.
pub fn update_in(ops: &[Op], key: &Key) -> Option<Bytes> {
    let puts = |kind: Kind| {
        ops.iter().filter(move |op| op.kind == kind && op.key == *key).filter_map(|op| match &op.row {
            RowName::Named(name) => Some((name, &op.put.as_ref()?.value)),
            RowName::Own => None,
        })
    };
    // Staging an upload changes nothing yet.
    let Some((_, plain)) = puts(Kind::Doc).next() else { return Some(Update::default().encode().into()) };
    let mut update = plain.clone();
    let get =
        |wanted: &[u8]| Ok(puts(KIND).find(|(name, _)| **name == *wanted).map(|(_, part)| part.clone()));
    for (name, entry) in puts(KIND) {
        let Some(id) = name.strip_prefix(&[INDEX_ROW]) else { continue };
        let bytes = assemble(id, entry, get).ok()??;
        if bytes.get(1) == Some(&(Source::Upload as u8)) {
            return None;
        }
        if bytes.get(1) == Some(&(Source::Edit as u8)) {
            let both = [&decode(&bytes).ok()?, &Update::decode(plain).ok()?];
            update = Update::union(&both, &Clocks::new()).ok()?.encode().into();
        }
    }
    Some(update)
}
