//! The texts of a draft.
//!
//! A turn that edits a text holds it until its batch is committed, and sees it as it was when it took hold of it, with
//! its own edits. A turn that only reads sees what is committed.

use bytes::Bytes;
use numax_crdt::{
    ApplyError, Key, Kind, Origin,
    family::text,
    limits::{MAX_TEXT, MAX_TEXT_UPDATE},
    text::{Document, EditError, State, read_state_vector, write_state_vector},
};

use super::usage::stored_name;
use super::{Cost, Draft, DraftError, allowed, named};
use crate::texts::{Acquired, Hold, Open, Permit};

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
const MAX_HELD: usize = 1_000;
/// Bytes of memory that an empty document takes.
const EMPTY: u64 = 4 << 10;
/// The same for each of its items.
const PIECE: usize = 128;
/// The same for each byte of an update or a stored text that has as many items as it can.
const UNFOLDED: u64 = 32;

/// A text that the turn holds.
#[derive(Debug)]
pub(super) struct HeldText {
    hold: Hold,
    /// The document, once it was needed.
    open: Option<Open>,
    /// What its edits count.
    cost: Cost,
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
        let bytes = EDIT + chunk.len();
        let grows = if chunk.is_empty() { 0 } else { bytes };
        self.text_edit(key, bytes, grows, |document| document.insert(index, chunk))
    }

    /// Removes `len` UTF-16 units from `index` on.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_remove(&mut self, key: &Key, index: u32, len: u32) -> Result<(), DraftError> {
        let (bytes, size) = (removal_bytes(len), self.text_held(key)?.0.document.size());
        let grows = if shrinks(key, &[len], size) || len == 0 { 0 } else { bytes };
        self.text_edit(key, bytes, grows, |document| document.remove(index, len))
    }

    /// Puts `chunk` in the place of `len` UTF-16 units from `index` on: all of that, or nothing.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_replace(&mut self, key: &Key, index: u32, len: u32, chunk: &str) -> Result<(), DraftError> {
        if chunk.is_empty() {
            return self.text_remove(key, index, len);
        }
        // Also if it removes more: nodes that replace the same at once remove it once, and each inserts.
        let grows = EDIT + chunk.len();
        self.text_edit(key, grows + removal_bytes(len), grows, |document| document.replace(index, len, chunk))
    }

    /// Removes all that is seen.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_clear(&mut self, key: &Key) -> Result<(), DraftError> {
        let size = self.text_held(key)?.0.document.size();
        if size == 0 {
            return Ok(());
        }
        self.text_remove(key, 0, size)
    }

    /// Merges a Yjs update (version 1) of others.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when it is no update of a plain text, or builds on edits that are not there.
    pub fn text_apply_update(&mut self, key: &Key, update: &[u8]) -> Result<(), DraftError> {
        allowed(key.as_bytes())?;
        let state = State::read_update(update).map_err(|error| DraftError::Invalid(error.to_string()))?;
        // Its deletions cut its items, and each piece is written with its neighbours.
        let bytes = EDIT + update.len().max(state.write_update().len());
        let document = &mut self.text_held(key)?.0.document;
        let (items, ranges) = document.news(&state);
        let frees = items == 0 && shrinks(key, &ranges, document.size());
        let clears = ranges.iter().copied().map(u64::from).sum::<u64>() >= document.size().into();
        // Three bytes of an update can cut an item in three. One range passes, as it does in any removal.
        if items > 0 || ranges.len() > 1 && !clears {
            self.text_fits(key, PIECE * (items + 2 * ranges.len()))?;
        }
        let grows = if frees { 0 } else { bytes };
        self.text_edit(key, bytes, grows, |document| document.apply_update(state).map(drop))
    }

    /// The text.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_read(&mut self, key: &Key) -> Result<String, DraftError> {
        self.text_look(key, Document::text)
    }

    /// How many UTF-16 units the text has.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_size(&mut self, key: &Key) -> Result<u32, DraftError> {
        self.text_look(key, |document| document.size())
    }

    /// How far each client's edits are known: a Yjs state vector.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_state_vector(&mut self, key: &Key) -> Result<Bytes, DraftError> {
        self.text_look(key, |document| write_state_vector(document.clocks()).into())
    }

    /// What a replica with the Yjs state vector `since` lacks (none: everything), as a Yjs update (version 1).
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when `since` is no state vector.
    pub fn text_diff(&mut self, key: &Key, since: Option<&[u8]>) -> Result<Bytes, DraftError> {
        let known = since.map(read_state_vector).transpose();
        let known =
            known.map_err(|_| DraftError::Invalid("the bytes are no Yjs state vector".to_string()))?;
        self.text_look(key, |document| {
            let state = document.state();
            known.map_or_else(|| state.write_update(), |known| state.since(&known).write_update()).into()
        })
    }

    /// Whether the turn holds a text: then [`take`](Self::take) may take long.
    pub fn holds_texts(&self) -> bool {
        !self.texts.is_empty()
    }

    /// Their keys.
    pub fn held_texts(&self) -> impl Iterator<Item = &Key> {
        self.texts.keys()
    }

    /// About how many bytes of memory those take, with what the turn has added.
    pub fn texts_memory(&self) -> u64 {
        /// How many times a held text's key is in memory.
        const KEYS: u64 = 4;
        let document =
            |held: &HeldText| held.open.as_ref().map_or(0, |open| EMPTY + open.document.memory() as u64);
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
            Some(open) => (open.document.memory(), 0),
            None => {
                let (memory, read) = self.reader.shared.texts.kept_size(key).unwrap_or_default();
                (
                    memory,
                    self.committed(Kind::Doc, key, |rows| text::stored_bytes(rows))?.saturating_sub(read),
                )
            }
        };
        Ok(unread.saturating_add(input as u64).saturating_mul(UNFOLDED).saturating_add(memory as u64))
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
        let held = HeldText { open: None, cost: Cost::default(), hold };
        self.texts.insert(held.hold.key().clone(), held);
    }

    /// The texts that the turn has written.
    pub(super) fn own_texts(&self) -> Vec<Key> {
        let written = self
            .texts
            .iter()
            .filter(|(_, held)| held.open.as_ref().is_some_and(|open| open.document.has_written()));
        written.map(|(key, _)| key.clone()).collect()
    }

    /// The texts that the turn has written, for its batch, each with the origin by which its client is named; the turn holds none
    /// any more.
    pub(super) fn take_texts(&mut self) -> (Vec<(Key, Bytes, Origin)>, crate::texts::Holds) {
        let (mut ops, mut holds) = (Vec::new(), crate::texts::Holds::default());
        for (key, held) in std::mem::take(&mut self.texts) {
            let Some(mut open) = held.open else { continue };
            let written = open.document.take_written();
            if written.is_empty() {
                held.hold.keep(open);
            } else {
                let update = written.write_update();
                self.usage.settle(held.cost, Cost::text(key.as_bytes(), update.len()));
                ops.push((key, update.into(), open.writer));
                holds.push(held.hold, open);
            }
        }
        // What is taken is another's from now on, and may be waited for.
        self.turn = self.reader.shared.texts.new_turn();
        (ops, holds)
    }

    /// Gives up what the turn did to texts.
    pub(super) fn drop_texts(&mut self) {
        for (_, held) in std::mem::take(&mut self.texts) {
            if let Some(open) = held.open
                && let Some(document) = open.document.rolled_back()
            {
                held.hold.keep(Open { document, ..open });
            }
        }
    }

    /// Whether a text may take so many bytes more of memory.
    fn text_fits(&mut self, key: &Key, more: usize) -> Result<(), DraftError> {
        let limit = self.reader.shared.texts.max_memory();
        let memory = self.text_held(key)?.0.document.lasting_memory().saturating_add(more);
        if memory > limit {
            return Err(DraftError::Invalid(format!(
                "text too large: {} would take {memory} bytes of memory with its history, the limit on this machine is {limit}; \
                 go on under a new key",
                named(key)
            )));
        }
        Ok(())
    }

    /// Edits a text that the turn holds. `bytes` is what that takes of the batch at most, and `grows` what it may add to the
    /// stored text: with 0 it is held neither to the quota nor to the size of a text.
    fn text_edit(
        &mut self,
        key: &Key,
        bytes: usize,
        grows: usize,
        edit: impl FnOnce(&mut Document) -> Result<(), EditError>,
    ) -> Result<(), DraftError> {
        self.may_add(grows > 0)?;
        if grows > 0 {
            self.text_fits(key, 0)?;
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
                    return Err(DraftError::Invalid(format!(
                        "text too large: {} would take {stored} bytes with its history, the limit is {MAX_TEXT}; remove \
                         {} units or more at once, or go on under a new key",
                        named(key),
                        u64::from(SHRINKS) + stored_name(key.as_bytes()) as u64
                    )));
                }
            }
            self.usage.replace(cost, new)?;
        }
        let Some(held) = self.texts.get_mut(key) else { return Ok(()) };
        let Some(open) = &mut held.open else { return Ok(()) };
        match edit(&mut open.document) {
            Ok(()) => {
                held.cost = new;
                Ok(())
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
                Acquired::Held(hold) => self.admit(Permit(hold)),
                Acquired::Busy(busy) => return Err(DraftError::Busy(busy)),
                Acquired::Deadlock => {
                    return Err(DraftError::Unavailable(format!(
                        "the text {} is being edited by somebody who waits for a text that is edited here; edit texts \
                         in the same order everywhere",
                        named(key)
                    )));
                }
            }
        }
        Ok(())
    }

    /// The document of a text that the turn holds or takes hold of, and what its edits count.
    fn text_held(&mut self, key: &Key) -> Result<(&mut Open, Cost), DraftError> {
        self.text_hold(key)?;
        if self.texts.get(key).is_some_and(|held| held.open.is_none()) {
            let open = self.text_fresh(key)?;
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
    fn text_look<T>(&mut self, key: &Key, look: impl FnOnce(&mut Document) -> T) -> Result<T, DraftError> {
        allowed(key.as_bytes())?;
        if self.texts.contains_key(key) {
            return Ok(look(&mut self.text_held(key)?.0.document));
        }
        let mut open = self.text_fresh(key)?;
        let result = look(&mut open.document);
        self.reader.shared.texts.keep(key, open);
        Ok(result)
    }

    /// The committed document: the one in memory brought up to date, or a new one.
    fn text_fresh(&self, key: &Key) -> Result<Open, DraftError> {
        let shared = &self.reader.shared;
        let texts = &shared.texts;
        let (writer, generation) = (shared.draw_origin(), shared.generation());
        let new = || Open {
            document: Document::new(shared.text_client(&writer)),
            writer,
            generation,
            version: text::Version(0),
            stored: 0,
        };
        let mut open = texts.take(key).filter(|open| open.writer == writer).unwrap_or_else(new);
        if open.generation != generation {
            // Versions start over. What is in the document is in the text.
            (open.generation, open.version) = (generation, text::Version(0));
        }
        let read_on = |from| {
            self.committed(Kind::Doc, key, |rows| {
                let news = text::read_since(rows, from)?;
                Ok::<_, ApplyError>((news, text::stored_bytes(rows)?))
            })
        };
        let mut read = read_on(open.version);
        if matches!(&read, Ok(((_, version), _)) if *version < open.version) {
            // Some of what is in the document was rolled back.
            open = new();
            read = read_on(open.version);
        }
        let ((news, version), stored) = match read {
            Ok(read) => read,
            Err(error) => {
                if open.version > text::Version(0) {
                    texts.keep(key, open);
                }
                return Err(error);
            }
        };
        open.document.load(news);
        Ok(Open { version, stored, ..open })
    }
}
