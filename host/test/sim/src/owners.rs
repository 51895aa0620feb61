//! What a run with claims keeps beside its nodes, and the invariant `claims`: no key has two owners at once.

use numax_claims::{AttemptId, Edit, Entry, Inspection, Planted, Seat, VoterList};
use numax_crdt::{Dot, Key, NodeId, Origin};
use numax_locks::Locks;
use std::collections::{BTreeMap, BTreeSet};

/// The number of the datastore read that belongs to an inspection. The replication protocol never counts that far.
pub(crate) const INSPECTION: u64 = u64::MAX - 1;

/// A machine's settings for claims, its seat file, its session, and its running protocol.
#[derive(Default)]
pub(crate) struct Voter {
    pub(crate) name: String,
    pub(crate) voters: VoterList,
    pub(crate) seat: Option<Seat>,
    /// The session of its present or last process.
    pub(crate) session: Option<Origin>,
    pub(crate) process: Option<Process>,
}

pub(crate) struct Process {
    pub(crate) protocol: Locks,
    pub(crate) timer: u64,
    pub(crate) peers: BTreeSet<NodeId>,
    pub(crate) inspection: Option<Inspection>,
    /// The edits that wait for the committer, by their number.
    pub(crate) edits: BTreeMap<u64, Edit>,
}

/// How often each thing has happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Claims that returned true.
    pub won: u64,
    /// Claims that returned false.
    pub taken: u64,
    /// Claims without a result.
    pub unavailable: u64,
    /// Releases that removed a claim.
    pub released: u64,
    /// Claims and attempts that the clean-up has removed after their `ttl`.
    pub expired: u64,
    /// Vetoes, each of which begins an eviction.
    pub vetoes: u64,
    /// Completed catch-ups of voters.
    pub seats: u64,
}

/// Empty in a run without claims.
#[derive(Default)]
pub(crate) struct Owners {
    pub(crate) machines: Vec<Voter>,
    pub(crate) planted: Option<Planted>,
    pub(crate) timeout_ms: u64,
    pub(crate) counts: Counts,
    pub(crate) last_call: u64,
    /// The results of the calls that have ended.
    pub(crate) results: BTreeMap<u64, numax_claims::Outcome>,
    /// Whether a claimant has decided to write a mark.
    pub(crate) has_begun_mark: bool,
    marks: BTreeMap<Dot, (Key, Entry)>,
    /// Attempts whose caller got true, or that a node has reported as the key's owner.
    granted: BTreeSet<AttemptId>,
    /// Attempts that their owner has released or has replaced by a later claim, and those that have expired.
    given_up: BTreeSet<AttemptId>,
    /// Attempts that a node has removed because it took them for lost.
    discarded: BTreeSet<AttemptId>,
}

impl Owners {
    fn live(&self) -> impl Iterator<Item = &(Key, Entry)> {
        self.marks
            .values()
            .filter(|(_, entry)| !self.given_up.contains(&entry.id) && !self.discarded.contains(&entry.id))
    }

    /// The claims that must still hold.
    pub(crate) fn promised(&self) -> Vec<(Key, String)> {
        let granted = self.live().filter(|(_, entry)| self.granted.contains(&entry.id));
        granted.map(|(key, entry)| (key.clone(), entry.owner.clone())).collect()
    }

    pub(crate) fn give_up(&mut self, ids: impl IntoIterator<Item = AttemptId>) {
        self.given_up.extend(ids);
    }

    /// All nodes were restored, so the later marks are lost.
    pub(crate) fn forget_marks(&mut self) {
        self.marks.clear();
    }

    /// A mark, or its confirmation, is committed.
    pub(crate) fn mark(&mut self, batch: Dot, key: Key, entry: Entry) -> Result<(), String> {
        self.marks.insert(batch, (key.clone(), entry));
        let owners = BTreeSet::from_iter(
            self.live().filter(|(other, _)| *other == key).map(|(_, entry)| &entry.owner),
        );
        if owners.len() > 1 { Err(format!("{key:?} is won by {owners:?} at once")) } else { Ok(()) }
    }

    /// A caller gets true because of the mark in this batch.
    pub(crate) fn grant(&mut self, batch: Dot) -> Result<(), String> {
        let id = self.marks.get(&batch).ok_or_else(|| format!("{batch} holds no mark"))?.1.id;
        self.report(id)
    }

    /// A node's rows say that this attempt has won. `owner` and a false `claim` rest on that.
    pub(crate) fn report(&mut self, id: AttemptId) -> Result<(), String> {
        self.granted.insert(id);
        self.check_kept(id)
    }

    pub(crate) fn discard(&mut self, id: AttemptId) -> Result<(), String> {
        self.discarded.insert(id);
        self.check_kept(id)
    }

    fn check_kept(&self, id: AttemptId) -> Result<(), String> {
        let is_lost =
            self.granted.contains(&id) && self.discarded.contains(&id) && !self.given_up.contains(&id);
        if is_lost {
            Err(format!("{id:?} was evicted although a node has reported that it won"))
        } else {
            Ok(())
        }
    }
}
