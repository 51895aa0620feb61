//! The draft: what one turn of one guest has written, over what is committed.
//!
//! A draft keeps one operation for each row: the new write, and the writes to remove, which are those that the guest
//! has seen, or all that are there at the commit. Other rows show the latest commits. Dots, times and the totals of
//! counters are assigned at the commit.
//!
//! No function here blocks or waits. A read of a row that is not in memory ends with [`DraftError::Miss`] and changes
//! nothing; the caller loads the row on a thread that may block, supplies it and calls again. Writes load the rows
//! that the commit will read, so that the committer finds them in memory.

mod batch;
mod counters;
mod folds;
mod kv;
mod list;
mod named;
mod overtaken;
mod page;
mod proposals;
mod restore;
mod rich;
mod rows;
mod saved;
mod scan;
mod text;
mod tracked;
mod uploads;
mod usage;
mod values;
mod written;

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{
    ApplyError, Key, Kind, LimitError, Origin, RowError, RowsInOrder,
    limits::{MAX_TEXT_UPDATE, RESERVED_PREFIX},
};

pub use batch::LocalBatch;
use batch::Writes;
pub(crate) use batch::{LocalOp, RowWrite, Takes, What, amount};
pub use list::{ListPage, Place};
pub use page::Page;
pub use rich::read_content;
pub use saved::SavedMap;
pub use scan::Scanned;
use tracked::Tracked;
use usage::{Cost, Usage};
pub use written::WriteMark;

use crate::{
    proposals::BrokenSession,
    reader::Reader,
    rows::{
        leases::Lease,
        scan::{Page as RowPage, Want},
        view::{Access, Supplied, View},
    },
    texts::Busy,
};

/// The number of a guest's instance, by which a watcher skips its own writes.
pub type WriterId = u64;

/// Entries that a listing reads at once, and the least to which that goes down: each may have a megabyte.
const STEP: usize = 256;
const LEAST_STEP: usize = 4;

/// Bytes of supplied rows at which a read goes on in smaller steps.
const LARGE: usize = 4 << 20;

/// Bytes of memory for each value that is written: the first node of its tree has room for eleven rows.
const VALUE_MEMORY: usize = 11 * size_of::<(Bytes, RowWrite)>() + 256;

/// The open batch of one turn.
pub struct Draft {
    reader: Reader,
    writer: WriterId,
    /// See [`Draft::set_session`].
    session: Option<Origin>,
    inline: bool,
    /// Whether reserved keys may be named.
    system: bool,
    /// Whether it takes nothing but removals.
    full: bool,
    /// See [`Draft::stored_at_last_addition`].
    added_at: Option<usize>,
    /// What counters go up and down by.
    counters: Tracked<(u64, u64)>,
    /// What was written to all other values but texts.
    values: Tracked<Writes>,
    moved: list::Moved,
    texts: BTreeMap<Key, text::HeldText>,
    finished: text::FinishedTexts,
    /// This turn's number among those who edit texts.
    turn: u64,
    local: BTreeMap<Bytes, Option<Bytes>>,
    /// The pieces of document updates that it has staged. They outlast its turns.
    uploads: Vec<crate::uploads::UploadGuard>,
    usage: Usage,
    supplied: Supplied,
    /// About how much memory those take.
    supplied_bytes: usize,
    /// See [`STEP`].
    step: usize,
}

impl Draft {
    /// An empty draft over committed rows.
    pub fn new(reader: Reader, writer: WriterId) -> Self {
        Self {
            texts: BTreeMap::new(),
            finished: Default::default(),
            turn: reader.shared.texts.new_turn(),
            reader,
            writer,
            session: None,
            inline: false,
            system: false,
            full: false,
            added_at: None,
            counters: Tracked::new(),
            values: Tracked::new(),
            moved: BTreeMap::new(),
            local: BTreeMap::new(),
            uploads: Vec::new(),
            usage: Usage::default(),
            supplied: Supplied::default(),
            supplied_bytes: 0,
            step: STEP,
        }
    }

    /// Whether reads block instead of ending with [`DraftError::Miss`]: for threads that may block, never on an async worker.
    pub fn load_inline(&mut self, inline: bool) {
        self.inline = inline;
    }

