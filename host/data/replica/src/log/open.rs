//! Opening the log: finding its segments, replaying what the engine lacks, cutting off a torn end.

use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::VersionVector;
use numax_store::{Disk, DiskError, DiskFile};

use super::{
    DIR,
    read::{LogReader, Scanner, Step, damaged},
    record::{self, Record},
    segment::{self, Header, Segment},
    survey,
    sync::Syncs,
    writer::{self, Log},
};
use crate::error::{CoreError, LogError};

/// What the name of a segment ends with while it is rewritten.
const TEMPORARY: &str = ".tmp";
/// Bytes copied at once then.
const COPY_STEP: usize = 1 << 20;

struct Found {
    segment: Segment,
    file: Arc<dyn DiskFile>,
    /// The position after its last byte.
    end: u64,
}

/// Opens the log, or makes it. Every record behind the position `from` is given to `replay`, with the position after
/// it; up to `synced` the log is known to be synced. Only one that `is_new` may have no segment.
pub(crate) fn open(
    disk: Arc<dyn Disk>,
    segment_bytes: u64,
    from: u64,
    synced: u64,
    is_new: bool,
    mut replay: impl FnMut(u64, Record) -> Result<(), CoreError>,
) -> Result<Log, CoreError> {
    disk.create_dir(DIR).map_err(LogError::from)?;
    disk.sync_dir("").map_err(LogError::from)?;
    let mut found = find(&disk, synced)?;
    let Some(mut last) = found.pop() else {
        if synced > 0 || !is_new {
            return Err(missing(synced).into());
        }
        let (file, segment) = writer::create(&disk, 0, &VersionVector::new())?;
        return Ok(finish(disk, Vec::new(), segment, file, segment_bytes, None));
    };
    let start = found.first().unwrap_or(&last).segment.start;
    if start > from {
        return Err(CoreError::RowsLost(format!(
            "they include the log up to position {from}, but the remaining log begins at {start}"
        )));
    }
    if last.end < synced {
        return Err(missing(synced).into());
    }
    // What a killed process had written is made durable, with its name, before anything builds on it. After an
    // orderly stop the rows include the whole log.
    let mut unproven = None;
    if last.end != synced {
        match write_anew(&disk, &mut last) {
            Ok(()) => {}
            Err(LogError::Disk(DiskError::NoSpace { .. })) => unproven = sync_in_place(&disk, &last, synced)?,
            Err(error) => return Err(error.into()),
        }
    }
    for part in found.iter().filter(|part| part.end > from) {
        if let Some((at, detail)) = replay_segment(part, from, &mut replay)? {
            return Err(damaged(&part.segment, at, detail).into());
        }
    }
    let mut end = last.end;
    if let Some((at, detail)) = replay_segment(&last, from, &mut replay)? {
        let offset = at - last.segment.start;
        // After a power cut whole records may follow one that was not written. But if they say that it had been
        // synced, it is damaged.
        if at < synced || at < survey::synced_by_records(&last.file, last.segment.start, offset)? {
            return Err(damaged(&last.segment, at, detail).into());
        }
        tracing::warn!(
            file = last.segment.file(),
            offset,
            bytes = last.end - at,
            detail,
            "the log ends with an incomplete record; truncating it"
        );
        last.file.truncate(offset).map_err(LogError::from)?;
        last.file.sync().map_err(LogError::from)?;
        end = at;
    }
    let before = found.into_iter().map(|part| Arc::new(part.segment)).collect();
    let mut log = finish(disk, before, last.segment, last.file, segment_bytes, Some(end));
    if let Some(error) = unproven {
        log.give_up(&format!("cannot rewrite the end of the log to recover from a crash: {error}"));
    }
    Ok(log)
}

/// Restarts the log at a position, with the vector of the rows there, unless that was done before. For rows that did
/// not come from this log, such as a snapshot's.
pub(crate) fn begin_at(disk: &Arc<dyn Disk>, position: u64, vector: &VersionVector) -> Result<(), LogError> {
    disk.create_dir(DIR)?;
    let first = segment::file_name(position);
    let header = disk
        .open_append(&first)
        .map(|file| segment::read_header(position, |len| Ok::<Bytes, LogError>(file.read_at(0, len)?)));
    if matches!(header, Ok(Ok(Header::Good(_)))) {
        return Ok(());
    }
    for name in disk.list(DIR)? {
        if is_segment_or_copy(&name) {
            disk.remove(&format!("{DIR}/{name}"))?;
        }
    }
    writer::create(disk, position, vector)?;
    Ok(())
}

fn is_segment_or_copy(name: &str) -> bool {
    segment::parse_name(name.strip_suffix(TEMPORARY).unwrap_or(name)).is_some()
}

/// Puts a synced copy of a segment in its place.
///
/// Syncing the file again is not enough: if a sync failed in the last process, the kernel marks the lost pages clean,
/// so that another sync succeeds and proves nothing, while reads come from memory. Only rewritten bytes are known to
/// get to the disk. It is one segment, and only after an unclean end.
fn write_anew(disk: &Arc<dyn Disk>, part: &mut Found) -> Result<(), LogError> {
    let name = part.segment.file();
    let copy = format!("{name}{TEMPORARY}");
    let file = disk.create(&copy)?;
    // Do not leave the copy on a full disk.
    copy_synced(part, &*file).inspect_err(|_| drop(disk.remove(&copy)))?;
    // This closes the segment. Wine, and Windows on some file systems, cannot replace an open file.
    part.file = file;
    if let Err(error) = disk.rename(&copy, &name) {
        part.file = disk.open_append(&name)?;
        return Err(error.into());
    }
    Ok(disk.sync_dir(DIR)?)
}

