//! Decides who may change each cursor of one document. Cursors exist only in memory.
//!
//! The connection that introduces a cursor owns it. Clients also echo the states of others, but an echo has no newer
//! clock, so it introduces nothing.
//!
//! A newer state from another connection is a claim. So is an announcement, which is the state that a client sends while
//! it connects: after a reconnect, its clock is unchanged. A client id proves nothing, and the old connection of a client
//! can look open for a long time. The owner is therefore challenged with a ping, also across nodes. If it responds, the
//! claim is dropped. If it closes or stays silent, the claimant becomes the owner.

use crate::cursor::{Cursor, Dropped, MAX_CONNECTION_BYTES, MAX_CONNECTION_CURSORS, MAX_NUMBER, RawCursor};
use crate::peer::{Assembler, PeerMessage, Sender};
use crate::table::{Owner, Reserve, Table};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How long an owner has to respond to a challenge. The cursor of a client that has reconnected stands still meanwhile.
const CHALLENGE_TIMEOUT: Duration = Duration::from_secs(3);

/// The cursors of one document on one node.
pub struct Presence {
    table: Table,
    connections: BTreeMap<u64, Connection>,
    /// By client.
    contests: BTreeMap<u64, Contest>,
    /// The challenges and responses for other nodes, by client.
    signals: BTreeMap<u64, PeerMessage>,
    parts: Assembler,
    challenges: u64,
    grants_from: Instant,
}

#[derive(Default)]
struct Connection {
    /// Includes every client whose state or claim the connection holds.
    clients: BTreeSet<u64>,
    needs_ping: bool,
}

#[derive(Default)]
struct Contest {
    /// None if the claim waits on another node.
    claim: Option<Claim>,
    /// When the owner was challenged, or has last sent a state since then.
    silent_since: Option<Instant>,
}

struct Claim {
    /// None for another node.
    owner: Option<Owner>,
    clock: u64,
    is_announced: bool,
    message: Bytes,
}

impl Claim {
    fn is_from(&self, connection: u64) -> bool {
        self.owner.is_some_and(|owner| owner.connection == connection)
    }
}

impl Presence {
    /// No connection gets a cursor before `grants_from`, so that other nodes can first report the cursors that they own.
    pub fn new(reserve: Reserve, grants_from: Instant) -> Presence {
        let (connections, contests, signals, parts) = Default::default();
        let table = Table::new(reserve);
        Presence { table, connections, contests, signals, parts, challenges: 0, grants_from }
    }

    /// Whether [`Presence::set`] would use this state. False for echoes, and for removals of other connections' cursors.
    pub fn is_new(&self, connection: u64, cursor: &RawCursor, is_announced: bool) -> bool {
        self.accepts(connection, cursor.client, (cursor.clock, cursor.is_removal()), is_announced)
    }

    fn accepts(&self, connection: u64, client: u64, version: (u64, bool), is_announced: bool) -> bool {
        let (clock, is_removal) = version;
        let entry = self.table.get(client);
        if let Some(owner) = entry.and_then(|entry| entry.owned_by(connection)) {
            return version > owner.version;
        }
        match self.claim_of(connection, client) {
            Some(claim) => version > (claim.clock, false),
            None => !is_removal && (is_announced || entry.is_none_or(|entry| clock > entry.clock)),
        }
    }

    /// Records a state or a removal from a connection. `is_announced` means that the client sent it while connecting.
    ///
    /// # Errors
    /// If a limit is reached. The previous state then stays.
    pub fn set(
        &mut self,
        connection: u64,
        cursor: Cursor,
        is_announced: bool,
        now: Instant,
    ) -> Result<(), Dropped> {
        let client = cursor.client;
        let version = (cursor.clock, cursor.state.is_none());
        if !self.accepts(connection, client, version, is_announced) {
            return Ok(());
        }
        let has_others = match &cursor.state {
            Some(state) => self.admit(connection, client, state.len())?,
            None => false,
        };
        if let Some(owner) = self.table.get(client).and_then(|entry| entry.owned_by(connection)) {
            self.publish(cursor, Some(Owner { version, ..owner }), now)?;
            self.note_activity(client, version.0, now);
        } else if cursor.state.is_some() {
            let is_announced =
                is_announced || self.claim_of(connection, client).is_some_and(|claim| claim.is_announced);
            let owner = Owner { connection, version, is_relay: has_others && !is_announced };
            self.add_claim(&cursor, Some(owner), is_announced)?;
        } else {
            self.contests.remove(&client);
        }
        self.settle(client, now);
        Ok(())
    }

