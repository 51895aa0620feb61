//! Rich documents in a draft.
//!
//! A document is plain until an edit needs more: other content than the unformatted part `text`, or more space. From then on
//! its edits are written as segments. Each such batch also has a plain update, usually an empty one. So key listings, watchers
//! and versions work alike for both kinds.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    time::{Duration, Instant},
};

use numax_crdt::{
    Key, Kind,
    family::text::Version,
    text::{Author, Document, EditError, ROOT},
};
use numax_yjs::{Content, Error, Piece, ReadLimits, RichDocument, RowChange, Update, Upload};
use serde_json::json;

use super::{Cost, Draft, DraftError, RowWrite, Takes};
use crate::{rows::view::View, texts::Open};

/// How long Yrs may take to put a document together. Only contrived documents come near this.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// Bytes of a turn's deletions that are repeated in its plain update, to free the plain text.
const MAX_PLAIN_DELETIONS: usize = 64 << 10;

impl From<Error> for DraftError {
    fn from(error: Error) -> Self {
        match error {
            Error::Unreadable(_) => Self::Unavailable(error.to_string()),
            _ => Self::Invalid(error.to_string()),
        }
    }
}

/// Puts a rich document together within `memory` bytes. Blocks.
///
/// # Errors
/// See [`Content::of`].
pub fn read_content(document: &RichDocument, client: u64, memory: usize) -> Result<Content, Error> {
    let start = Instant::now();
    Content::of(document, client, &ReadLimits { memory, is_late: &|| start.elapsed() > READ_TIMEOUT })
}

/// The part of a client's update that the document lacks. It must not continue the id that `author` is using.
pub(super) fn foreign_news(rich: &RichDocument, update: &[u8], author: &Author) -> Result<Update, Error> {
    match author.current(|client| rich.next_clock(client)) {
        Some(own) => rich.foreign_news(update, own),
        None => rich.news(&Update::decode(update)?),
    }
}

