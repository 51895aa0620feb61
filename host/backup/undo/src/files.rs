//! Files. The chunks of a replaced file are removed, so the earlier content is uploaded again, and its manifest comes last.

use bytes::Bytes;
use numax_api_types::{UndoEntry, UndoOutcome};
use numax_blobs::{MANIFEST_ROW, Manifest, Sweep, Upload, read_rows};
use numax_crdt::{Key, Kind, Put};
use numax_replica::{DraftError, at_rest::StateView};
use tokio::runtime::Handle;

use crate::{
    UndoError,
    later::LaterWrites,
    period::Period,
    report::{self, shown},
    row::{Row, outcome},
    writer::Writer,
};

const KIND: Kind = Kind::BLOBS;

pub(crate) fn undo(
    past: (Period<'_>, &LaterWrites),
    writer: &mut Writer<'_>,
    key: &Key,
) -> Result<(), UndoError> {
    let row = Row::read(past, writer, KIND, key, Bytes::from_static(MANIFEST_ROW))?;
    let Some(outcome) = outcome(std::slice::from_ref(&row)) else { return Ok(()) };
    let [current, earlier] = [row.value(), row.earlier()].map(|file| file.map(|file| shown(&file)));
    let entry = UndoEntry { outcome, ..report::entry(KIND, key, current, earlier) };
    if outcome != UndoOutcome::Restored || !writer.options().write {
        return writer.report(entry);
    }
    writer.commit()?;
    let entry = match restore(past.0.before, writer, key, &row) {
        Ok(true) => entry,
        Ok(false) => UndoEntry { outcome: UndoOutcome::ChangedAgain, ..entry },
        Err(UndoError::Invalid(reason)) => {
            writer.rollback();
            report::not_restored(entry, reason)
        }
        Err(error) => return Err(error),
    };
    writer.report(entry)
}

/// Returns false if another write came first. The sweep then removes the new chunks.
fn restore(before: &StateView, writer: &mut Writer<'_>, key: &Key, row: &Row) -> Result<bool, UndoError> {
    let mut sweep = Sweep::new(writer.replica().clone());
    let put = match row.put() {
        Some(Put { hlc, value }) => {
            let mut upload = upload(before, writer, key, &value)?;
            Some(Put { hlc, value: writer.step(|draft| upload.publish(draft, &mut sweep))?.encode() })
        }
        None => writer.step(|draft| sweep.remove(draft, key)).map(|()| None)?,
    };
    // This replaces the unconditional write that the draft has got above.
    writer.step(|draft| draft.restore_row(KIND, key, MANIFEST_ROW, &row.current, put.clone()))?;
    Handle::current().block_on(sweep.commit(writer.take())).map_err(write_error)?;
    Ok(writer.step(|draft| draft.named_get(KIND, key, MANIFEST_ROW))? == put.map(|put| put.value))
}

/// Commits the chunks of the earlier file under a new upload id.
fn upload(
    before: &StateView,
    writer: &mut Writer<'_>,
    key: &Key,
    manifest: &[u8],
) -> Result<Upload, UndoError> {
    let unreadable =
        |error: DraftError| UndoError::Invalid(format!("the earlier content cannot be read: {error}"));
    let manifest = Manifest::decode(manifest).map_err(unreadable)?;
    let chunks = before.value(Kind::BLOB_CHUNKS, key);
    let mut upload = Upload::begin(writer.replica(), key.clone(), &manifest.content_type)?;
    let mut offset = 0;
    while offset < manifest.size {
        writer.progress()?;
        let bytes = read_rows(&chunks, &manifest, offset).map_err(unreadable)?;
        Handle::current().block_on(upload.write(&bytes)).map_err(write_error)?;
        offset += bytes.len() as u64;
    }
    if let Some(chunk) = upload.last_chunk() {
        writer.step(|draft| chunk.store(draft))?;
        writer.commit()?;
    }
    Ok(upload)
}

fn write_error(error: DraftError) -> UndoError {
    UndoError::Write(error.to_string())
}
