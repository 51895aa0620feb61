//! Runs the claims protocol on each simulated node, as a node's claims task does. The protocol of the locks contains it.

use crate::holders::Planted;
use crate::node::Asker;
use crate::owners::{INSPECTION, Process};
use crate::what::{ClaimWork, What};
use crate::world::World;
use numax_claims::{Config, Edit, Effect, Entry, Event, Outcome, Request, rows};
use numax_crdt::{Dot, Key, Read, Told, VersionVector};
use numax_locks::Locks;
use numax_replica::{Core, Draft, DraftError};
use numax_wire::Message;
use rand::Rng;
use std::collections::{BTreeMap, BTreeSet};

impl World<'_> {
    pub(crate) fn start_claims(&mut self, node: usize) {
        let (Some(machine), Some(voter)) = (self.nodes.get_mut(node), self.owners.machines.get_mut(node))
        else {
            return;
        };
        let config = Config::new(machine.id, voter.name.clone(), voter.voters.clone(), voter.seat.clone());
        let config = Config { timeout_ms: self.owners.timeout_ms, planted: self.owners.planted, ..config };
        // A process that continues the origin also continues the session.
        voter.session.take_if(|_| machine.life.as_ref().is_none_or(|life| life.origin.is_none()));
        let planted = if let Some(Planted::Locks(bug)) = self.holders.planted { Some(bug) } else { None };
        let config = numax_locks::Config { claims: config, session: voter.session, planted };
        let protocol = Locks::new(config, machine.rng.next_u64());
        let peers = BTreeSet::new();
        let edits = BTreeMap::new();
        voter.process = Some(Process { protocol, timer: u64::MAX, peers, inspection: None, edits });
        self.step_claims(node, Event::Timer);
    }

    pub(crate) fn process(&mut self, node: usize) -> Option<&mut Process> {
        self.life_number(node)?;
        self.owners.machines.get_mut(node)?.process.as_mut()
    }

    pub(crate) fn core(&self, node: usize) -> Option<&Core> {
        Some(&self.nodes.get(node)?.life.as_ref()?.store.core)
    }

    pub(crate) fn with_draft<T>(
        &self,
        node: usize,
        work: impl FnOnce(&Core, &mut Draft) -> Result<T, DraftError>,
    ) -> Result<T, String> {
        let core = self.core(node).ok_or("the node is down")?;
        let mut draft = Draft::new(core.reader(), 0);
        draft.load_inline(true);
        work(core, &mut draft).map_err(|error| error.to_string())
    }

    /// Reads a key, and checks that this node sees neither two owners, nor one whose attempt is evicted.
    pub(crate) fn entries(&mut self, node: usize, key: &Key) -> Result<Vec<Entry>, String> {
        let entries = self.with_draft(node, |_, draft| draft.as_system(|draft| rows::read(draft, key)))?;
        let owners =
            BTreeSet::from_iter(entries.iter().filter(|entry| entry.marked).map(|entry| &entry.owner));
        if owners.len() > 1 {
            self.oracle.violation("claims", format!("node {node} sees the owners {owners:?} of {key:?}"));
        }
        for claim in entries.iter().filter(|entry| entry.won) {
            let kept = self.owners.report(claim.id);
            self.check_claims(kept);
        }
        Ok(entries)
    }

    fn later(&mut self, node: usize, most_ms: u64, work: ClaimWork) {
        if let Some(life) = self.life_number(node) {
            let at = self.soon(node, 0, most_ms);
            self.schedule.put(at, What::Claims { node, life, work: Box::new(work) });
        }
    }

    /// Passes on what the claims protocol needs of an event of the replication protocol.
    pub(crate) fn tell_claims(&mut self, node: usize, event: &numax_cluster::Event) {
        use numax_cluster::Event::{Applied, Frame, LinkDown, Timer, Told};
        if self.process(node).is_none() {
            return;
        }
        let work = match event {
            Frame { link, message: Message::Claims(body) } => {
                let Some(peer) = self.net.other_end(*link, node).and_then(|peer| self.nodes.get(peer)) else {
                    return;
                };
                ClaimWork::Event(Event::Message { peer: peer.id, body: body.clone() })
            }
            Applied(batches) => {
                let mut applied = VersionVector::new();
                batches.iter().for_each(|(dot, _)| applied.set_max(dot.origin, dot.seq));
                ClaimWork::Event(Event::Applied(applied))
            }
            Told { request: INSPECTION, outcome } => ClaimWork::Inspect(outcome.clone()),
            Frame { message: Message::Hello(_), .. } | LinkDown { .. } | Timer => ClaimWork::Peers,
            _ => return,
        };
        self.later(node, 0, work);
    }

    pub(crate) fn claim_work(&mut self, node: usize, work: ClaimWork) {
        let event = match work {
            ClaimWork::Event(event) => Some(event),
            ClaimWork::Timer => self.claims_timer(node),
            ClaimWork::Peers => self.changed_peers(node),
            ClaimWork::Read(number, key) => Some(Event::Read(number, self.entries(node, &key))),
            ClaimWork::Write(number, edit) => self.submit_edit(node, number, edit),
            ClaimWork::Inspect(stored) => self.finish_inspection(node, stored),
            ClaimWork::Save(seat) => {
                self.owners.counts.seats += 1;
                self.owners
                    .machines
                    .get_mut(node)
                    .into_iter()
                    .for_each(|voter| voter.seat = Some(seat.clone()));
                Some(Event::SeatSaved(Ok(())))
            }
        };
        // A read may have been the storage operation at which the process was to end.
        if let Some(event) = event.filter(|_| !self.died(node)) {
            self.step_claims(node, event);
        }
    }

    fn claims_timer(&mut self, node: usize) -> Option<Event> {
        let now = self.now;
        self.process(node).filter(|process| process.timer <= now)?.timer = u64::MAX;
        self.step_claims(node, Event::Applied(self.core(node)?.vector()));
        Some(Event::Timer)
    }

    fn changed_peers(&mut self, node: usize) -> Option<Event> {
        let peers = BTreeSet::from_iter(
            self.nodes.get(node)?.life.as_ref()?.cluster.peers().iter().map(|peer| peer.node),
        );
        let process = self.process(node).filter(|process| process.peers != peers)?;
        process.peers.clone_from(&peers);
        Some(Event::Peers(peers))
    }

    fn submit_edit(&mut self, node: usize, number: u64, edit: Edit) -> Option<Event> {
        let batch =
            self.with_draft(node, |core, draft| edit.apply(&core.reader(), draft).map(|()| draft.take()));
        let batch = match batch {
            Ok(batch) => batch,
            Err(why) => return Some(Event::Written(number, Err(why))),
        };
        match &edit {
            Edit::Discard(_, id) => {
                let kept = self.owners.discard(*id);
                self.check_claims(kept);
            }
            Edit::Replace(_, ids) => self.owners.give_up(ids.iter().copied()),
            Edit::Veto(..) => self.owners.counts.vetoes += 1,
            _ => {}
        }
        self.process(node)?.edits.insert(number, edit);
        self.enqueue(node, Asker::Claims(number), numax_replica::Request::Commit(batch));
        None
    }

    /// The committer has answered an edit, or a release.
    pub(crate) fn edit_committed(&mut self, node: usize, number: u64, batch: Result<Option<Dot>, String>) {
        let edit = self.process(node).and_then(|process| process.edits.remove(&number));
        if let (Some(Edit::Mark { key, attempt: entry, .. } | Edit::Confirm(key, entry)), Ok(Some(batch))) =
            (edit, &batch)
        {
            let single = self.owners.mark(*batch, key, entry);
            self.check_claims(single);
        }
        self.later(node, 0, ClaimWork::Event(Event::Written(number, batch)));
    }

    fn finish_inspection(&mut self, node: usize, stored: Result<Told, String>) -> Option<Event> {
        let inspection = self.process(node)?.inspection.take()?;
        Some(Event::Inspected(match stored {
            Ok(Told::Stored(Some(stored))) => {
                self.with_draft(node, |core, draft| Ok((inspection.read(&stored, draft)?, core.heads())))
            }
            other => Err(format!("{other:?}")),
        }))
    }

    fn check_claims(&mut self, result: Result<(), String>) {
        if let Err(detail) = result {
            self.oracle.violation("claims", detail);
        }
    }

    fn step_claims(&mut self, node: usize, event: Event) {
        self.step_locks(node, numax_locks::Event::Vote(event));
    }

    pub(crate) fn step_locks(&mut self, node: usize, event: numax_locks::Event) {
        let (now, Some(life)) = (self.now, self.life_number(node)) else { return };
        let Some(process) = self.process(node) else { return };
        let effects = process.protocol.step(now, event);
        let wake = process.protocol.wake().max(now);
        if wake < process.timer {
            process.timer = wake;
            self.schedule.put(wake, What::Claims { node, life, work: Box::new(ClaimWork::Timer) });
        }
        for effect in effects {
            match effect {
                numax_locks::Effect::Vote(effect) => self.claim_effect((node, life), effect),
                effect => self.lock_effect(node, effect),
            }
        }
    }

    fn claim_effect(&mut self, (node, life): (usize, u64), effect: Effect) {
        match effect {
            Effect::Send { peer, body } => {
                let links = self.life(node, life).map(|life| life.cluster.peers()).unwrap_or_default();
                if let Some(found) = links.iter().rfind(|found| found.node == peer) {
                    self.send(node, found.link, &Message::Claims(body));
                }
            }
            Effect::Read(number, key) => self.later(node, 3, ClaimWork::Read(number, key)),
            Effect::Write(number, edit) => {
                self.owners.has_begun_mark |= matches!(edit, Edit::Mark { .. });
                self.later(node, 3, ClaimWork::Write(number, edit));
            }
            Effect::Inspect(inspection) => {
                let read = Read::Stored { origins: inspection.batches(), synced: true };
                self.process(node)
                    .into_iter()
                    .for_each(|process| process.inspection = Some(inspection.clone()));
                self.read(node, life, INSPECTION, read);
            }
            Effect::SaveSeat(seat) => self.later(node, 30, ClaimWork::Save(seat)),
            Effect::Done(call, outcome) => {
                self.trace.note((self.now, "claim", call, std::mem::discriminant(&outcome)));
                match &outcome {
                    Outcome::Won(batch) => {
                        self.owners.counts.won += 1;
                        let kept = self.owners.grant(*batch);
                        self.check_claims(kept);
                    }
                    Outcome::Taken => self.owners.counts.taken += 1,
                    Outcome::Unavailable(_) => self.owners.counts.unavailable += 1,
                    Outcome::Evicted | Outcome::Held(..) | Outcome::Confirmed | Outcome::Synced(_) => {}
                }
                if !self.job_wait_ended(node, call, 0, matches!(outcome, Outcome::Synced(_))) {
                    self.owners.results.insert(call, outcome);
                }
            }
        }
    }

    /// A guest calls `claim`. Returns the number under which the result will be.
    pub(super) fn claim(&mut self, node: usize, key: &Key, owner: &str) -> u64 {
        self.claim_with_ttl(node, key, owner, None)
    }

    pub(super) fn claim_with_ttl(&mut self, node: usize, key: &Key, owner: &str, ttl_ms: Option<u64>) -> u64 {
        self.owners.last_call += 1;
        let unix_ms = self.nodes.get(node).map_or(0, |machine| machine.wall(self.now));
        let request = Request { key: key.clone(), owner: owner.to_owned(), ttl_ms, unix_ms };
        self.later(node, 0, ClaimWork::Event(Event::Claim(self.owners.last_call, request)));
        self.owners.last_call
    }

    /// A guest releases a key for the owner that its node sees.
    pub(super) fn release(&mut self, node: usize, key: &Key) {
        let entries = self.entries(node, key).unwrap_or_default();
        let Some(owner) = rows::won(&entries).map(|claim| claim.owner.clone()) else { return };
        let Ok(batch) =
            self.with_draft(node, |_, draft| rows::release(draft, key, &owner).map(|_| draft.take()))
        else {
            return;
        };
        self.owners.counts.released += 1;
        self.owners.give_up(entries.iter().filter(|entry| entry.marked).map(|entry| entry.id));
        self.enqueue(node, Asker::Claims(0), numax_replica::Request::Commit(batch));
    }

    /// A node's clean-up removes the attempts whose deadline has passed on its clock, which may be hours off.
    pub(super) fn remove_expired(&mut self, node: usize, key: &Key) {
        let now_ms = self.nodes.get(node).map_or(0, |machine| machine.wall(self.now));
        let entries = self.entries(node, key).unwrap_or_default();
        let expired = entries.iter().filter(|entry| entry.expires_ms.is_some_and(|ms| ms <= now_ms));
        let ids = Vec::from_iter(expired.map(|entry| entry.id));
        if !ids.is_empty() {
            self.owners.counts.expired += ids.len() as u64;
            self.later(node, 0, ClaimWork::Write(0, Edit::Replace(key.clone(), ids)));
        }
    }

    /// An operator releases the unmarked attempts that a node sees, whether or not their claimants run.
    pub(super) fn evict_attempts(&mut self, node: usize, key: &Key) {
        for attempt in self.entries(node, key).unwrap_or_default().into_iter().filter(|entry| !entry.marked) {
            self.owners.last_call += 1;
            self.later(node, 0, ClaimWork::Event(Event::Evict(self.owners.last_call, key.clone(), attempt)));
        }
    }
}
