//! Stores a turn's batch as a [proposal](crate::proposals), and publishes proposals.

use bytes::Bytes;
use numax_crdt::{Batch, Dot, Kind, Origin, family::entries, limits::MAX_VALUE};

use super::{CommitTicket, Core, group::Group, undecided::Undecided};
use crate::{
    draft::{LocalBatch, LocalOp, amount},
    error::{CommitError, CoreError, invalid},
    log,
    planted::Planted,
    proposals::{BrokenSession, Proposal, last_key, part_name, parts_key, waiting_key},
    rows::{overlay::Overlay, staging::StagedRows},
};

/// Bytes by which an encoded batch can grow when it names a later carrier.
const SLACK: usize = 16;

/// One request publishes no further batch after so many batches, or so many bytes. All other writers wait for it.
const MAX_BATCHES: u64 = 1_000;
const MAX_BYTES: usize = 4 << 20;

impl Core {
    /// Adds the carriers of a session's next batch to a group.
    pub(super) fn propose(
        &mut self,
        group: &mut Group,
        session: Origin,
        batch: LocalBatch,
        now_ms: u64,
    ) -> Result<CommitTicket, CoreError> {
        let number = self.next_number(session)?;
        let origin = self.now.shared.draw_origin();
        let hlc = self.tick(now_ms);
        let mut layer = self.layer_under(session, &batch.ops)?;
        let reads = batch.reads();
        let ops = self.resolve_all(session, hlc, batch.ops, reads, Some(&mut layer))?;
        if ops.is_empty() && batch.local.is_empty() {
            return Ok(CommitTicket::nothing(group.frames.end()));
        }
        let carried = Dot { origin, seq: self.knows().get(&origin) };
        let before = (number > 1).then_some(Dot { origin: session, seq: number - 1 });
        let mut whole = Batch { origin: session, seq: number, hlc, heads: Vec::from_iter(before), ops };
        let (parts, carrier) = encode_in_parts(&mut whole, carried)?;

        let mut ticket = CommitTicket::nothing(group.frames.end());
        let count = parts.len();
        for (part, bytes) in (0..).zip(parts) {
            let mut ops =
                vec![LocalOp::put(Kind::Map, parts_key(session), part_name(number, part), Some(bytes))];
            let mut local = Vec::new();
            if usize::from(part) + 1 == count {
                let last = Bytes::copy_from_slice(&number.to_be_bytes());
                ops.push(LocalOp::put(Kind::Register, last_key(session), Bytes::new(), Some(last)));
                if !batch.local.is_empty() {
                    local.push((waiting_key(whole.dot()), Some(log::encode_local(&batch.local))));
                }
            }
            let stored = self.commit(group, LocalBatch::of_node(ops, local), now_ms)?;
            // Peers get the bytes a second time when the batch is published.
            ticket = CommitTicket { bytes: ticket.bytes + 2 * stored.bytes, ..stored };
        }
        if ticket.dot != Some(carrier) {
            return Err(unavailable("the node's writer id changed during the commit; try again"));
        }
        let dot = whole.dot();
        let undecided = Undecided {
            number,
            carrier: Some(carrier),
            ops: whole.ops,
            local: batch.local,
            writer: Some(batch.writer),
            holds: batch.holds,
            folds: batch.folds,
            on_published: batch.on_published,
        };
        self.sessions.entry(session).or_default().undecided.push_back(undecided);
        group.proposed.push(session);
        Ok(CommitTicket { proposed: Some(dot), ..ticket })
    }

    /// The number of a session's next batch. Each earlier one must be published, or undecided in this process.
    fn next_number(&mut self, session: Origin) -> Result<u64, CoreError> {
        let key = last_key(session);
        let rows = StagedRows::new(&self.now.shared, &mut self.now.staging, Kind::Register, &key);
        let last = entries::get(&rows, Kind::Register, b"")?.as_deref().map_or(0, amount);
        let state = self.sessions.get(&session);
        if state.is_some_and(|state| state.is_broken) {
            return Err(unavailable(&BrokenSession.to_string()));
        }
        let undecided = state.and_then(|state| state.last()).map_or(0, |Proposal { number, .. }| number);
        if last != undecided.max(self.now.vector.get(&session)) {
            return Err(unavailable("another node has taken over the turn's cluster locks; try again"));
        }
        let last =
            if self.config.has_bug(Planted::ReusedNumber) { self.now.vector.get(&session) } else { last };
        Ok(last + 1)
    }

