//! New batches, out and in.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis, Report};
use crate::link::Link;
use crate::routes::Arrival;
use bytes::Bytes;
use numax_crdt::{Ask, BatchHeader, Dot, Ingested, NodeId, Origin, VersionVector};
use numax_wire::{End, MAX_BATCHES, MAX_FRAME, Message, WireError, unpack};
use std::collections::BTreeMap;

/// Bytes after which a push is split into several messages.
const PUSH_BYTES: usize = 1024 * 1024;

/// A page with more batches than this is catching up, and no repair of a few lost pushes. A writer with more in one tick is told
/// to slow down while frames wait.
const FEW: usize = 32;

/// Writers are told to slow down when batches have waited so many milliseconds for the log, and so many bytes of theirs wait.
const BEHIND_MS: u64 = 250;
const BEHIND_BYTES: usize = 32 * 1024;

/// A log that has taken nothing for so long is stuck. It slows nobody, or that would be for good.
const STUCK_MS: u64 = 30_000;

/// Each time that it is told so, a writer stays slow for that much longer. Its rate is halved for each [`HALVING_MS`] that it has
/// yet to be. So that comes back by steps: at once, a flood would fill the peer's queue anew before it could say so.
const SLOW_MS: u64 = 800;
const HALVING_MS: u64 = 2_000;
const HALVINGS: u64 = 4;

/// A link that batches have filled for so long carries less than is written, and not only a burst.
const FULL_MS: u64 = 3_000;

/// How batches came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Push,
    /// As the page that we wait for, with what comes after it.
    Page(End),
    /// As the answer to a request that was given up.
    LatePage,
}

/// Batches on their way into the log.
#[derive(Debug)]
pub(super) struct Ingest {
    link: LinkId,
    /// Their bytes, by writer.
    writers: Vec<(NodeId, usize)>,
    came: Millis,
    /// The last of them of each origin.
    last: VersionVector,
    /// What must be here for the batches to be applied, and was not when they came. Their sender has it.
    needs: VersionVector,
    /// For a page that we asked for: what comes after it.
    page: Option<End>,
}

impl Cluster {
    /// To how many peers that listen a batch is pushed at most. A little above the logarithm of the cluster's size, the first batch
    /// of a writer reaches nearly every node in a few hops.
    fn fanout(&self) -> usize {
        let nodes = self.swim.count_living().max(self.routes.links()) + 1;
        self.config.fanout.unwrap_or((nodes.next_power_of_two().trailing_zeros() as usize + 1).max(3))
    }

    /// A peer grafts or prunes its link for these writers.
    pub(super) fn set_child(&mut self, link: LinkId, writers: &[NodeId], wanted: bool) {
        for writer in writers {
            self.routes.of(*writer, &mut self.rng).set_child(link, wanted);
        }
    }

    /// Sends batches that were just applied down their writers' trees.
    pub(super) fn push(&mut self, batches: &[(Dot, Bytes)], fx: &mut Vec<Effect>) {
        let fanout = self.fanout();
        let mut chosen: BTreeMap<LinkId, Vec<&(Dot, Bytes)>> = BTreeMap::new();
        for batch @ (dot, _) in batches.iter().filter(|(dot, _)| !self.caught_up.covers(*dot)) {
            let mut room = fanout;
            for child in &self.routes.of(dot.origin.node, &mut self.rng).children {
                // What a node has written it has, unless it lost it; then it asks for it.
                let lacks =
                    |link: &&Link| link.compared && link.peer != dot.origin.node && !link.known.covers(*dot);
                let Some(link) = self.links.get(child).filter(lacks) else { continue };
                // One that does not listen may have no other link, and would pull the same bytes a second later.
                if self.swim.member(link.peer).is_none_or(|member| member.profile().listens()) {
                    let Some(left) = room.checked_sub(1) else { continue };
                    room = left;
                }
                chosen.entry(*child).or_default().push(batch);
            }
        }
        for (link, batches) in chosen {
            self.push_to(link, &batches, fx);
        }
    }

    fn push_to(&mut self, link: LinkId, batches: &[&(Dot, Bytes)], fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        // Behind a gap pushes cannot be applied, and on a slow line they would crowd out the pages that fill it.
        let mending = state.backlog > self.config.backlog_bytes / 8 || state.serving.has_more();
        state.dropped = state.backlog > self.config.backlog_bytes || (state.dropped && mending);
        if state.dropped {
            state.lags_until = self.now.plus(self.config.sync_interval_ms);
            let batches = batches.len() as u64;
            return fx.push(Effect::Report(Report::PushDropped { peer: state.peer, batches }));
        }
        let mut message = Vec::new();
        let mut size = 0;
        for (dot, batch) in batches {
            let full = size + batch.len() > PUSH_BYTES || message.len() == MAX_BATCHES;
            if full && !message.is_empty() {
                fx.push(Effect::Send { link, message: Message::Push(std::mem::take(&mut message)) });
                size = 0;
            }
            size += batch.len();
            state.told.set(dot.origin, dot.seq);
            message.push(self.aliases.pack(batch, state.aliases_known));
        }
        fx.push(Effect::Send { link, message: Message::Push(message) });
    }

