//! What one version of a module has done since it took traffic. A deployment compares these counts between versions.

use super::ModuleGrant;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Failed calls in a row from which a handler counts as failing. One or two can be chance.
const FAILING: u64 = 3;

/// The name of the handler of jobs.
const JOB: &str = "job";

#[derive(Debug, Default)]
struct Handlers {
    timers: u64,
    calls: u64,
    failures: u64,
    /// By the name of the handler, and that of its timer or queue.
    failures_in_a_row: BTreeMap<(&'static str, Option<String>), u64>,
}

#[derive(Debug, Default)]
pub(super) struct Traffic {
    responses: AtomicU64,
    errors: AtomicU64,
    denials: AtomicU64,
    handlers: Mutex<Handlers>,
}

impl Traffic {
    pub(super) fn count_response(&self, status: u16) {
        self.responses.fetch_add(1, Relaxed);
        if status >= 500 {
            self.errors.fetch_add(1, Relaxed);
        }
    }

    pub(super) fn count_denial(&self) {
        self.denials.fetch_add(1, Relaxed);
    }
}

impl ModuleGrant {
    /// The HTTP responses of this version.
    pub fn version_responses(&self) -> u64 {
        self.traffic.responses.load(Relaxed)
    }

    /// The 5xx responses of this version.
    pub fn version_errors(&self) -> u64 {
        self.traffic.errors.load(Relaxed)
    }

    /// The calls of this version that the policy denied.
    pub fn version_denials(&self) -> u64 {
        self.traffic.denials.load(Relaxed)
    }

    /// The calls of this version's timers and event handlers, and the attempts of its jobs.
    pub fn version_handler_calls(&self) -> u64 {
        self.traffic.handlers.lock().calls
    }

    /// Those of them that returned an error or trapped.
    pub fn version_handler_failures(&self) -> u64 {
        self.traffic.handlers.lock().failures
    }

    /// The timers that this version has registered.
    pub fn version_timers(&self) -> u64 {
        self.traffic.handlers.lock().timers
    }

    /// Describes each handler whose last calls have all failed, and gives the number of those calls.
    /// It leaves out the queues for which `has_jobs` is false, because no later attempt would clear them.
    pub fn failing_handlers(&self, has_jobs: impl Fn(&str) -> bool) -> Vec<(String, u64)> {
        let handlers = self.traffic.handlers.lock();
        let failing = handlers.failures_in_a_row.iter().filter(|(_, times)| **times >= FAILING);
        let failing = failing
            .filter(|((handler, queue), _)| *handler != JOB || queue.as_deref().is_some_and(&has_jobs));
        Vec::from_iter(failing.map(|((handler, timer), times)| match timer {
            Some(queue) if *handler == JOB => (format!("queue {queue:?}"), *times),
            Some(timer) => (format!("timer {timer:?}"), *times),
            None => (format!("{handler} handler"), *times),
        }))
    }

    /// Records the timers of a new instance. Timers that it no longer has are no longer failing.
    pub(crate) fn set_timers(&self, names: &[&str]) {
        let mut handlers = self.traffic.handlers.lock();
        handlers.timers = names.len() as u64;
        handlers.failures_in_a_row.retain(|(handler, timer), _| {
            *handler == JOB || timer.as_deref().is_none_or(|it| names.contains(&it))
        });
    }

    pub(crate) fn count_handler_call(&self, handler: &'static str, timer: Option<&str>, has_failed: bool) {
        let mut handlers = self.traffic.handlers.lock();
        handlers.calls += 1;
        if has_failed {
            handlers.failures += 1;
            *handlers.failures_in_a_row.entry((handler, timer.map(str::to_owned))).or_default() += 1;
        } else {
            handlers
                .failures_in_a_row
                .retain(|(name, its_timer), _| (*name, its_timer.as_deref()) != (handler, timer));
        }
    }

    pub(crate) fn count_job_attempt(&self, queue: &str, has_failed: bool) {
        self.count_handler_call(JOB, Some(queue), has_failed);
    }

    /// Forgets the denials of `init`. They happen once, so they say nothing about how the version handles requests.
    pub(crate) fn begin_traffic(&self) {
        self.traffic.denials.store(0, Relaxed);
    }
}
