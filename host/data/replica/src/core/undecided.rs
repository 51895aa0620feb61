//! The [proposals](crate::proposals) of this datastore that are not decided yet, and the layers through which their sessions read.
//!
//! The rows alone decide. A proposal is published when the vector covers it, whoever has applied it. It is void when its parts are
//! gone without that, because a batch that removes the parts of a published proposal depends on it.

use std::collections::{BTreeMap, VecDeque};

use numax_crdt::{Dot, Key, Kind, Op, Origin, Range, apply, family::text::Fold};

use super::{Core, generation::Generation, group::Group};
use crate::{
    draft::WriterId,
    error::CoreError,
    log::{self, LocalWrite, Source},
    proposals::{OnPublished, Proposal, WAITING, parse_waiting, waiting_key},
    rows::{
        layer::{Layer, Layers},
        name,
        overlay::Overlay,
        staging::StagedRows,
        view::{Access, Supplied},
    },
    texts::Holds,
};

/// One proposal. Of an earlier process's, only the node-local writes are known.
#[derive(Debug, Default)]
pub(super) struct Undecided {
    pub number: u64,
    pub carrier: Option<Dot>,
    pub ops: Vec<Op>,
    pub local: Vec<LocalWrite>,
    pub writer: Option<WriterId>,
    /// Its documents. Another edit would use the same Yjs ids.
    pub holds: Holds,
    pub folds: BTreeMap<Key, Fold>,
    pub on_published: OnPublished,
}

/// A session that has undecided proposals, or is broken.
#[derive(Debug, Default)]
pub(super) struct Session {
    /// In the order of their numbers.
    pub undecided: VecDeque<Undecided>,
    pub is_broken: bool,
}

/// For each session, how many of its first proposals a group decides.
pub(super) type Decided = Vec<(Origin, usize)>;

impl Session {
    pub(super) fn last(&self) -> Option<Proposal> {
        let last = self.undecided.back()?;
        Some(Proposal { number: last.number, carrier: last.carrier? })
    }

    /// Applies those operations that are `wanted`, and that `rows` lack, to a new layer.
    pub(super) fn replay(
        &self,
        session: Origin,
        rows: &mut Generation,
        wanted: impl Fn(&Op) -> bool,
    ) -> Result<Overlay, CoreError> {
        let published = rows.vector.get(&session);
        let mut layer = Overlay::default();
        for batch in self.undecided.iter().filter(|batch| batch.number > published) {
            for op in batch.ops.iter().filter(|op| !is_text(op) && wanted(op)) {
                let staged = StagedRows::new(&rows.shared, &mut rows.staging, op.kind, &op.key);
                apply(&mut staged.under(Some(&mut layer)), Dot { origin: session, seq: batch.number }, op)?;
            }
        }
        Ok(layer)
    }

    /// The layer over `rows`, without the first `decided` proposals.
    fn layer(&mut self, session: Origin, rows: &mut Generation, decided: usize) -> Option<Layer> {
        if decided < self.undecided.len() && !self.is_broken {
            match self.replay(session, rows, |_| true) {
                Ok(rows) => return Some(self.describe(rows, decided)),
                Err(error) => {
                    tracing::error!(%error, "cannot read the rows that turns under cluster locks have written")
                }
            }
            self.is_broken = true;
        }
        self.is_broken.then(|| Layer { is_broken: true, ..Layer::default() })
    }

    fn describe(&self, rows: Overlay, decided: usize) -> Layer {
        let mut layer = Layer { rows, last: self.last(), ..Layer::default() };
        for batch in self.undecided.iter().skip(decided) {
            for ops in batch.ops.chunk_by(|a, b| a.kind == b.kind && a.key == b.key) {
                let Some(op) = ops.first() else { continue };
                if op.kind == Kind::Doc {
                    layer.texts.insert(op.key.clone());
                } else if !is_text(op) {
                    layer.values.insert(name::value_prefix(op.kind, op.key.as_bytes()).into());
                }
            }
            for (key, value) in &batch.local {
                layer.rows.put(&name::local(key), value.clone());
            }
        }
        layer
    }
}

fn is_text(op: &Op) -> bool {
    op.kind == Kind::Doc || op.kind == Kind::DOC_SEGMENTS
}

impl Core {
    /// Whether this datastore has a proposal that is not decided.
    pub fn has_undecided(&self) -> bool {
        !self.sessions.is_empty()
    }