    /// Hands batches to the replica and notes that the peer has them. They are handed over even if we have them: the
    /// replica compares them with what it has, which is how two payloads under one dot are found.
    pub(super) fn ingest(
        &mut self,
        link: LinkId,
        mut batches: Vec<Bytes>,
        source: Source,
        fx: &mut Vec<Effect>,
    ) {
        let request = self.next_request();
        let Some(state) = self.links.get_mut(&link).filter(|_| !batches.is_empty()) else { return };
        let (headers, bytes) = match unpack_all(&mut batches, &state.aliases) {
            Ok(read) => read,
            Err(detail) => return self.malformed(link, detail, fx),
        };
        let page = if let Source::Page(end) = source { Some(end) } else { None };
        if page.is_none() && state.ingesting > 0 && state.ingesting + bytes > self.config.ingest_bytes {
            let batches = batches.len() as u64;
            return fx.push(Effect::Report(Report::PushDropped { peer: state.peer, batches }));
        }
        let (mut last, mut needs) = (VersionVector::default(), VersionVector::default());
        let (mut pruned, mut writers) = (Vec::new(), Vec::new());
        for (header, batch) in headers.into_iter().zip(&batches) {
            let dot @ Dot { origin, seq } = header.dot();
            match writers.last_mut() {
                Some((writer, bytes)) if *writer == origin.node => *bytes += batch.len(),
                _ => writers.push((origin.node, batch.len())),
            }
            if self.frames_wait.is_some_and(|since| self.now.since(since) >= BEHIND_MS) {
                *self.late_of.entry(origin.node).or_default() += 1;
            }
            let (own, before) = (self.own.get(&origin), seq.saturating_sub(1));
            let have = own.max(self.received.get(&origin));
            if have == before {
                self.received.set(origin, seq);
            }
            if source == Source::Push {
                match self.routes.of(origin.node, &mut self.rng).pushed(link, state.peer, dot) {
                    Arrival::First => self.missing.count_push(seq <= have),
                    Arrival::Prune => pruned.push(origin.node),
                    Arrival::Again => {}
                }
            }
            // Who has a batch has all batches before it of the same origin, and all that its writer had.
            let lacking = header.heads.into_iter().filter(|head| !self.own.covers(*head));
            for dot in lacking.chain((own < before).then_some(Dot { origin, seq: before })) {
                needs.set_max(dot.origin, dot.seq);
            }
            last.set_max(origin, seq);
        }
        if !pruned.is_empty() {
            fx.push(Effect::Send { link, message: Message::Prune(pruned) });
        }
        if source != Source::Push && (batches.len() > FEW || page == Some(End::More)) {
            self.caught_up.merge(&last);
        }
        state.known.merge(&last);
        state.known.merge(&needs);
        state.ingesting += bytes;
        for (writer, bytes) in &writers {
            *self.ingesting_of.entry(*writer).or_default() += bytes;
        }
        self.tick_soon();
        self.ingests.insert(request, Ingest { link, writers, came: self.now, last, needs, page });
        fx.push(Effect::Ask { request, ask: Ask::Ingest(batches) });
    }

    /// Tells the writers of what waits if this node does not keep up. Their links do not show it: those are read whatever waits for the
    /// log, and their windows hide tens of thousands of small frames.
    pub(super) fn tell_if_behind(&mut self, fx: &mut Vec<Effect>) {
        let oldest = self.ingests.values().next().map_or(self.now, |oldest| oldest.came);
        if !self.ingests.is_empty() {
            self.tick_soon();
        }
        // One large batch or page alone holds up nothing.
        let log_is_behind = self.ingests.len() > 1
            && self.now.since(oldest) >= BEHIND_MS
            && self.now.since(oldest.max(self.ingested_at)) <= STUCK_MS;
        let late_of = std::mem::take(&mut self.late_of);
        for (&link, state) in self.links.iter().filter(|(_, state)| state.ready()) {
            if log_is_behind && self.ingesting_of.get(&state.peer) >= Some(&BEHIND_BYTES)
                || late_of.get(&state.peer) > Some(&FEW)
            {
                fx.push(Effect::Send { link, message: Message::SlowDown });
            }
        }
    }