    /// Checks the limits of a connection for one state. Returns whether the connection has other cursors.
    fn admit(&mut self, connection: u64, client: u64, bytes: usize) -> Result<bool, Dropped> {
        let mut clients = std::mem::take(&mut self.connections.entry(connection).or_default().clients);
        let mut others = 0;
        let mut total = bytes;
        clients.retain(|&other| {
            let entry =
                self.table.get(other).filter(|it| !it.is_removal && it.owned_by(connection).is_some());
            let held = entry.map(|it| &it.message).or(self.claim_of(connection, other).map(|it| &it.message));
            if let Some(message) = held.filter(|_| other != client) {
                (others, total) = (others + 1, total + message.len());
            }
            held.is_some()
        });
        let fits = others < MAX_CONNECTION_CURSORS && total <= MAX_CONNECTION_BYTES;
        clients.extend(fits.then_some(client));
        self.connections.entry(connection).or_default().clients = clients;
        fits.then_some(others > 0).ok_or(Dropped::ConnectionFull)
    }

    /// Removes the cursors and claims of a connection that has closed.
    pub fn leave(&mut self, connection: u64, now: Instant) {
        for client in self.connections.remove(&connection).unwrap_or_default().clients {
            if self.table.get(client).is_some_and(|it| !it.is_removal && it.owned_by(connection).is_some()) {
                self.release(client, now);
            } else if self.claim_of(connection, client).is_some() {
                self.contests.remove(&client);
            }
            self.settle(client, now);
        }
    }

    /// Returns a message with the next changes that a connection lacks, and advances its `position`, which starts at 0.
    pub fn read(&self, connection: u64, position: &mut u64) -> Option<Bytes> {
        self.table.read(connection, position)
    }

    /// Changes whenever a connection may have something new to read, or needs a ping.
    pub fn revision(&self) -> u64 {
        self.table.end + self.challenges
    }

    /// Whether a connection is challenged, and has not responded yet.
    pub fn needs_ping(&self, connection: u64) -> bool {
        self.connections.get(&connection).is_some_and(|it| it.needs_ping)
    }

    /// Records that a connection has responded to a ping. It keeps its cursors.
    pub fn confirm(&mut self, connection: u64) {
        if self.connections.get_mut(&connection).is_some_and(|it| std::mem::take(&mut it.needs_ping)) {
            self.contests.retain(|&client, _| {
                let is_own = self.table.get(client).is_some_and(|entry| entry.owned_by(connection).is_some());
                self.signals.extend(is_own.then_some((client, PeerMessage::Alive(client))));
                !is_own
            });
        }
    }

    /// Handles a message from another node. This node's own messages change nothing.
    ///
    /// # Errors
    /// If there is no memory for a state.
    pub fn receive(&mut self, sender: Sender, payload: Bytes, now: Instant) -> Result<(), Dropped> {
        match PeerMessage::decode(payload) {
            Ok(PeerMessage::Cursors(message)) => {
                for cursor in RawCursor::split(message).unwrap_or_default() {
                    self.set_remote(&cursor, now)?;
                }
            }
            Ok(PeerMessage::Part(part)) if self.is_newer(part.client, (part.clock, false)) => {
                if let Some(cursor) = self.parts.add(sender, part, &self.table.reserve, now) {
                    self.set_remote(&cursor, now)?;
                }
            }
            Ok(PeerMessage::Query) => self.table.mark_all_unsent(),
            Ok(PeerMessage::Challenge { client, announced }) if self.local_owner(client).is_some() => {
                if self.yields(client, announced) {
                    self.release(client, now);
                } else {
                    self.contests.entry(client).or_default();
                }
                self.settle(client, now);
            }
            Ok(PeerMessage::Alive(client)) if self.local_owner(client).is_none() => {
                self.contests.remove(&client);
            }
            _ => {}
        }
        Ok(())
    }

    fn is_newer(&self, client: u64, version: (u64, bool)) -> bool {
        self.table.get(client).is_none_or(|entry| version > (entry.clock, entry.is_removal))
    }

    fn set_remote(&mut self, cursor: &RawCursor, now: Instant) -> Result<(), Dropped> {
        let client = cursor.client;
        let is_newer = self.is_newer(client, (cursor.clock, cursor.is_removal()));
        let Some(cursor) = is_newer.then(|| cursor.check().ok()).flatten() else { return Ok(()) };
        match (self.table.get(client).filter(|it| it.owner.is_some() && !it.is_removal), &cursor.state) {
            (None, _) => {
                self.table.put(&cursor, None, now)?;
                self.note_activity(client, cursor.clock, now);
            }
            (Some(_), Some(_)) => self.add_claim(&cursor, None, false)?,
            // The client has moved here, and its old node has noticed late. A higher clock undoes the removal everywhere.
            (Some(entry), None) => {
                if let Some(own) = Cursor::from_message(&entry.message) {
                    self.publish(Cursor { clock: cursor.clock + 1, ..own }, entry.owner, now)?;
                    self.contests.entry(client).or_default();
                }
            }
        }
        self.settle(client, now);
        Ok(())
    }

    /// Takes the next messages for the other nodes: all challenges and responses, and states up to about `bytes`.
    pub fn take_unsent(&mut self, bytes: usize) -> Vec<Bytes> {
        let mut messages = Vec::from_iter(std::mem::take(&mut self.signals).into_values());
        let mut taken = 0;
        while taken < bytes
            && let Some((client, entry)) = self.table.take_unsent()
        {
            taken += entry.message.len();
            messages.extend(PeerMessage::for_state(client, entry.clock, &entry.message));
        }
        messages.iter().map(PeerMessage::encode).collect()
    }

