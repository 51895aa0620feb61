//! What each task does to a job's rows.

use numax_crdt::mix;
use numax_replica::{Draft, DraftError};

use super::{Edit, Findings, Found, Rules, Summary, Task, Work, occurrence};
use crate::attempt::{Attempt, Outcome};
use crate::calls::is_paused;
use crate::config::Need;
use crate::names::JobName;
use crate::rows::{self, Progress, Rows, State, Stored};

const FIRST_PAUSE_MS: u64 = 2000;
const MAX_PAUSE_MS: u64 = 6 * 3_600_000;

/// The pause after an interrupted attempt. It costs no attempt, so nothing else would slow a loop.
const INTERRUPTED_PAUSE_MS: u64 = 1000;

/// Bytes of an error that are stored.
const MAX_ERROR_BYTES: usize = 1024;

/// The error of an attempt that has no stored end.
pub const LOST_ATTEMPT: &str = "the node stopped or was cut off during the attempt";

/// The pause after a failed attempt, which counts from 1. It doubles from 2 s to 6 h, and `random` shortens it by up to a fifth.
#[must_use]
pub fn retry_pause_ms(attempt: u32, random: u64) -> u64 {
    let pause = full_pause_ms(attempt);
    pause - mix(random ^ u64::from(attempt)) % (pause / 5)
}

fn full_pause_ms(attempt: u32) -> u64 {
    (FIRST_PAUSE_MS << attempt.saturating_sub(1).min(32)).min(MAX_PAUSE_MS)
}

impl Work {
    pub(super) fn run_task(
        &self,
        draft: &mut Draft,
        name: &JobName,
        task: &Task,
        findings: &mut Findings,
    ) -> Result<Found, DraftError> {
        let rows = Rows::read(draft, name)?;
        let stored = rows.stored();
        let job = stored.as_ref().map(Summary::of);
        let is_due = job.as_ref().is_some_and(|job| job.class.is_due(job.time_ms, self.now_ms));
        let edit = match (task, stored) {
            (Task::Tidy, _) => {
                rows.leftovers().try_for_each(|field| draft.map_remove(&rows.key, field))?;
                Edit::None
            }
            (Task::Begin(home, rules), Some(stored)) if is_due && stored.home == *home => {
                self.begin(draft, (name, &rows), stored, rules, findings)?
            }
            (Task::End(attempt, outcome, limit), Some(stored)) => {
                match self.after(&rows, attempt, outcome, *limit) {
                    Some(progress) => self.write(draft, &rows, stored, progress)?,
                    None => Edit::None,
                }
            }
            (Task::Remove(expected), _) if job.as_ref() == Some(expected) => {
                rows.remove(draft).map(|()| Edit::Removed)?
            }
            _ => Edit::None,
        };
        let has_leftovers = !matches!(task, Task::Tidy) && rows.leftovers().next().is_some();
        Ok(Found { job, has_leftovers, edit })
    }

    fn begin(
        &self,
        draft: &mut Draft,
        (name, rows): (&JobName, &Rows),
        stored: Stored,
        rules: &Rules,
        findings: &mut Findings,
    ) -> Result<Edit, DraftError> {
        // The pause can be newer than the scheduler's last notice.
        if is_paused(draft, &name.queue)? {
            findings.pauses.insert(name.queue.clone(), true);
            return Ok(Edit::None);
        }
        let job = &stored.job;
        let old = &stored.progress;
        let config = &rules.config;
        let need = Need { copies: config.copies, majority: job.needs_majority && self.has_voters };
        if self
            .confirmed
            .get(&need)
            .is_none_or(|batches| batches.get(&stored.batch.origin) < stored.batch.seq)
        {
            return Ok(Edit::Unconfirmed(need, stored.batch));
        }
        if job.is_occurrence {
            let queue = (&name.queue, rules);
            let after_ms = self.now_ms.max(job.due_ms);
            findings.added.extend(occurrence::add_next(
                draft,
                queue,
                (self.node, self.random),
                after_ms,
                self.now_ms,
            )?);
        }
        if job.key.is_some()
            && let Some(finished) = rows::finished(draft, name, self.now_ms)?
            && job.replaces != Some(finished)
        {
            if rows.remove_duplicates(draft, finished)? {
                findings.added.push(name.clone());
            }
            return Ok(Edit::Removed);
        }
        let round = old.round.saturating_add((stored.home != self.node).into());
        let is_lost = old.state == State::Running;
        let error = if is_lost { LOST_ATTEMPT.to_owned() } else { old.error.clone() };
        // The old field may be that of a duplicate which is hidden now. The mark of the end must name the job that runs.
        let progress = Progress { token: job.token, round, time_ms: self.now_ms, error, ..*old };
        if is_lost && old.attempt >= config.attempts {
            return self.write(draft, rows, stored, Progress { state: State::Failed, ..progress });
        }
        let progress = Progress { state: State::Running, attempt: old.attempt.saturating_add(1), ..progress };
        rows.write(draft, self.node, &progress)?;
        let attempt = Attempt {
            name: name.clone(),
            id: job.public_id.unwrap_or(name.id),
            payload: job.payload.clone(),
            number: progress.attempt,
            trace: job.trace,
            node: self.node,
            token: progress.token,
            round,
            remember_ms: match job.key {
                Some(_) if job.is_occurrence => config.remember_ms.max(occurrence::MIN_REMEMBER_MS),
                Some(_) => config.remember_ms,
                None => 0,
            },
        };
        Ok(Edit::Began(Summary::of(&Stored { home: self.node, progress, ..stored }), Box::new(attempt)))
    }

    /// This node's field after an attempt. `None` if it stays as it is: the handler's last turn has changed it, or the job is gone.
    fn after(&self, rows: &Rows, attempt: &Attempt, outcome: &Outcome, limit: u32) -> Option<Progress> {
        let own = rows.progress_of(self.node).filter(|own| {
            (own.token, own.attempt, own.state) == (attempt.token, attempt.number, State::Running)
                && rows.has(own.token)
        })?;
        let (state, count, pause_ms, error) = match outcome {
            Outcome::Done | Outcome::Later => return None,
            Outcome::Interrupted => {
                (State::Waiting, own.attempt.saturating_sub(1), INTERRUPTED_PAUSE_MS, &own.error)
            }
            Outcome::Retry(error) if own.attempt < limit => {
                let pause_ms = match self.has_jitter {
                    true => retry_pause_ms(own.attempt, own.token),
                    false => full_pause_ms(own.attempt),
                };
                (State::Waiting, own.attempt, pause_ms, error)
            }
            Outcome::Retry(error) | Outcome::Fail(error) => (State::Failed, own.attempt, 0, error),
        };
        let error = error.get(..error.floor_char_boundary(MAX_ERROR_BYTES)).unwrap_or_default().to_owned();
        Some(Progress { state, attempt: count, time_ms: self.now_ms.saturating_add(pause_ms), error, ..*own })
    }

    fn write(
        &self,
        draft: &mut Draft,
        rows: &Rows,
        stored: Stored,
        progress: Progress,
    ) -> Result<Edit, DraftError> {
        rows.write(draft, self.node, &progress)?;
        // Another node may have taken the job over during the attempt.
        if (progress.round, self.node) < (stored.progress.round, stored.home) {
            return Ok(Edit::None);
        }
        let stored = Stored { home: self.node, progress, ..stored };
        Ok(Edit::Wrote(Summary::of(&stored), stored.progress, stored.job.public_id))
    }
}