    /// Runs a step of the host's own, which may name counters, registers, maps and sets under reserved keys.
    pub fn as_system<T>(&mut self, step: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.system, true);
        let result = step(self);
        self.system = before;
        result
    }

    /// Whether every write but a removal ends with [`DraftError::Full`].
    pub fn set_full(&mut self, full: bool) {
        self.full = full;
    }

    /// What [`Draft::stored`] was before the last write that was no removal.
    pub fn stored_at_last_addition(&self) -> Option<usize> {
        self.added_at
    }

    fn may_add(&mut self, adds: bool) -> Result<(), DraftError> {
        if adds {
            if self.full {
                return Err(DraftError::Full);
            }
            self.added_at = Some(self.stored());
        }
        Ok(())
    }

    fn may_name(&self, key: &Key) -> Result<(), DraftError> {
        if self.system { Ok(()) } else { allowed(key.as_bytes()) }
    }

    /// Gives the draft the rows of a [`Miss`]. They are used until the batch is taken or rolled back; if they are large, they are
    /// dropped at once, and the read misses fewer the next time.
    pub fn supply(&mut self, loaded: Loaded) {
        for (want, page) in loaded.pages {
            let names = want.bytes();
            self.supplied_bytes += names + page.1.bytes();
            let stale = self.supplied.insert(want, page);
            self.supplied_bytes -= stale.map_or(0, |(_, page)| names + page.bytes());
        }
        if self.supplied_bytes >= LARGE && self.step > LEAST_STEP {
            let step = self.step / 8;
            self.keep_pages_below(0);
            self.step = step;
        }
    }

    /// Ends a read: the next takes whole steps again. Forgets the rows that it was supplied with, unless they take less than so many
    /// bytes; they are missed again when they are needed. Not between the attempts of one read, which would never end.
    pub fn keep_pages_below(&mut self, bytes: usize) {
        self.step = STEP;
        if self.supplied_bytes >= bytes {
            self.supplied.clear();
            self.supplied_bytes = 0;
        }
    }

    /// Whether nothing was written.
    pub fn is_empty(&self) -> bool {
        self.usage.is_empty()
    }

    /// Whether a write of the largest value, with a small write beside it, might no longer fit the batch.
    pub fn is_nearly_full(&self) -> bool {
        self.usage.is_nearly_full()
    }

    /// How much the batch has used of the limit that it is closest to, in percent.
    pub fn percent_used(&self) -> usize {
        // A text's edits have a lower limit than the batch, and are a part of its bytes.
        let edits = if self.holds_texts() { 100 * self.bytes() / MAX_TEXT_UPDATE } else { 0 };
        self.usage.percent_used().max(edits).max(100 * self.texts.len() / text::MAX_HELD)
    }

    /// An upper bound of the bytes that the batch takes in the log, so far.
    pub fn bytes(&self) -> usize {
        self.usage.bytes()
    }

    /// About how much memory it takes with the rows that it was supplied with, but without its [texts](Self::texts_memory).
    pub fn memory(&self) -> usize {
        self.usage.memory() + (self.values.len() + self.moved.len()) * VALUE_MEMORY + self.supplied_bytes
    }

    /// About how much it adds to what [is stored](Reader::stored), at most.
    pub fn stored(&self) -> usize {
        self.usage.stored()
    }

    /// The committer's work on it, in such bytes: the rows that it replaces count too.
    pub fn weight(&self) -> usize {
        self.usage.weight()
    }

    /// The batch as it is, to be committed; the draft is empty then.
    pub fn take(&mut self) -> LocalBatch {
        let text::FinishedTexts { updates, holds, .. } = self.take_texts();
        let batch = LocalBatch::new(self, updates, holds);
        self.rollback();
        batch
    }

    /// Takes everything back.
    pub fn rollback(&mut self) {
        self.counters.take();
        self.values.take();
        self.moved.clear();
        self.drop_texts();
        self.local.clear();
        (self.usage, self.added_at) = (Usage::default(), None);
        self.keep_pages_below(0);
    }

    /// Reads committed rows through `read`; a miss carries everything that `read` missed.
    fn access<T>(&self, read: impl Fn(&Access<'_>) -> Result<T, ApplyError>) -> Result<T, DraftError> {
        let shared = &self.reader.shared;
        let (result, access) = loop {
            let generation = shared.generation();
            let access = Access::new(shared, &self.supplied, self.inline).in_session(self.session);
            let result = read(&access);
            // Rows of two generations do not go together: each has its own numbers for origins.
            if shared.generation() == generation {
                break (result, access);
            }
        };
        // Asked after the read, which may have missed the layer.
        if self.session.is_some_and(|session| self.reader.undecided(session).is_err()) {
            return Err(DraftError::Unavailable(BrokenSession.to_string()));
        }
        result.map_err(|error| match error {
            ApplyError::Row(RowError::Miss) => {
                // At the least step no page is dropped, and after a flush all of them have to be loaded again at once.
                let enough = LARGE + if self.step > LEAST_STEP { 0 } else { self.supplied_bytes };
                DraftError::Miss(Miss { reader: self.reader.clone(), wants: access.wants(), enough })
            }
            other => DraftError::Unavailable(other.to_string()),
        })
    }

    /// Reads the committed rows of one value.
    fn committed<T>(
        &self,
        kind: Kind,
        key: &Key,
        read: impl Fn(&dyn RowsInOrder) -> Result<T, ApplyError>,
    ) -> Result<T, DraftError> {
        self.access(|access| {
            read(&View::new(access, kind, key)).inspect_err(|error| {
                if error.is_damage() && self.reader.shared.is_first_damage() {
                    tracing::error!(
                        family = kind.config_name(),
                        key = named(key),
                        "{error} (only the first damaged row is logged)"
                    );
                }
            })
        })
    }
}

