//! A text that is being edited: what is placed, what waits, and what was written since it was last taken.
//!
//! Edits are collected and placed when somebody looks. Typing and taking back what was just typed comes to nothing.
//! They become the items that Yjs would write.

use std::collections::BTreeMap;

use super::{
    Author, Clocks, EditError, Item, ItemId, State, order::Order, placed::Placed, ranges::Ranges,
    state::ENTRY,
};
use crate::limits::MAX_TEXT_CLOCK;

/// Bytes that an edit may take once it is placed: an item there and one in what is written, the rest of one that it cuts, and
/// their runs, in vectors with room to spare.
const EDIT: usize = 512;
/// The same for each unit that it inserts: two bytes, there and in what is written.
const UNIT: usize = 4;

/// One edit that is not placed yet.
enum Edit {
    Insert { at: u32, text: String, units: u32 },
    Remove { at: u32, len: u32 },
}

/// A text in memory, to read and edit.
pub struct Document {
    placed: Placed,
    author: Author,
    /// The client id of the next insertion.
    client: u64,
    /// What is here, but for the edits.
    clocks: Clocks,
    /// What others wrote before what it builds on came.
    waiting: State,
    edits: Vec<Edit>,
    /// Units of the text, edits included.
    size: u32,
    /// Units of this client, edits included.
    end: u32,
    /// What was written here and not taken yet.
    written: State,
    /// Whether there ever were characters of two units.
    pairs: bool,
    /// The text in units, edits included, while characters of two units make it necessary to look.
    units: Option<Vec<u16>>,
    /// Bytes of memory but for `edits` and `units`, as last [weighed](Self::weigh).
    weight: usize,
}

impl Document {
    /// An empty text, to be edited as `client`, or under another id if it gets items of `client` from elsewhere.
    pub fn new(client: u64) -> Self {
        Self {
            placed: Placed::default(),
            author: Author::new(client),
            client,
            clocks: Clocks::new(),
            waiting: State::default(),
            edits: Vec::new(),
            size: 0,
            end: 0,
            written: State::default(),
            pairs: false,
            units: None,
            weight: 0,
        }
    }

    /// The author of its edits, including those made so far.
    pub fn author(&mut self) -> Author {
        self.flush();
        self.author
    }

    /// Sets the author of later edits.
    pub fn set_author(&mut self, author: Author) {
        self.flush();
        self.author = author;
        self.choose_client();
    }

    /// Units of the text.
    pub fn size(&self) -> u32 {
        self.size
    }

    /// About how many bytes of memory it keeps, with edits as they will be once placed. Cheap enough to ask after each edit.
    /// Loading and merging take more while they last.
    pub fn memory(&self) -> usize {
        self.lasting_memory() + 2 * self.units.as_ref().map_or(0, Vec::capacity)
    }

    /// The same without what it would not have if it were loaded anew.
    pub fn lasting_memory(&self) -> usize {
        let inserted = (self.end - self.clock(self.client)) as usize;
        self.weight + EDIT * self.edits.len() + UNIT * inserted
    }

    /// Takes note of what a change has made of its memory.
    fn weigh(&mut self) {
        self.weight =
            self.placed.memory() + self.waiting.memory() + self.written.memory() + ENTRY * self.clocks.len();
    }

    /// Inserts before the unit `index`.
    ///
    /// # Errors
    /// See [`EditError`].
    pub fn insert(&mut self, index: u32, chunk: &str) -> Result<(), EditError> {
        let units = u32::try_from(chunk.encode_utf16().count()).unwrap_or(u32::MAX);
        self.check(index, 0)?;
        let end = self.end.saturating_add(units);
        if end > MAX_TEXT_CLOCK {
            return Err(EditError::WornOut);
        }
        if units == 0 {
            return Ok(());
        }
        self.pairs |= units as usize != chunk.chars().count();
        if let Some(all) = &mut self.units {
            all.splice(index as usize..index as usize, chunk.encode_utf16());
        }
        (self.size, self.end) = (self.size + units, end);
        match self.edits.last_mut() {
            Some(Edit::Insert { at, text, units: before }) if *at + *before == index => {
                text.push_str(chunk);
                *before += units;
            }
            _ => self.edits.push(Edit::Insert { at: index, text: chunk.to_string(), units }),
        }
        Ok(())
    }