impl Draft {
    /// Whether a document is stored as a rich one.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn text_is_rich(&mut self, key: &Key) -> Result<bool, DraftError> {
        self.text_look(key, |open| Ok(open.rich.is_some()))
    }

    /// The text of a part, without formatting.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when the part is not a text.
    pub fn text_read_part(&mut self, key: &Key, part: &str) -> Result<String, DraftError> {
        let memory = self.reader.shared.texts.read_memory();
        self.text_look(key, |open| match &open.rich {
            Some(rich) => read_content(rich, 0, memory)?.text(part),
            None if part == ROOT => Ok(open.document.text()),
            None => Ok(String::new()),
        })
    }

    /// The whole document as JSON.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_json(&mut self, key: &Key) -> Result<String, DraftError> {
        let memory = self.reader.shared.texts.read_memory();
        let parts = self.text_look(key, |open| match &open.rich {
            Some(rich) => read_content(rich, 0, memory)?.json(),
            None if open.document.size() == 0 => Ok(json!({})),
            None => Ok(json!({ ROOT: [{ "insert": open.document.text() }] })),
        })?;
        Ok(parts.to_string())
    }

    /// Whether a Yjs update would change the document.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when the update is malformed.
    pub fn text_has_news(&mut self, key: &Key, update: &[u8]) -> Result<bool, DraftError> {
        self.look_as_rich(key, |rich| Ok(!rich.news(&Update::decode(update)?)?.is_empty()))
    }

    /// Checks a Yjs update of any size, and says how to commit what is new in it.
    ///
    /// # Errors
    /// See [`text_apply_update`](Self::text_apply_update).
    pub fn text_split_update(&mut self, key: &Key, update: &[u8]) -> Result<Upload, DraftError> {
        let author = self.reader.shared.text_author(&self.reader.shared.draw_origin(), key);
        let node = self.reader.node();
        self.look_as_rich(key, |rich| rich.split(foreign_news(rich, update, &author)?, node))
    }

    /// Stores a piece of an upload, without changing the document.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_stage(&mut self, key: &Key, piece: &Piece) -> Result<(), DraftError> {
        self.mark_piece(key, piece)?;
        for (name, value) in piece.content_rows() {
            if self.row_get(Kind::DOC_SEGMENTS, key, &name)?.is_none() {
                self.row_set(Kind::DOC_SEGMENTS, key, &name, value)?;
            }
        }
        Ok(())
    }

    /// Adds all staged pieces of an upload to the document.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_publish(&mut self, key: &Key, pieces: &[Piece]) -> Result<(), DraftError> {
        self.text_hold(key)?;
        let pieces = self.look_as_rich(key, |rich| rich.unpublished(pieces))?;
        if pieces.is_empty() {
            return Ok(());
        }
        for (name, _) in pieces.iter().flat_map(Piece::content_rows) {
            if self.row_get(Kind::DOC_SEGMENTS, key, &name)?.is_none() {
                return Err(DraftError::Unavailable(
                    "a part of the update was rolled back; send it again".to_owned(),
                ));
            }
        }
        self.unmark_pieces(&pieces)?;
        let Some(held) = self.texts.get_mut(key) else { return Ok(()) };
        let Some(open) = &mut held.open else { return Ok(()) };
        let converted =
            open.rich.is_none().then(|| RichDocument::from_plain(&open.document.state())).transpose()?;
        let before = held.segment_cost.unwrap_or_default();
        let rows = pieces
            .iter()
            .filter_map(Piece::index_row)
            .map(|(_, row)| Cost::segment(key.as_bytes(), row.len()));
        let cost = rows.fold(before, Cost::plus);
        self.usage.replace(before, cost)?;
        held.segment_cost = Some(cost);
        open.rich.get_or_insert_with(|| Box::new(converted.unwrap_or_default())).publish(pieces);
        Ok(())
    }

    fn look_as_rich<T>(
        &mut self,
        key: &Key,
        look: impl FnOnce(&mut RichDocument) -> Result<T, Error>,
    ) -> Result<T, DraftError> {
        self.text_look(key, |open| match &mut open.rich {
            Some(rich) => look(rich),
            None => look(&mut RichDocument::from_plain(&open.document.state())?),
        })
    }

    pub(super) fn rich_replace(
        &mut self,
        key: &Key,
        part: &str,
        index: u32,
        len: u32,
        chunk: &str,
    ) -> Result<(), DraftError> {
        let memory = self.reader.shared.texts.read_memory();
        let mut client = 0;
        self.rich_edit(key, false, |rich, author| {
            client = author.choose(|client| rich.next_clock(client));
            let edit = read_content(rich, client, memory)?.replace(part, index, len, chunk)?;
            let news = rich.news(&edit)?;
            // A peer has stored unplaceable items under this node's client id.
            if edit.inserts() && !news.inserts() { Err(EditError::Contested.into()) } else { Ok(news) }
        })?;
        let (open, _) = self.text_held(key)?;
        if let Some(clock) = open.rich.as_ref().and_then(|rich| rich.next_clock(client)) {
            let mut author = open.document.author();
            author.advance(client, clock);
            open.document.set_author(author);
        }
        Ok(())
    }

    /// Adds the news that `edit` makes of the document and its author. A plain document becomes rich only if that
    /// succeeds. An edit that `clears` is exempt from the quota, and continues compaction even if nothing is left to delete.
    pub(super) fn rich_edit(
        &mut self,
        key: &Key,
        clears: bool,
        edit: impl FnOnce(&mut RichDocument, &Author) -> Result<Update, Error>,
    ) -> Result<(), DraftError> {
        let mut converted = None;
        let (open, _) = self.text_held(key)?;
        let rich = match &mut open.rich {
            Some(rich) => rich,
            None => converted.insert(Box::new(RichDocument::from_plain(&open.document.state())?)),
        };
        let news = edit(rich, &open.document.author())?;
        if news.is_empty() && !clears {
            return Ok(());
        }
        let size = rich.check(&news)?;
        let grows = !clears && !rich.shrinks(&news);
        self.may_add(grows)?;
        let cost = Cost::segment(key.as_bytes(), size)
            .plus(Cost::text(key.as_bytes(), 4 + size.min(MAX_PLAIN_DELETIONS)));
        let Some(held) = self.texts.get_mut(key) else { return Ok(()) };
        self.usage.replace(held.segment_cost.unwrap_or_default(), cost)?;
        held.segment_cost = Some(cost);
        if let Some(open) = &mut held.open {
            open.rich.get_or_insert_with(|| converted.unwrap_or_default()).add(news);
        }
        Ok(())
    }

    /// Adds the rows of a rich document's edits and compactions to the batch. If there are any, returns the plain update for them.
    pub(super) fn take_segments(&mut self, key: &Key, open: &mut Open, reserved: Cost) -> Option<Vec<u8>> {
        let rich = open.rich.as_mut()?;
        // The rich document has a copy.
        let author = std::mem::replace(&mut open.document, Document::new(0)).author();
        open.document.set_author(author);
        let deletions = Some(rich.plain_deletions()).filter(|update| update.size() <= MAX_PLAIN_DELETIONS);
        let plain = deletions.unwrap_or_default().encode();
        let write = |RowChange { name, value, replaces }| {
            (name, RowWrite { takes: Takes::All, put: value, replaces })
        };
        let mut budget = self.usage.compaction_budget(key.as_bytes(), rich.is_erasing());
        let mut writes = BTreeMap::new();
        // A compaction can write a segment that it has just removed. The later change counts.
        writes.extend(rich.commit(&mut budget).into_iter().map(write));
        if writes.is_empty() {
            return None;
        }
        let rows = writes.iter().map(|(name, write)| Cost::row(key.as_bytes(), name, write));
        self.usage.recount(reserved, rows.fold(Cost::text(key.as_bytes(), plain.len()), Cost::plus));
        self.values.entry((Kind::DOC_SEGMENTS, key.clone())).or_default().extend(writes);
        Some(plain)
    }

    /// Brings a rich document from version `known` up to date.
    pub(super) fn rich_refresh(
        &self,
        key: &Key,
        rich: &mut RichDocument,
        known: Version,
    ) -> Result<Version, DraftError> {
        let rich = RefCell::new(rich);
        self.access(|access| {
            let [plain, segments] = [Kind::Doc, Kind::DOC_SEGMENTS].map(|kind| View::new(access, kind, key));
            rich.borrow_mut().refresh(&plain, &segments, known)
        })
    }
}
