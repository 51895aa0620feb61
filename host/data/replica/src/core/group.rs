//! A group: requests that share one write to the log.

use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::{Ask, Dot, HlcClock, Ingested, Key, Kind, Origin, Told};
use numax_store::Low;

use super::{CommitTicket, Core};
use crate::{
    applied::Applied,
    config::Durability,
    draft::{LocalBatch, WriterId},
    error::{CommitError, CoreError},
    log::{Frames, FramesMark, LocalWrite, Source},
    planted::Planted,
    texts::Holds,
};

/// Bytes from which on a batch is asked about its own room on the disk, which costs a pass over its group.
const LARGE_BATCH: usize = 64 << 10;

/// Bytes of rows after which a group reads no more than it was told it would: all writers wait for it, and it holds them in memory.
pub(super) const GROUP_READS: usize = 16 << 20;

/// Something for the committer to do.
#[derive(Debug, Clone)]
pub enum Request {
    /// Commit a turn's batch. That of a [session](crate::Draft::set_session) is only proposed.
    Commit(LocalBatch),
    /// Publish the proposals of a session, up to this one. The session may be any node's.
    Publish(Dot),
    /// Compare and set.
    CompareAndSet {
        /// A register or a map.
        kind: Kind,
        /// Its key.
        key: Key,
        /// The map's field; empty for a register.
        field: Bytes,
        /// What must be there; none for nothing.
        expected: Option<Bytes>,
        /// What is written.
        value: Bytes,
        /// Who writes.
        writer: WriterId,
        /// The session whose next proposal the write is.
        session: Option<Origin>,
    },
    /// What the protocol asks for.
    Peer(Ask),
    /// The same as [`Ask::TakePage`], with less left to do.
    Page(Box<super::Prepared>),
}

impl Request {
    /// Whether it may use the disk's reserve.
    fn only_removes(&self) -> bool {
        matches!(self, Self::Commit(batch) if batch.only_removes())
    }
}

/// The outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Response {
    /// The batch is committed.
    Committed(CommitTicket),
    /// Whether there was what was expected, and the batch if so.
    Compared(bool, CommitTicket),
    /// Readers see the session's batches up to this number. If it is lower than the one that was asked for, ask again.
    Published(u64),
    /// The answer to the protocol.
    Told(Told),
    /// Batches of a peer have changed so much that these are left for another group.
    Partly(Ingested, Vec<Bytes>),
}

/// The outcome of a group.
#[derive(Debug)]
pub struct GroupOutcome {
    /// One result per request, in their order.
    pub results: Vec<Result<Response, CommitError>>,
    /// What was applied, in the order of the log. It may be sent only when it [`leaves`](Core::leaves).
    pub applied: Vec<Arc<Applied>>,
}

/// A group that is being built.
pub(super) struct Group {
    pub frames: Frames,
    pub applied: Vec<Arc<Applied>>,
    /// Where the records of these batches begin.
    pub places: Vec<(Dot, u64)>,
    /// The texts that its batches edit; released without their edits unless the group is published.
    pub holds: Vec<Holds>,
    /// The session of each proposal.
    pub proposed: Vec<Origin>,
    /// Around the records with node-local writes.
    pub local: Option<(u64, u64)>,
    /// Bytes of rows that were read for batches of peers, and some for each of their operations.
    pub read_for_peers: usize,
    /// All its requests only remove data.
    only_removes: bool,
}

/// A group before a request.
pub(super) struct Before {
    frames: FramesMark,
    applied: usize,
    places: usize,
    holds: usize,
    local: Option<(u64, u64)>,
    clock: HlcClock,
}

