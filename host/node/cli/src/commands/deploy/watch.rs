//! Compares the traffic of a new version with that of the old one, in the first seconds after the switch.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use numax_api_types::Traffic;
use numax_api_types::format::counted;

use crate::progress::note;

const DEFAULT_SECONDS: u64 = 5;

/// This many failures beyond twice the old rate raise the alarm. One or two can be chance.
const MARGIN: u128 = 3;

/// The traffic of both versions, summed over the nodes.
pub(super) struct Watch {
    /// The value of `--watch`.
    seconds: Option<u64>,
    old: Traffic,
    /// The last reading of each node that runs the new version.
    new: BTreeMap<String, Traffic>,
    excuses: BTreeMap<String, Excuses>,
    began: Option<Instant>,
}

/// The failures of one node that are not the new version's.
#[derive(Default)]
struct Excuses {
    /// The node's last count of unavailable calls.
    unavailable_calls: u64,
    /// Those calls whose failure has not shown in the traffic yet. `None` until the new version has run during a transfer.
    unused: Option<u64>,
    excused: Traffic,
}

impl Watch {
    pub(super) fn new(seconds: Option<u64>, old: impl Iterator<Item = Traffic>) -> Self {
        Self { seconds, old: sum(old), new: BTreeMap::new(), excuses: BTreeMap::new(), began: None }
    }

    pub(super) fn record(&mut self, node: &str, traffic: Traffic) {
        // A node that has restarted counts from zero.
        let has_restarted =
            |old: &Traffic| traffic.responses < old.responses || traffic.handler_calls < old.handler_calls;
        if self.new.get(node).is_some_and(has_restarted) {
            self.excuses.remove(node);
        }
        self.new.insert(node.to_owned(), traffic);
    }

    /// Takes a node's count of unavailable calls, after its traffic. While the release is in transit, each new one excuses one
    /// failure, because locks and copies can then time out whatever the version.
    pub(super) fn record_unavailable_calls(&mut self, node: &str, calls: u64, is_in_transit: bool) {
        let Excuses { unavailable_calls, unused, excused } = self.excuses.entry(node.to_owned()).or_default();
        let rise = calls.saturating_sub(std::mem::replace(unavailable_calls, calls));
        let Some(new) = self.new.get(node).filter(|_| is_in_transit) else {
            *unused = None;
            return;
        };
        let available = rise.saturating_add(unused.unwrap_or(0));
        let errors = available.min(new.errors.saturating_sub(excused.errors));
        let failures =
            (available - errors).min(new.handler_failures.saturating_sub(excused.handler_failures));
        excused.responses += errors;
        excused.errors += errors;
        excused.handler_calls += failures;
        excused.handler_failures += failures;
        // The rest of the first rise is the old version's.
        *unused = Some(if unused.is_some() { available - errors - failures } else { 0 });
    }

    /// Says what has risen, if the new version must be rolled back.
    pub(super) fn alarm(&self) -> Option<String> {
        let old = self.old;
        let all = sum(self.new.values().copied());
        let excused = sum(self.excuses.values().map(|it| it.excused));
        let later = Traffic {
            responses: all.responses.saturating_sub(excused.responses),
            errors: all.errors.saturating_sub(excused.errors),
            handler_calls: all.handler_calls.saturating_sub(excused.handler_calls),
            handler_failures: all.handler_failures.saturating_sub(excused.handler_failures),
            ..all
        };
        let has_risen = |new: Traffic, count: fn(Traffic) -> u64, total: fn(Traffic) -> u64| {
            let expected = (2 * u128::from(count(old))).saturating_mul(total(new).max(1).into());
            u128::from(count(new)) >= (expected / u128::from(total(old).max(1))).saturating_add(MARGIN)
        };
        let (advice, new) = match self.seconds {
            Some(0) => return None,
            _ if has_risen(all, |traffic| traffic.denials, |traffic| traffic.responses) => {
                ("denials rose; `numax logs` names the missing grants", all)
            }
            _ if has_risen(later, |traffic| traffic.errors, |traffic| traffic.responses) => {
                ("5xx responses rose; `numax logs` has the reasons", later)
            }
            _ if has_risen(later, |traffic| traffic.handler_failures, |traffic| traffic.handler_calls) => {
                ("failures of timers, event handlers or jobs rose; `numax logs` has the reasons", later)
            }
            _ => return None,
        };
        Some(format!(
            "{advice}\n  new version: {}\n  old version: {}\nif that is intended, deploy with --watch 0",
            describe(new),
            describe(old)
        ))
    }