    /// Whether [`Presence::tick`] or [`Presence::take_unsent`] should be called again soon.
    pub fn is_busy(&self) -> bool {
        self.table.has_unsent() || !self.signals.is_empty() || !self.contests.is_empty()
    }

    /// Forgets the states that were not renewed, and decides the claims that are due.
    pub fn tick(&mut self, now: Instant) {
        self.table.expire(now);
        self.parts.expire(now);
        for client in Vec::from_iter(self.contests.keys().copied()) {
            self.settle(client, now);
        }
    }

    fn claim_of(&self, connection: u64, client: u64) -> Option<&Claim> {
        self.contests.get(&client)?.claim.as_ref().filter(|claim| claim.is_from(connection))
    }

    /// The owner of a cursor, if that is an open connection of this node.
    fn local_owner(&self, client: u64) -> Option<Owner> {
        self.table.get(client)?.owner.filter(|owner| self.connections.contains_key(&owner.connection))
    }

    fn has_owner(&self, client: u64) -> bool {
        self.local_owner(client).is_some() || self.table.get(client).is_some_and(|entry| !entry.is_removal)
    }

    /// Whether an announcement with this clock takes a cursor without a challenge. It does if the owner has removed the
    /// cursor, or has only relayed the announced state.
    fn yields(&self, client: u64, announced: Option<u64>) -> bool {
        self.table.get(client).zip(announced).is_some_and(|(entry, clock)| {
            entry.is_removal || entry.owner.is_some_and(|owner| owner.is_relay && clock <= owner.version.0)
        })
    }

    fn add_claim(
        &mut self,
        cursor: &Cursor,
        owner: Option<Owner>,
        is_announced: bool,
    ) -> Result<(), Dropped> {
        let message = (self.table.reserve)(cursor.to_message()).ok_or(Dropped::NoMemory)?;
        let claim = &mut self.contests.entry(cursor.client).or_default().claim;
        if is_announced || claim.as_ref().is_none_or(|earlier| !earlier.is_announced) {
            *claim = Some(Claim { owner, clock: cursor.clock, is_announced, message });
        }
        Ok(())
    }

    /// Records that the owner has sent a state. That does not end a challenge: the state may have been sent before the
    /// client reconnected.
    fn note_activity(&mut self, client: u64, clock: u64, now: Instant) {
        let Some(contest) = self.contests.get_mut(&client) else { return };
        contest.silent_since = contest.silent_since.map(|_| now);
        contest.claim.take_if(|claim| !claim.is_announced && claim.clock < clock);
    }

    /// Advances the contest for a cursor: challenges the owner, removes a silent one, or grants the claim.
    fn settle(&mut self, client: u64, now: Instant) {
        let Some(mut contest) = self.contests.remove(&client) else { return };
        let announced = contest.claim.as_ref().filter(|claim| claim.is_announced).map(|claim| claim.clock);
        if self.has_owner(client) {
            let is_silent = contest.silent_since.is_some_and(|since| now >= since + CHALLENGE_TIMEOUT);
            if is_silent || self.yields(client, announced) {
                self.release(client, now);
            } else if contest.silent_since.is_none() {
                contest.silent_since = Some(now);
                self.challenge(client, announced);
            }
        }
        if self.has_owner(client) || now < self.grants_from {
            self.contests.insert(client, contest);
        } else if let Some(Claim { owner, message, .. }) = contest.claim
            && let Some(cursor) = Cursor::from_message(&message)
        {
            drop(message);
            // Without memory, the client's next state claims the cursor again.
            let _ = self.publish(cursor, owner, now);
        }
    }

    fn challenge(&mut self, client: u64, announced: Option<u64>) {
        match self.local_owner(client).and_then(|owner| self.connections.get_mut(&owner.connection)) {
            Some(connection) => (connection.needs_ping, self.challenges) = (true, self.challenges + 1),
            None => drop(self.signals.insert(client, PeerMessage::Challenge { client, announced })),
        }
    }

    /// Removes a cursor, and ends its ownership.
    fn release(&mut self, client: u64, now: Instant) {
        let Some((clock, owner)) = self.table.get(client).map(|it| (it.clock, it.owner)) else { return };
        if self.table.put(&Cursor { client, clock, state: None }, None, now).is_ok() && owner.is_some() {
            self.table.mark_unsent(client);
        }
    }

    /// Stores a state, with a clock that editors accept: they ignore a state unless its clock is higher than the last.
    fn publish(&mut self, cursor: Cursor, owner: Option<Owner>, now: Instant) -> Result<(), Dropped> {
        let step = u64::from(cursor.state.is_some());
        let lowest = self.table.get(cursor.client).map_or(0, |entry| entry.clock + step);
        let cursor = Cursor { clock: cursor.clock.max(lowest).min(MAX_NUMBER), ..cursor };
        self.table.put(&cursor, owner, now)?;
        if owner.is_some() {
            self.table.mark_unsent(cursor.client);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