impl Core {
    /// Commits a group: appends it, and makes it visible. `now_ms` is Unix time in milliseconds.
    ///
    /// Under [`Durability::Fsync`] it is committed later, by a sync: see [`committed`](Self::committed).
    pub fn run_group(&mut self, requests: Vec<Request>, now_ms: u64) -> GroupOutcome {
        let count = requests.len();
        let failed =
            |error: CommitError| GroupOutcome { results: vec![Err(error); count], applied: Vec::new() };
        // On a full disk, too: it makes room.
        if requests.iter().any(|request| matches!(request, Request::Peer(Ask::AbandonTransfer))) {
            self.abandon_transfer();
        }
        let only_removes = count > 0 && requests.iter().all(Request::only_removes);
        match self.admit(only_removes) {
            Err(error) if !only_removes && requests.iter().any(Request::only_removes) => {
                return self.run_removals(requests, &error, now_ms);
            }
            Err(error) => return failed(error),
            Ok(()) => {}
        }
        let knows = self.incoming.as_ref().map_or(&self.now.vector, |incoming| &incoming.rows.vector);
        let frames = match self.log.begin(knows) {
            Ok(frames) => frames,
            Err(error) => {
                self.take_back();
                return failed(self.refused(error.into()));
            }
        };
        let mut group = Group {
            frames,
            applied: Vec::new(),
            places: Vec::new(),
            holds: Vec::new(),
            proposed: Vec::new(),
            local: None,
            read_for_peers: 0,
            only_removes,
        };
        self.thin_out(&mut group, now_ms);
        let mut results = Vec::with_capacity(count);
        // State transfers are not in the log: their steps follow the group.
        let mut steps = Vec::new();
        for request in requests {
            let before = self.before(&group);
            let result = match request {
                Request::Commit(batch) => self
                    .has_room_for(&group, &batch)
                    .and_then(|()| self.commit(&mut group, batch, now_ms))
                    .map(Response::Committed),
                Request::CompareAndSet { kind, key, field, expected, value, writer, session } => {
                    LocalBatch::compared(writer, kind, key, field, expected.is_some(), value)
                        .and_then(|mut write| {
                            write.session = session;
                            self.compare_and_set(&mut group, write, expected.as_ref(), now_ms)
                        })
                        .map(|(held, ticket)| Response::Compared(held, ticket))
                }
                Request::Publish(last) => {
                    // It has undone what failed, and what it published before that stays.
                    let published = self.publish_proposals(&mut group, last, now_ms);
                    results.push(published.map(Response::Published).map_err(|error| self.refused(error)));
                    continue;
                }
                Request::Peer(Ask::Ingest(batches)) => Ok(self.ingest_all(&mut group, batches, now_ms)),
                step @ (Request::Peer(_) | Request::Page(_)) => {
                    steps.push((results.len(), step));
                    results.push(Err(CommitError::Closed));
                    continue;
                }
            };
            results.push(result.map_err(|error| {
                self.undo(&mut group, before);
                self.refused(error)
            }));
        }
        let mut decided = Vec::new();
        let staged = self.stage_decisions(&mut group).map(|staged| decided = staged);
        if let Err(error) = staged.and_then(|()| self.append(&group))
            && !self.config.has_bug(Planted::AnsweredAnyway)
        {
            self.abandon();
            self.break_sessions(&group);
            self.take_back();
            return failed(self.refused(error));
        }
        let mut applied = self.publish(group);
        self.finish_decisions(decided);
        for (at, step) in steps {
            let result = self.transfer(step, &mut applied).map_err(|error| self.refused(error));
            if let Some(place) = results.get_mut(at) {
                *place = result.map(|()| Response::Told(self.progress()));
            }
        }
        GroupOutcome { results, applied }
    }

    /// Commits the removals of a group that was refused. The other requests get its error.
    fn run_removals(&mut self, requests: Vec<Request>, error: &CommitError, now_ms: u64) -> GroupOutcome {
        let is_removal = Vec::from_iter(requests.iter().map(Request::only_removes));
        let removals = requests.into_iter().filter(Request::only_removes).collect();
        let GroupOutcome { results, applied } = self.run_group(removals, now_ms);
        let mut results = results.into_iter();
        let result = |is_removal: bool| {
            is_removal.then(|| results.next()).flatten().unwrap_or_else(|| Err(error.clone()))
        };
        GroupOutcome { results: is_removal.into_iter().map(result).collect(), applied }
    }

    /// Does a step of a state transfer.
    fn transfer(&mut self, step: Request, applied: &mut Vec<Arc<Applied>>) -> Result<(), CoreError> {
        match step {
            Request::Page(page) => self.take_prepared(*page)?,
            Request::Peer(Ask::TakePage(page)) => self.take_page(page)?,
            Request::Peer(Ask::Unite) => self.unite()?,
            _ => self.go_on_with_transfer()?,
        }
        applied.extend(self.replace_rows()?.map(Arc::new));
        Ok(())
    }

    /// Whether the datastore takes writes.
    pub(super) fn writable(&mut self) -> Result<(), CommitError> {
        self.admit(false)
    }

    /// Whether the datastore takes a group. One that only removes data needs less free space.
    fn admit(&mut self, only_removes: bool) -> Result<(), CommitError> {
        if let Some(reason) = self.log.broken() {
            return Err(CommitError::ReadOnly(reason.to_string()));
        }
        let rows = self.unwritten_bytes();
        let room = self.disk.check_room(rows);
        self.low.note(room);
        room.or_else(|low| self.admit_to_reserve(low, only_removes, rows))?;
        match self.flushed.failure() {
            Some(reason) if self.lag_bytes() > self.config.max_lag_bytes => Err(CommitError::Unavailable(
                format!("cannot write to the storage engine, and the log is too far ahead of it: {reason}"),
            )),
            _ => Ok(()),
        }
    }

    /// Decides about a group for which the disk has no room outside its reserve.
    fn admit_to_reserve(&mut self, low: Low, only_removes: bool, rows: u64) -> Result<(), CommitError> {
        let room = if only_removes { self.disk.check_room_for_removals(rows) } else { Err(low) };
        self.low.refusals += u64::from(room.is_err());
        room.map_err(no_room)
    }

