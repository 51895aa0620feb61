//! Finds records after damage.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use numax_store::{Disk, DiskFile};

use super::{
    DIR,
    frame::{self, FRAME_HEAD, Parsed},
    record::{self, Record},
    segment::{self, Header},
};
use crate::error::LogError;

/// Whether a whole record stands anywhere at or after an offset of a file whose first position is `start`.
pub(super) fn has_record(file: &Arc<dyn DiskFile>, start: u64, from: u64) -> Result<bool, LogError> {
    let bytes = read_all(&**file)?;
    Ok(next_record(&bytes, start, usize::try_from(from).unwrap_or(usize::MAX)).is_some())
}

/// Up to where the log was synced, by what the records say that stand at or after an offset of a file; 0 when none
/// does.
pub(super) fn synced_by_records(file: &Arc<dyn DiskFile>, start: u64, from: u64) -> Result<u64, LogError> {
    let bytes = read_all(&**file)?;
    let mut at = usize::try_from(from).unwrap_or(usize::MAX);
    let mut synced = 0;
    while let Some(next) = next_record(&bytes, start, at) {
        let record = record::decode_whole(bytes.slice(next.start + FRAME_HEAD..next.end));
        if let Ok((_, Some(unsynced))) = record {
            synced = synced.max((start + next.start as u64).saturating_sub(unsynced));
        }
        at = next.end;
    }
    Ok(synced)
}

fn read_all(file: &dyn DiskFile) -> Result<Bytes, LogError> {
    let len = usize::try_from(file.len()?).unwrap_or(usize::MAX);
    Ok(file.read_at(0, len)?)
}

/// The first whole record at or after an offset. Positions are part of a record's checksum, so nothing else is taken
/// for one.
fn next_record(bytes: &Bytes, start: u64, from: usize) -> Option<Range<usize>> {
    (from..bytes.len()).find_map(|at| {
        let rest = bytes.slice(at..);
        let (head, body) = rest.split_first_chunk::<FRAME_HEAD>()?;
        let [a, b, c, d, ..] = *head;
        let len = u32::from_le_bytes([a, b, c, d]) as usize;
        // Cheap first: reading a record only looks at lengths, a checksum looks at everything.
        if len == 0 || len > body.len() || record::decode(rest.slice(FRAME_HEAD..FRAME_HEAD + len)).is_err() {
            return None;
        }
        match frame::parse(&rest, start + at as u64) {
            Parsed::Record(len) => Some(at..at + FRAME_HEAD + len),
            Parsed::Partial(_) | Parsed::Bad(_) => None,
        }
    })
}

/// What is left of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Salvaged {
    /// The position after its last byte.
    pub end: u64,
    /// What cannot be read. The torn end of the last write is not meant.
    pub damaged: Vec<Damage>,
}

/// A place where a log cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    /// The segment's file.
    pub file: String,
    /// Where in it.
    pub offset: u64,
    /// The log position there.
    pub position: u64,
}

/// The positions at which segments begin, in order.
fn starts(disk: &dyn Disk, dir: &str) -> Result<Vec<u64>, LogError> {
    let mut starts: Vec<u64> = disk.list(dir)?.iter().filter_map(|name| segment::parse_name(name)).collect();
    starts.sort_unstable();
    Ok(starts)
}

fn open(disk: &dyn Disk, dir: &str, start: u64) -> Result<(String, Arc<dyn DiskFile>), LogError> {
    let mut name = segment::file_name(start);
    let name = if dir.is_empty() { name.split_off(DIR.len() + 1) } else { name };
    let file = disk.open_append(&name)?;
    Ok((name, file))
}

/// Where a log begins; none when there is none. `dir` is the directory of its segments, as for every function here.
///
/// # Errors
/// The disk's.
pub fn start(disk: &dyn Disk, dir: &str) -> Result<Option<u64>, LogError> {
    Ok(starts(disk, dir)?.first().copied())
}

/// The position after the last byte of a log; 0 when there is none.
///
/// # Errors
/// The disk's.
pub fn end(disk: &dyn Disk, dir: &str) -> Result<u64, LogError> {
    match starts(disk, dir)?.last() {
        Some(last) => Ok(last + open(disk, dir, *last)?.1.len()?),
        None => Ok(0),
    }
}

/// Reads every record that can be read of a log that nobody writes, whatever lies between them; tells `visit` the
/// position after each. Holds a segment in memory. Blocks, long.
///
/// # Errors
/// When the disk refuses, or a file is not ours or of another version.
pub fn salvage(disk: &dyn Disk, dir: &str, mut visit: impl FnMut(u64, Record)) -> Result<Salvaged, LogError> {
    let mut found = Salvaged::default();
    let starts = starts(disk, dir)?;
    for (index, start) in starts.iter().copied().enumerate() {
        let (name, file) = open(disk, dir, start)?;
        let bytes = read_all(&*file)?;
        let header = segment::read_header(start, |len| Ok(bytes.slice(..len.min(bytes.len()))))?;
        let is_last = index + 1 == starts.len();
        let mut at = 0;
        let damage = |offset: u64| Damage { file: name.clone(), offset, position: start + offset };
        match header {
            Header::Good(segment) => at = usize::try_from(segment.first - start).unwrap_or(usize::MAX),
            Header::Torn(_) if is_last => {}
            Header::Torn(_) => found.damaged.push(damage(0)),
        }
        // What the segment before should have had.
        if index > 0 && found.end != start {
            found.damaged.push(damage(0));
        }
        found.end = start + bytes.len() as u64;
        while at < bytes.len() {
            let next = next_record(&bytes, start, at);
            if next.as_ref().map_or(!is_last, |next| next.start > at) {
                found.damaged.push(damage(at as u64));
            }
            let Some(next) = next else { break };
            if let Ok(record) = record::decode(bytes.slice(next.start + FRAME_HEAD..next.end)) {
                visit(start + next.end as u64, record);
            }
            at = next.end;
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(start: u64, records: &[&[u8]]) -> (Vec<u8>, Vec<Range<usize>>) {
        let mut out = b"header".to_vec();
        let mut places = Vec::new();
        for record in records {
            let at = out.len();
            frame::put(&mut out, start, |out| {
                record::encode(out, Some(record), record::Source::Own, &[], None);
            });
            places.push(at..out.len());
        }
        (out, places)
    }

    #[test]
    fn records_behind_damage_are_found() {
        let (bytes, places) = log(1000, &[b"one", b"two", b"three"]);
        let find = |bytes: &[u8], from| next_record(&Bytes::copy_from_slice(bytes), 1000, from);
        assert_eq!(find(&bytes, 0), Some(places[0].clone()));
        for at in places[0].clone() {
            let mut hurt = bytes.clone();
            hurt[at] ^= 0x10;
            assert_eq!(find(&hurt, 6), Some(places[1].clone()), "byte {at}");
        }
        assert_eq!(find(&bytes, places[2].start), Some(places[2].clone()));
        assert_eq!(find(&bytes, places[2].start + 1), None);
        // The same bytes elsewhere are no records.
        assert_eq!(next_record(&Bytes::from(bytes), 1001, 0), None);
    }
}
