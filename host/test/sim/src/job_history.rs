//! What guests did with jobs in a run, and the invariant `jobs`. It knows turns and batches, but nothing of the scheduler.
//!
//! 1. A job whose request is in the final history has a last turn or a cancellation in that history.
//! 2. A node that has a job's last turn or its cancellation does not store the job.
//! 3. A job runs again after a successful run, or beside an open one, only because of a fault or a change of members.

use numax_crdt::{Dot, VersionVector};
use numax_jobs::JobName;
use std::collections::{BTreeMap, BTreeSet};

/// The time in which a healthy cluster replicates a batch, in milliseconds. A fault within it can hide the end of a run.
const REPLICATION_MS: u64 = 5_000;

/// The time after a restart or a change of members in which nodes may disagree on a job's home, in milliseconds.
const CHANGE_MS: u64 = 10_000;

/// The time after an outage in which nodes may still take each other for dead, or lack batches, in milliseconds.
const RECOVERY_MS: u64 = 45_000;

/// A job, by its payload: the number of the turn that enqueued it, or the time of an occurrence.
pub(crate) type Number = u64;

/// What a turn does to the jobs of one name.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// The jobs that it has cancelled, the visible one first. There are several if nodes enqueued one key concurrently.
    pub(crate) cancels: Vec<Number>,
    /// It has called `enqueue` with success, after any `cancel`.
    pub(crate) enqueues: bool,
    /// It is the last turn of a successful run of this job.
    pub(crate) finishes: Option<Number>,
}

pub(crate) struct Turn {
    pub(crate) node: usize,
    pub(crate) name: JobName,
    pub(crate) effects: Effects,
    /// The batches that its guest saw.
    pub(crate) seen: VersionVector,
    /// Its batch, if its process has lived to learn that.
    pub(crate) batch: Option<Dot>,
    /// Whether that batch is known to have stored a job. The commit drops a job whose key was stored since the guest looked.
    pub(crate) has_stored: bool,
}

#[derive(Debug)]
struct Run {
    job: Number,
    node: usize,
    started: u64,
    /// When its last turn committed. A run that ends in another way is forgotten.
    finished: Option<u64>,
}

#[derive(Default)]
pub(crate) struct History {
    turns: BTreeMap<u64, Turn>,
    turns_by_name: BTreeMap<JobName, Vec<u64>>,
    turns_by_batch: BTreeMap<Dot, u64>,
    /// The open and the successful runs, by their number.
    runs: BTreeMap<JobName, BTreeMap<u64, Run>>,
    /// When a process started or ended, or a node was retired.
    changes: Vec<u64>,
    /// The periods in which running nodes may not have reached each other, with the recovery from that.
    outages: Vec<(u64, u64)>,
    /// A script knows that no fault excuses a repeat.
    pub(crate) forbids_repeats: bool,
}

impl History {
    pub(crate) fn add_turn(&mut self, number: u64, turn: Turn) {
        self.turns_by_name.entry(turn.name.clone()).or_default().push(number);
        self.turns.insert(number, turn);
    }

    pub(crate) fn committed(&mut self, number: u64, batch: Option<Dot>) {
        if let Some(turn) = self.turns.get_mut(&number) {
            turn.batch = batch;
            self.turns_by_batch.extend(batch.map(|batch| (batch, number)));
        }
    }

    pub(crate) fn has_turn(&self, number: u64) -> bool {
        self.turns.contains_key(&number)
    }

    /// The job that the turn of a batch was about.
    pub(crate) fn name_of(&self, batch: Dot) -> Option<JobName> {
        Some(self.turns.get(self.turns_by_batch.get(&batch)?)?.name.clone())
    }

    pub(crate) fn note_stored(&mut self, job: Number) {
        self.turns.get_mut(&job).into_iter().for_each(|request| request.has_stored = true);
    }

    pub(crate) fn note_change(&mut self, now: u64) {
        self.changes.push(now);
    }

    pub(crate) fn note_outage(&mut self, now: u64) {
        match self.outages.last_mut().filter(|(_, end)| now <= *end) {
            Some((_, end)) => *end = now + RECOVERY_MS,
            None => self.outages.push((now, now + RECOVERY_MS)),
        }
    }

    fn turns_of(&self, name: &JobName) -> impl Iterator<Item = (u64, &Turn)> + Clone {
        let numbers = self.turns_by_name.get(name).into_iter().flatten();
        numbers.filter_map(|number| Some((*number, self.turns.get(number)?)))
    }

