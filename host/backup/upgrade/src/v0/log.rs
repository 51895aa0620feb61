//! Reads the log of schema 0. Integers are little-endian, and a position is an offset in the whole log.
//!
//! ```text
//! segment = "numaxlog" | version u32 | header length u32 | start u64 | vector | crc32c u32 | frames
//! frame   = length u32 | crc32c u32 of position, length and record | record
//! ```

use std::{
    fs::{self, File},
    io::{self, BufReader, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use numax_crdt::{VersionVector, codec::Reader};

use super::{codec::read_vector, replay, work::Work};
use crate::{
    error::{Result, damaged, failed},
    job::Job,
};

const FIXED_HEADER: usize = 24;
const FRAME_HEADER: usize = 8;
const MAX_FRAME: usize = FRAME_HEADER + (16 << 20);

/// Applies the records after `work.position`. Returns the position after the last whole record.
pub(super) fn replay(dir: &Path, work: &mut Work, job: &Job<'_>) -> Result<u64> {
    let segments = list(dir).map_err(failed("listing", dir))?;
    let first = segments.iter().rposition(|(start, _)| *start <= work.position);
    let first = first.ok_or_else(|| damaged("rows are missing, and the log does not reach back to them"))?;
    let mut end = segments[first].0;
    for (index, (start, path)) in segments.iter().enumerate().skip(first) {
        if *start != end {
            return Err(damaged(format!("the log has a gap before {}", path.display())));
        }
        let file = File::open(path).map_err(failed("opening", path))?;
        let length = file.metadata().map_err(failed("reading", path))?.len();
        let mut segment = Segment { input: BufReader::new(file), path, start: *start, length };
        let offset = segment.replay(work, job)?;
        if offset < length {
            if index + 1 < segments.len() || !segment.is_torn_at(offset)? {
                return Err(damaged(format!("{} cannot be read at byte {offset}", path.display())));
            }
            job.warn(&format!(
                "the log ends with an incomplete record of {} bytes, which is left out",
                length - offset
            ));
        }
        end = start.saturating_add(offset);
    }
    Ok(end)
}

/// The segments with their start positions, in order.
fn list(dir: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut segments = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if let Some(digits) = entry.file_name().to_string_lossy().strip_suffix(".seg")
            && let Ok(start) = u64::from_str_radix(digits, 16)
        {
            segments.push((start, entry.path()));
        }
    }
    segments.sort();
    Ok(segments)
}

struct Segment<'a> {
    input: BufReader<File>,
    path: &'a Path,
    start: u64,
    length: u64,
}

impl Segment<'_> {
    /// Returns the offset up to which the file is valid.
    fn replay(&mut self, work: &mut Work, job: &Job<'_>) -> Result<u64> {
        let Some((header_length, vector)) = self.header()? else { return Ok(0) };
        if !work.vector.covers_vector(&vector) {
            return Err(damaged("rows are missing that the log does not have"));
        }
        let mut offset = header_length.max(work.position.saturating_sub(self.start)).min(self.length);
        self.seek(offset)?;
        loop {
            let mut frame = self.read(FRAME_HEADER)?;
            frame.extend(self.read(length_at(&frame, 0))?);
            let Some(record) = record_in(&frame, self.start.wrapping_add(offset)) else { return Ok(offset) };
            offset += frame.len() as u64;
            replay::record(work, Bytes::copy_from_slice(record), self.start.wrapping_add(offset))?;
            job.advance(frame.len())?;
        }
    }

    /// The length of a valid header, and the batches that were applied before the segment.
    fn header(&mut self) -> Result<Option<(u64, VersionVector)>> {
        let mut header = self.read(FIXED_HEADER)?;
        header.extend(self.read(length_at(&header, 12).saturating_sub(FIXED_HEADER))?);
        match header.split_last_chunk() {
            Some((body, sum)) if body.len() > FIXED_HEADER && *sum == crc32c::crc32c(body).to_le_bytes() => {
                let vector = read_vector(&mut Reader::new(Bytes::copy_from_slice(&body[FIXED_HEADER..])))?;
                Ok(Some((header.len() as u64, vector)))
            }
            _ => Ok(None),
        }
    }

    /// Whether the rest of the file can be one interrupted write. A valid record in it means damage instead.
    fn is_torn_at(&mut self, offset: u64) -> Result<bool> {
        self.seek(offset)?;
        let rest = self.read(MAX_FRAME)?;
        let has_record =
            |at: usize| record_in(&rest[at..], self.start.wrapping_add(offset + at as u64)).is_some();
        Ok(rest.len() < MAX_FRAME && !(0..rest.len()).any(has_record))
    }

    /// Reads up to `length` bytes.
    fn read(&mut self, length: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let limit = length.min(MAX_FRAME) as u64;
        (&mut self.input).take(limit).read_to_end(&mut bytes).map_err(failed("reading", self.path))?;
        Ok(bytes)
    }

    fn seek(&mut self, offset: u64) -> Result<u64> {
        self.input.seek(SeekFrom::Start(offset)).map_err(failed("reading", self.path))
    }
}

/// The length field at an offset, or 0 if the bytes end before it.
fn length_at(bytes: &[u8], offset: usize) -> usize {
    bytes.get(offset..).and_then(<[u8]>::first_chunk).map_or(0, |field| u32::from_le_bytes(*field) as usize)
}

/// The record of the valid frame that `bytes` start with.
fn record_in(bytes: &[u8], position: u64) -> Option<&[u8]> {
    let (header, rest) = bytes.split_at_checked(FRAME_HEADER)?;
    let (length, expected) = header.split_at(4);
    let record = rest.get(..length_at(length, 0)).filter(|record| !record.is_empty())?;
    let sum = [&position.to_le_bytes(), length, record].into_iter().fold(0, crc32c::crc32c_append);
    (expected == sum.to_le_bytes()).then_some(record)
}