    /// Whether the watch has ended. Its time runs from the first call, which comes when all nodes have switched.
    pub(super) fn is_over(&mut self) -> bool {
        let new = sum(self.new.values().copied());
        let has_traffic =
            new.timers > 0 || [self.old, new].iter().any(|it| it.responses > 0 || it.handler_calls > 0);
        let seconds = self.seconds.unwrap_or(if has_traffic { DEFAULT_SECONDS } else { 0 });
        if seconds == 0 {
            return true;
        }
        let began = self.began.get_or_insert_with(|| {
            note(&format!("watching the new version for {seconds} s"));
            Instant::now()
        });
        let is_over = began.elapsed() >= Duration::from_secs(seconds);
        if is_over {
            note(&format!("the new version had {}", describe(new)));
        }
        is_over
    }
}

fn sum(all: impl Iterator<Item = Traffic>) -> Traffic {
    all.fold(Traffic::default(), |sum, one| Traffic {
        responses: sum.responses.saturating_add(one.responses),
        errors: sum.errors.saturating_add(one.errors),
        denials: sum.denials.saturating_add(one.denials),
        handler_calls: sum.handler_calls.saturating_add(one.handler_calls),
        handler_failures: sum.handler_failures.saturating_add(one.handler_failures),
        timers: sum.timers.saturating_add(one.timers),
    })
}

fn describe(Traffic { responses, errors, denials, handler_calls, handler_failures, .. }: Traffic) -> String {
    let responses = counted(responses, "response", "responses");
    let denials = counted(denials, "denial", "denials");
    let requests = format!("{responses}, {errors} with 5xx, and {denials}");
    match handler_calls {
        0 => requests,
        calls => format!(
            "{requests};\n    {handler_failures} of {} failed",
            counted(calls, "handler call", "handler calls")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_alarm_needs_three_failures_beyond_twice_the_old_rate() {
        let traffic = |[responses, errors, denials]: [u64; 3]| Traffic {
            responses,
            errors,
            denials,
            ..Traffic::default()
        };
        for (old, new, expected) in [
            ([0, 0, 0], [2, 2, 2], None),
            ([0, 0, 0], [0, 0, 3], Some("denials")),
            ([9000, 0, 0], [5000, 3, 0], Some("5xx")),
            ([1000, 10, 0], [100, 4, 0], None),
            ([1000, 10, 0], [100, 5, 0], Some("5xx")),
            ([1000, 900, 0], [100, 0, 3], Some("denials")),
            ([1000, 0, 1000], [100, 0, 100], None),
        ] {
            let mut watch = Watch::new(None, [traffic(old)].into_iter());
            watch.record("a", traffic(new));
            assert_eq!(
                watch.alarm().as_deref().and_then(|text| text.split(' ').next()),
                expected,
                "{old:?} {new:?}"
            );
            watch.seconds = Some(0);
            assert_eq!(watch.alarm(), None);
        }
    }

    #[test]
    fn a_transfer_excuses_only_one_failure_for_each_unavailable_call() {
        // Each reading has the 5xx responses and the unavailable calls. There were 50 such calls before the deployment.
        for (readings, is_in_transit, is_alarm) in [
            (vec![(3, 50)], true, true),
            (vec![(9, 59), (20, 70)], true, false),
            (vec![(9, 59), (20, 67)], true, true),
            (vec![(9, 59)], false, true),
            // The calls are counted before their responses.
            (vec![(0, 50), (0, 59), (9, 59)], true, false),
            // The calls were the old version's.
            (vec![(0, 59), (3, 59)], true, true),
            // The node has restarted.
            (vec![(9, 59), (3, 0)], true, true),
        ] {
            let mut watch = Watch::new(None, std::iter::empty());
            watch.record_unavailable_calls("a", 50, false);
            for (errors, calls) in readings.iter().copied() {
                watch.record("a", Traffic { responses: errors, errors, ..Traffic::default() });
                watch.record_unavailable_calls("a", calls, is_in_transit);
            }
            assert_eq!(watch.alarm().is_some(), is_alarm, "{readings:?}");
        }
    }

    #[test]
    fn failed_handlers_are_compared_by_their_calls() {
        let traffic = |[handler_calls, handler_failures]: [u64; 2]| Traffic {
            handler_calls,
            handler_failures,
            ..Traffic::default()
        };
        for (old, new, is_alarm) in
            [([9, 0], [2, 2], false), ([9, 0], [3, 3], true), ([100, 50], [9, 9], false)]
        {
            let mut watch = Watch::new(None, [traffic(old)].into_iter());
            watch.record("a", traffic(new));
            assert_eq!((watch.alarm().is_some(), watch.is_over()), (is_alarm, false), "{old:?} {new:?}");
        }
    }
}