    /// Reads the node-local writes that wait for the proposals of earlier processes.
    pub(super) fn load_undecided(&mut self) -> Result<(), CoreError> {
        let supplied = Supplied::default();
        let names = Range::default().within(&name::local(WAITING.as_bytes()));
        let (rows, _) = Access::new(&self.now.shared, &supplied, true).rows(&names, 1 << 20, false)?;
        for (row, record) in rows {
            let Some(dot) = row.get(1..).and_then(parse_waiting) else { continue };
            let undecided =
                Undecided { number: dot.seq, local: log::decode_local(record)?, ..Undecided::default() };
            self.sessions.entry(dot.origin).or_default().undecided.push_back(undecided);
        }
        self.are_decisions_due = self.has_undecided();
        let layers = layers(&mut self.sessions, &mut self.now, &Decided::new());
        self.now.shared.state_mut().layers = layers;
        Ok(())
    }

    /// The proposal that a batch was, if this process has made it.
    pub(super) fn own_proposal(&mut self, batch: Dot) -> Option<&mut Undecided> {
        let session = self.sessions.get_mut(&batch.origin)?;
        session.undecided.iter_mut().find(|it| it.number == batch.seq && it.writer.is_some())
    }

    /// Ends a group: adds the node-local writes of the proposals that are decided by now, and stages the layers.
    pub(super) fn stage_decisions(&mut self, group: &mut Group) -> Result<Decided, CoreError> {
        let mut decided = Decided::new();
        if self.sessions.is_empty() {
            return Ok(decided);
        }
        for session in Vec::from_iter(self.sessions.keys().copied()) {
            let mut count = 0;
            while self.stage_decision(group, session, count)? {
                count += 1;
            }
            decided.extend((count > 0).then_some((session, count)));
        }
        if !decided.is_empty()
            || !group.proposed.is_empty()
            || self.now.staging.writes_under_layers(&self.now.shared)
        {
            self.now.staging.layers = Some(layers(&mut self.sessions, &mut self.now, &decided));
        }
        Ok(decided)
    }

    /// Returns whether the proposal at this place in its session's queue is decided.
    fn stage_decision(
        &mut self,
        group: &mut Group,
        session: Origin,
        place: usize,
    ) -> Result<bool, CoreError> {
        let Some(batch) = self.sessions.get(&session).and_then(|it| it.undecided.get(place)) else {
            return Ok(false);
        };
        let dot = Dot { origin: session, seq: batch.number };
        let has_local = !batch.local.is_empty();
        let is_published = self.now.vector.covers(dot);
        let mut local = if is_published { batch.local.clone() } else { Vec::new() };
        // A row that cannot be read decides nothing, and must not fail the group.
        if !is_published && !matches!(self.part(dot, 0), Ok(None)) {
            return Ok(false);
        }
        if has_local {
            local.push((waiting_key(dot), None));
            group.push(None, Source::Own, &local)?;
            self.stage_local(local);
        }
        Ok(true)
    }

    /// Frees what the decided proposals have held. Readers see the group that has decided them.
    pub(super) fn finish_decisions(&mut self, decided: Decided) {
        self.are_decisions_due = false;
        for (origin, count) in decided {
            let Some(session) = self.sessions.get_mut(&origin) else { continue };
            let published = self.now.vector.get(&origin);
            for batch in session.undecided.drain(..count).filter(|batch| batch.number <= published) {
                batch.holds.publish();
                batch.on_published.call();
            }
            if session.undecided.is_empty() && !session.is_broken {
                self.sessions.remove(&origin);
            }
        }
    }

    /// Forgets the proposals of a group that has failed. Some of the group may be in the log after a restart, so their sessions are
    /// broken: another batch must not get one of their numbers.
    pub(super) fn break_sessions(&mut self, group: &Group) {
        for origin in &group.proposed {
            if let Some(session) = self.sessions.get_mut(origin) {
                session.undecided.pop_back();
                session.is_broken = true;
            }
            self.now.shared.state_mut().layers.insert(*origin, Layer { is_broken: true, ..Layer::default() });
        }
    }
}

/// The layers of all sessions over `rows`.
pub(super) fn layers(
    sessions: &mut BTreeMap<Origin, Session>,
    rows: &mut Generation,
    decided: &Decided,
) -> Layers {
    let layer = |(origin, session): (&Origin, &mut Session)| {
        let decided = decided.iter().find(|(it, _)| it == origin).map_or(0, |(_, count)| *count);
        Some((*origin, session.layer(*origin, rows, decided)?))
    };
    sessions.iter_mut().filter_map(layer).collect()
}
