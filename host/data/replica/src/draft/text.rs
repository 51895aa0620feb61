//! The texts of a draft.
//!
//! A turn that edits a text holds it until its batch is committed, and sees it as it was when it took hold of it, with
//! its own edits. A turn that only reads sees what is committed.

use bytes::Bytes;
use numax_crdt::{
    Key, Kind, Origin,
    family::text,
    limits::{MAX_TEXT, MAX_TEXT_UPDATE},
    text::{Document, EditError, ROOT, State, read_state_vector, write_state_vector},
};

use super::rich::foreign_news;
use super::usage::stored_name;
use super::{Cost, Draft, DraftError, allowed, named};
use crate::texts::{Acquired, Hold, Holds, Open, Permit};

/// What an insertion or a removal takes of the update at most, besides the text: a struct with two neighbours.
const EDIT: usize = 48;
/// What each removed unit may take: a range of its own.
const UNIT: usize = 16;
/// The most removed units that are counted so; more of them are nearly always few ranges, and a batch that is still
/// too large is refused as a whole.
const MAX_UNITS: u32 = 1 << 12;

/// Units from which on a removal frees as much as its record takes, without the text's name. A shorter one is refused where an insertion would be.
const SHRINKS: u32 = 12;

/// Texts that one turn may hold.
pub(super) const MAX_HELD: usize = 1_000;
/// Bytes of memory that an empty document takes.
const EMPTY: u64 = 4 << 10;
/// The same for each of its items.
const PIECE: usize = 128;
/// The same for each byte of an update or a stored text that has as many items as it can.
const UNFOLDED: u64 = 32;
/// The same for each byte of a rich document that Yrs reads, usually.
const UNFOLDED_RICH: u64 = 8;

/// A text that the turn holds.
#[derive(Debug)]
pub(super) struct HeldText {
    hold: Hold,
    /// The document, once it was needed.
    pub(super) open: Option<Open>,
    /// What its plain edits count.
    cost: Cost,
    /// What its rich edits count, if it has any.
    pub(super) segment_cost: Option<Cost>,
}

/// Texts whose edits are ready for the batch.
#[derive(Debug, Default)]
pub(super) struct FinishedTexts {
    /// Each with its update, and the origin by which its client is named.
    pub(super) updates: Vec<(Key, Bytes, Origin)>,
    pub(super) holds: Holds,
    /// False if it is known that none of the updates makes a fold due.
    may_fold: bool,
}

/// What a removal of so many units takes of the update.
fn removal_bytes(len: u32) -> usize {
    EDIT + UNIT * len.min(MAX_UNITS) as usize
}

/// Whether removing ranges of these lengths from a text of `size` units frees as much as their row takes, or leaves nothing.
fn shrinks(key: &Key, ranges: &[u32], size: u32) -> bool {
    let units: u64 = ranges.iter().copied().map(u64::from).sum();
    ranges.is_empty()
        || units >= u64::from(SHRINKS) * ranges.len() as u64 + stored_name(key.as_bytes()) as u64
        || units >= size.into()
}

pub(super) fn deadlock(key: &Key) -> DraftError {
    DraftError::Unavailable(format!(
        "the text {} is being edited by a turn that waits for one of this turn's texts; edit texts in the same order everywhere",
        named(key)
    ))
}

impl Drop for Draft {
    fn drop(&mut self) {
        // A panic may have left one half changed.
        if !std::thread::panicking() {
            self.drop_texts();
        }
    }
}

impl Draft {
    /// Inserts `chunk` before the UTF-16 unit at `index`.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here. [`DraftError::Busy`] when somebody else edits the text.
    pub fn text_insert(&mut self, key: &Key, index: u32, chunk: &str) -> Result<(), DraftError> {
        self.text_replace(key, index, 0, chunk)
    }

