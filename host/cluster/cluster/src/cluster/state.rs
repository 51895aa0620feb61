//! Receives a state transfer, when no log reaches back to what this node lacks, or a batch is oversized.
//!
//! Pages are requested one by one, each when the last one is merged. Every page may come from another peer that
//! covers what the pages before do, so a transfer survives lost links, restarts and its sender. Meanwhile batches are
//! pulled as if all rows were here: the replica keeps them until they are.
//!
//! A transfer starts over when no log reaches back to the batches that bring its pages to one vector, or when for a
//! while no peer covers what the pages before do.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis, Report};
use crate::link::{Asked, Link};
use bytes::Bytes;
use numax_crdt::{Ask, TransferState, VersionVector};
use numax_wire::{Message, Vectors};
use rand::seq::SliceRandom;

/// The transfer that this node receives.
#[derive(Debug)]
pub(super) struct Transfer {
    pub(super) state: TransferState,
    /// The replica has it; else it is only wanted.
    has_begun: bool,
    /// Whether it is the turn of state, and not of batches.
    pub(super) is_next: bool,
    /// Where a page was asked for last.
    pub(super) sender: Option<LinkId>,
    /// Whose page the replica has taken last, or is taking. None if that is not known.
    giver: Option<LinkId>,
    /// The peer whose rows differ from ours. While it is there no other is asked, who may have the same as we.
    differs: Option<LinkId>,
    /// The peer that has our vectors already.
    pub(super) informed: Option<LinkId>,
    /// The request under which a page is being taken, or the transfer finished.
    taking: Option<u64>,
    /// Since when attempts have failed, with no progress between. Time without anybody to ask begins no such count.
    failing_since: Option<Millis>,
    /// The replica is to forget it.
    abandoned: bool,
}

impl Transfer {
    pub(super) fn new(state: TransferState, has_begun: bool) -> Self {
        Self {
            state,
            has_begun,
            is_next: true,
            sender: None,
            giver: None,
            differs: None,
            informed: None,
            taking: None,
            failing_since: None,
            abandoned: false,
        }
    }
}

impl Cluster {
    /// No log reaches back to what we lack.
    pub(super) fn begin_transfer(&mut self, fx: &mut Vec<Effect>) {
        match &self.transfer {
            Some(transfer) if transfer.state.waits => self.abandon(fx),
            // What comes by the transfer is a part of what is lacking, and may lead to where the logs begin.
            Some(_) => {}
            None => {
                self.transfer = Some(Transfer::new(TransferState::default(), false));
                fx.push(Effect::Report(Report::TransferBegins));
                self.ask_for_state(fx);
            }
        }
    }

    /// A peer has other rows under the same vector.
    pub(super) fn unite_with(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let request = self.next_request();
        let transfer = Transfer::new(TransferState::default(), true);
        self.transfer = Some(Transfer { differs: Some(link), taking: Some(request), ..transfer });
        fx.push(Effect::Ask { request, ask: Ask::Unite });
    }

    /// Gives up what was transferred.
    fn abandon(&mut self, fx: &mut Vec<Effect>) {
        let request = self.next_request();
        if let Some(transfer) = self.transfer.as_mut().filter(|transfer| transfer.taking.is_none()) {
            (transfer.taking, transfer.abandoned) = (Some(request), true);
            fx.push(Effect::Report(Report::TransferStartsOver));
            fx.push(Effect::Ask { request, ask: Ask::AbandonTransfer });
        }
    }

    /// The replica says what transfer it has: it may have begun one, because it has lost rows, or abandoned one.
    /// `request` is the number of the read, which runs beside the steps of the transfer and may be older than the last one.
    pub(super) fn look_at_transfer(&mut self, request: u64, state: Option<TransferState>) {
        match (&self.transfer, state) {
            _ if request <= self.last_request_before_step => {}
            (Some(transfer), _) if transfer.taking.is_some() => {}
            (Some(transfer), Some(state)) if transfer.has_begun && transfer.state == state => {}
            (before, Some(state)) => {
                let (giver, differs) =
                    before.as_ref().map_or((None, None), |before| (before.giver, before.differs));
                self.transfer = Some(Transfer { giver, differs, ..Transfer::new(state, true) });
            }
            (Some(transfer), None) if transfer.has_begun => self.transfer = None,
            _ => {}
        }
    }

    /// Nothing is lacking any more: a transfer of which no page is here has no point.
    pub(super) fn transfer_is_not_needed(&mut self) {
        self.transfer.take_if(|transfer| !transfer.has_begun && transfer.taking.is_none());
    }