/// Makes the end of the log durable on a disk that has no room for a copy of its last segment.
///
/// A full copy-on-write file system cannot even overwrite. The segment is then only synced, and the returned error makes the log
/// read-only, so that reads continue.
fn sync_in_place(disk: &Arc<dyn Disk>, part: &Found, synced: u64) -> Result<Option<DiskError>, LogError> {
    let unproven = match part.file.rewrite_from(synced.saturating_sub(part.segment.start)) {
        Ok(()) => None,
        Err(error @ DiskError::NoSpace { .. }) => Some(error),
        Err(error) => return Err(error.into()),
    };
    part.file.sync()?;
    disk.sync_dir(DIR)?;
    Ok(unproven)
}

fn copy_synced(part: &Found, file: &dyn DiskFile) -> Result<(), LogError> {
    let mut at = 0;
    while at < part.end - part.segment.start {
        let bytes = part.file.read_at(at, COPY_STEP)?;
        if bytes.is_empty() {
            return Err(damaged(
                &part.segment,
                part.segment.start + at,
                "the file shrank while it was being read",
            ));
        }
        file.append(&bytes)?;
        at += bytes.len() as u64;
    }
    Ok(file.sync()?)
}

fn missing(synced: u64) -> LogError {
    LogError::Corrupt {
        file: DIR.to_string(),
        offset: synced,
        detail: "the log ends before this position, which it had reached earlier".to_string(),
    }
}

fn finish(
    disk: Arc<dyn Disk>,
    mut segments: Vec<Arc<Segment>>,
    last: Segment,
    file: Arc<dyn DiskFile>,
    segment_bytes: u64,
    end: Option<u64>,
) -> Log {
    let start = last.start;
    let end = end.unwrap_or(last.first);
    segments.push(Arc::new(last));
    let reader = Arc::new(LogReader::new(disk.clone(), segments, end));
    Log {
        disk,
        reader,
        file,
        start,
        end,
        written: end,
        reserved: 0,
        buffer: Vec::new(),
        segment_bytes,
        is_sealed: false,
        says_synced: true,
        broken: None,
        syncs: Arc::new(Syncs::new(end)),
        sync_begun: end,
        stats: writer::LogStats::default(),
        spare: Vec::new(),
    }
}

/// The segments in order. A last one whose making was interrupted is removed.
fn find(disk: &Arc<dyn Disk>, synced: u64) -> Result<Vec<Found>, LogError> {
    let mut starts = Vec::new();
    for name in disk.list(DIR)? {
        match segment::parse_name(&name) {
            Some(start) => starts.push(start),
            // Left by a crash while a segment was rewritten; the segment itself is still there.
            None if is_segment_or_copy(&name) => disk.remove(&format!("{DIR}/{name}"))?,
            // Another program's temporary file.
            None if name.ends_with(TEMPORARY) => {}
            None => return Err(LogError::Foreign { file: format!("{DIR}/{name}") }),
        }
    }
    starts.sort_unstable();
    let mut found: Vec<Found> = Vec::new();
    for (index, start) in starts.iter().enumerate() {
        let name = segment::file_name(*start);
        let file = disk.open_append(&name)?;
        let gap = found.last().is_some_and(|before| before.end != *start);
        match segment::read_header(*start, |len| Ok::<Bytes, LogError>(file.read_at(0, len)?))? {
            Header::Good(segment) if !gap => {
                let end = start + file.len()?;
                found.push(Found { segment, file, end });
            }
            Header::Good(segment) => {
                return Err(damaged(
                    &segment,
                    *start,
                    "the previous segment does not end where this one begins",
                ));
            }
            // It was synced before the first record went into it, so nothing is lost with it; where there are records,
            // it was damaged later.
            Header::Torn(_)
                if index + 1 == starts.len()
                    && *start >= synced
                    && !survey::has_record(&file, *start, 0)? =>
            {
                disk.remove(&name)?;
                disk.sync_dir(DIR)?;
            }
            Header::Torn(detail) => {
                return Err(LogError::Corrupt { file: name, offset: 0, detail: detail.to_string() });
            }
        }
    }
    Ok(found)
}

/// Replays what of a segment lies after `from`. Returns where and why it stopped before the segment's end.
fn replay_segment(
    part: &Found,
    from: u64,
    replay: &mut impl FnMut(u64, Record) -> Result<(), CoreError>,
) -> Result<Option<(u64, &'static str)>, CoreError> {
    let from = part.segment.first.max(from);
    let mut scanner = Scanner::new(part.file.clone(), part.segment.start, from, part.end);
    loop {
        match scanner.step()? {
            Step::Record { end, bytes } => {
                // A copy, so that a value that stays in memory does not keep a whole chunk of the log alive.
                let record = record::decode(Bytes::copy_from_slice(&bytes))
                    .map_err(|error| damaged(&part.segment, scanner.position(), &error.to_string()))?;
                replay(end, record)?;
            }
            Step::End => return Ok(None),
            Step::Bad { detail } => return Ok(Some((scanner.position(), detail))),
        }
    }
}
