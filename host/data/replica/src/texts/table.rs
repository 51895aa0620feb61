//! The table of texts: holders, waiters, and documents in memory.

use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use numax_crdt::{
    Key, Origin,
    family::text::Version,
    text::{Author, Document},
};
use numax_yjs::RichDocument;
use tokio::sync::oneshot;

use super::{authors::Authors, kept::Kept};

/// Who holds or waits: one turn of one draft.
pub(crate) type TurnId = u64;

/// Bytes of documents that can take a millisecond to free.
const SLOW_TO_FREE: usize = 2 << 20;

/// A document in memory.
#[derive(Debug)]
pub(crate) struct Open {
    pub(crate) document: Document,
    /// Once this is set, `document` only holds the author, and the plain edits that the open turn made before.
    pub(crate) rich: Option<Box<RichDocument>>,
    /// Whose edits go into it.
    pub(crate) writer: Origin,
    /// The committed updates in it, of one generation of rows.
    pub(crate) generation: u64,
    pub(crate) version: Version,
    /// The bytes that the text took in storage when it was brought up to date.
    pub(crate) stored: u64,
}

impl Open {
    pub(crate) fn memory(&self) -> usize {
        self.document.memory() + self.rich.as_ref().map_or(0, |rich| rich.memory())
    }

    pub(crate) fn has_rich_edits(&self) -> bool {
        self.rich.as_ref().is_some_and(|rich| rich.has_written())
    }
}

/// All texts that somebody holds, waits for, or read not long ago.
#[derive(Debug)]
pub(crate) struct Texts {
    table: Mutex<Table>,
    /// See [`CoreConfig::text_cache_bytes`](crate::CoreConfig::text_cache_bytes).
    max_kept_bytes: usize,
}

#[derive(Debug, Default)]
struct Table {
    /// The texts that somebody holds.
    slots: BTreeMap<Key, Slot>,
    kept: Kept,
    authors: Authors,
    /// Which text a turn waits for; at most one.
    waits: BTreeMap<TurnId, Key>,
    last_turn: TurnId,
}

#[derive(Debug, Default)]
struct Slot {
    holder: Option<TurnId>,
    queue: VecDeque<(TurnId, oneshot::Sender<Hold>)>,
}

/// The outcome of asking for a text.
pub(crate) enum Acquired {
    /// It may be edited.
    Held(Hold),
    /// Somebody else edits it.
    Busy(Busy),
    /// Its holder waits, directly or not, for a text that this turn holds.
    Deadlock,
}

/// The right to edit a text, given back when it is dropped.
pub(crate) struct Hold {
    texts: Arc<Texts>,
    key: Key,
    turn: TurnId,
}

/// A text that somebody else edits. [`wait`](Self::wait) for it, give the draft the [`Permit`] and call again. Who
/// drops it leaves the queue.
pub struct Busy {
    texts: Arc<Texts>,
    key: Key,
    turn: TurnId,
    turn_comes: oneshot::Receiver<Hold>,
    /// Whether the turn gives the text back at once.
    only_reads: bool,
}

/// The right to edit a text, for the draft that asked for it. It is empty for one that has only waited to read.
pub struct Permit(pub(crate) Option<Hold>);

impl Texts {
    /// Bytes of memory beyond which an edit makes a plain document rich. Loading, merging and folding it take several times as much.
    pub(crate) fn max_memory(&self) -> usize {
        self.max_kept_bytes / 2
    }

    /// Bytes of memory that Yrs may take while it reads a rich document.
    pub(crate) fn read_memory(&self) -> usize {
        self.max_kept_bytes.saturating_mul(2)
    }

    pub(crate) fn new(max_kept_bytes: usize) -> Self {
        Self { table: Mutex::default(), max_kept_bytes }
    }

    /// A number for a draft's next turn.
    pub(crate) fn new_turn(&self) -> TurnId {
        let mut table = self.table.lock();
        table.last_turn += 1;
        table.last_turn
    }

    /// Asks for the right to edit a text, which the turn does not have yet.
    pub(crate) fn acquire(self: &Arc<Self>, turn: TurnId, key: &Key) -> Acquired {
        let hold = || Hold { texts: self.clone(), key: key.clone(), turn };
        let mut table = self.table.lock();
        let slot = table.slots.entry(key.clone()).or_default();
        let Some(mut holder) = slot.holder else {
            slot.holder = Some(turn);
            return Acquired::Held(hold());
        };
        // Follow who waits for whom: everybody waits for at most one, so the way ends or comes back here.
        while let Some(next) = table.waits.get(&holder).and_then(|key| table.slots.get(key)?.holder) {
            if next == turn {
                return Acquired::Deadlock;
            }
            holder = next;
        }
        let (sender, turn_comes) = oneshot::channel();
        table.waits.insert(turn, key.clone());
        if let Some(slot) = table.slots.get_mut(key) {
            slot.queue.push_back((turn, sender));
        }
        Acquired::Busy(Busy { texts: self.clone(), key: key.clone(), turn, turn_comes, only_reads: false })
    }

