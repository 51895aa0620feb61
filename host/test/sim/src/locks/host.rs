//! Carries out the effects of the locks on each simulated node, and gives them the membership, as a node's driver does.

use crate::node::Asker;
use crate::what::{LockWork, What};
use crate::world::World;
use numax_claims::rows::is_lock;
use numax_crdt::{Batch, Key, NodeId};
use numax_locks::{Effect, Event, Membership, Release, Report};
use numax_replica::Request;
use std::collections::BTreeSet;

/// The longest pause before a node tells its peers of retirements again, in milliseconds. Real nodes tell them at once. The delay
/// gives a retired node time to use the links that it still has.
const GOSSIP_MS: u64 = 1_500;

impl World<'_> {
    pub(crate) fn start_locks(&mut self, node: usize) {
        if !self.holders.machines.is_empty() {
            self.lock_later(node, 0, GOSSIP_MS, LockWork::Gossip);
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

    pub(crate) fn member_changed(&mut self, node: usize, member: NodeId) {
        if let Some(machine) = self.holders.machines.get_mut(node) {
            machine.known.insert(member);
        }
    }

    pub(crate) fn lock_effect(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Read(number, key) => self.lock_later(node, 0, 3, LockWork::Read(number, key)),
            Effect::Release(number, release) => {
                self.lock_later(node, 0, 3, LockWork::Release(number, release))
            }
            Effect::Settle(number) => self.lock_later(node, 0, 3, LockWork::Settle(number)),
            Effect::Granted(share) => self.granted(node, share),
            Effect::Refused(share, why) => self.refused(node, share, why),
            Effect::Confirmed(share, result) => self.confirmed(share, result),
            Effect::Report(Report::Recovered(_)) => self.holders.counts.recovered += 1,
            Effect::Report(_) | Effect::Vote(_) => {}
        }
    }

    pub(crate) fn lock_work(&mut self, node: usize, work: LockWork) {
        match work {
            LockWork::Event(event) => self.step_locks(node, event),
            LockWork::Read(number, key) => self.read_locks(node, number, key.as_ref()),
            LockWork::Release(number, release) => self.submit_release(node, number, &release),
            LockWork::Settle(number) => {
                if let Some(life) = self.nodes.get_mut(node).and_then(|machine| machine.life.as_mut()) {
                    let batches = life.store.core.settle();
                    self.end_job(node, self.membership(node), Event::Settled(number, Ok(batches)));
                }
            }
            LockWork::JobDone(membership, event) => {
                membership.into_iter().for_each(|it| self.step_locks(node, Event::Members(it)));
                self.step_locks(node, event);
            }
            LockWork::Gossip => self.gossip(node),
            LockWork::Retired(retired) => self.learn_retirements(node, &retired),
            LockWork::Advance(turn) => self.advance_turn(node, turn),
            LockWork::End(turn) => self.end_guest(node, turn),
            LockWork::Abort(turn) => self.abort_turn(node, turn),
        }
        // A read may have been the storage operation at which the process was to end.
        self.died(node);
    }

    fn read_locks(&mut self, node: usize, number: u64, key: Option<&Key>) {
        let found = self.with_draft(node, |_, draft| numax_locks::read(draft, key));
        let has_surveyed_locks = key.is_none() && found.as_ref().is_ok_and(|found| !found.is_empty());
        let membership = has_surveyed_locks.then(|| self.membership(node)).flatten();
        self.end_job(node, membership, Event::Read(number, found));
    }

    /// Jobs end in any order, and the protocol gets the membership only with their results.
    fn end_job(&mut self, node: usize, membership: Option<Membership>, event: Event) {
        self.lock_later(node, 0, 3, LockWork::JobDone(membership, event));
    }

    fn submit_release(&mut self, node: usize, number: u64, release: &Release) {
        let entries = self.entries(node, &release.key).unwrap_or_default();
        match self.with_draft(node, |core, draft| release.apply(&core.reader(), draft).map(|_| draft.take()))
        {
            Ok(batch) => {
                self.owners.give_up(entries.iter().filter(|it| it.owner == release.owner).map(|it| it.id));
                self.enqueue(node, Asker::Release(number), Request::Commit(batch));
            }
            Err(why) => self.released(node, number, Err(why)),
        }
    }

    pub(crate) fn released(&mut self, node: usize, number: u64, result: Result<(), String>) {
        self.send_to_locks(node, Event::Released(number, result));
    }

    fn membership(&self, node: usize) -> Option<Membership> {
        let life = self.nodes.get(node)?.life.as_ref()?;
        let machine = self.holders.machines.get(node)?;
        let alive = life.cluster.membership().members().filter(|(_, member)| member.state().lives());
        // A node cannot list its retirements. It looks up those nodes that it has met, or whose batches it has.
        let writers = BTreeSet::from_iter(life.store.core.vector().iter().map(|(origin, _)| origin.node));
        let retired = machine.retired.iter().filter_map(|node| Some(self.nodes.get(*node)?.id));
        Some(Membership {
            members: machine.known.clone(),
            retired: retired.filter(|id| machine.known.contains(id) || writers.contains(id)).collect(),
            alive: alive.map(|(id, _)| id).collect(),
            ..Membership::default()
        })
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
