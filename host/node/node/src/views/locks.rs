//! Lists the holds on cluster locks for an operator, and reports those that are stuck.

use std::collections::BTreeMap;

use numax_api_types::format::{ago, clip, count};
use numax_api_types::{LockFacts, LockKind, LockState, Trouble};
use numax_locks::HolderState;
use numax_locks_driver::{HeldLock, LockStatus};
use numax_policy::Capability;
use numax_runtime::Module;
use numax_text::escape::escape;

/// A recovery that nothing blocks takes about a second.
const RECOVERY_MS: u64 = 5_000;

/// An ordinary hold ends earlier: its turn waits at most 5 s for the lock, and 5 s for the confirmation. Only the holder knows why a
/// hold lasts, so other nodes can go only by its age.
const LONG_HOLD_MS: u64 = 15_000;

/// Characters of a name in the status.
const SHOWN_CHARS: usize = 80;

/// Whether the module's policy lets it take cluster locks.
pub(crate) fn are_granted(module: &Module) -> bool {
    module.grant().policy().allows(Capability::Locks, "")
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
            HolderState::TakingOver => LockState::Recovering,
            HolderState::Down | HolderState::Abandoned => LockState::HolderDown,
        },
    }
}

/// The locks, oldest first.
pub(crate) fn describe(locks: &[HeldLock]) -> Vec<LockFacts> {
    let mut all = Vec::from_iter(locks.iter().map(facts));
    all.sort_by_key(|lock| lock.since_ms);
    all
}

/// One problem for each node and state.
pub(crate) fn troubles(status: &LockStatus, now_ms: u64) -> Vec<Trouble> {
    stuck_holds(&describe(&status.locks), &[], now_ms)
}

fn stuck_holds(holds: &[LockFacts], missing: &[String], now_ms: u64) -> Vec<Trouble> {
    let mut stuck = BTreeMap::<_, (&LockFacts, u64)>::new();
    for hold in holds {
        let limit_ms = match hold.state {
            LockState::Attempt => continue,
            LockState::Held => LONG_HOLD_MS,
            LockState::HolderDown => 0,
            LockState::Recovering => RECOVERY_MS,
        };
        if now_ms.saturating_sub(hold.since_ms) >= limit_ms {
            stuck.entry((&hold.node_id, hold.state.name())).or_insert((hold, 0)).1 += 1;
        }
    }
    stuck.into_values().map(|(oldest, names)| trouble(oldest, names, missing)).collect()
}

/// `missing` names the members that this node's recovery waits for.
fn trouble(oldest: &LockFacts, names: u64, missing: &[String]) -> Trouble {
    let node = &oldest.node;
    let id = oldest.node_id.get(..8).unwrap_or_default();
    let example = format!("{} of {}", clip(&oldest.name, SHOWN_CHARS), oldest.module);
    let locked = match names {
        1 => format!("the name {example} stays locked"),
        _ => format!("{} names stay locked, such as {example}", count(names)),
    };
    let (what, next) = match oldest.state {
        LockState::HolderDown => (
            format!("{node} is down or cut off, so {locked}"),
            format!(
                "start {node}; if it is lost, run `numax retire {id}`; as a last resort, see `numax locks release`"
            ),
        ),
        LockState::Recovering => (
            format!("{node} was retired or restored, and until every member has responded, {locked}"),
            match missing {
                [] => "start or retire the members that are down; `numax peers` lists them".to_owned(),
                _ => format!("start or retire {}", missing.join(", ")),
            },
        ),
        LockState::Held | LockState::Attempt => (
            format!("{node} is running, but after {} {locked}", ago(oldest.since_ms)),
            format!(
                "run `numax status` on {node}, which may be waiting for a member after a restore; \
                 otherwise compare the nodes' clocks"
            ),
        ),
    };
    Trouble { what, next }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hold_that_outlasts_a_turn_is_reported_although_its_node_is_running() {
        let holds = [LockFacts {
            module: "shop".to_owned(),
            name: "event:7".to_owned(),
            node: "b".to_owned(),
            state: LockState::Held,
            ..LockFacts::default()
        }];
        assert!(stuck_holds(&holds, &[], 10_000).is_empty());
        let [Trouble { what, next }] = &stuck_holds(&holds, &[], 16_000)[..] else { panic!("one problem") };
        assert!(what.starts_with("b is running") && what.contains("event:7 of shop stays locked"), "{what}");
        assert!(next.contains("`numax status` on b"), "{next}");
    }
}
