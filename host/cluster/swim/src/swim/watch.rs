//! Who is there: neighbours are asked, and accused when they do not answer.

use super::Swim;
use crate::table::Taken;
use crate::{Accuser, Effect, Member, Message, Millis, State};
use numax_crdt::NodeId;

/// How long a neighbour has to answer, in milliseconds: time to send a question three times over a bad line.
const ANSWER_MS: u64 = 2_000;

/// On a long link it has this many round trips instead.
const ANSWER_ROUND_TRIPS: u64 = 2;

/// How much longer one has whom nobody accuses yet: for each member, and at most. Every false accusation goes to all, so
/// what they cost a node grows with the cluster. The most is time to send the question once more.
const GRACE_MS: (u64, u64) = (8, 1_500);

/// How long it may take to get a link with a neighbour.
const LINK_MS: u64 = 4_000;

/// How bad our own state may get. Each step lengthens the time that others have to answer.
const WORST: u64 = 7;

/// A neighbour that was asked, or dialled.
#[derive(Debug)]
pub(super) struct Asked {
    /// The number of the question; none if it was dialled.
    id: Option<u64>,
    /// Until when it has to answer.
    pub(super) due: Millis,
    /// For how many milliseconds it may be silent.
    patience_ms: u64,
}

impl Swim {
    /// Asks a neighbour whether it is there: by the link, or by dialling.
    pub(super) fn ask(&mut self, peer: NodeId, fx: &mut Vec<Effect>) {
        if self.asked.contains_key(&peer) {
            return;
        }
        let (id, patience) = if let Some(link) = self.links.get_mut(&peer) {
            self.questions += 1;
            link.timed_ping.get_or_insert((self.questions, self.now));
            fx.push(Effect::Send { peer, message: Message::Ping(self.questions) });
            let on_long_link = ANSWER_ROUND_TRIPS * link.round_trip_ms.unwrap_or(0);
            (Some(self.questions), on_long_link.max(ANSWER_MS * (1 + self.unwell)))
        } else {
            self.dial(peer, fx);
            (None, LINK_MS * (1 + self.unwell))
        };
        let accused = self.table.get(peer).is_some_and(|member| member.state() == State::Suspect);
        let grace = if accused { 0 } else { (GRACE_MS.0 * self.table.count_living() as u64).min(GRACE_MS.1) };
        let patience_ms = patience + grace;
        let due = self.now.plus(patience_ms);
        self.asked.insert(peer, Asked { id, due, patience_ms });
        self.wake = self.wake.min(due);
    }

    /// Bytes of a peer have arrived. Its answer or its objection may be queued behind them, so its time starts again.
    pub(super) fn heard(&mut self, peer: NodeId) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        link.heard = self.now;
        if let Some(asked) = self.asked.get_mut(&peer) {
            asked.due = self.now.plus(asked.patience_ms);
        }
        self.table.restart_suspicion(self.now, peer);
    }

    pub(super) fn answered(&mut self, peer: NodeId, id: u64) {
        if let Some(link) = self.links.get_mut(&peer)
            && let Some((timed, sent)) = link.timed_ping.take_if(|(timed, _)| *timed <= id)
            && timed == id
        {
            let round_trip_ms = self.now.since(sent);
            link.round_trip_ms = Some(link.round_trip_ms.map_or(round_trip_ms, |ms| ms.min(round_trip_ms)));
        }
        if self.asked.get(&peer).is_some_and(|asked| asked.id == Some(id)) {
            self.asked.remove(&peer);
            self.unwell = self.unwell.saturating_sub(1);
            self.table.reached(peer);
        }
    }

    /// Something says that the fault may be ours.
    pub(super) fn feel_worse(&mut self) {
        self.unwell = (self.unwell + 1).min(WORST);
    }

    /// Accuses neighbours that did not answer in time.
    pub(super) fn accuse_silent(&mut self, fx: &mut Vec<Effect>) {
        let now = self.now;
        let silent = self.asked.extract_if(.., |_, asked| asked.due <= now).map(|(peer, _)| peer);
        let silent: Vec<NodeId> = silent.filter(|peer| self.neighbours.contains_key(peer)).collect();
        for peer in silent {
            self.feel_worse();
            let before = self.table.get(peer).map(Member::state);
            if self.table.accuse(now, Accuser::from(self.node), peer) == Taken::News {
                self.news(peer, false, None);
                self.changed(peer, before, fx);
            }
        }
    }

    /// Once a second: asks the neighbour that was heard least lately, and looks after links that should be there.
    pub(super) fn watch(&mut self, fx: &mut Vec<Effect>) {
        let silent = self.neighbours.keys().filter(|peer| !self.asked.contains_key(*peer));
        let silent = silent.filter_map(|peer| self.links.get(peer).map(|link| (link.heard, *peer))).min();
        // Also when all were heard just now: only answers restore our own health, and tell round trips.
        if let Some((_, peer)) = silent {
            self.ask(peer, fx);
        }
        self.link_neighbours(fx);
    }
}
