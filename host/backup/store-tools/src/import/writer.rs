//! Turns a wanted value into the operations that lead to it. Small values share a batch.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_blobs::Upload as FileUpload;
use numax_crdt::family::lists::Element;
use numax_crdt::text::Splice;
use numax_crdt::{Key, Position, Range};
use numax_replica::{CommitError, Draft, DraftError, Mark, Page, Replica, WriterId};
use numax_yjs::Upload;
use serde_json::json;
use tokio::runtime::Handle;

use super::database::{is_id_field, may_replace};
use super::document::{Document, Plan};
use super::extended::FilePiece;
use super::parse::{MAX_TEXT, NewValue, Target};

/// Guest instances count from 1, so no watcher takes these writes for its own.
const OPERATOR: WriterId = WriterId::MAX;

/// Entries that are read at once.
pub(super) const PAGE: usize = 1000;

/// A batch with this many steps or bytes is committed before the next key. That leaves room for a whole collection,
/// so readers do not see it between the removal of its old entries and the insertion of its new ones.
const COMMIT_STEPS: usize = 1000;
const COMMIT_BYTES: usize = 512 << 10;

/// The JSON of a document that has only this unformatted text.
pub(super) fn plain_json(text: &str) -> String {
    let parts = if text.is_empty() { json!({}) } else { json!({ "text": [{ "insert": text }] }) };
    parts.to_string()
}

