//! Carries out the effects of the locks on each simulated node, and gives them the membership, as a node's driver does.

use crate::node::Asker;
use crate::what::{LockWork, What};
use crate::world::World;
use numax_claims::rows::is_lock;
use numax_crdt::{Batch, VersionVector};
use numax_locks::{Edit, Effect, Event, Found, Membership, Owner, Query, Report};
use numax_replica::{Request, Response};
use numax_swim::State;
use std::collections::BTreeSet;

/// The longest pause before a node tells its peers of retirements again, in milliseconds. Real nodes tell them at once. The delay
/// gives a retired node time to use the links that it still has.
const GOSSIP_MS: u64 = 1_500;

impl World<'_> {
    pub(crate) fn start_locks(&mut self, node: usize) {
        if !self.holders.machines.is_empty() {
            self.lock_later(node, 0, GOSSIP_MS, LockWork::Gossip);
            self.inspect_records(node);
        }
    }

    /// Lets the present process of a node do something in `least_ms` to `most_ms`.
    pub(super) fn lock_later(&mut self, node: usize, least_ms: u64, most_ms: u64, work: LockWork) {
        if let Some(life) = self.life_number(node) {
            let at = self.soon(node, least_ms, most_ms);
            self.schedule.put(at, What::Locks { node, life, work: Box::new(work) });
        }
    }

    /// Events keep their order, as in the driver's channel.
    pub(super) fn send_to_locks(&mut self, node: usize, event: Event) {
        self.lock_later(node, 0, 0, LockWork::Event(event));
    }

    /// Passes on which locks the applied batches have changed.
    pub(crate) fn tell_locks(&mut self, node: usize, event: &numax_cluster::Event) {
        let numax_cluster::Event::Applied(batches) = event else { return };
        if !self.holders.machines.is_empty() && self.process(node).is_some_and(|it| it.protocol.is_busy()) {
            let ops =
                batches.iter().flat_map(|(_, bytes)| Batch::decode(bytes.clone())).flat_map(|it| it.ops);
            let keys = BTreeSet::from_iter(ops.map(|op| op.key).filter(is_lock));
            if !keys.is_empty() {
                self.send_to_locks(node, Event::Changed(keys.into_iter().collect()));
            }
        }
    }

    pub(crate) fn lock_effect(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Read(number, query) => self.lock_later(node, 0, 3, LockWork::Read(number, query)),
            Effect::Write(number, edit) => self.lock_later(node, 0, 3, LockWork::Write(number, edit)),
            Effect::Publish(number, last) => {
                self.enqueue(node, Asker::Publication(number), Request::Publish(last))
            }
            Effect::Granted(share, session) => self.granted(node, share, session),
            Effect::Refused(share, refusal) => self.refused(node, share, refusal),
            Effect::Confirmed(share, result) => self.confirmed(share, result),
            Effect::Report(Report::TookOver(_)) => self.holders.counts.takeovers += 1,
            Effect::Report(_) | Effect::Vote(_) => {}
        }
    }

    pub(crate) fn lock_work(&mut self, node: usize, work: LockWork) {
        match work {
            LockWork::Event(event) => self.step_locks(node, event),
            LockWork::Read(number, query) => self.read_locks(node, number, &query),
            LockWork::Write(number, edit) => self.submit_lock_edit(node, number, &edit),
            LockWork::Done(membership, event) => {
                if let Some(membership) = membership {
                    self.step_locks(node, Event::Members(membership));
                }
                self.step_locks(node, event);
            }
            LockWork::Gossip => self.gossip(node),
            LockWork::Retired(retired) => self.learn_retirements(node, &retired),
            LockWork::Upload(turn) => self.upload(node, turn),
            LockWork::Advance(turn) => self.advance_turn(node, turn),
            LockWork::End(turn) => self.end_guest(node, turn),
            LockWork::Abort(turn) => self.abort_turn(node, turn),
            LockWork::Sweep(versions) => self.sweep(node, versions),
        }
        // A read may have been the storage operation at which the process was to end.
        self.died(node);
    }

    pub(super) fn query(&self, node: usize, query: &Query) -> Result<Found, String> {
        self.with_draft(node, |core, draft| query.read(&core.reader(), draft))
    }

    /// Reads and writes end in any order, and the protocol gets the membership only with the result of a survey.
    fn read_locks(&mut self, node: usize, number: u64, query: &Query) {
        let found = self.query(node, query);
        let membership = (*query == Query::All).then(|| self.membership(node)).flatten();
        self.lock_later(node, 0, 3, LockWork::Done(membership, Event::Read(number, found)));
    }

    fn submit_lock_edit(&mut self, node: usize, number: u64, edit: &Edit) {
        self.note_lock_edit(node, edit);
        match self.with_draft(node, |_, draft| edit.apply(draft).map(|()| draft.take())) {
            Ok(batch) => {
                self.enqueue(node, Asker::LockEdit(number, edit.needs_heads()), Request::Commit(batch))
            }
            Err(why) => self.lock_edit_committed(node, number, Err(why)),
        }
    }

    /// Keeps the record of sessions, and tells the invariant `claims` which holds end.
    fn note_lock_edit(&mut self, node: usize, edit: &Edit) {
        match edit {
            Edit::Open(session) => {
                self.holders.sessions.insert(*session);
                if let Some(machine) = self.owners.machines.get_mut(node) {
                    machine.session = Some(*session);
                }
            }
            Edit::Continue(_) => {}
            Edit::Seal(session) => self.holders.sealed.extend([*session]),
            Edit::Release(key, owner) => {
                let entries = self.entries(node, key).unwrap_or_default();
                self.owners.give_up(entries.iter().filter(|it| it.owner == *owner).map(|it| it.id));
            }
            Edit::Free(session) => {
                let locks = self.query(node, &Query::All).unwrap_or_default().locks;
                let entries = locks.iter().flat_map(|(_, entries)| entries);
                let freed =
                    entries.filter(|it| Owner::parse(&it.owner).is_some_and(|it| it.session == *session));
                self.owners.give_up(freed.map(|it| it.id));
            }
        }
    }

    /// The result says whether the protocol needs the heads.
    pub(crate) fn lock_edit_committed(&mut self, node: usize, number: u64, result: Result<bool, String>) {
        let Some(core) = self.core(node) else { return };
        let heads = result.map(|needs_heads| if needs_heads { core.heads() } else { VersionVector::new() });
        self.lock_later(node, 0, 1, LockWork::Event(Event::Written(number, heads)));
    }

    pub(crate) fn published(&mut self, node: usize, number: u64, response: Result<Response, String>) {
        let last = response.and_then(|response| match response {
            Response::Published(last) => Ok(last),
            other => Err(format!("{other:?}")),
        });
        self.lock_later(node, 0, 1, LockWork::Event(Event::Published(number, last)));
    }

    fn membership(&self, node: usize) -> Option<Membership> {
        let members = self.nodes.get(node)?.life.as_ref()?.cluster.membership().members();
        let alive = members.filter(|(_, member)| member.state() == State::Alive);
        Some(Membership { alive: alive.map(|(id, _)| id).collect(), ..Membership::default() })
    }

    fn gossip(&mut self, node: usize) {
        self.lock_later(node, 1, GOSSIP_MS, LockWork::Gossip);
        let retired = self.holders.machines.get(node).map(|it| it.retired.clone()).unwrap_or_default();
        for link in self.net.links_of(node) {
            let peer = self.net.other_end(link, node).filter(|peer| !self.net.is_cut((node, *peer)));
            if let Some(peer) =
                peer.filter(|peer| retired.iter().any(|it| !self.holders.knows_retired(*peer, *it)))
            {
                self.lock_later(peer, 0, 20, LockWork::Retired(retired.clone()));
            }
        }
    }

    /// A node stores retirements, and closes its links with those nodes.
    pub(super) fn learn_retirements(&mut self, node: usize, retired: &BTreeSet<usize>) {
        self.holders.machines.get_mut(node).into_iter().for_each(|machine| machine.retired.extend(retired));
        for link in self.net.links_of(node) {
            if self.net.other_end(link, node).is_some_and(|peer| retired.contains(&peer)) {
                self.cut(link, None);
            }
        }
    }
}
