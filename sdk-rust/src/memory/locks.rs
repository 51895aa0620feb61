//! `turn.lock` and `turn.once` on nodes in memory. A cluster lock is the node's own lock, taken with a majority of the voters.

use super::claims::majority;
use super::expiring::{duration, now_ms, number};
use super::limits::{Kind, require};
use super::node::{HERE, here, on};
use super::{Error, Result, grants, scheduler};
use std::collections::BTreeSet;

const MAX_NAME: usize = 1024;

pub fn lock(names: &[String]) -> Result {
    take(Kind::Lock, names.iter().map(String::as_str).collect())
}

pub fn once(key: &str, remember_ms: u64) -> Result<bool> {
    check_grant()?;
    let remember_ms = duration("time to remember", remember_ms)?;
    take(Kind::Once, [key].into())?;
    let row = ("receipts", key.to_owned());
    let now = now_ms();
    here(|node| {
        let is_first = node.view(&row, "").is_none_or(|deadline| number(deadline) <= now);
        if is_first {
            node.write(row, "", Some(now.saturating_add(remember_ms).to_be_bytes().into()), false);
        }
        Ok(is_first)
    })
}

fn check_grant() -> Result {
    if here(|node| node.denied.contains("locks")) {
        return Err(Error::Denied("locks = true".into()));
    }
    grants::flag("locks")
}

fn take(kind: Kind, names: BTreeSet<&str>) -> Result {
    check_grant()?;
    let is_valid = |name: &&str| (1..=MAX_NAME).contains(&name.len()) && !name.starts_with("__nx/");
    let why = format!("the name of a lock has 1 to {MAX_NAME} bytes, and does not begin with __nx/");
    require(names.iter().all(is_valid), why)?;
    let Some(first) = names.first() else { return Ok(()) };
    let locks = Vec::from_iter(names.iter().map(|name| (kind, (*name).to_owned())));
    here(|node| {
        let turn = &node.task.turn;
        let added = locks.iter().filter(|lock| !turn.holds(lock)).count();
        let is_early = added == 0 || turn.count(Kind::Document) == 0;
        require(is_early, "this turn has edited a document; take the lock first")?;
        turn.check_room(kind, added)
    })?;
    let mut others = majority("a lock")?;
    others.remove(&HERE.get());
    names.iter().try_for_each(|name| scheduler::lock(kind, name))?;
    here(|node| {
        node.task.turn.cluster_lock.get_or_insert_with(|| (*first).to_owned());
    });
    for other in others {
        // The holder is a paused task, which cannot continue before this call returns.
        if on(other, |node| node.queue.iter().any(|task| locks.iter().any(|lock| task.turn.holds(lock)))) {
            return Err(Error::Unavailable("a concurrent request on another node holds the lock".into()));
        }
        let log = on(other, |node| node.committed().to_vec());
        here(|node| node.merge_before_turn(&log));
    }
    Ok(())
}
