//! The receiving side of sync: digests, vectors and pages of others' logs.

use super::Cluster;
use super::news::RECENT_MS;
use super::push::Source;
use crate::digest::{digest, in_parts, part};
use crate::event::{Effect, LinkId, Millis};
use crate::link::{Asked, Link};
use bytes::Bytes;
use numax_crdt::{NodeId, Origin, VersionVector};
use numax_wire::{Answer, End, Message, News};
use rand::RngExt;
use rand::seq::SliceRandom;

/// Peers whose logs are read at once.
const PULLS_AT_ONCE: usize = 4;

/// While batches flow, digests always differ, and are answered with news. One in so many gets the vector all the same,
/// for what is no longer news.
const VECTOR_EVERY: u32 = 8;

/// Origins that a peer may claim to have: more than fit into the one frame that a vector has to travel in.
const MAX_ORIGINS: usize = 1_000_000;

impl Cluster {
    /// Asks a peer whether it has the same as we.
    pub(super) fn ask_somebody(&mut self, fx: &mut Vec<Effect>) {
        let able = |(_, link): &(&LinkId, &Link)| link.ready();
        // All links: behind two of one name there may be two copies of a node.
        let links: Vec<LinkId> = self.links.iter().filter(able).map(|(id, _)| *id).collect();
        if !links.is_empty()
            && let Some(link) = links.get(self.rng.random_range(0..links.len()))
        {
            // Among idle nodes digests are equal, and one part says that as well as a thousand.
            match self.recent.within(RECENT_MS, self.now) {
                true => self.send_digest(*link, fx),
                false => {
                    fx.push(Effect::Send { link: *link, message: Message::Digest(in_parts(&self.own, 1)) })
                }
            }
        }
    }

    pub(super) fn send_digest(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        fx.push(Effect::Send { link, message: Message::Digest(digest(&self.own)) });
    }

    pub(super) fn peer_digest(&mut self, link: LinkId, theirs: &[u64], fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        let first = !std::mem::replace(&mut state.answered, true);
        let ours = in_parts(&self.own, theirs.len());
        if ours == theirs {
            state.known.merge(&self.own);
            return self.compared(link, fx);
        }
        let busy = self.recent.within(self.config.sync_interval_ms, self.now);
        if busy && !first && !self.rng.random_ratio(1, VECTOR_EVERY) {
            self.tell_news(link, fx);
            return;
        }
        // The peer may have found our first digest equal to its own, and said nothing.
        state.compared = true;
        let differ: Vec<bool> = ours.iter().zip(theirs).map(|(ours, theirs)| ours != theirs).collect();
        let of_those = self
            .own
            .iter()
            .filter(|(origin, _)| differ.get(part(origin, theirs.len())).copied().unwrap_or_default());
        // The aliases that were told with the hello are ahead of this on its stream.
        let aliases = if first { state.aliases_told } else { state.aliases_known };
        let mut news = News::default();
        of_those.for_each(|(origin, seq)| news.add(*origin, self.aliases.get(origin, aliases), seq));
        let message =
            if news.aliased.is_empty() { Message::Vector(news.others) } else { Message::News(news) };
        fx.push(Effect::Send { link, message });
    }

    pub(super) fn peer_vector(&mut self, link: LinkId, vector: &VersionVector, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        state.known.merge(vector);
        if state.known.len() > MAX_ORIGINS {
            return self.malformed(link, format!("more than {MAX_ORIGINS} origins"), fx);
        }
        self.expect(link, vector);
        self.compared(link, fx);
    }

    /// Asks for whatever is lacking: for batches and for state in turn, while there is both to ask for.
    pub(super) fn go_on(&mut self, fx: &mut Vec<Effect>) {
        if self.transfer.as_ref().is_some_and(|transfer| transfer.is_next) {
            self.ask_for_state(fx);
            self.pull(fx);
        } else {
            self.pull(fx);
            self.ask_for_state(fx);
        }
        self.look_whether_joined(fx);
        self.check_catch_up(fx);
    }