    /// The error of a request that failed.
    fn refused(&self, error: CoreError) -> CommitError {
        match (self.log.broken(), error) {
            (Some(reason), _) => CommitError::ReadOnly(reason.to_string()),
            (None, CoreError::Refused(error)) => error,
            (None, error) => CommitError::Unavailable(error.to_string()),
        }
    }

    /// Starts a part that can be undone alone.
    pub(super) fn begin_part(&mut self) {
        self.now.begin_request();
        if let Some(incoming) = &mut self.incoming {
            incoming.rows.begin_request();
        }
    }

    /// Undoes the current part.
    pub(super) fn undo_part(&mut self) {
        self.now.undo_request();
        if let Some(incoming) = &mut self.incoming {
            incoming.rows.undo_request();
        }
    }

    pub(super) fn before(&mut self, group: &Group) -> Before {
        self.begin_part();
        Before {
            frames: group.frames.mark(),
            applied: group.applied.len(),
            places: group.places.len(),
            holds: group.holds.len(),
            local: group.local,
            clock: self.clock,
        }
    }

    /// Takes a request out of a group: the others go on without it.
    pub(super) fn undo(&mut self, group: &mut Group, before: Before) {
        self.undo_part();
        group.frames.back_to(before.frames);
        group.applied.truncate(before.applied);
        group.places.truncate(before.places);
        group.holds.truncate(before.holds);
        group.local = before.local;
        self.clock = before.clock;
    }

    /// Refuses a large batch that would not fit, before it fails its whole group.
    fn has_room_for(&mut self, group: &Group, batch: &LocalBatch) -> Result<(), CoreError> {
        if batch.bytes() < LARGE_BATCH { Ok(()) } else { self.check_room(group, batch.bytes() as u64) }
    }

    /// Whether the rows of a group could be flushed, with so many bytes more in it. A group may be larger than the reserve.
    fn check_room(&mut self, group: &Group, more: u64) -> Result<(), CoreError> {
        let rows = self.unwritten_bytes() + self.now.staging.written_bytes() + more;
        let logged = group.frames.end().saturating_sub(self.log.end()) + more;
        // Rows are taken to need twice their bytes, and frames need theirs once.
        let rows = rows + logged / 2;
        let room = self.disk.check_room(rows);
        room.or_else(|low| self.admit_to_reserve(low, group.only_removes, rows)).map_err(CoreError::Refused)
    }

    fn append(&mut self, group: &Group) -> Result<(), CoreError> {
        let frames = &group.frames;
        self.now.stage_heads()?;
        if let Some(incoming) = &mut self.incoming {
            incoming.rows.stage_heads()?;
        }
        if frames.is_empty() {
            return Ok(());
        }
        self.check_room(group, 0)?;
        let appended = self.log.append(frames, self.config.durability == Durability::None);
        if appended.is_err() {
            // Some of it may be in the file after a restart, so its dots must not be used again.
            self.now.shared.set_origin(None);
        }
        Ok(appended?)
    }

    /// Rolls back what a group did.
    fn abandon(&mut self) {
        self.now.abandon();
        if let Some(incoming) = &mut self.incoming {
            incoming.rows.abandon();
        }
    }

    /// Makes a group visible that is in the log.
    fn publish(&mut self, group: Group) -> Vec<Arc<Applied>> {
        if group.frames.is_empty() {
            // A state transfer can have decided proposals.
            if self.now.staging.layers.is_some() {
                self.now.publish(self.log.end());
            }
            self.abandon();
            // It may have begun a segment, which syncs the one before.
            self.advertise();
            return Vec::new();
        }
        let end = self.log.end();
        self.now.publish(end);
        if let Some(incoming) = &mut self.incoming {
            incoming.rows.publish(end);
            self.now.shared.set_rows_in_transfer(Some(self.now.vector.clone()));
        }
        self.log.reader().add(group.places);
        for batch in &group.applied {
            if let Some(dot) = batch.dot {
                self.unadvertised.push_back((batch.position, dot));
                self.recent.put(dot, &batch.bytes);
            }
        }
        if let Some((begin, end)) = group.local {
            self.hold_back(begin, end);
        }
        self.advertise();
        self.log.reuse(group.frames);
        group.holds.into_iter().for_each(Holds::publish);
        group.applied
    }
}

fn no_room(low: Low) -> CommitError {
    CommitError::Unavailable(format!("{low}; free some space, and the node will accept writes again"))
}

impl Group {
    /// Adds a record; returns the position after it.
    pub(super) fn push(
        &mut self,
        batch: Option<(Dot, &[u8])>,
        source: Source,
        local: &[LocalWrite],
    ) -> Result<u64, CoreError> {
        let begin = self.frames.end();
        let end = self.frames.push(batch.map(|(_, bytes)| bytes), source, local);
        let end = end.ok_or_else(|| CommitError::Invalid("the batch is too large for the log".to_string()));
        let end = end.map_err(CoreError::Refused)?;
        self.places.extend(batch.map(|(dot, _)| (dot, begin)));
        if !local.is_empty() {
            self.local = Some((self.local.map_or(begin, |(first, _)| first), end));
        }
        Ok(end)
    }
}
