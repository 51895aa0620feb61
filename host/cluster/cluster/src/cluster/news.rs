//! Links tell each other what advanced, so that a broken tree is noticed sooner than by a digest, and cheaper.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use numax_crdt::{Dot, Origin};
use numax_wire::{Message, News};
use std::collections::BTreeMap;

/// How often one link is told, and missing batches are looked at, while anything happens; in milliseconds.
const TICK_MS: u64 = 200;

/// For how long after the last batch links are told: three of them. Nineteen in twenty nodes then hear of a single write
/// from somebody, and the others by the next digest.
const TELL_MS: u64 = 3 * TICK_MS;

/// For how long an origin that has advanced is news: until every link has had its turn. This keeps the work from growing
/// with all origins that there ever were.
pub(super) const RECENT_MS: u64 = 10_000;

/// What there is to tell.
#[derive(Debug, Default)]
pub(super) struct Recent {
    /// The origins that advanced lately: to which batch, and when.
    origins: BTreeMap<Origin, (u64, Millis)>,
    last: Option<Millis>,
    /// The link that was told last.
    turn: Option<LinkId>,
}

impl Recent {
    /// Whether anything has advanced within so many milliseconds.
    pub(super) fn within(&self, ms: u64, now: Millis) -> bool {
        self.last.is_some_and(|last| now.since(last) <= ms)
    }
}

impl Cluster {
    /// This node has all batches of an origin up to this one.
    pub(super) fn advanced(&mut self, Dot { origin, seq }: Dot) {
        self.own.set_max(origin, seq);
        self.recent.origins.insert(origin, (seq, self.now));
        // Aliases are few and never freed, and most origins that a node catches up with write no more.
        if !self.caught_up.covers(Dot { origin, seq }) {
            self.aliases.add(origin);
        }
        self.recent.last = Some(self.now);
        self.tick_soon();
    }

    pub(super) fn tick_soon(&mut self) {
        self.next_tick = self.next_tick.min(self.now.plus(TICK_MS));
    }

    pub(super) fn tick(&mut self, fx: &mut Vec<Effect>) {
        self.next_tick = Millis::NEVER;
        self.recent.origins.retain(|_, (_, at)| self.now.since(*at) < RECENT_MS);
        if self.recent.within(TELL_MS, self.now) {
            self.tell_next_link(fx);
            self.tick_soon();
        }
        self.tick_acks(fx);
        self.tick_copies(fx);
        self.pull_overdue(fx);
    }

    fn tell_next_link(&mut self, fx: &mut Vec<Effect>) {
        let mut links: Vec<LinkId> =
            self.links.iter().filter(|(_, link)| link.answered).map(|(id, _)| *id).collect();
        let done = links.partition_point(|link| Some(*link) <= self.recent.turn);
        links.rotate_left(done);
        self.recent.turn = links.into_iter().find(|link| self.tell_news(*link, fx));
    }

    /// Tells a link what its peer may lack and has not heard of from us. Says whether there was any.
    pub(super) fn tell_news(&mut self, link: LinkId, fx: &mut Vec<Effect>) -> bool {
        let Some(state) = self.links.get_mut(&link) else { return false };
        let mut news = News::default();
        for (&origin, &(seq, _)) in &self.recent.origins {
            if state.told.get(&origin) < seq && state.known.get(&origin) < seq {
                state.told.set(origin, seq);
                news.add(origin, self.aliases.get(&origin, state.aliases_known), seq);
            }
        }
        let any = news != News::default();
        if any {
            fx.push(Effect::Send { link, message: Message::News(news) });
        }
        any
    }

    pub(super) fn peer_news(&mut self, link: LinkId, news: News, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get(&link) else { return };
        let mut vector = news.others;
        for (alias, seq) in news.aliased {
            // Only the first news of a link has aliases that were not confirmed. If those were lost, so is this.
            let Some(origin) = state.aliases.get(alias) else { return };
            vector.set_max(*origin, seq);
        }
        self.peer_vector(link, &vector, fx);
    }

    /// Tells a link the aliases that are new to it.
    pub(super) fn tell_aliases(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        let first = std::mem::replace(&mut state.aliases_told, self.aliases.origins().len());
        if let Some(new @ [_, ..]) = self.aliases.origins().get(first..) {
            fx.push(Effect::Send { link, message: Message::Aliases { first, origins: new.to_vec() } });
        }
    }

    pub(super) fn peer_aliases(
        &mut self,
        link: LinkId,
        first: usize,
        origins: Vec<Origin>,
        fx: &mut Vec<Effect>,
    ) {
        // After a gap nothing more is confirmed, and the peer spells origins out.
        if let Some(state) = self.links.get_mut(&link).filter(|state| state.aliases.len() == first) {
            state.aliases.extend(origins);
            fx.push(Effect::Send { link, message: Message::AliasesKnown(state.aliases.len()) });
        }
    }
}