    /// Asks peers that have what we lack for batches, unless these are on their way. If no log reaches back so far, state
    /// has to be transferred.
    pub(super) fn pull(&mut self, fx: &mut Vec<Effect>) {
        let mut busy = Vec::new();
        let mut links = Vec::new();
        for (id, link) in &self.links {
            if link.pulling_until > self.now {
                busy.push(*id);
            } else if !link.ahead.is_empty() || link.behind {
                links.push(*id);
            }
        }
        links.shuffle(&mut self.rng);
        // Whose log was being read goes on.
        links.sort_by_key(|link| self.links.get(link).is_none_or(|link| !link.more));
        // A transfer needs peers that are free to give state.
        let most = if self.transfer.is_some() { 1 } else { PULLS_AT_ONCE };
        let mut lacking = false;
        let mut hope = false;
        for link in links {
            let Some(state) = self.links.get_mut(&link).filter(|_| busy.len() < most) else { continue };
            let have = |origin: &Origin| self.own.get(origin).max(self.received.get(origin));
            // No pass over all that a peer names, unless it is asked: it may name a million, and every frame leads here.
            if state.lacking(have).next().is_none() {
                (state.ahead, state.behind, state.more) = (VersionVector::default(), false, false);
                continue;
            }
            (lacking, hope) = (true, hope || !state.behind);
            let Some(state) = self.links.get(&link).filter(|state| !state.behind && state.free()) else {
                continue;
            };
            let taken = |origin: &Origin| {
                busy.iter()
                    .filter_map(|other| self.links.get(other))
                    .any(|other| other.pulling.get(origin) > 0)
            };
            let is_pushed = |origin: &Origin| {
                self.links
                    .values()
                    .any(|other| other.is_pushing_next(origin, have(origin), &self.swim, self.now))
            };
            let from: VersionVector =
                state.lacking(have).filter(|(origin, _)| !taken(origin) && !is_pushed(origin)).collect();
            if !from.is_empty() {
                self.ask_for_batches(link, from, fx);
                busy.push(link);
            }
        }
        if !busy.is_empty() {
            return;
        }
        match (lacking, hope) {
            (true, false) => self.begin_transfer(fx),
            (false, _) => self.transfer_is_not_needed(),
            _ => {}
        }
    }

    /// Asks for a page of a peer's log.
    fn ask_for_batches(&mut self, link: LinkId, from: VersionVector, fx: &mut Vec<Effect>) {
        let id = self.next_request();
        let Some(state) = self.links.get_mut(&link) else { return };
        state.asked = Some(Asked { id, heard: self.now, state_from: None });
        state.pulling_until = self.now.plus(self.config.pull_patience_ms);
        self.transfer.iter_mut().for_each(|transfer| transfer.is_next = true);
        let from = (!std::mem::take(&mut state.more)).then_some(from);
        if let Some(from) = &from {
            state.pulling.clone_from(from);
            let mut writers: Vec<NodeId> = from.iter().map(|(origin, _)| origin.node).collect();
            writers.dedup();
            writers.truncate(numax_swim::MAX_MEMBERS);
            writers.retain(|writer| self.routes.pulled(*writer, link));
            if !writers.is_empty() {
                fx.push(Effect::Send { link, message: Message::Graft(writers) });
            }
        }
        fx.push(Effect::Send { link, message: Message::Pull { id, from } });
    }

    /// A piece of an answer came.
    pub(super) fn piece(
        &mut self,
        link: LinkId,
        id: u64,
        (at, of): (usize, usize),
        bytes: Bytes,
        fx: &mut Vec<Effect>,
    ) {
        if id == 0 || id > self.last_request {
            return self.malformed(link, "the peer sent a response without a request".into(), fx);
        }
        let Some(state) = self.links.get_mut(&link) else { return };
        if state.asked.as_ref().is_some_and(|asked| asked.id == id) {
            state.note_answer_progress(self.now, self.config.pull_patience_ms);
        }
        let Some(answer) = state.incoming.take(id, at, of, bytes) else { return };
        let asked = state.asked.take_if(|asked| asked.id == id);
        match (Answer::decode(answer), asked) {
            (Err(error), _) => self.refuse(link, error.into(), fx),
            (Ok(Answer::Batches { batches, end }), Some(Asked { state_from: None, .. })) => {
                state.pulling_until = Millis::NEVER;
                if batches.is_empty() {
                    self.page_done(link, Some(end), false, fx);
                } else {
                    self.ingest(link, batches, Source::Page(end), fx);
                }
            }
            (Ok(Answer::Batches { batches, .. }), _) => self.ingest(link, batches, Source::LatePage, fx),
            (Ok(Answer::State(page)), Some(Asked { state_from: Some(from), .. })) => {
                self.state_page(link, &from, page, fx);
            }
            (Ok(Answer::State(_)), _) => {}
        }
    }

    /// A page is applied, or brought nothing. One that brought nothing, and does not wait for the next, ends the matter for
    /// this round: asking again at once would bring the same.
    pub(super) fn page_done(&mut self, link: LinkId, page: Option<End>, gained: bool, fx: &mut Vec<Effect>) {
        let Some(end) = page else { return };
        if let Some(state) = self.links.get_mut(&link) {
            state.pulling_until = self.now;
            match end {
                End::Behind => state.behind = true,
                _ if !gained && !state.more => state.ahead = VersionVector::default(),
                // What came may lead to where the logs of others begin.
                End::Done => self.nobody_is_behind(),
                End::More => state.more = true,
            }
        }
        if end == End::Behind {
            // Another's log may reach back, or state is needed from its beginning: that comes before all else.
            self.pull(fx);
        }
        self.go_on(fx);
    }
}