    /// Removes `len` UTF-16 units from `index` on.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_remove(&mut self, key: &Key, index: u32, len: u32) -> Result<(), DraftError> {
        self.text_replace(key, index, len, "")
    }

    /// Puts `chunk` in the place of `len` UTF-16 units from `index` on: all of that, or nothing.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_replace(&mut self, key: &Key, index: u32, len: u32, chunk: &str) -> Result<(), DraftError> {
        self.text_replace_part(key, ROOT, index, len, chunk)
    }

    /// The same in any part that is a text.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_replace_part(
        &mut self,
        key: &Key,
        part: &str,
        index: u32,
        len: u32,
        chunk: &str,
    ) -> Result<(), DraftError> {
        if part == ROOT && self.holds_plain(key)? && self.plain_replace(key, index, len, chunk)? {
            return Ok(());
        }
        self.rich_replace(key, part, index, len, chunk)
    }

    /// Returns false if the edit needs a rich document.
    fn plain_replace(&mut self, key: &Key, index: u32, len: u32, chunk: &str) -> Result<bool, DraftError> {
        if chunk.is_empty() {
            let bytes = removal_bytes(len);
            let size = self.text_held(key)?.0.document.size();
            let grows = if shrinks(key, &[len], size) || len == 0 { 0 } else { bytes };
            return self.text_edit(key, bytes, grows, |document| document.remove(index, len));
        }
        // Also if it removes more: nodes that replace the same at once remove it once, and each inserts.
        let grows = EDIT + chunk.len();
        if len == 0 {
            return self.text_edit(key, grows, grows, |document| document.insert(index, chunk));
        }
        self.text_edit(key, grows + removal_bytes(len), grows, |document| document.replace(index, len, chunk))
    }

    /// Removes all that is seen.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_clear(&mut self, key: &Key) -> Result<(), DraftError> {
        if !self.holds_plain(key)? {
            return self.rich_edit(key, true, |rich, _| {
                rich.erase_at_commit();
                rich.clearing()
            });
        }
        let size = self.text_held(key)?.0.document.size();
        if size == 0 {
            return Ok(());
        }
        self.text_remove(key, 0, size)
    }

    /// Merges a Yjs update (version 1) of others.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when it is malformed, exceeds a limit, or builds on edits that are not there.
    pub fn text_apply_update(&mut self, key: &Key, update: &[u8]) -> Result<(), DraftError> {
        allowed(key.as_bytes())?;
        if self.holds_plain(key)? && self.plain_apply_update(key, update)? {
            return Ok(());
        }
        self.rich_edit(key, false, |rich, author| foreign_news(rich, update, author))
    }

    /// Returns false if the update needs a rich document.
    fn plain_apply_update(&mut self, key: &Key, update: &[u8]) -> Result<bool, DraftError> {
        let Ok(state) = State::read_update(update) else { return Ok(false) };
        // Its deletions cut its items, and each piece is written with its neighbours.
        let bytes = EDIT + update.len().max(state.write_update().len());
        if Cost::text(key.as_bytes(), bytes + EDIT).bytes() > MAX_TEXT_UPDATE {
            return Ok(false);
        }
        let document = &mut self.text_held(key)?.0.document;
        let (items, ranges) = document.news(&state);
        let frees = items == 0 && shrinks(key, &ranges, document.size());
        let clears = ranges.iter().copied().map(u64::from).sum::<u64>() >= document.size().into();
        // Three bytes of an update can cut an item in three. One range passes, as it does in any removal.
        if (items > 0 || ranges.len() > 1 && !clears)
            && !self.text_fits(key, PIECE * (items + 2 * ranges.len()))?
        {
            return Ok(false);
        }
        let grows = if frees { 0 } else { bytes };
        self.text_edit(key, bytes, grows, |document| document.apply_update(state).map(drop))
    }

    /// The text.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_read(&mut self, key: &Key) -> Result<String, DraftError> {
        self.text_read_part(key, ROOT)
    }

    /// How many UTF-16 units the text has.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_size(&mut self, key: &Key) -> Result<u32, DraftError> {
        match self.text_look(key, |open| Ok(open.rich.is_none().then(|| open.document.size())))? {
            Some(size) => Ok(size),
            None => Ok(u32::try_from(self.text_read(key)?.encode_utf16().count()).unwrap_or(u32::MAX)),
        }
    }

    /// How far each client's edits are known: a Yjs state vector.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_state_vector(&mut self, key: &Key) -> Result<Bytes, DraftError> {
        self.text_look(key, |open| match &open.rich {
            Some(rich) => Ok(write_state_vector(&rich.clocks()).into()),
            None => Ok(write_state_vector(open.document.clocks()).into()),
        })
    }

    /// What a replica with the Yjs state vector `since` lacks (none: everything), as a Yjs update (version 1).
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when `since` is no state vector.
    pub fn text_diff(&mut self, key: &Key, since: Option<&[u8]>) -> Result<Bytes, DraftError> {
        let known = since.map(read_state_vector).transpose();
        let known =
            known.map_err(|_| DraftError::Invalid("the bytes are not a Yjs state vector".to_string()))?;
        self.text_look(key, |open| {
            if let Some(rich) = &open.rich {
                return rich.diff(&known.unwrap_or_default()).map(Bytes::from);
            }
            let state = open.document.state();
            Ok(known.map_or_else(|| state.write_update(), |known| state.since(&known).write_update()).into())
        })
    }

    /// Whether the turn holds a text that is not [finished](Self::finish_texts), or may have to be folded. Then making its
    /// batch may take long.
    pub fn holds_texts(&self) -> bool {
        !self.texts.is_empty() || self.finished.may_fold
    }

    /// Does now what [`take`](Self::take) would do for the texts, so that small ones need no other thread. The turn must not
    /// use a text afterwards.
    pub fn finish_texts(&mut self) {
        let finished = self.take_texts();
        let may_fold = finished.updates.iter().any(|(key, update, _)| {
            !matches!(self.committed(Kind::Doc, key, |rows| text::due(rows, key, update, 0)), Ok(None))
        });
        self.finished = FinishedTexts { may_fold, ..finished };
    }

    /// Their keys.
    pub fn held_texts(&self) -> impl Iterator<Item = &Key> {
        self.texts.keys()
    }

    /// About how many bytes of memory those take, with what the turn has added.
    pub fn texts_memory(&self) -> u64 {
        /// How many times a held text's key is in memory.
        const KEYS: u64 = 4;
        let document = |held: &HeldText| held.open.as_ref().map_or(0, |open| EMPTY + open.memory() as u64);
        self.texts.iter().map(|(key, held)| KEYS * key.as_bytes().len() as u64 + document(held)).sum()
    }

    /// About how many bytes of memory a text may have once it is loaded and has got so many bytes of `input`. That takes a time and, for
    /// a moment, a memory in proportion; to ask is cheap.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_weight(&self, key: &Key, input: usize) -> Result<u64, DraftError> {
        allowed(key.as_bytes())?;
        let (memory, unread) = match self.texts.get(key).and_then(|held| held.open.as_ref()) {
            Some(open) => (open.memory(), 0),
            None => {
                let (memory, read) = self.reader.shared.texts.kept_size(key).unwrap_or_default();
                (
                    memory,
                    self.committed(Kind::Doc, key, |rows| text::stored_bytes(rows))?.saturating_sub(read),
                )
            }
        };
        let segments = self.committed(Kind::DOC_SEGMENTS, key, numax_yjs::stored_bytes)?;
        let loaded = memory as u64 + segments * UNFOLDED_RICH;
        Ok(unread.saturating_add(input as u64).saturating_mul(UNFOLDED).saturating_add(loaded))
    }

    /// Whether a text has to be loaded as a whole before it is used.
    pub fn text_is_cold(&self, key: &Key) -> bool {
        self.texts.get(key).is_none_or(|held| held.open.is_none())
            && self.reader.shared.texts.kept_size(key).is_none()
    }

    /// Brings a committed text to memory, where it stays whatever becomes of this turn.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_load(&self, key: &Key) -> Result<(), DraftError> {
        allowed(key.as_bytes())?;
        self.reader.shared.texts.keep(key, self.text_fresh(key)?);
        Ok(())
    }

    /// Takes a text that was waited for.
    pub fn admit(&mut self, Permit(hold): Permit) {
        let Some(hold) = hold else { return };
        let held = HeldText { open: None, cost: Cost::default(), segment_cost: None, hold };
        self.texts.insert(held.hold.key().clone(), held);
    }

    /// The texts that the turn has written.
    pub(super) fn own_texts(&self) -> Vec<Key> {
        let written = self.texts.iter().filter(|(_, held)| {
            held.open.as_ref().is_some_and(|open| open.document.has_written() || open.has_rich_edits())
        });
        written.map(|(key, _)| key.clone()).collect()
    }

    /// The texts that the turn has written, for its batch; the turn holds none any more.
    pub(super) fn take_texts(&mut self) -> FinishedTexts {
        let mut finished = std::mem::take(&mut self.finished);
        for (key, held) in std::mem::take(&mut self.texts) {
            let Some(mut open) = held.open else { continue };
            let written = open.document.take_written();
            let for_segments = held.segment_cost.and_then(|cost| self.take_segments(&key, &mut open, cost));
            if written.is_empty() && for_segments.is_none() {
                held.hold.keep(open);
            } else {
                let update =
                    for_segments.filter(|_| written.is_empty()).unwrap_or_else(|| written.write_update());
                self.usage.settle(held.cost, Cost::text(key.as_bytes(), update.len()));
                finished.updates.push((key, update.into(), open.writer));
                finished.holds.push(held.hold, open);
            }
        }
        // What is taken is another's from now on, and may be waited for.
        self.turn = self.reader.shared.texts.new_turn();
        finished
    }

    /// Gives up what the turn did to texts.
    pub(super) fn drop_texts(&mut self) {
        self.finished = FinishedTexts::default();
        for (_, held) in std::mem::take(&mut self.texts) {
            if let Some(open) = held.open
                && !open.has_rich_edits()
                && let Some(document) = open.document.rolled_back()
            {
                held.hold.keep(Open { document, ..open });
            }
        }
    }

    /// Whether a plain text may take so many bytes more of memory.
    fn text_fits(&mut self, key: &Key, more: usize) -> Result<bool, DraftError> {
        let limit = self.reader.shared.texts.max_memory();
        let memory = self.text_held(key)?.0.document.lasting_memory().saturating_add(more);
        Ok(memory <= limit)
    }

    /// Edits a text that the turn holds. `bytes` is what that takes of the batch at most, and `grows` what it may add to the
    /// stored text: with 0 it is held neither to the quota nor to the size of a text. Returns false, without editing, if
    /// the text would be too large for a plain document.
    fn text_edit(
        &mut self,
        key: &Key,
        bytes: usize,
        grows: usize,
        edit: impl FnOnce(&mut Document) -> Result<(), EditError>,
    ) -> Result<bool, DraftError> {
        self.may_add(grows > 0)?;
        if grows > 0 && !self.text_fits(key, 0)? {
            return Ok(false);
        }
        let (open, cost) = self.text_held(key)?;
        let replaces = usize::try_from(open.stored).unwrap_or(usize::MAX);
        let mut new = Cost::text(key.as_bytes(), bytes).plus(cost.without_op()).folding(replaces);
        let stored = open.stored.saturating_add(new.bytes() as u64);
        if new.bytes() > MAX_TEXT_UPDATE || stored > MAX_TEXT as u64 || self.usage.replace(cost, new).is_err()
        {
            // The bound is generous: count what is really there.
            let exact = self.text_held(key)?.0.document.written().write_update().len();
            new = Cost::text(key.as_bytes(), exact.saturating_add(bytes)).folding(replaces);
            let edits = new.bytes();
            if edits > MAX_TEXT_UPDATE {
                return Err(DraftError::Invalid(format!(
                    "the edits of the text {} in one turn take {edits} bytes with {EDIT} for each edit, the limit is \
                     {MAX_TEXT_UPDATE}; write the rest in another turn",
                    named(key)
                )));
            }
            let rows = self.text_held(key)?.0.stored.saturating_add(edits as u64);
            if grows > 0 && rows > MAX_TEXT as u64 {
                // What was removed since its rows were last folded is still in them, and not in the whole text.
                let stored = self.text_held(key)?.0.document.stored_bytes().saturating_add(grows);
                if stored > MAX_TEXT {
                    return Ok(false);
                }
            }
            self.usage.replace(cost, new)?;
        }
        let Some(held) = self.texts.get_mut(key) else { return Ok(true) };
        let Some(open) = &mut held.open else { return Ok(true) };
        match edit(&mut open.document) {
            Ok(()) => {
                held.cost = new;
                Ok(true)
            }
            Err(error) => {
                // Smaller than what was allowed a moment ago, or no more than it.
                self.usage.replace(new, cost)?;
                Err(DraftError::Invalid(error.to_string()))
            }
        }
    }

    /// Takes hold of a text, as its first edit does, but loads nothing.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_hold(&mut self, key: &Key) -> Result<(), DraftError> {
        allowed(key.as_bytes())?;
        if !self.texts.contains_key(key) {
            if self.texts.len() >= MAX_HELD {
                return Err(DraftError::Invalid(format!(
                    "more than {MAX_HELD} texts in one turn; commit in between"
                )));
            }
            match self.reader.shared.texts.acquire(self.turn, key) {
                Acquired::Held(hold) => self.admit(Permit(Some(hold))),
                Acquired::Busy(busy) => return Err(DraftError::Busy(busy)),
                Acquired::Deadlock => return Err(deadlock(key)),
            }
        }
        Ok(())
    }

    /// Takes hold of a document, and says whether it is plain.
    fn holds_plain(&mut self, key: &Key) -> Result<bool, DraftError> {
        Ok(self.text_held(key)?.0.rich.is_none())
    }

    /// The document of a text that the turn holds or takes hold of, and what its edits count.
    pub(super) fn text_held(&mut self, key: &Key) -> Result<(&mut Open, Cost), DraftError> {
        self.text_hold(key)?;
        if self.texts.get(key).is_some_and(|held| held.open.is_none()) {
            let mut open = self.text_fresh(key)?;
            // Another cached copy may have made the last edit.
            open.document.set_author(self.reader.shared.text_author(&open.writer, key));
            if let Some(held) = self.texts.get_mut(key) {
                held.open = Some(open);
            }
        }
        match self.texts.get_mut(key) {
            Some(HeldText { open: Some(open), cost, .. }) => Ok((open, *cost)),
            _ => Err(DraftError::Unavailable(format!("the text {} is not held", named(key)))),
        }
    }

    /// Looks at a text: the turn's own if it holds it, or else the committed one.
    pub(super) fn text_look<T>(
        &mut self,
        key: &Key,
        look: impl FnOnce(&mut Open) -> Result<T, numax_yjs::Error>,
    ) -> Result<T, DraftError> {
        allowed(key.as_bytes())?;
        if self.texts.contains_key(key) {
            return Ok(look(self.text_held(key)?.0)?);
        }
        self.wait_for_proposed_texts(|edited| edited == key)?;
        let mut open = self.text_fresh(key)?;
        let result = look(&mut open);
        self.reader.shared.texts.keep(key, open);
        Ok(result?)
    }

    /// The committed document: the one in memory brought up to date, or a new one.
    fn text_fresh(&self, key: &Key) -> Result<Open, DraftError> {
        let shared = &self.reader.shared;
        let texts = &shared.texts;
        let writer = shared.draw_origin();
        let generation = shared.generation();
        let new = || Open {
            document: Document::new(0),
            rich: None,
            writer,
            generation,
            version: text::Version(0),
            stored: 0,
        };
        let mut open = texts.take(key).filter(|open| open.writer == writer).unwrap_or_else(new);
        if open.generation != generation && open.rich.is_some() {
            open = new();
        } else if open.generation != generation {
            // Versions start over. What is in the document is in the text.
            (open.generation, open.version) = (generation, text::Version(0));
        }
        let before = open.version;
        let mut read = self.text_refresh(key, &mut open);
        if read.is_ok() && open.version < before {
            // Some of what is in the document was rolled back.
            open = new();
            read = self.text_refresh(key, &mut open);
        }
        match read {
            Ok(()) => Ok(open),
            Err(error) => {
                if open.version > text::Version(0) {
                    texts.keep(key, open);
                }
                Err(error)
            }
        }
    }

    /// Reads what was committed since a document's version.
    fn text_refresh(&self, key: &Key, open: &mut Open) -> Result<(), DraftError> {
        let stored = self.committed(Kind::Doc, key, |rows| text::stored_bytes(rows))?;
        if open.rich.is_none() {
            let (news, version) =
                self.committed(Kind::Doc, key, |rows| text::read_since(rows, open.version))?;
            // Asked last, so that a plain document never has the version of a rich edit.
            if version == open.version
                || !self.committed(Kind::DOC_SEGMENTS, key, |rows| numax_yjs::is_rich(rows))?
            {
                open.document.load(news);
                (open.version, open.stored) = (version, stored);
                return Ok(());
            }
            (open.document, open.version) = (Document::new(0), text::Version(0));
        }
        open.version = self.rich_refresh(key, open.rich.get_or_insert_default(), open.version)?;
        open.stored = stored;
        Ok(())
    }
}