    /// Rule 3. Returns whether the run is a repeat.
    pub(crate) fn start_run(
        &mut self,
        (name, job): (&JobName, Number),
        (number, node): (u64, usize),
        now: u64,
    ) -> Result<bool, String> {
        // A cancellation frees the key, so another job under it is other work.
        let is_cancelled = |job| self.turns_of(name).any(|(_, turn)| turn.effects.cancels.contains(&job));
        let earlier = self.runs.get(name).into_iter().flat_map(BTreeMap::values);
        let earlier = earlier.filter(|run| run.job == job || !(is_cancelled(run.job) || is_cancelled(job)));
        let earlier = Vec::from_iter(earlier);
        if let Some(first) = earlier.iter().find(|run| !self.may_repeat(run, now)) {
            return Err(format!(
                "node {node} runs job {job} ({name}) although no fault has hidden {first:?}"
            ));
        }
        let is_repeat = !earlier.is_empty();
        let run = Run { job, node, started: now, finished: None };
        self.runs.entry(name.clone()).or_default().insert(number, run);
        Ok(is_repeat)
    }

    /// A restart alone excuses only the runs that it overlaps. A node that returns later has to learn of their end.
    fn may_repeat(&self, run: &Run, now: u64) -> bool {
        let end = run.finished.map_or(now, |finished| finished + REPLICATION_MS);
        let is_changed = self.changes.iter().any(|at| *at <= end && run.started <= at + CHANGE_MS);
        let is_cut = |(from, to): &(u64, u64)| (*from <= end && run.started <= *to) || now <= *to;
        !self.forbids_repeats && (is_changed || self.outages.iter().any(is_cut))
    }

    pub(crate) fn end_run(&mut self, name: &JobName, number: u64, finished: Option<u64>) {
        let Some(runs) = self.runs.get_mut(name) else { return };
        if let Some(run) = runs.remove(&number).filter(|_| finished.is_some()) {
            runs.insert(number, Run { finished, ..run });
        }
    }

    /// The nodes on which a job has run with success, or still runs.
    pub(crate) fn runners(&self, job: Number) -> Vec<usize> {
        self.runs
            .values()
            .flat_map(BTreeMap::values)
            .filter(|run| run.job == job)
            .map(|run| run.node)
            .collect()
    }

    /// Rule 2, for a node with these batches that stores the job of the batch `enqueued`.
    pub(crate) fn check_stored(
        &self,
        (name, job): (&JobName, Number),
        enqueued: Dot,
        batches: &VersionVector,
    ) -> Result<(), String> {
        for (number, Turn { effects, batch, seen, .. }) in self.turns_of(name) {
            // Several nodes can store one occurrence, and a turn ends only those that it has seen.
            let is_same = !is_occurrence(job) || seen.covers(enqueued);
            let has_ended = effects.finishes == Some(job) || effects.cancels.contains(&job);
            if has_ended && is_same && batch.is_some_and(|batch| batches.covers(batch)) {
                return Err(format!("job {job} ({name}) is stored together with turn {number}: {effects:?}"));
            }
        }
        Ok(())
    }

    /// Rule 1, once no job is stored. `kept` are the turns that the nodes have.
    pub(crate) fn check_none_lost(&self, kept: &BTreeSet<u64>) -> Result<(), String> {
        for (job, request) in self.turns.iter().filter(|(job, it)| it.effects.enqueues && kept.contains(*job))
        {
            let turns = self.turns_of(&request.name).filter(|(number, _)| kept.contains(number));
            let is_before = |turn: &Turn| turn.batch.is_some_and(|batch| request.seen.covers(batch));
            // The end of another job makes the key a remembered one, unless this request has replaced that job, or the end
            // knew of its cancellation.
            let stands_in = |other, end: &Turn| {
                let mut cancels = turns.clone().filter(|(_, turn)| turn.effects.cancels.contains(&other));
                let is_known = cancels.any(|(_, turn)| turn.batch.is_some_and(|it| end.seen.covers(it)));
                !is_known && request.effects.cancels.first() != Some(&other)
            };
            let ends_job = |(number, end): (u64, &Turn)| {
                let Effects { finishes, cancels, .. } = &end.effects;
                // A request that has stored nothing has left its work to the job that had the key.
                let ends_other = finishes.is_some() || !cancels.is_empty();
                let is_shared =
                    finishes.is_some_and(|it| stands_in(it, end)) || (ends_other && !request.has_stored);
                *finishes == Some(*job)
                    || cancels.contains(job)
                    || (is_shared && number != *job && !is_before(end))
            };
            if !turns.clone().any(ends_job) {
                let turns = Vec::from_iter(turns.map(|(number, turn)| (number, turn.node, &turn.effects)));
                return Err(format!(
                    "job {job} ({}) is lost; its name has the turns {turns:?}",
                    request.name
                ));
            }
        }
        Ok(())
    }
}

/// No run has as many turns as a time has milliseconds.
pub(crate) fn is_occurrence(job: Number) -> bool {
    job > u64::from(u32::MAX)
}
