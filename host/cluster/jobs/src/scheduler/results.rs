//! Takes in what work has found and written.

use super::{RETRY_MS, Scheduler};
use crate::event::{Effect, Report};
use crate::names::JobName;
use crate::rows::State;
use crate::work::{Edit, Findings, Found, Task};

/// The pause before a scan that is to find the jobs that could not be read.
const RESCAN_MS: u64 = 30_000;

impl Scheduler {
    pub(super) fn worked(&mut self, findings: Findings, committed: Result<(), String>) {
        let Findings { scanned, pauses, jobs, added, error } = findings;
        self.is_working = false;
        for (queue, is_paused) in pauses {
            self.queue(&queue).is_paused = is_paused;
        }
        for (name, task, found) in jobs {
            self.take_result(name, task, found, committed.is_ok());
        }
        self.unread.extend(added.into_iter().map(|name| (name, false)));
        match scanned {
            Some(None) => {
                self.queues.values_mut().for_each(|queue| queue.index.end_scan());
                (self.scan, self.is_loaded) = (None, true);
            }
            rest => self.scan = rest.flatten(),
        }
        if let Some(error) = error {
            self.scan_at = self.scan_at.min(self.now.steady_ms + RESCAN_MS);
            self.effects.push(Effect::Report(Report::Storage(error)));
        }
        if let Err(error) = committed {
            self.write_at = self.now.steady_ms + RETRY_MS;
            self.queues.values_mut().for_each(|queue| queue.check_at = 0);
            self.effects.push(Effect::Report(Report::Storage(error)));
        }
        self.queues.retain(|_, queue| !queue.is_unused());
    }

    fn take_result(&mut self, name: JobName, task: Task, found: Found, is_committed: bool) {
        let Found { mut job, has_leftovers, edit } = found;
        if has_leftovers || (matches!(task, Task::Tidy) && !is_committed) {
            self.untidy.insert(name.clone());
        }
        let is_own = job.as_ref().is_some_and(|job| job.home == self.config.node);
        let is_fresh = (is_own && matches!(task, Task::Read { is_fresh: true })).then_some(true);
        let is_begin = matches!(task, Task::Begin(..));
        // These tasks made the job busy, and must release it.
        let mut releases = matches!(task, Task::Begin(..) | Task::End(..) | Task::Remove(_));
        let mut parks = None;
        match edit {
            Edit::Unconfirmed(need, batch) => {
                parks = self.confirmations.want(need, batch).then_some(need.majority)
            }
            Edit::None => {}
            _ if !is_committed => {
                if let Task::End(attempt, outcome, _) = task {
                    self.ended.push_back((*attempt, outcome));
                    releases = false;
                }
            }
            Edit::Removed => job = None,
            Edit::Wrote(summary, progress, public_id) => {
                job = Some(summary);
                if progress.state == State::Failed {
                    let name = name.clone();
                    let attempts = progress.attempt;
                    let error = progress.error;
                    self.queue(&name.queue).counters.gave_up += u64::from(is_begin);
                    let id = public_id.unwrap_or(name.id);
                    self.effects.push(Effect::Report(Report::Failed { name, id, attempts, error }));
                }
            }
            Edit::Began(summary, attempt) => {
                (job, releases) = (Some(summary), false);
                self.effects.push(Effect::Start(*attempt));
            }
        }
        if job.is_none() && !self.queues.contains_key(&name.queue) {
            return;
        }
        let now_ms = self.now.wall_ms;
        let queue = self.queue(&name.queue);
        // A new occurrence may be of another version's schedule.
        if job.as_ref().is_some_and(|job| job.schedule.is_some())
            && !queue.index.occurrences().contains_key(&name.id)
        {
            queue.check_at = 0;
        }
        queue.index.put(name.id, job, is_fresh, now_ms);
        if releases {
            queue.index.set_busy(name.id, false);
            queue.running = queue.running.saturating_sub(is_begin.into());
        }
        if let Some(majority) = parks {
            queue.index.park(name.id, majority);
        }
    }
}