    /// Removes `len` units from `index` on.
    ///
    /// # Errors
    /// See [`EditError`].
    pub fn remove(&mut self, index: u32, len: u32) -> Result<(), EditError> {
        self.check(index, len)?;
        if len == 0 {
            return Ok(());
        }
        if let Some(all) = &mut self.units {
            all.drain(index as usize..(index + len) as usize);
        }
        self.size -= len;
        match self.edits.last_mut() {
            // The end of what was just inserted: it never was.
            Some(Edit::Insert { at, text, units }) if *at <= index && index + len == *at + *units => {
                *units -= len;
                self.end -= len;
                text.truncate(byte_offset(text, *units));
                if *units == 0 {
                    self.edits.pop();
                }
            }
            Some(Edit::Remove { at, len: before }) if *at == index => *before += len,
            Some(Edit::Remove { at, len: before }) if index + len == *at => {
                *at = index;
                *before += len;
            }
            _ => self.edits.push(Edit::Remove { at: index, len }),
        }
        Ok(())
    }

    /// Puts `chunk` in the place of `len` units from `index` on.
    ///
    /// # Errors
    /// See [`EditError`].
    pub fn replace(&mut self, index: u32, len: u32, chunk: &str) -> Result<(), EditError> {
        // So the removal cannot fail once the insertion is made.
        self.check(index, len)?;
        let before = self.size;
        self.insert(index, chunk)?;
        self.remove(index + (self.size - before), len)
    }

    /// `Ok` when a range is in the text and cuts no character.
    fn check(&mut self, index: u32, len: u32) -> Result<(), EditError> {
        let end = u64::from(index) + u64::from(len);
        if end > self.size.into() {
            return Err(EditError::OutOfRange { index: end, size: self.size });
        }
        if !self.pairs {
            return Ok(());
        }
        if self.units.is_none() {
            self.units = Some(self.edited_units());
        }
        let low = |at: u32| {
            let unit = self.units.as_ref().and_then(|units| units.get(at as usize));
            unit.is_some_and(|unit| (0xdc00..0xe000).contains(unit))
        };
        match [index, index + len].into_iter().find(|at| low(*at)) {
            Some(index) => Err(EditError::InCharacter { index }),
            None => Ok(()),
        }
    }

    /// The text in units, edits included.
    fn edited_units(&mut self) -> Vec<u16> {
        let mut units: Vec<u16> = self.placed.text().encode_utf16().collect();
        for edit in &self.edits {
            match edit {
                Edit::Insert { at, text, .. } => {
                    units.splice(*at as usize..*at as usize, text.encode_utf16());
                }
                Edit::Remove { at, len } => {
                    units.drain(*at as usize..(*at + *len) as usize);
                }
            }
        }
        units
    }

    /// The text.
    pub fn text(&mut self) -> String {
        self.flush();
        self.placed.text()
    }

    /// How far each client's units are known.
    pub fn clocks(&mut self) -> &Clocks {
        self.flush();
        &self.clocks
    }

    /// All of the document; equal for equal documents, however they came to be.
    pub fn state(&mut self) -> State {
        self.flush();
        self.placed.state().clone()
    }

    /// Bytes that it takes in storage when it is folded, with what is hidden.
    pub fn stored_bytes(&mut self) -> usize {
        self.flush();
        self.placed.state().store().len() + self.waiting.store().len()
    }

    /// Whether something was written here that [`take_written`](Self::take_written) did not hand out.
    pub fn has_written(&self) -> bool {
        !self.edits.is_empty() || !self.written.is_empty()
    }

    /// The document without what was written here since that was last taken. None if some of it is placed already.
    pub fn rolled_back(mut self) -> Option<Self> {
        if !self.edits.is_empty() {
            (self.edits, self.units) = (Vec::new(), None);
            (self.size, self.end) = (self.placed.order.size(), self.clock(self.client));
        }
        self.written.is_empty().then_some(self)
    }

    /// What was written here since it was last taken.
    pub fn take_written(&mut self) -> State {
        self.flush();
        let written = std::mem::take(&mut self.written);
        self.weigh();
        written
    }

    /// What was written here since it was last taken.
    pub fn written(&mut self) -> &State {
        self.flush();
        &self.written
    }

    /// Merges what is committed. What builds on something that is not there waits in the document for it.
    pub fn load(&mut self, state: State) {
        self.flush();
        // Edits never bring what something waits for: see `choose_client`.
        if !state.is_empty() {
            self.merge_with_waiting(state);
        }
    }

    /// Places what can be placed of a state and of all that waits.
    fn merge_with_waiting(&mut self, state: State) {
        let mut all = std::mem::take(&mut self.waiting);
        all.merge(state);
        if self.placed.contradicts(&all) {
            // The union decides which claim holds, as it does for whoever loads the text anew.
            all.merge(std::mem::take(&mut self.placed).state().clone());
            self.advance(Clocks::new(), false);
        }
        let ready = all.ready(&self.clocks);
        self.waiting = ready.waiting;
        let new = self.placed.without_known_deletions(ready.now);
        if !new.is_empty() {
            let pairs = new.has_pairs();
            self.placed.add(new);
            self.advance(ready.clocks, pairs);
        }
        self.choose_client();
        self.weigh();
    }

