//! The sending side of sync: reads pages of log and state for peers, and sends them.

use super::Cluster;
use crate::event::{Effect, LinkId, Report};
use crate::link::Wanted;
use bytes::Bytes;
use numax_crdt::{LogPage, PageRequest, Read};
use numax_wire::{Answer, End, Vectors};
use rand::seq::SliceRandom;

impl Cluster {
    /// A peer asks for a page.
    pub(super) fn asked(&mut self, link: LinkId, id: u64, wanted: Wanted, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link).filter(|link| link.serving.last < id) else { return };
        state.serving.last = id;
        if matches!(wanted, Wanted::Log(None))
            || matches!(&wanted, Wanted::State { from, .. } if !from.is_empty())
        {
            state.lags_until = self.now.plus(self.config.sync_interval_ms);
        }
        if matches!(wanted, Wanted::State { .. }) {
            state.in_transfer_until = self.now.plus(self.config.transfer_patience_ms);
        }
        state.serving.waiting = Some((id, wanted));
        self.serve(link, fx);
    }

    /// Starts reading the page that a peer waits for, if nothing stands against it.
    fn serve(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let busy = self.reads.values().any(|(reading, ..)| *reading == link);
        if busy || self.reads.len() >= self.config.reads_at_once {
            return;
        }
        let request = self.next_request();
        let max_bytes = self.config.page_bytes;
        let Some(serving) = self.links.get_mut(&link).map(|state| &mut state.serving) else { return };
        let Some((id, wanted)) = serving.waiting.take() else { return };
        let (read, nothing) = match wanted {
            Wanted::Log(from) => {
                if let Some(from) = from {
                    let after = |(origin, seq)| match from.get(origin) {
                        0 => (*origin, seq),
                        first => (*origin, first - 1),
                    };
                    serving.after = self.own.iter().map(after).collect();
                    serving.cursor = None;
                }
                let after = serving.after.clone();
                let cursor = serving.cursor;
                let nothing = Answer::Batches { batches: Vec::new(), end: End::Done };
                (Read::Log { after, cursor, max_bytes }, nothing)
            }
            Wanted::State { from, vectors, abridged } => {
                vectors.into_iter().for_each(|vectors| serving.vectors = vectors);
                let Vectors { knows, needs } = serving.vectors.clone();
                (Read::State(PageRequest { from, knows, needs, abridged, max_bytes }), Answer::State(None))
            }
        };
        self.reads.insert(request, (link, id, nothing));
        fx.push(Effect::Read { request, read });
    }

    /// A page of our log was read; none if it does not reach back so far.
    pub(super) fn log_read(&mut self, request: u64, page: Option<LogPage>, fx: &mut Vec<Effect>) {
        let Some((link, id, _)) = self.reads.remove(&request) else { return };
        let (batches, next, end) = match page {
            None => (Vec::new(), None, End::Behind),
            Some(LogPage { batches, next: None }) => (batches, None, End::Done),
            Some(LogPage { batches, next }) => (batches, next, End::More),
        };
        if let Some(state) = self.links.get_mut(&link) {
            state.serving.cursor = next;
            if next.is_none() {
                state.lags_until = self.now;
            }
            if batches.is_empty() && end == End::More {
                // A long stretch of log that the peer has. It waits for batches, so read on.
                state.serving.waiting.get_or_insert((id, Wanted::Log(None)));
            } else {
                let batches =
                    batches.iter().map(|batch| self.aliases.pack(batch, state.aliases_known)).collect();
                self.answer(link, id, &Answer::Batches { batches, end }, fx);
            }
        }
        self.serve_waiting(fx);
    }

    /// A page of our state was read.
    pub(super) fn state_read(&mut self, request: u64, page: Bytes, fx: &mut Vec<Effect>) {
        let Some((link, id, _)) = self.reads.remove(&request) else { return };
        self.answer(link, id, &Answer::State(Some(page)), fx);
        self.serve_waiting(fx);
    }

    /// A page could not be read: the peer is not kept waiting.
    pub(super) fn not_read(&mut self, request: u64, reason: String, fx: &mut Vec<Effect>) {
        let Some((link, id, nothing)) = self.reads.remove(&request) else { return };
        let peer = self.links.get(&link).map(|state| state.peer);
        fx.extend(peer.map(|peer| Effect::Report(Report::ReadFailed { peer, reason })));
        self.answer(link, id, &nothing, fx);
        self.serve_waiting(fx);
    }

    /// Serves those that had to wait for their turn, in an order that starves nobody.
    fn serve_waiting(&mut self, fx: &mut Vec<Effect>) {
        let waiting = self.links.iter().filter(|(_, link)| link.serving.waiting.is_some());
        let mut waiting: Vec<LinkId> = waiting.map(|(id, _)| *id).collect();
        waiting.shuffle(&mut self.rng);
        for link in waiting {
            self.serve(link, fx);
        }
    }

    fn answer(&mut self, link: LinkId, id: u64, answer: &Answer, fx: &mut Vec<Effect>) {
        if let Some(state) = self.links.get_mut(&link) {
            state.serving.sending = Some((id, answer.encode(), 0));
            self.send_pieces(link, fx);
        }
    }

    /// Goes on with an answer as far as the transport has room: it would drop what is too much, and the answer with it.
    pub(super) fn send_pieces(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        let piece = self.config.piece_bytes;
        while state.backlog <= self.config.backlog_bytes / 8
            && let Some((id, answer, sent)) = &mut state.serving.sending
        {
            fx.push(Effect::Send { link, message: Answer::piece(*id, answer, *sent, piece) });
            state.backlog += piece as u64;
            *sent += piece;
            if *sent >= answer.len() {
                state.serving.sending = None;
            }
        }
    }
}