    /// A peer does not keep up with what this node writes. It says so again while that lasts.
    pub(super) fn slow_down(&mut self, link: LinkId) {
        if let Some(state) = self.links.get_mut(&link) {
            let longest = self.now.plus((HALVINGS + 1) * HALVING_MS - 1);
            state.slow_until = state.slow_until.max(self.now).plus(SLOW_MS).min(longest);
        }
    }

    /// The same for a slow link, of which its peer sees nothing.
    pub(super) fn slow_down_if_full(&mut self, link: LinkId) {
        let Some(state) = self.links.get_mut(&link) else { return };
        // Behind a dropped push they go page by page, with pauses between.
        let most = self.config.backlog_bytes / if state.dropped { 64 } else { 4 };
        if state.backlog.saturating_sub(state.fleeting) <= most {
            state.slows_at.take_if(|at| !state.dropped || self.now.since(*at) > FULL_MS);
        } else if *state.slows_at.get_or_insert(self.now.plus(FULL_MS)) <= self.now {
            state.slows_at = Some(self.now.plus(SLOW_MS / 4));
            self.slow_down(link);
        }
    }

    /// By how much the rate is to be divided that writers have while a [peer lags](Cluster::lagging_peer). It grows for as long as one
    /// asks to slow down: many nodes may write to it.
    #[must_use]
    pub fn slowdown(&self) -> usize {
        let links = self.links.values().filter(|_| self.config.flow_control);
        1 << links.map(|link| link.slow_until.since(self.now) / HALVING_MS).max().unwrap_or(0).min(HALVINGS)
    }

    pub(super) fn ingested(&mut self, request: u64, outcome: Result<Ingested, String>, fx: &mut Vec<Effect>) {
        let Some(Ingest { link, writers, last, needs, page, .. }) = self.ingests.remove(&request) else {
            return;
        };
        self.ingested_at = self.now;
        for (writer, bytes) in &writers {
            match self.ingesting_of.get_mut(writer) {
                Some(all) if *all > *bytes => *all -= bytes,
                _ => _ = self.ingesting_of.remove(writer),
            }
        }
        if !matches!(outcome, Ok(Ingested { rejected: 0, .. })) {
            last.iter().for_each(|(origin, _)| self.received.set(*origin, 0));
        }
        let Some(state) = self.links.get_mut(&link) else { return };
        state.ingesting = state.ingesting.saturating_sub(writers.iter().map(|(_, bytes)| bytes).sum());
        let (gained, waits) = match outcome {
            Ok(Ingested { malformed: 1.., .. }) => {
                let detail = "one of your batches cannot be read".to_string();
                return self.refuse(link, WireError::OpRejected { detail }, fx);
            }
            // Its log is of no more use than one that does not reach back.
            Ok(Ingested { oversized: 1.., .. }) if page.is_some() => {
                self.expect(link, &needs);
                return self.page_done(link, Some(End::Behind), false, fx);
            }
            Ok(outcome) => (outcome.applied > 0, outcome.pending + outcome.rejected > 0),
            Err(reason) => {
                fx.push(Effect::Report(Report::IngestFailed { reason }));
                return self.page_done(link, page, false, fx);
            }
        };
        match waits {
            true => {
                // What they wait for comes with a later page if it was asked for.
                let asked_for = |(origin, _)| state.pulling.get(origin) > 0;
                if page == Some(End::More) {
                    state.more = state.ahead.covers_vector(&needs) && needs.iter().all(asked_for);
                    state.ahead.merge(&needs);
                }
                self.expect(link, &needs);
            }
            false => self.own.merge(&last),
        }
        match page {
            None if waits => self.pull(fx),
            page => self.page_done(link, page, gained, fx),
        }
    }
}

/// Unpacks batches in place, and gives their headers and their bytes together; or what is wrong with them.
fn unpack_all(batches: &mut [Bytes], aliases: &[Origin]) -> Result<(Vec<BatchHeader>, usize), String> {
    let (mut headers, mut bytes) = (Vec::with_capacity(batches.len()), 0);
    for batch in batches {
        *batch = unpack(std::mem::take(batch), aliases).map_err(|error| format!("a batch: {error}"))?;
        bytes += batch.len();
        if bytes > MAX_FRAME {
            return Err(format!("batches of more than {MAX_FRAME} bytes at once"));
        }
        headers.push(BatchHeader::peek(batch).map_err(|error| format!("a batch: {error}"))?);
    }
    Ok((headers, bytes))
}
