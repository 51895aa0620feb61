//! The latest awareness state of each client of a document, in the order of their changes.
//!
//! A reader keeps only a position in that order. A slow reader therefore skips outdated states, and nothing queues for it.

use crate::cursor::{self, Cursor, Dropped};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Clients renew their state every 15 s, and forget the states of others after this time.
pub(crate) const LIFETIME: Duration = Duration::from_secs(30);

/// Small states are combined into messages of up to this many bytes.
const BATCH_BYTES: usize = 16 << 10;

/// Counts a message as memory until its last copy is dropped. Returns None if there is no memory for it.
pub type Reserve = Box<dyn Fn(Bytes) -> Option<Bytes> + Send>;

pub(crate) struct Table {
    entries: BTreeMap<u64, Entry>,
    /// The clients, by the position of their latest change.
    changes: BTreeMap<u64, u64>,
    /// The position of the latest change.
    pub(crate) end: u64,
    /// The clients whose state the other nodes lack. They take turns, beginning at `next_unsent`.
    unsent: BTreeSet<u64>,
    next_unsent: u64,
    pub(crate) reserve: Reserve,
}

/// A state or a removal. Removals are kept because a client that returns must continue with a higher clock.
pub(crate) struct Entry {
    /// The awareness message, which all readers share.
    pub(crate) message: Bytes,
    pub(crate) clock: u64,
    pub(crate) is_removal: bool,
    /// None for a client of another node, and for one that has left.
    pub(crate) owner: Option<Owner>,
    position: u64,
    updated: Instant,
}

/// The connection of this node that may change a cursor.
#[derive(Clone, Copy)]
pub(crate) struct Owner {
    pub(crate) connection: u64,
    /// The clock of the connection's latest message, and whether that was a removal. The entry's clock can be higher.
    pub(crate) version: (u64, bool),
    /// The connection had another cursor first. Browser tabs relay each other's cursors in this way.
    pub(crate) is_relay: bool,
}

impl Entry {
    pub(crate) fn owned_by(&self, connection: u64) -> Option<Owner> {
        self.owner.filter(|owner| owner.connection == connection)
    }
}

impl Table {
    pub(crate) fn new(reserve: Reserve) -> Table {
        let (entries, changes, unsent) = Default::default();
        Table { entries, changes, end: 0, unsent, next_unsent: 0, reserve }
    }

    pub(crate) fn get(&self, client: u64) -> Option<&Entry> {
        self.entries.get(&client)
    }

    /// Replaces a client's entry. Without memory, a state changes nothing, and a removal only forgets the entry.
    pub(crate) fn put(&mut self, cursor: &Cursor, owner: Option<Owner>, now: Instant) -> Result<(), Dropped> {
        let Cursor { client, clock, .. } = *cursor;
        let is_removal = cursor.state.is_none();
        if is_removal {
            self.forget(client);
        }
        let message = (self.reserve)(cursor.to_message()).ok_or(Dropped::NoMemory)?;
        self.forget(client);
        self.end += 1;
        self.changes.insert(self.end, client);
        let entry = Entry { message, clock, is_removal, owner, position: self.end, updated: now };
        self.entries.insert(client, entry);
        Ok(())
    }

    fn forget(&mut self, client: u64) {
        if let Some(entry) = self.entries.remove(&client) {
            self.changes.remove(&entry.position);
        }
    }

    /// Returns a message with the next changes after `position`, except the connection's own, and advances `position`.
    pub(crate) fn read(&self, connection: u64, position: &mut u64) -> Option<Bytes> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for entry in self.changes.range(*position + 1..).filter_map(|(_, client)| self.entries.get(client)) {
            if entry.owned_by(connection).is_none() {
                bytes += entry.message.len();
                if bytes > BATCH_BYTES && !batch.is_empty() {
                    break;
                }
                batch.push(entry.message.clone());
            }
            *position = entry.position;
        }
        if batch.len() > 1 { Some(cursor::join(&batch)) } else { batch.pop() }
    }

    pub(crate) fn mark_unsent(&mut self, client: u64) {
        self.unsent.insert(client);
    }

    /// Marks the states of this node's clients as unsent, and all removals: the node that sent one may have no editor left.
    pub(crate) fn mark_all_unsent(&mut self) {
        let wanted = self.entries.iter().filter(|(_, entry)| entry.owner.is_some() || entry.is_removal);
        self.unsent.extend(wanted.map(|(client, _)| *client));
    }

    pub(crate) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Takes a client whose state the other nodes lack.
    pub(crate) fn take_unsent(&mut self) -> Option<(u64, &Entry)> {
        loop {
            let client = *self.unsent.range(self.next_unsent..).next().or(self.unsent.first())?;
            self.unsent.remove(&client);
            self.next_unsent = client.wrapping_add(1);
            if let Some(entry) = self.entries.get(&client) {
                return Some((client, entry));
            }
        }
    }

    /// Forgets the entries that were not renewed.
    pub(crate) fn expire(&mut self, now: Instant) {
        while let Some((_, &client)) = self.changes.first_key_value()
            && self.get(client).is_some_and(|entry| now.saturating_duration_since(entry.updated) >= LIFETIME)
        {
            self.forget(client);
        }
    }
}