    /// The rows that a session's undecided batches make of the values which `ops` write.
    pub(super) fn layer_under(&mut self, session: Origin, ops: &[LocalOp]) -> Result<Overlay, CoreError> {
        let state =
            self.sessions.get(&session).filter(|_| !self.config.has_bug(Planted::ResolvedWithoutLayer));
        let Some(state) = state else { return Ok(Overlay::default()) };
        let values = std::collections::BTreeSet::from_iter(ops.iter().map(|op| (op.kind, &op.key)));
        state.replay(session, &mut self.now, |op| values.contains(&(op.kind, &op.key)))
    }

    /// Applies a session's proposals up to `last`, or the first of them if there are many, and removes their parts. Returns the
    /// number of the session's last batch that readers will see.
    pub(super) fn publish_proposals(
        &mut self,
        group: &mut Group,
        last: Dot,
        now_ms: u64,
    ) -> Result<u64, CoreError> {
        let session = last.origin;
        let first = self.knows().get(&session) + 1;
        let mut removals = Vec::new();
        let mut woken = Vec::new();
        let mut bytes = 0;
        let mut result = Ok(());
        for seq in (first..=last.seq).take_while(|seq| seq - first < MAX_BATCHES) {
            let dot = Dot { origin: session, seq };
            let before = self.before(group);
            match self.publish_one(group, dot, now_ms) {
                Ok((parts, size)) => {
                    let removal =
                        |part| LocalOp::put(Kind::Map, parts_key(session), part_name(seq, part), None);
                    // A removal must depend on the batch. During a state transfer, only the new rows may have taken that.
                    if self.now.vector.covers(dot) {
                        removals.extend((0..parts).map(removal));
                    }
                    bytes += size;
                }
                Err(error) => {
                    self.undo(group, before);
                    result = Err(error);
                    break;
                }
            }
            let knows = self.incoming.as_ref().map_or(&self.now.vector, |incoming| &incoming.rows.vector);
            woken.extend(self.pending.wake(dot, knows).into_iter().map(|(_, batch)| batch));
            if bytes >= MAX_BYTES {
                break;
            }
        }
        // Peers send again what this leaves.
        self.ingest_all(group, woken, now_ms);
        let before = self.before(group);
        if let Err(error) = self.commit(group, LocalBatch::of_node(removals, Vec::new()), now_ms) {
            self.undo(group, before);
            tracing::debug!(%error, "the parts of published proposals stay until their session ends");
        }
        result.map(|()| self.now.vector.get(&session))
    }

    /// Returns the number of the batch's parts, and its size.
    fn publish_one(&mut self, group: &mut Group, dot: Dot, now_ms: u64) -> Result<(u8, usize), CoreError> {
        let mut bytes = Vec::new();
        let mut parts = 0;
        while let Some(part) = self.part(dot, parts)? {
            bytes.extend_from_slice(&part);
            parts += 1;
        }
        if parts == 0 {
            return Err(unavailable("this node has yet to receive a proposal that is to be published"));
        }
        let size = bytes.len();
        self.apply_remote(group, bytes.into(), now_ms)?;
        Ok((parts, size))
    }

    pub(super) fn part(&mut self, batch: Dot, part: u8) -> Result<Option<Bytes>, CoreError> {
        let key = parts_key(batch.origin);
        let rows = StagedRows::new(&self.now.shared, &mut self.now.staging, Kind::Map, &key);
        Ok(entries::get(&rows, Kind::Map, &part_name(batch.seq, part))?)
    }
}

/// Makes a batch depend on its last carrier, and cuts its bytes into one part for each. The carriers follow the batch `carried`.
fn encode_in_parts(batch: &mut Batch, carried: Dot) -> Result<(Vec<Bytes>, Dot), CoreError> {
    let mut carrier = Dot { seq: carried.seq + 1, ..carried };
    batch.heads.push(carrier);
    batch.check().map_err(|error| invalid(&error.to_string()))?;
    let mut bytes = batch.encode();
    let count = (bytes.len() + SLACK).div_ceil(MAX_VALUE);
    if count > 1 {
        carrier.seq = carried.seq + count as u64;
        batch.heads.pop();
        batch.heads.push(carrier);
        bytes = batch.encode();
    }
    let parts = bytes.chunks(bytes.len().div_ceil(count)).map(|part| bytes.slice_ref(part));
    Ok((parts.collect(), carrier))
}

fn unavailable(why: &str) -> CoreError {
    CoreError::Refused(CommitError::Unavailable(why.to_owned()))
}
