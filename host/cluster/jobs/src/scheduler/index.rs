//! The stored jobs of one queue, in lanes that are sorted by time.
//!
//! Each home has its own lanes. So the next job is at the front of a few lanes, and a change of members moves no entry.
//! Delayed jobs join their lanes only when they are due soon.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use numax_crdt::NodeId;

use super::distant::{DistantJob, DistantJobs};
use crate::names::JobId;
use crate::rows::State;
use crate::work::{Class, Summary};

/// A job is in its lane at least this long before it is due, and at most twice as long.
const SOON_MS: u64 = 60_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    /// The jobs of a home, by its position in [`Index::homes`].
    Home(u32),
    /// The jobs that this node has enqueued for itself since it fell behind.
    Fresh,
    /// The jobs whose batch awaits a confirmation, with or without a majority.
    Parked { majority: bool },
    /// The jobs on which this node has a task or an attempt.
    Busy,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    time_ms: u64,
    home: u32,
    class: Class,
    is_fresh: bool,
    /// Whether it is parked, and if so, for a majority.
    parked: Option<bool>,
    /// Whether it was read since the current scan began.
    is_seen: bool,
}

impl From<&DistantJob> for Entry {
    fn from(job: &DistantJob) -> Self {
        Self {
            time_ms: job.time_ms(),
            home: job.home.into(),
            class: Class::Delayed,
            is_fresh: false,
            parked: None,
            is_seen: job.is_seen,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Index {
    /// The jobs in the lanes.
    jobs: BTreeMap<JobId, Entry>,
    distant: DistantJobs,
    /// No set is empty.
    lanes: BTreeMap<(Lane, Class), BTreeSet<(u64, JobId)>>,
    /// An entry holds a position in this list, which is far shorter than a node's id.
    homes: Vec<NodeId>,
    /// It can name a job that is gone. A new job with that id then waits for the old one's attempt.
    busy: BTreeSet<JobId>,
    /// The occurrences that have not begun, with the text of their schedule.
    occurrences: BTreeMap<JobId, String>,
}

impl Index {
    /// Records what a job's rows say now. `is_fresh` is `None` to keep what the entry has.
    pub(super) fn put(&mut self, id: JobId, job: Option<Summary>, is_fresh: Option<bool>, now_ms: u64) {
        let old = self.take(id);
        self.distant.remove(id);
        self.occurrences.remove(&id);
        let Some(Summary { home, class, time_ms, schedule }) = job else { return };
        let position = self.homes.iter().position(|known| *known == home).unwrap_or_else(|| {
            self.homes.push(home);
            self.homes.len() - 1
        });
        let home = position as u32;
        let is_fresh = is_fresh.unwrap_or(old.is_some_and(|old| old.is_fresh && old.home == home));
        let is_distant = class == Class::Delayed && time_ms > now_ms.saturating_add(2 * SOON_MS) && !is_fresh;
        match DistantJob::new(id, time_ms, home).filter(|_| is_distant) {
            Some(job) => self.distant.insert(job),
            None => self.insert(id, Entry { time_ms, home, class, is_fresh, parked: None, is_seen: true }),
        }
        self.occurrences.extend(schedule.map(|schedule| (id, schedule)));
    }

    /// When [`approach`](Self::approach) has something to do, in Unix milliseconds.
    pub(super) fn next_approach_ms(&self) -> Option<u64> {
        Some(self.distant.earliest_ms()?.saturating_sub(SOON_MS))
    }

    /// Moves the jobs that are due soon to their lanes.
    pub(super) fn approach(&mut self, now_ms: u64) {
        for job in self.distant.take(|job| job.time_ms() <= now_ms.saturating_add(2 * SOON_MS)) {
            self.insert(job.id, Entry::from(&job));
        }
    }

    fn lane(&self, id: JobId, entry: &Entry) -> (Lane, Class) {
        let lane = match entry.parked {
            _ if self.busy.contains(&id) => Lane::Busy,
            Some(majority) => Lane::Parked { majority },
            None if entry.is_fresh => Lane::Fresh,
            None => Lane::Home(entry.home),
        };
        (lane, entry.class)
    }

    fn insert(&mut self, id: JobId, entry: Entry) {
        self.lanes.entry(self.lane(id, &entry)).or_default().insert((entry.time_ms, id));
        self.jobs.insert(id, entry);
    }

    fn take(&mut self, id: JobId) -> Option<Entry> {
        let entry = self.jobs.remove(&id)?;
        let lane = self.lane(id, &entry);
        if self.lanes.get_mut(&lane).is_some_and(|jobs| jobs.remove(&(entry.time_ms, id)) && jobs.is_empty())
        {
            self.lanes.remove(&lane);
        }
        Some(entry)
    }

    fn change(&mut self, id: JobId, change: impl FnOnce(&mut Entry)) {
        if let Some(mut entry) = self.take(id) {
            change(&mut entry);
            self.insert(id, entry);
        }
    }

    pub(super) fn set_busy(&mut self, id: JobId, is_busy: bool) {
        let entry = self.take(id);
        _ = if is_busy { self.busy.insert(id) } else { self.busy.remove(&id) };
        entry.into_iter().for_each(|entry| self.insert(id, entry));
    }

    pub(super) fn is_busy(&self, id: JobId) -> bool {
        self.busy.contains(&id)
    }

    pub(super) fn has_busy(&self) -> bool {
        !self.busy.is_empty()
    }

    pub(super) fn park(&mut self, id: JobId, majority: bool) {
        self.change(id, |entry| entry.parked = Some(majority));
    }

    pub(super) fn unpark(&mut self, majority: bool) {
        self.empty_lane(Lane::Parked { majority }, |entry| entry.parked = None);
    }

    /// Makes all jobs old ones.
    pub(super) fn age(&mut self) {
        for lane in
            [Lane::Fresh, Lane::Busy, Lane::Parked { majority: false }, Lane::Parked { majority: true }]
        {
            self.empty_lane(lane, |entry| entry.is_fresh = false);
        }
    }

    fn empty_lane(&mut self, lane: Lane, change: impl Fn(&mut Entry)) {
        let jobs = self.lanes.range((lane, Class::Ready)..=(lane, Class::Failed)).flat_map(|(_, jobs)| jobs);
        for id in Vec::from_iter(jobs.map(|(_, id)| *id)) {
            self.change(id, &change);
        }
    }

    pub(super) fn begin_scan(&mut self) {
        self.jobs.values_mut().for_each(|entry| entry.is_seen = false);
        self.distant.iter_mut().for_each(|job| job.is_seen = false);
    }

    /// Forgets the jobs that the scan has not met.
    pub(super) fn end_scan(&mut self) {
        let mut unseen: Vec<_> = self.distant.take(|job| !job.is_seen).iter().map(|job| job.id).collect();
        unseen.extend(self.jobs.iter().filter(|(_, entry)| !entry.is_seen).map(|(id, _)| *id));
        for id in unseen {
            self.take(id);
            self.occurrences.remove(&id);
        }
    }

    /// The homes that have jobs in a lane of their own.
    pub(super) fn homes(&self) -> Vec<(Lane, NodeId)> {
        let mut homes = Vec::from_iter(self.lanes.keys().filter_map(|(lane, _)| match lane {
            Lane::Home(position) => Some((*lane, *self.homes.get(*position as usize)?)),
            _ => None,
        }));
        homes.dedup();
        homes
    }

    /// The earliest job of a class in a lane, with its time.
    pub(super) fn front(&self, lane: Lane, class: Class) -> Option<(u64, JobId)> {
        self.lanes.get(&(lane, class))?.first().copied()
    }

    pub(super) fn get(&self, id: JobId) -> Option<Summary> {
        let entry = self.jobs.get(&id).copied().or_else(|| self.distant.get(id).map(Entry::from));
        let Entry { time_ms, home, class, .. } = entry?;
        Some(Summary {
            home: *self.homes.get(home as usize)?,
            class,
            time_ms,
            schedule: self.occurrences.get(&id).cloned(),
        })
    }

    pub(super) fn occurrences(&self) -> &BTreeMap<JobId, String> {
        &self.occurrences
    }

    pub(super) fn len(&self) -> u64 {
        (self.jobs.len() + self.distant.len()) as u64
    }

    fn lanes_of(&self, state: State) -> impl Iterator<Item = &BTreeSet<(u64, JobId)>> {
        self.lanes.iter().filter(move |((_, class), _)| class.state() == state).map(|(_, jobs)| jobs)
    }

    pub(super) fn count(&self, state: State) -> u64 {
        let distant = if state == State::Waiting { self.distant.len() } else { 0 };
        (distant + self.lanes_of(state).map(BTreeSet::len).sum::<usize>()) as u64
    }

    pub(super) fn oldest_due_ms(&self) -> Option<u64> {
        let fronts = self.lanes_of(State::Waiting).filter_map(|jobs| Some(jobs.first()?.0));
        fronts.chain(self.distant.earliest_ms()).min()
    }

    pub(super) fn ids(&self, state: Option<State>, after: Option<JobId>, limit: usize) -> Vec<JobId> {
        let limit = state.map_or(limit, |state| limit.min(self.count(state) as usize));
        let rest = self.jobs.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let matching = rest.filter(|(_, entry)| state.is_none_or(|state| entry.class.state() == state));
        let mut ids: Vec<_> = matching.map(|(id, _)| *id).take(limit).collect();
        if state.is_none_or(|state| state == State::Waiting) {
            ids.extend(self.distant.ids(after).take(limit));
            ids.sort_unstable();
            ids.truncate(limit);
        }
        ids
    }
}
