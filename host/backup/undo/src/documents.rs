//! Documents. Deleted Yjs items never return, so the earlier content is written as a new edit.

use numax_api_types::{UndoEntry, UndoOutcome};
use numax_crdt::{Key, Kind, text::Splice};
use numax_replica::at_rest::StateView;
use numax_store_tools::value::Value;
use numax_yjs::{RichDocument, Update, Upload};
use serde_json::json;

use crate::{
    UndoError,
    period::Period,
    report::{self, shown},
    writer::Writer,
};

/// The longest text that one edit inserts. A longer one is uploaded in pieces, which become visible together.
const MAX_INSERTION: usize = 768 << 10;

/// A document in a past state.
struct Content {
    /// All its parts. Two documents read alike if this is equal.
    json: String,
    /// Its text, if it has only the unformatted part `text`.
    text: Option<String>,
    /// The whole document as a Yjs update.
    update: Vec<u8>,
}

impl Content {
    fn read(view: &StateView, key: &Key) -> Result<Self, UndoError> {
        match Value::of(view, Kind::Doc, key, 0)? {
            Value::Text { text, update } => {
                let parts = if text.is_empty() { json!({}) } else { json!({ "text": [{ "insert": text }] }) };
                Ok(Self { json: parts.to_string(), text: Some(text), update })
            }
            Value::Rich { content, update } => Ok(Self { json: content, text: None, update }),
            _ => Err(UndoError::Read(format!("the value {key} is not a document"))),
        }
    }

    /// If Yrs cannot read a document, `json` holds the reason instead.
    fn is_readable(&self) -> bool {
        self.json.starts_with('{')
    }

    fn shown(&self) -> String {
        shown(self.text.as_ref().unwrap_or(&self.json).as_bytes())
    }
}

pub(crate) fn undo(period: Period<'_>, writer: &mut Writer<'_>, key: &Key) -> Result<(), UndoError> {
    let before = Content::read(period.before, key)?;
    let after = Content::read(period.after, key)?;
    if before.update == after.update || before.is_readable() && before.json == after.json {
        return Ok(());
    }
    let entry = report::entry(Kind::Doc, key, Some(after.shown()), Some(before.shown()));
    if let Some(unreadable) = [&before, &after].into_iter().find(|content| !content.is_readable()) {
        return writer.report(report::not_restored(entry, unreadable.json.trim_matches(['(', ')'])));
    }
    writer.commit()?;
    let entry = match restore(writer, key, &before, &after, entry.clone()) {
        Err(UndoError::Invalid(reason)) => report::not_restored(entry, reason),
        other => other?,
    };
    // This releases a document that was held and not edited.
    writer.rollback();
    writer.report(entry)
}

fn restore(
    writer: &mut Writer<'_>,
    key: &Key,
    before: &Content,
    after: &Content,
    entry: UndoEntry,
) -> Result<UndoEntry, UndoError> {
    // While the draft holds the document, it sees one version. The edit deletes only items of that version.
    if writer.options().write {
        writer.step(|draft| draft.text_hold(key))?;
    }
    // A document that Yrs cannot read any more must not end the whole undo.
    let current =
        writer.step(|draft| draft.text_json(key)).map_err(|error| UndoError::Invalid(error.to_string()))?;
    if current == before.json {
        return Ok(UndoEntry {
            outcome: UndoOutcome::AlreadyRestored,
            current: entry.earlier.clone(),
            ..entry
        });
    }
    if current != after.json {
        let text = after.text.as_ref().and_then(|_| writer.step(|draft| draft.text_read(key)).ok());
        let current = Some(shown(text.unwrap_or(current).as_bytes()));
        return Ok(UndoEntry { outcome: UndoOutcome::ChangedAgain, current, ..entry });
    }
    if !writer.options().write {
        return Ok(entry);
    }
    match (before.text.as_deref(), after.text.as_deref()) {
        (Some(""), _) => writer.step(|draft| draft.text_clear(key))?,
        (Some(earlier), Some(text)) => match Splice::between(text, earlier) {
            Splice { chunk, .. } if chunk.len() > MAX_INSERTION => replace(writer, key, before)?,
            Splice { index, len, chunk } => {
                writer.step(|draft| draft.text_replace(key, index, len, chunk))?
            }
        },
        _ => replace(writer, key, before)?,
    }
    writer.commit().map(|()| entry)
}

/// Deletes the content, and inserts a copy of `earlier` under new ids. The last step stays in the open batch.
fn replace(writer: &mut Writer<'_>, key: &Key, earlier: &Content) -> Result<(), UndoError> {
    let earlier = Update::decode(&earlier.update)?;
    if !earlier.is_complete() {
        return Err(UndoError::Invalid(
            "the earlier content builds on edits that it does not contain".to_owned(),
        ));
    }
    let mut stored = RichDocument::default();
    stored.add(Update::decode(&writer.step(|draft| draft.text_diff(key, None))?)?);
    let [first, second, ..] = writer.replica().node().0;
    let update = stored.replacement(&earlier, u16::from_be_bytes([first, second]))?.encode();
    match writer.step(|draft| draft.text_split_update(key, &update))? {
        Upload::Whole(news) => writer.step(|draft| draft.text_apply_update(key, &news)),
        Upload::Pieces(pieces) => {
            for piece in &pieces {
                writer.step(|draft| draft.text_stage(key, piece))?;
                writer.commit()?;
            }
            writer.step(|draft| draft.text_publish(key, &pieces))
        }
    }
}