impl std::fmt::Debug for Draft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Draft")
            .field("writer", &self.writer)
            .field("usage", &self.usage)
            .finish_non_exhaustive()
    }
}

/// What a call on a [`Draft`] may end with.
#[derive(Debug, thiserror::Error)]
pub enum DraftError {
    /// A row is not in memory. Load it on a thread that may block, supply it, and call again: the draft is as before.
    #[error("a row has to be loaded first")]
    Miss(Miss),
    /// Somebody else edits the text. Wait for the turn, admit the permit, and call again: the draft is as before.
    #[error("the text {:?} is being edited by another turn", .0.key())]
    Busy(Busy),
    /// See [`Draft::set_full`]. The draft is as before the call.
    #[error("only removals are allowed")]
    Full,
    /// An argument or the batch is beyond a limit. The draft is as before the call.
    #[error("{0}")]
    Invalid(String),
    /// A list's element is not there (any more).
    #[error("{0}")]
    NotFound(String),
    /// Storage cannot be read.
    #[error("{0}")]
    Unavailable(String),
}

/// Rows that are not in memory. [`load`](Self::load) them on a thread that may block.
pub struct Miss {
    reader: Reader,
    wants: Vec<Want>,
    /// Bytes at which the load ends, and the draft asks for less or for the rest.
    enough: usize,
}

impl Miss {
    /// Bytes that it may load beyond the few megabytes of any load.
    pub fn further_bytes(&self) -> usize {
        self.enough.saturating_sub(LARGE)
    }

    /// Whether it asks only for a few single rows.
    pub fn is_small(&self) -> bool {
        const FEW: usize = 4;
        self.wants.len() <= FEW && self.wants.iter().all(|want| matches!(want, Want::Row(_)))
    }

    /// Reads the rows; blocks. An error is told by the draft at the next call.
    ///
    /// # Errors
    /// [`DraftError::Unavailable`] when storage cannot be read.
    pub fn load(self) -> Result<Loaded, DraftError> {
        let mut pages = Vec::with_capacity(self.wants.len());
        let mut left = self.enough;
        for want in self.wants {
            let page = self.reader.shared.load(&want, left);
            let page = page.map_err(|error| DraftError::Unavailable(error.to_string()))?;
            left = left.saturating_sub(page.1.bytes());
            pages.push((want, page));
            if left == 0 {
                break;
            }
        }
        Ok(Loaded { pages })
    }
}

impl std::fmt::Debug for Miss {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Miss").field("rows", &self.wants.len()).finish_non_exhaustive()
    }
}

/// What [`Miss::load`] found.
#[derive(Debug)]
pub struct Loaded {
    pages: Vec<(Want, (std::sync::Arc<Lease>, RowPage))>,
}

/// `Ok` when a guest may name the key.
fn allowed(key: &[u8]) -> Result<(), DraftError> {
    if key.starts_with(RESERVED_PREFIX.as_bytes()) {
        return Err(DraftError::Invalid(format!(
            "keys that begin with {RESERVED_PREFIX:?} belong to the system"
        )));
    }
    Ok(())
}

/// A key as an error names it: quoted, and cut if it is long.
fn named(key: &Key) -> String {
    const CHARS: usize = 80;
    let text = String::from_utf8_lossy(key.as_bytes());
    match text.char_indices().nth(CHARS) {
        Some((end, _)) => format!("{:?}…", text.get(..end).unwrap_or_default()),
        None => format!("{text:?}"),
    }
}

/// `Ok` when `bytes` is within a limit.
fn within(what: &'static str, bytes: &[u8], limit: usize) -> Result<(), DraftError> {
    if bytes.len() > limit {
        return Err(DraftError::Invalid(LimitError { what, size: bytes.len(), limit }.to_string()));
    }
    Ok(())
}

/// Both results, or the first error. Both reads are made first, so that one load brings what both miss.
fn both<A, B>(a: Result<A, ApplyError>, b: Result<B, ApplyError>) -> Result<(A, B), ApplyError> {
    Ok((a?, b?))
}

/// What is read for each item. After a miss the reads go on, so that one load brings all of them.
fn each<I, T>(
    items: impl IntoIterator<Item = I>,
    mut read: impl FnMut(I) -> Result<T, ApplyError>,
) -> Result<Vec<T>, ApplyError> {
    let mut all = Vec::new();
    let mut missed = false;
    for item in items {
        match read(item) {
            Ok(found) => all.push(found),
            Err(ApplyError::Row(RowError::Miss)) => missed = true,
            Err(error) => return Err(error),
        }
    }
    if missed { Err(RowError::Miss.into()) } else { Ok(all) }
}

/// Refuses a range that begins at a key that is too long. One that goes on behind a key begins at that key and a zero.
fn begins_at_key(range: &numax_crdt::Range) -> Result<(), DraftError> {
    within("key", range.from.strip_suffix(&[0]).unwrap_or(&range.from), numax_crdt::limits::MAX_KEY)
}