    /// Chooses an id that nothing waiting refers to.
    ///
    /// Items that name each other as neighbours make all that builds on them wait, including what was written here. The next
    /// clock of such an id is taken, and a later one would wait too.
    fn choose_client(&mut self) {
        let hidden = self.waiting.clients();
        self.client = self.author.choose(|client| (!hidden.contains(&client)).then(|| self.clock(client)));
        self.end = self.clock(self.client);
    }

    /// How many of a client's units are placed.
    fn clock(&self, client: u64) -> u32 {
        self.clocks.get(&client).copied().unwrap_or(0)
    }

    /// How many new items an update would bring, each of their clients counting as eight more, and the lengths of the ranges that it would delete and that are not deleted yet.
    pub fn news(&mut self, update: &State) -> (usize, Vec<u32>) {
        self.flush();
        let new = self.placed.without_known_deletions(update.since(&self.clocks));
        let ranges = new.deletes.values().flat_map(Ranges::iter);
        (new.items.values().map(|items| 8 + items.len()).sum(), ranges.map(|(from, to)| to - from).collect())
    }

    /// Merges an update of others, as something written here; says whether it brought anything new.
    ///
    /// # Errors
    /// See [`EditError`].
    pub fn apply_update(&mut self, update: State) -> Result<bool, EditError> {
        self.flush();
        if self.waiting.contradicts(&update) {
            return Err(EditError::Contested);
        }
        if self.end > 0 && update.end(self.client) > self.end {
            return Err(EditError::Forged);
        }
        let ready = update.ready(&self.clocks);
        if !ready.waiting.is_empty() {
            return Err(EditError::Missing);
        }
        let new = self.placed.without_known_deletions(ready.now);
        if new.is_empty() {
            return Ok(false);
        }
        self.placed.add_if_honest(new.clone())?;
        self.advance(ready.clocks, new.has_pairs());
        self.written.merge(new);
        if self.waiting.is_empty() {
            self.choose_client();
        } else {
            // It may have brought what something waits for.
            self.merge_with_waiting(State::default());
        }
        self.weigh();
        Ok(true)
    }

    /// Takes note that what is placed has changed and reaches to `clocks`; `pairs`: it got characters of two units.
    fn advance(&mut self, clocks: Clocks, pairs: bool) {
        self.clocks = clocks;
        self.size = self.placed.order.size();
        self.pairs |= pairs;
        self.units = None;
    }

    /// Places the edits.
    fn flush(&mut self) {
        if self.edits.is_empty() {
            return;
        }
        let from = self.clock(self.client);
        let new = place(&mut self.placed.order, std::mem::take(&mut self.edits), self.client, from);
        self.placed.keep(new.clone());
        if self.end > 0 {
            self.clocks.insert(self.client, self.end);
        }
        self.author.advance(self.client, self.end);
        self.written.merge(new);
        self.weigh();
    }
}

/// Places edits; `clock` is that of the client's first new unit.
fn place(order: &mut Order, edits: Vec<Edit>, client: u64, mut clock: u32) -> State {
    let mut items = Vec::new();
    let mut gone = BTreeMap::<u64, Vec<(u32, u32)>>::new();
    for edit in edits {
        match edit {
            Edit::Insert { at, text, units: len } => {
                let (origin, right) = order.insert(at, ItemId { client, clock }, len);
                let mut units = Vec::with_capacity(len as usize);
                units.extend(text.encode_utf16());
                items.push(Item { clock, len, origin, right, units: Some(units) });
                clock += len;
            }
            Edit::Remove { at, len } => {
                for run in order.remove(at, len) {
                    let range = (run.id.clock, run.id.clock + run.len);
                    gone.entry(run.id.client).or_default().push(range);
                }
            }
        }
    }
    let deletes = gone.into_iter().map(|(client, ranges)| (client, Ranges::collect(ranges))).collect();
    State::collect(BTreeMap::from([(client, items)]), deletes)
}

impl std::fmt::Debug for Document {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Document")
            .field("client", &self.client)
            .field("size", &self.size)
            .finish_non_exhaustive()
    }
}

/// The byte offset behind the first `units` units of a text.
fn byte_offset(text: &str, units: u32) -> usize {
    let mut left = units as usize;
    for (at, c) in text.char_indices() {
        if left == 0 {
            return at;
        }
        left = left.saturating_sub(c.len_utf16());
    }
    text.len()
}
