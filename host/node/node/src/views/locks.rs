//! Lists the holds on cluster locks for an operator, and reports those that are stuck.

use std::collections::BTreeMap;

use numax_api_types::format::{clip, count, span};
use numax_api_types::{LockFacts, LockKind, LockState, Trouble};
use numax_locks::HolderState;
use numax_locks_driver::HeldLock;
use numax_runtime::Module;
use numax_text::escape::escape;

/// A hold that no turn uses is taken over before it is this old. A younger one is not reported, because it needs no operator.
const LONG_HOLD_MS: u64 = 20_000;

/// Characters of a name in the status.
const SHOWN_CHARS: usize = 80;

/// Whether the module's policy lets it take cluster locks.
pub(crate) fn are_granted(module: &Module) -> bool {
    module.grant().policy().takes_locks()
}

pub(crate) fn facts(lock: &HeldLock) -> LockFacts {
    let key = lock.name.strip_prefix(numax_expiry::RECEIPTS);
    LockFacts {
        module: lock.module.clone(),
        name: escape(key.unwrap_or(&lock.name).as_bytes()),
        kind: if key.is_some() { LockKind::Once } else { LockKind::Lock },
        node: lock.node_name.clone(),
        node_id: lock.node.to_string(),
        since_ms: lock.since_ms,
        state: match lock.state {
            _ if !lock.is_held => LockState::Attempt,
            HolderState::Running => LockState::Held,
            HolderState::Down => LockState::HolderDown,
            HolderState::TakingOver => LockState::Recovering,
            HolderState::Abandoned => LockState::Abandoned,
        },
        can_be_taken_over: lock.can_be_taken_over,
    }
}

/// The locks, oldest first.
pub(crate) fn describe(locks: &[HeldLock]) -> Vec<LockFacts> {
    let mut all = Vec::from_iter(locks.iter().map(facts));
    all.sort_by_key(|lock| lock.since_ms);
    all
}

/// One problem for each node and state. The holds must be sorted as by [`describe`].
pub(crate) fn troubles(holds: &[LockFacts], has_majority: Option<bool>, now_ms: u64) -> Vec<Trouble> {
    let mut stuck = BTreeMap::<_, (&LockFacts, u64)>::new();
    for hold in holds {
        let is_stuck = match hold.state {
            LockState::Attempt => false,
            LockState::Abandoned => true,
            _ => now_ms.saturating_sub(hold.since_ms) >= LONG_HOLD_MS,
        };
        if is_stuck {
            stuck.entry((&hold.node_id, hold.state.name())).or_insert((hold, 0)).1 += 1;
        }
    }
    let trouble =
        |(oldest, names)| Trouble { what: what(oldest, names, now_ms), next: advice(oldest, has_majority) };
    stuck.into_values().map(trouble).collect()
}

fn what(oldest: &LockFacts, names: u64, now_ms: u64) -> String {
    let node = &oldest.node;
    let example = format!("{} of {}", clip(&oldest.name, SHOWN_CHARS), oldest.module);
    let held = match names {
        1 => format!("the lock {example}"),
        _ => format!("{} locks, such as {example}", count(names)),
    };
    let age = span(now_ms.saturating_sub(oldest.since_ms));
    match oldest.state {
        LockState::Held | LockState::Attempt => format!("after {age}, {node} still holds {held}"),
        LockState::HolderDown => format!("{node} is down or cut off, and still holds {held}"),
        LockState::Recovering => format!("the takeover has not ended, so {node} still holds {held}"),
        LockState::Abandoned => format!("an older numax on {node} has left behind {held}"),
    }
}

fn advice(hold: &LockFacts, has_majority: Option<bool>) -> String {
    let node = &hold.node;
    match hold.state {
        _ if has_majority == Some(false) => "start or reconnect a majority of the voters".to_owned(),
        LockState::Abandoned => "see `numax locks release`; no node can take such a hold over".to_owned(),
        LockState::HolderDown | LockState::Recovering => {
            "run `numax status` on the voters, and check their disks and links".to_owned()
        }
        _ if !hold.can_be_taken_over => format!("run `numax status` on {node}"),
        _ => "end a long turn with `numax locks release`, or compare the nodes' clocks".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(state: LockState, has_majority: bool, age_ms: u64) -> String {
        let hold = LockFacts {
            module: "shop".to_owned(),
            name: "event:7".to_owned(),
            node: "b".to_owned(),
            state,
            can_be_taken_over: state != LockState::Abandoned,
            ..LockFacts::default()
        };
        let troubles = troubles(&[hold], Some(has_majority), age_ms);
        Vec::from_iter(troubles.iter().map(|Trouble { what, next }| format!("{what}: {next}"))).concat()
    }

    #[test]
    fn a_hold_is_a_problem_only_if_no_takeover_frees_it_in_time() {
        for state in [LockState::Held, LockState::HolderDown, LockState::Recovering] {
            assert_eq!(reported(state, true, 10_000), "");
            assert!(reported(state, true, 20_000).contains("still holds the lock event:7 of shop"));
            assert!(reported(state, false, 20_000).ends_with("a majority of the voters"));
        }
        assert_eq!(reported(LockState::Attempt, true, 20_000), "");
        assert!(reported(LockState::Abandoned, true, 0).contains("`numax locks release`"));
    }
}
