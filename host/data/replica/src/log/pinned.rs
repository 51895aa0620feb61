//! Segments that are held open, so that a long read survives the trimming of the log.

use std::sync::Arc;

use numax_crdt::VersionVector;
use numax_store::{Disk, DiskError, DiskFile};

use super::{
    frame::{self, FRAME_HEAD, Parsed},
    read::damaged,
    record,
    segment::Segment,
};
use crate::error::LogError;

/// Bytes read at once. They stay in the processor's cache while their checksums are computed.
const CHUNK: usize = 256 << 10;

/// An open segment of the log, up to the end that it had when it was listed.
pub struct PinnedSegment {
    segment: Arc<Segment>,
    file: Arc<dyn DiskFile>,
    end: u64,
}

/// Opens the segments of a log that ends at `end`. Those that were trimmed since they were listed are left out.
pub(crate) fn pin(
    disk: &dyn Disk,
    segments: Vec<Arc<Segment>>,
    mut end: u64,
) -> Result<Vec<PinnedSegment>, LogError> {
    let mut pinned = Vec::with_capacity(segments.len());
    for segment in segments.into_iter().rev() {
        let file = match disk.open_append(&segment.file()) {
            Err(DiskError::NotFound { .. }) => break,
            opened => opened?,
        };
        let start = segment.start;
        pinned.push(PinnedSegment { end: end.max(segment.first), segment, file });
        end = end.min(start);
    }
    pinned.reverse();
    Ok(pinned)
}

impl PinnedSegment {
    /// The log positions that it covers.
    pub fn positions(&self) -> std::ops::Range<u64> {
        self.segment.start..self.end
    }

    /// The batches that the node knew before the first record.
    pub fn vector_before(&self) -> &VersionVector {
        &self.segment.vector
    }

    /// Passes each encoded batch, with the log position after it, until `visit` returns false. Blocks.
    ///
    /// # Errors
    /// Those of `visit`, and when the segment is damaged or cannot be read.
    pub fn batches<E: From<LogError>>(
        &self,
        mut visit: impl FnMut(u64, &[u8]) -> Result<bool, E>,
    ) -> Result<(), E> {
        let mut at = self.segment.first;
        let mut need = FRAME_HEAD;
        while at < self.end {
            let left = usize::try_from(self.end - at).unwrap_or(usize::MAX);
            let chunk = self.file.read_at(at - self.segment.start, need.max(CHUNK).min(left));
            let chunk = chunk.map_err(LogError::from)?;
            if chunk.len() < need {
                return Err(damaged(&self.segment, at, "the record is truncated").into());
            }
            let mut rest = &chunk[..];
            need = loop {
                let len = match frame::parse(rest, at) {
                    Parsed::Record(len) => FRAME_HEAD + len,
                    Parsed::Partial(need) => break need,
                    Parsed::Bad(detail) => return Err(damaged(&self.segment, at, detail).into()),
                };
                let batch = record::batch(rest.get(FRAME_HEAD..len).unwrap_or_default());
                let batch = batch.map_err(|error| damaged(&self.segment, at, &error.to_string()))?;
                (rest, at) = (rest.get(len..).unwrap_or_default(), at + len as u64);
                if let Some(batch) = batch
                    && !visit(at, batch)?
                {
                    return Ok(());
                }
            };
        }
        Ok(())
    }
}
