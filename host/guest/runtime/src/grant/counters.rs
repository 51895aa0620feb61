//! What a module has done since it was started. The counts survive reloads.

use super::ModuleGrant;
use crate::error::RunError;
use numax_limits::Quota;
use numax_metrics::{Counter, Histogram};
use numax_policy::{Capability, Values};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The reasons by which traps are counted.
const TRAP_REASONS: [&str; 5] = ["cpu", "memory", "handles", "denied", "guest"];

/// The interfaces whose calls are counted, after those of [`Values::ALL`].
const OTHER_INTERFACES: [&str; 2] = ["keyvalue", "messaging"];

/// Host calls by interface. Each session counts its own and adds them to its module's at commit points, so that threads do not contend.
#[derive(Debug, Default)]
pub(crate) struct CallCounts([AtomicU64; Values::ALL.len() + OTHER_INTERFACES.len()]);

impl CallCounts {
    pub(crate) fn count(&self, capability: Capability) {
        let index = match capability {
            Capability::Read(values) | Capability::Write(values) => {
                Values::ALL.iter().position(|it| *it == values)
            }
            Capability::KeyValue => Some(Values::ALL.len()),
            Capability::Publish | Capability::Subscribe => Some(Values::ALL.len() + 1),
            _ => None,
        };
        if let Some(index) = index {
            self.0[index].fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Counters {
    calls: CallCounts,
    traps: [AtomicU64; TRAP_REASONS.len()],
    latency: Histogram,
    locks: LockMetrics,
    denials: AtomicU64,
    commits: AtomicU64,
    handler_failures: AtomicU64,
    messages_dropped: AtomicU64,
    allocated: AtomicU64,
    answers: [AtomicU64; 5],
}

/// A module's use of `turn.lock` and `turn.once` on this node. Calls that name only locks which the turn holds are not counted.
#[derive(Debug, Default)]
pub struct LockMetrics {
    /// How long each call waited, with or without success.
    pub waits: Histogram,
    /// How long each turn held locks: from its first lock until its batch was applied, or it was given up.
    pub holds: Histogram,
    /// Calls that got their locks.
    pub acquired: Counter,
    /// Calls that did not.
    pub unavailable: Counter,
    /// Turns whose hold no majority confirmed in time.
    pub unconfirmed: Counter,
    /// Guests that were stopped at a commit point which would have released a lock.
    pub interrupted: Counter,
}

/// The usage of those quotas that no pool or bucket counts.
#[derive(Debug, Default)]
pub(crate) struct Gauges {
    /// The most handles that one instance has reserved memory for.
    pub(crate) handles: AtomicU64,
    /// What was waiting when a handler was last called.
    pub(crate) waiting_changes: AtomicU64,
    pub(crate) waiting_message_bytes: AtomicU64,
}

/// A reading of a module's counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ModuleCounters {
    /// Calls that the policy denied.
    pub denials: u64,
    /// Batches committed.
    pub commits: u64,
    /// Calls of its timer, change, message and peer handlers that returned an error or trapped. Each retry counts.
    pub handler_failures: u64,
    /// Messages dropped because its inbox was full. They are counted when the handler receives the next message.
    pub messages_dropped: u64,
    /// Processor time of its calls, with the host's functions that they have called.
    pub cpu: Duration,
    /// Answers over HTTP by the first digit of their status, from 1 to 5.
    pub answers: [u64; 5],
    /// Requests that are running or queued now.
    pub requests: u64,
    /// Live connections that are open now.
    pub live_connections: u64,
    /// Instances that it has now.
    pub instances: u64,
    /// Bytes of memory that they have.
    pub memory: u64,
    /// Bytes of memory that its instances have been given, when they started and when they grew.
    pub allocated: u64,
}

impl ModuleGrant {
    /// What it has done so far.
    pub fn counters(&self) -> ModuleCounters {
        let usage = self.account.usage();
        let get = |c: &AtomicU64| c.load(Ordering::Relaxed);
        ModuleCounters {
            denials: get(&self.module.counters.denials),
            commits: get(&self.module.counters.commits),
            handler_failures: get(&self.module.counters.handler_failures),
            messages_dropped: get(&self.module.counters.messages_dropped),
            cpu: self.module.processors.spent(),
            answers: self.module.counters.answers.each_ref().map(get),
            requests: usage.requests,
            live_connections: usage.live_connections,
            instances: usage.instances,
            memory: usage.memory,
            allocated: get(&self.module.counters.allocated),
        }
    }

    /// The time from a request's headers to those of its response.
    pub fn latency(&self) -> &Histogram {
        &self.module.counters.latency
    }

    /// Its waits for cluster locks, and its holds.
    pub fn lock_metrics(&self) -> &LockMetrics {
        &self.module.counters.locks
    }

    /// Calls of the data and messaging interfaces, by interface. A call that names several keys counts once for each.
    pub fn calls(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let names = Values::ALL.map(Values::name).into_iter().chain(OTHER_INTERFACES);
        names.zip(self.module.counters.calls.0.iter().map(|count| count.load(Ordering::Relaxed)))
    }

    /// Calls into the module that ended with a trap, by reason.
    pub fn traps(&self) -> impl Iterator<Item = (&'static str, u64)> {
        TRAP_REASONS
            .into_iter()
            .zip(self.module.counters.traps.iter().map(|count| count.load(Ordering::Relaxed)))
    }

    /// Moves a session's counts to the module's.
    pub(crate) fn flush_calls(&self, session: &mut CallCounts) {
        for (total, count) in self.module.counters.calls.0.iter().zip(&mut session.0) {
            if let count @ 1.. = std::mem::take(count.get_mut()) {
                total.fetch_add(count, Ordering::Relaxed);
            }
        }
    }

    /// Counts a failed call, unless the node was at fault.
    pub(crate) fn count_trap(&self, error: &RunError) {
        let [cpu, memory, handles, denied, guest] = &self.module.counters.traps;
        let counter = match error {
            RunError::CpuQuota { .. } | RunError::Fuel { .. } => cpu,
            RunError::Memory { .. } => memory,
            RunError::Handles { .. } => handles,
            RunError::Denied(_) => denied,
            RunError::Trap(_) | RunError::Exit { .. } | RunError::LockInterrupted { .. } => guest,
            _ => return,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn count_denial(&self) {
        self.module.counters.denials.fetch_add(1, Ordering::Relaxed);
        self.traffic.count_denial();
    }

    pub(crate) fn answered(&self, status: u16, elapsed: Duration) {
        self.traffic.count_response(status);
        self.module.counters.latency.record(elapsed);
        let class = usize::from(status / 100).checked_sub(1);
        if let Some(counter) = class.and_then(|class| self.module.counters.answers.get(class)) {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn count_handler_failure(&self) {
        self.module.counters.handler_failures.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_dropped_messages(&self, count: u64) {
        self.module.counters.messages_dropped.fetch_add(count, Ordering::Relaxed);
        self.exceeded(Quota::Messages);
    }

    pub(crate) fn count_allocated(&self, bytes: u64) {
        self.module.counters.allocated.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn committed(&self) {
        self.module.counters.commits.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn gauges(&self) -> &Gauges {
        &self.module.gauges
    }
}