pub(super) struct Writer<'a> {
    replica: &'a Replica,
    draft: Draft,
    /// The log position of the last commit.
    position: u64,
    /// Taken before the first write.
    mark: Mark,
    /// Reads and writes since the last commit.
    steps: usize,
    /// The file whose next piece follows.
    pub(super) upload: Option<FileUpload>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(replica: &'a Replica) -> Self {
        let mut draft = Draft::new(replica.reader(), OPERATOR);
        draft.load_inline(true);
        Self { replica, draft, position: 0, mark: replica.reader().mark(), steps: 0, upload: None }
    }

    pub(super) fn counter(&mut self, key: &Key) -> Result<u64, Problem> {
        self.step(|draft| draft.counter_value(key))
    }

    pub(super) fn plan(&mut self, key: &Key, document: &Document) -> Result<Plan, Problem> {
        self.step(|draft| Ok(document.plan(&draft.text_diff(key, None)?)?))
    }

    /// Returns a warning if the key may not read as its author expects.
    pub(super) fn write(&mut self, Target { key, value }: Target) -> Result<Option<&'static str>, Problem> {
        if self.steps >= COMMIT_STEPS || self.draft.bytes() >= COMMIT_BYTES {
            self.commit()?;
        }
        let key = &key;
        let replica = self.replica;
        let mut warning = None;
        match value {
            NewValue::Counter(wanted) => {
                let missing = wanted.saturating_sub(self.counter(key)?);
                self.step(|draft| draft.counter_increment(key, missing))
            }
            NewValue::PnCounter(wanted) => self.step(|draft| match draft.pn_counter_value(key)? {
                // Without a write, the key would not exist.
                0 if wanted == 0 => {
                    draft.pn_counter_increment(key, 1).and_then(|()| draft.pn_counter_decrement(key, 1))
                }
                current if current < wanted => draft.pn_counter_increment(key, wanted.abs_diff(current)),
                current => draft.pn_counter_decrement(key, wanted.abs_diff(current)),
            }),
            NewValue::Register(Some(value)) => self.step(|draft| draft.register_set(key, value.clone())),
            NewValue::Register(None) => self.step(|draft| draft.register_clear(key)),
            NewValue::Local(Some(value)) => self.step(|draft| draft.kv_set(key.as_bytes(), value.clone())),
            NewValue::Local(None) => self.step(|draft| draft.kv_delete(key.as_bytes())),
            NewValue::Map(fields) => self.write_map(key, &fields),
            NewValue::Set(elements) => self.write_set(key, &elements),
            NewValue::List(elements) => self.write_list(key, &elements),
            NewValue::Text(text) => self.write_text(key, &text),
            NewValue::Document(document) => {
                let plan = self.plan(key, &document)?;
                warning = plan.warning;
                self.merge_update(key, &plan.replacement.unwrap_or(document.update))?;
                self.commit()
            }
            NewValue::TextWithUpdate(text, update) => {
                self.merge_update(key, &update)?;
                self.edit_text(key, &text)
            }
            NewValue::Expiring(entry) => {
                self.step(|draft| numax_expiry::replace(draft, key, &entry, replica.now_ms()))
            }
            NewValue::File(piece) => self.write_file(key, piece),
            NewValue::Claim(_) => Err(Problem::invalid("a claim needs a vote; write it with `numax import`")),
            NewValue::Expired => Err(Problem::invalid("`expires_ms` is in the past; give Unix milliseconds")),
            NewValue::Skipped => Ok(()),
        }?;
        Ok(warning)
    }

    /// Commits the rest, and waits until everything is durable.
    pub(super) fn finish(mut self) -> Result<(), Problem> {
        self.commit()?;
        let mut durable = self.replica.durable();
        let reached = durable.wait_for(|it| it.position >= self.position || it.failed.is_some());
        let reached = Handle::current().block_on(reached).map_err(unavailable)?;
        match &reached.failed {
            Some(why) if reached.position < self.position => {
                Err(unavailable(format!("the write was rolled back: {why}")))
            }
            _ => Ok(()),
        }
    }

    /// The chunks are batches of their own, and the manifest follows the last piece. The pieces must have been checked.
    fn write_file(&mut self, key: &Key, piece: Option<FilePiece>) -> Result<(), Problem> {
        self.commit()?;
        let replica = self.replica;
        let open = self.upload.take();
        let written = Handle::current().block_on(async {
            let Some(piece) = piece else {
                return numax_blobs::remove_file(replica, key.clone()).await.map(|()| None);
            };
            let mut upload =
                open.map_or_else(|| FileUpload::begin(replica, key.clone(), &piece.header.content_type), Ok)?;
            upload.write(&piece.data).await?;
            if piece.is_last() { upload.commit().await.map(|_| None) } else { Ok(Some(upload)) }
        });
        self.upload = written.map_err(unavailable)?;
        // The upload has committed by itself, and `finish` must wait for those batches too.
        match replica.reader().seen(self.mark) {
            u64::MAX => return Err(unavailable("the write was rolled back, because the disk failed")),
            position => self.position = self.position.max(position),
        }
        Ok(())
    }

    fn write_map(&mut self, key: &Key, fields: &BTreeMap<Bytes, Bytes>) -> Result<(), Problem> {
        self.for_each(
            |draft, range| draft.map_entries(key, range, PAGE),
            |draft, (name, _)| {
                let stays = fields.contains_key(name) || is_id_field(key, name);
                if stays { Ok(()) } else { draft.map_remove(key, name) }
            },
        )?;
        fields.iter().try_for_each(|(name, value)| {
            self.step(|draft| {
                let stays =
                    is_id_field(key, name) && !may_replace(name, draft.map_get(key, name)?.as_deref(), value);
                if stays { Ok(()) } else { draft.map_set(key, name, value.clone()) }
            })
        })
    }

    fn write_set(&mut self, key: &Key, elements: &BTreeSet<Bytes>) -> Result<(), Problem> {
        self.for_each(
            |draft, range| draft.set_elements(key, range, PAGE),
            |draft, element| if elements.contains(element) { Ok(()) } else { draft.set_remove(key, element) },
        )?;
        elements.iter().try_for_each(|element| self.step(|draft| draft.set_add(key, element.clone())))
    }

    fn write_list(&mut self, key: &Key, elements: &[Element]) -> Result<(), Problem> {
        let kept = BTreeSet::from_iter(elements.iter().map(|element| &element.id));
        self.for_each(
            |draft, range| draft.list_ids(key, range, PAGE),
            |draft, id| match Position::parse(id.clone()) {
                Some(id) if !kept.contains(&id) => draft.list_remove(key, &id),
                _ => Ok(()),
            },
        )?;
        elements.iter().try_for_each(|element| self.step(|draft| draft.list_put(key, element)))
    }

    /// The commit releases the text, so the writer never holds one text while it waits for another.
    fn write_text(&mut self, key: &Key, text: &str) -> Result<(), Problem> {
        let wanted = plain_json(text);
        self.step(|draft| {
            if !text.is_empty() && draft.text_json(key).is_ok_and(|content| content == wanted) {
                return Ok(());
            }
            draft.text_clear(key)?;
            if text.is_empty() { Ok(()) } else { draft.text_insert(key, 0, text) }
        })?;
        self.commit()
    }

    /// Makes a document read `text`, and keeps the characters that it begins and ends with already.
    fn edit_text(&mut self, key: &Key, text: &str) -> Result<(), Problem> {
        let old = self.step(|draft| {
            draft.text_hold(key)?;
            let content = draft.text_json(key)?;
            match draft.text_read(key) {
                Ok(old) if content == plain_json(&old) => Ok(old),
                _ => draft.text_clear(key).map(|()| String::new()),
            }
        })?;
        let Splice { mut index, len, mut chunk } = Splice::between(&old, text);
        if len > 0 {
            self.text_step(0, |draft| draft.text_remove(key, index, len))?;
        }
        while !chunk.is_empty() {
            let (piece, rest) = chunk.split_at(chunk.floor_char_boundary(MAX_TEXT));
            self.text_step(piece.len(), |draft| draft.text_insert(key, index, piece))?;
            index = index.saturating_add(u32::try_from(piece.encode_utf16().count()).unwrap_or(u32::MAX));
            chunk = rest;
        }
        self.commit()
    }

    /// Commits first if the turn's edits of a text would not fit in one update with `bytes` more.
    fn text_step(
        &mut self,
        bytes: usize,
        edit: impl Fn(&mut Draft) -> Result<(), DraftError>,
    ) -> Result<(), Problem> {
        if self.draft.bytes() >= COMMIT_BYTES || self.draft.bytes() + bytes > MAX_TEXT {
            self.commit()?;
        }
        self.step(edit)
    }

    /// Leaves the turn open that makes the update visible.
    fn merge_update(&mut self, key: &Key, update: &[u8]) -> Result<(), Problem> {
        self.commit()?;
        match self.step(|draft| draft.text_split_update(key, update))? {
            Upload::Whole(news) => self.step(|draft| draft.text_apply_update(key, &news)),
            Upload::Pieces(pieces) => {
                for piece in &pieces {
                    self.step(|draft| draft.text_stage(key, piece))?;
                    self.commit()?;
                }
                self.step(|draft| draft.text_publish(key, &pieces))
            }
        }
    }

    fn for_each<T>(
        &mut self,
        read: impl Fn(&mut Draft, &Range) -> Result<Page<T>, DraftError>,
        visit: impl Fn(&mut Draft, &T) -> Result<(), DraftError>,
    ) -> Result<(), Problem> {
        let mut rest = Some(Range::default());
        while let Some(range) = rest {
            let page = self.step(|draft| read(draft, &range))?;
            page.items.iter().try_for_each(|item| self.step(|draft| visit(draft, item)))?;
            rest = page.next.map(|last| range.behind(&last));
        }
        Ok(())
    }

    /// Runs an operation on the open batch.
    pub(super) fn step<T>(
        &mut self,
        operation: impl Fn(&mut Draft) -> Result<T, DraftError>,
    ) -> Result<T, Problem> {
        if self.draft.is_nearly_full() {
            self.commit()?;
        }
        self.steps += 1;
        loop {
            // The parser has decided which reserved keys are allowed.
            match self.draft.as_system(&operation) {
                Ok(result) => return Ok(result),
                Err(DraftError::Busy(busy)) => self.draft.admit(Handle::current().block_on(busy.wait())),
                Err(DraftError::Invalid(detail)) => return Err(Problem::invalid(detail)),
                Err(other) => return Err(unavailable(other)),
            }
        }
    }

    pub(super) fn commit(&mut self) -> Result<(), Problem> {
        let ticket =
            Handle::current().block_on(self.replica.commit(self.draft.take())).map_err(
                |error| match error {
                    CommitError::Invalid(detail) => Problem::invalid(detail),
                    other => unavailable(other),
                },
            )?;
        self.position = self.position.max(ticket.position);
        self.steps = 0;
        Ok(())
    }
}