    /// An author as of its last committed edit, or `new` if none is remembered.
    pub(crate) fn author(&self, new: Author) -> Author {
        self.table.lock().authors.get(new)
    }

    /// Takes a document out of memory, if it is there.
    pub(crate) fn take(&self, key: &Key) -> Option<Open> {
        self.table.lock().kept.take(key)
    }

    /// The bytes in memory and in storage of one that is there.
    pub(crate) fn kept_size(&self, key: &Key) -> Option<(usize, u64)> {
        self.table.lock().kept.get(key).map(|open| (open.memory(), open.stored))
    }

    /// Puts a document back to memory, without anything that is not committed.
    pub(crate) fn keep(&self, key: &Key, open: Open) {
        if open.version == Version(0) && open.document.size() == 0 {
            // Looking at texts that are not there would push out those that are.
            return;
        }
        let gone = self.table.lock().kept.put(key, open, self.max_kept_bytes);
        if gone.iter().map(Open::memory).sum::<usize>() > SLOW_TO_FREE {
            // They may be another module's, and this may be the committer. Without a thread they are freed here.
            let _ = std::thread::Builder::new().name("numax-free".to_owned()).spawn(move || drop(gone));
        }
    }

    /// Forgets the documents in memory: some of what is in them was rolled back.
    pub(crate) fn forget_kept(&self) {
        let kept = std::mem::take(&mut self.table.lock().kept);
        drop(kept);
    }

    /// Gives a text to the next who waits for it.
    fn release(self: &Arc<Self>, key: &Key, turn: TurnId) {
        let next = {
            let mut table = self.table.lock();
            let Some(slot) = table.slots.get_mut(key).filter(|slot| slot.holder == Some(turn)) else {
                return;
            };
            let next = slot.queue.pop_front();
            slot.holder = next.as_ref().map(|(turn, _)| *turn);
            if next.is_none() {
                table.slots.remove(key);
            }
            if let Some((turn, _)) = &next {
                table.waits.remove(turn);
            }
            next
        };
        if let Some((turn, sender)) = next {
            // If the waiter is gone, the hold comes back, and dropping it releases the text to the next.
            drop(sender.send(Hold { texts: self.clone(), key: key.clone(), turn }));
        }
    }

    /// Takes a turn out of the queue for a text.
    fn leave(&self, key: &Key, turn: TurnId) {
        let mut table = self.table.lock();
        if let Some(slot) = table.slots.get_mut(key) {
            let before = slot.queue.len();
            slot.queue.retain(|(waiting, _)| *waiting != turn);
            if slot.queue.len() < before {
                table.waits.remove(&turn);
            }
        }
    }
}

impl Hold {
    /// Gives the text back with a document that has nothing but what is committed.
    pub(crate) fn keep(self, open: Open) {
        self.texts.keep(&self.key, open);
    }

    /// The same after the holder's edits were committed. The next holder continues their client id.
    pub(crate) fn keep_edited(self, mut open: Open) {
        let author = open.document.author();
        self.texts.table.lock().authors.put(author);
        self.keep(open);
    }

    /// The text's key.
    pub(crate) fn key(&self) -> &Key {
        &self.key
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.texts.release(&self.key, self.turn);
    }
}

impl Busy {
    /// The same wait for a turn that needs only the holder's edits to be committed.
    pub(crate) fn only_to_read(mut self) -> Self {
        self.only_reads = true;
        self
    }

    /// Waits for the turn to edit the text. Not for ever: whoever holds it may itself wait for storage or for another
    /// text, but not for the outside, because what waits for that commits before.
    ///
    /// Who stops waiting loses the place in the queue and nothing else.
    pub async fn wait(mut self) -> Permit {
        match (&mut self.turn_comes).await {
            Ok(hold) => Permit((!self.only_reads).then_some(hold)),
            // The sender is in the queue until it sends, or this is dropped.
            Err(_) => std::future::pending().await,
        }
    }

    /// The text's key.
    pub fn key(&self) -> &Key {
        &self.key
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.texts.leave(&self.key, self.turn);
    }
}

impl std::fmt::Debug for Hold {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Hold").field("key", &self.key).field("turn", &self.turn).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for Busy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Busy").field("key", &self.key).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for Permit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Permit").field(&self.0).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A document that takes little in storage, and at least two bytes for each of so many units in memory.
    fn keep(texts: &Texts, name: &str, units: usize) -> Key {
        let key = Key::new(name.to_string()).unwrap();
        let mut document = Document::new(1);
        document.insert(0, &"x".repeat(units)).unwrap();
        texts.keep(
            &key,
            Open {
                document,
                rich: None,
                writer: Origin::default(),
                generation: 0,
                version: Version(1),
                stored: 1,
            },
        );
        key
    }

    #[test]
    fn documents_are_kept_by_their_memory_and_the_last_one_always() {
        let texts = Texts::new(128 << 20);
        let small = keep(&texts, "small", 10);
        let other = keep(&texts, "other", 10);
        assert!(texts.take(&other).is_some());
        let large = keep(&texts, "large", 80 << 20);
        assert!(texts.take(&small).is_none() && texts.take(&large).is_some());
    }
}