    /// Asks for the next page of state, if that is what has to be done.
    pub(super) fn ask_for_state(&mut self, fx: &mut Vec<Effect>) {
        let request = self.next_request();
        let Some(transfer) = self.transfer.as_mut().filter(|transfer| transfer.taking.is_none()) else {
            return;
        };
        // The batches that a page waits for may have gone with its sender, for good: another page takes its place.
        let has_giver = transfer.giver.is_some_and(|link| self.links.contains_key(&link));
        let is_orphan = transfer.state.waits && !has_giver;
        if transfer.state.finishing && !is_orphan {
            transfer.taking = Some(request);
            return fx.push(Effect::Ask { request, ask: Ask::FinishTransfer });
        }
        let on_its_way = |link: &Link| {
            link.asked.as_ref().is_some_and(|asked| asked.state_from.as_ref() == Some(&transfer.state.from))
        };
        if self.links.values().any(on_its_way) {
            return;
        }
        let is_first = transfer.state.from.is_empty();
        // Another one may have more, which would have to come by logs first. So who is busy is waited for.
        let sender = transfer.sender.filter(|_| !is_first);
        let same = sender.and_then(|id| Some((id, self.links.get(&id)?)));
        let same = same.filter(|(_, link)| link.no_state_until <= self.now);
        if same.is_some_and(|(_, link)| !link.free()) {
            return;
        }
        // A replica that began a transfer itself may lack nothing but rows.
        let of_use = |link: &Link| !is_first || transfer.has_begun || !link.ahead.is_empty();
        let able =
            |(_, link): &(&LinkId, &Link)| link.free() && link.no_state_until <= self.now && of_use(link);
        let mut able: Vec<(&LinkId, &Link)> = self.links.iter().filter(able).collect();
        if let Some(differs) = transfer.differs.filter(|link| self.links.contains_key(link)) {
            able.retain(|(link, _)| **link == differs);
        }
        able.shuffle(&mut self.rng);
        let sum = |vector: &VersionVector| vector.iter().map(|(_, seq)| u128::from(seq)).sum::<u128>();
        // The first page decides what there is to know, and comes from who has most.
        let best = if is_first {
            able.iter().max_by_key(|(_, link)| sum(&link.known))
        } else {
            able.iter().min_by_key(|(_, link)| sum(&link.ahead))
        };
        let best = same.map(|(id, _)| id).or(best.map(|(id, _)| **id));
        let Some(link) = best else { return };
        if !transfer.has_begun {
            transfer.state.knows.clone_from(&self.own);
        }
        let TransferState { from, knows, needs, abridged, .. } = transfer.state.clone();
        // Both stay as they are from the second page on.
        let vectors = (transfer.informed != Some(link)).then_some(Vectors { knows, needs });
        transfer.informed = (!is_first).then_some(link);
        transfer.sender = Some(link);
        transfer.is_next = false;
        if let Some(state) = self.links.get_mut(&link) {
            let state_from = Some(from.clone());
            state.asked = Some(Asked { id: request, heard: self.now, state_from });
        }
        fx.push(Effect::Send { link, message: Message::PullState { id: request, from, vectors, abridged } });
    }

    /// A peer has sent the page of its state that begins at `from`; none if it cannot.
    pub(super) fn state_page(
        &mut self,
        link: LinkId,
        from: &Bytes,
        page: Option<Bytes>,
        fx: &mut Vec<Effect>,
    ) {
        let request = self.next_request();
        let wanted = |transfer: &&mut Transfer| transfer.taking.is_none() && transfer.state.from == *from;
        let Some(transfer) = self.transfer.as_mut().filter(wanted) else { return self.go_on(fx) };
        match page {
            Some(page) => {
                (transfer.taking, transfer.giver) = (Some(request), Some(link));
                self.meter.took(page.len(), self.now);
                fx.push(Effect::Ask { request, ask: Ask::TakePage(page) });
            }
            None => {
                self.no_state_from(link, fx);
                self.go_on(fx);
            }
        }
    }

    /// Leaves a peer alone for a while that could not give state, or not such that it could be taken.
    fn no_state_from(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        if let Some(state) = self.links.get_mut(&link) {
            state.no_state_until = self.now.plus(5 * self.config.sync_interval_ms);
        }
        let patience = self.config.transfer_patience_ms;
        let Some(transfer) = &mut self.transfer else { return };
        (transfer.sender, transfer.informed) = (None, None);
        if transfer.has_begun && transfer.failing_since.get_or_insert(self.now).plus(patience) <= self.now {
            self.abandon(fx);
        }
    }

    /// A page was taken, or a step towards the end was done; or not.
    pub(super) fn state_taken(
        &mut self,
        request: u64,
        outcome: Result<Option<TransferState>, String>,
        fx: &mut Vec<Effect>,
    ) {
        let taken = |transfer: &&mut Transfer| transfer.taking == Some(request);
        let Some(transfer) = self.transfer.as_mut().filter(taken) else { return };
        transfer.taking = None;
        if outcome.is_ok() {
            self.last_request_before_step = self.last_request;
        }
        self.comparison.forget();
        // The datastore drops what waits when it turns to other rows.
        self.received = VersionVector::default();
        match outcome {
            Ok(Some(state)) => {
                let first = !transfer.has_begun;
                let moved = transfer.state != state;
                (transfer.state, transfer.has_begun) = (state, true);
                if moved {
                    transfer.failing_since = None;
                    let giver = transfer.giver;
                    self.note_page(giver);
                }
                if first {
                    self.nobody_is_behind();
                }
                // Where a step changed nothing, the replica waits for something: the next round tries again.
                if moved { self.go_on(fx) } else { self.pull(fx) }
            }
            Ok(None) => {
                // The replica gives one up by itself when its disk is full.
                let ends = !transfer.abandoned && self.own.covers_vector(&transfer.state.needs);
                self.transfer = None;
                self.nobody_is_behind();
                fx.extend(ends.then_some(Effect::Report(Report::TransferEnds)));
                self.go_on(fx);
            }
            Err(reason) => {
                self.meter.stalls(self.now);
                // The replica may still have the page that this one was to replace.
                transfer.giver = None;
                let sender = transfer.sender;
                fx.push(Effect::Report(Report::IngestFailed { reason }));
                if transfer.differs.is_some() && transfer.state.from.is_empty() {
                    // The replica may not be uniting, and a plain merge would remove what only one side has.
                    return self.abandon(fx);
                }
                sender.into_iter().for_each(|sender| self.no_state_from(sender, fx));
            }
        }
    }

    /// What we know has changed: logs may reach back far enough.
    pub(super) fn nobody_is_behind(&mut self) {
        self.links.values_mut().for_each(|link| link.behind = false);
    }
}
