//! The cursors of one document. They exist only in memory.

use crate::frame::Cursor;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Clients renew their state every 15 s, and forget the states of others after this time.
const LIFETIME: Duration = Duration::from_secs(30);

/// The latest state of each client. A removal is kept too: a client that sees its own removal announces itself again.
#[derive(Debug, Default)]
pub struct Presence {
    entries: BTreeMap<u64, Entry>,
    /// Clients of this node whose state the other nodes lack.
    unsent: BTreeSet<u64>,
}

#[derive(Debug)]
struct Entry {
    cursor: Cursor,
    connection: Option<u64>,
    updated: Instant,
}

impl Presence {
    /// Records a state from a connection, or from another node. Returns false if it is not new.
    pub fn apply(&mut self, cursor: &Cursor, connection: Option<u64>, now: Instant) -> bool {
        let version = |cursor: &Cursor| (cursor.clock, cursor.state.is_none());
        if self.entries.get(&cursor.client).is_some_and(|known| version(&known.cursor) >= version(cursor)) {
            return false;
        }
        self.unsent.extend(connection.map(|_| cursor.client));
        self.entries.insert(cursor.client, Entry { cursor: cursor.clone(), connection, updated: now });
        true
    }

    /// The removal of a client whose connection has closed, unless it has moved to another connection.
    pub fn removal(&self, client: u64, connection: u64) -> Option<Cursor> {
        let entry = self.entries.get(&client).filter(|entry| entry.connection == Some(connection))?;
        Some(Cursor { state: None, ..entry.cursor })
    }

    /// All states.
    pub fn all(&self) -> Vec<Cursor> {
        self.entries.values().map(|entry| entry.cursor.clone()).collect()
    }

    /// Marks the states of this node's clients as unsent.
    pub fn resend(&mut self) {
        let local = self.entries.iter().filter(|(_, entry)| entry.connection.is_some());
        self.unsent.extend(local.map(|(client, _)| *client));
    }

    /// Takes the states that the other nodes lack.
    pub fn take_unsent(&mut self) -> Vec<Cursor> {
        let clients = std::mem::take(&mut self.unsent);
        clients.iter().filter_map(|client| Some(self.entries.get(client)?.cursor.clone())).collect()
    }

    /// Forgets the states that were not renewed.
    pub fn expire(&mut self, now: Instant) {
        self.entries.retain(|_, entry| now.saturating_duration_since(entry.updated) < LIFETIME);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_survives_its_old_connection_and_expires_without_renewal() {
        let (mut presence, now) = (Presence::default(), Instant::now());
        let at = |clock| Cursor { client: 7, clock, state: Some("{}".to_owned()) };
        assert!(presence.apply(&at(1), Some(1), now));
        assert!(!presence.apply(&at(1), Some(3), now), "an echo is not new");
        assert!(presence.apply(&at(2), Some(2), now));
        assert_eq!(presence.removal(7, 1), None);
        assert_eq!(presence.take_unsent(), [at(2)]);
        presence.expire(now + LIFETIME);
        assert_eq!(presence.all(), []);
    }
}
