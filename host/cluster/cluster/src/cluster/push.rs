//! New batches, out and in.

use super::Cluster;
use super::transit::Pushes;
use crate::event::{Effect, LinkId, Millis, Report};
use crate::link::Link;
use crate::routes::Arrival;
use bytes::Bytes;
use numax_crdt::{Ask, BatchHeader, Dot, Ingested, NodeId, Origin, VersionVector};
use numax_wire::{End, MAX_BATCHES, MAX_FRAME, Message, WireError, unpack};
use std::collections::BTreeMap;

/// Bytes after which a push is split into several messages.
const PUSH_BYTES: usize = 1024 * 1024;

/// A page with more batches than this is catching up, and no repair of a few lost pushes.
const FEW: usize = 32;

/// For how many milliseconds the next push is waited for on a full link: the largest batch at 4 Mbit/s.
const NEXT_PUSH_MS: u64 = 10_000;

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
    bytes: usize,
    pub(super) came: Millis,
    /// The last of them of each origin.
    last: VersionVector,
    /// What must be here for the batches to be applied, and was not when they came. Their sender has it.
    needs: VersionVector,
    /// For a page that we asked for: what comes after it.
    page: Option<End>,
}

impl Cluster {
    /// A peer grafts or prunes its link for these writers.
    pub(super) fn set_child(&mut self, link: LinkId, writers: &[NodeId], wanted: bool) {
        for writer in writers {
            self.routes.of(*writer, &mut self.rng).set_child(link, wanted);
        }
    }

    /// Pushes batches whose sync has begun, so that the peers' syncs overlap this node's.
    pub(super) fn push_ahead(&mut self, mut batches: Vec<(Dot, Bytes)>, fx: &mut Vec<Effect>) {
        // The sync may have ended before the protocol has heard of its beginning.
        batches.retain(|(dot, _)| dot.origin.node == self.identity.node && !self.own.covers(*dot));
        self.push(&batches, fx);
        batches.iter().for_each(|(dot, _)| self.pushed_ahead.set_max(dot.origin, dot.seq));
    }

    pub(super) fn forget_pushed_ahead(&mut self) {
        if self.own.covers_vector(&self.pushed_ahead) {
            self.pushed_ahead = VersionVector::new();
        }
    }

    /// Sends batches that were just applied down their writers' trees.
    pub(super) fn push(&mut self, batches: &[(Dot, Bytes)], fx: &mut Vec<Effect>) {
        let mut chosen: BTreeMap<LinkId, Vec<&(Dot, Bytes)>> = BTreeMap::new();
        // Of what came in bulk only the batch that children are asked for: it shows them the gap, which they would take for a full link.
        for batch @ (dot, _) in batches {
            let is_awaited = || self.awaited.get(&dot.origin).is_some_and(|it| it.seq == dot.seq);
            if !self.pushed_ahead.covers(*dot) && (!self.caught_up.covers(*dot) || is_awaited()) {
                self.choose_children(*dot, |child| chosen.entry(child).or_default().push(batch));
            }
        }
        let all: Vec<Pushes> =
            chosen.into_iter().filter(|(link, batches)| self.admit_push(*link, batches.len(), fx)).collect();
        for pushes @ (link, batches) in &all {
            self.announce(pushes, &all, fx);
            self.push_to(*link, batches, fx);
        }
    }

    /// Whether a link has room for a push of so many batches. Reports them as dropped if it has none.
    fn admit_push(&mut self, link: LinkId, batches: usize, fx: &mut Vec<Effect>) -> bool {
        let Some(state) = self.links.get_mut(&link) else { return false };
        // Behind a gap pushes cannot be applied, and on a slow line they would crowd out the pages that fill it.
        let mending = state.backlog > self.config.backlog_bytes / 8 || state.serving.has_more();
        let starves_page = state.serving.sending.is_some() && state.is_full(self.config.backlog_bytes);
        state.dropped =
            state.backlog > self.config.backlog_bytes || starves_page || (state.dropped && mending);
        if state.dropped {
            state.lags_until = self.now.plus(self.config.sync_interval_ms);
            fx.push(Effect::Report(Report::PushDropped { peer: state.peer, batches: batches as u64 }));
        }
        !state.dropped
    }

    fn push_to(&mut self, link: LinkId, batches: &[&(Dot, Bytes)], fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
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
        self.probe_if_busy(link, batches.iter().map(|(_, batch)| batch.len()).sum(), fx);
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
        if source == Source::Push {
            headers.iter().for_each(|header| state.announced.note_arrival(header.dot(), self.now));
        }
        let page = if let Source::Page(end) = source { Some(end) } else { None };
        if page.is_none() && state.ingesting > 0 && state.ingesting + bytes > self.config.ingest_bytes {
            state.lost_pushes();
            let batches = batches.len() as u64;
            return fx.push(Effect::Report(Report::PushDropped { peer: state.peer, batches }));
        }
        let mut last = VersionVector::default();
        let mut needs = VersionVector::default();
        let mut pruned = Vec::new();
        for header in headers {
            let dot @ Dot { origin, seq } = header.dot();
            let own = self.own.get(&origin);
            let before = seq.saturating_sub(1);
            let have = own.max(self.received.get(&origin));
            if have == before {
                self.received.set(origin, seq);
            }
            if source == Source::Push {
                if let Some(wanted) = state.wanted_acks.get_mut(&origin) {
                    wanted.pushes_until = self.now.plus(if have >= before { NEXT_PUSH_MS } else { 0 });
                }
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
        self.ingests.insert(request, Ingest { link, bytes, came: self.now, last, needs, page });
        fx.push(Effect::Ask { request, ask: Ask::Ingest(batches) });
    }

    pub(super) fn ingested(&mut self, request: u64, outcome: Result<Ingested, String>, fx: &mut Vec<Effect>) {
        let Some(Ingest { link, bytes, last, needs, page, .. }) = self.ingests.remove(&request) else {
            return;
        };
        if !matches!(outcome, Ok(Ingested { rejected: 0, .. })) {
            last.iter().for_each(|(origin, _)| self.received.set(*origin, 0));
            self.links.entry(link).and_modify(Link::lost_pushes);
            // Those that find no room to wait for others say nothing of the log.
            if outcome.is_err() || self.own.covers_vector(&needs) {
                self.meter.stalls(self.now);
            }
        } else if matches!(outcome, Ok(Ingested { applied: 1.., .. })) {
            self.meter.took(bytes, self.now);
            if page == Some(End::More) {
                self.note_page(Some(link));
            }
        }
        let Some(state) = self.links.get_mut(&link) else { return };
        state.ingesting = state.ingesting.saturating_sub(bytes);
        let (gained, waits) = match outcome {
            Ok(Ingested { malformed: 1.., .. }) => {
                let detail = "the peer sent a batch that cannot be decoded".to_string();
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
    let mut headers = Vec::with_capacity(batches.len());
    let mut bytes = 0;
    for batch in batches {
        *batch = unpack(std::mem::take(batch), aliases).map_err(|error| format!("a batch: {error}"))?;
        bytes += batch.len();
        if bytes > MAX_FRAME {
            return Err(format!("the peer pushed more than {MAX_FRAME} bytes of batches at once"));
        }
        headers.push(BatchHeader::peek(batch).map_err(|error| format!("a batch: {error}"))?);
    }
    Ok((headers, bytes))
}
