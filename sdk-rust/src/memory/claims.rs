//! `claims` on nodes in memory. A claim is an entry that is named after its owner, and holds its deadline.
//!
//! The voters of a node are the nodes that it was ever linked with, directly or through others.

use super::expiring::{duration, now_ms, number};
use super::grants;
use super::limits::require;
use super::node::{HERE, Node, here, on};
use super::values::{Of, check};
use super::{Error, Result, scheduler};
use std::collections::BTreeSet;

const MAX_OWNER: usize = 1024;

fn check_owner(key: &str, owner: &str) -> Result {
    grants::write("claims", key)?;
    check("claims", key, "")?;
    require((1..=MAX_OWNER).contains(&owner.len()), format_args!("an owner has 1 to {MAX_OWNER} bytes"))
}

pub fn claim(key: &str, owner: &str, ttl_ms: Option<u64>) -> Result<bool> {
    check_owner(key, owner)?;
    let ttl_ms = ttl_ms.map(|ms| duration("ttl", ms)).transpose()?;
    scheduler::commit_point("a claim");
    if stored_owner(key)?.is_some_and(|known| known != owner) {
        return Ok(false);
    }
    let voters = connected(|node| &node.ever_linked);
    let reachable = majority("a claim")?;
    if is_taken(key, owner, &voters, &reachable) {
        return Ok(false);
    }
    let owners = Of("claims", key);
    let deadline = ttl_ms.map_or(u64::MAX, |ms| now_ms().saturating_add(ms));
    owners.names()?.iter().filter(|name| *name != owner).try_for_each(|expired| owners.remove(expired))?;
    owners.set(owner, &deadline.to_be_bytes())?;
    // No other task may run between the vote and this commit.
    here(Node::commit);
    Ok(true)
}

/// The voters that this node reaches, if they are a majority.
pub fn majority(what: &str) -> Result<BTreeSet<usize>> {
    let voters = connected(|node| &node.ever_linked).len();
    let reachable = connected(|node| &node.peers);
    if 2 * reachable.len() <= voters {
        let why =
            format!("only {} of {voters} voters are reachable, and {what} needs a majority", reachable.len());
        return Err(Error::Unavailable(why));
    }
    Ok(reachable)
}

/// This node, and all that these links lead to.
fn connected(links: fn(&Node) -> &BTreeSet<usize>) -> BTreeSet<usize> {
    let mut found = BTreeSet::new();
    let mut next = vec![HERE.get()];
    while let Some(number) = next.pop() {
        if found.insert(number) {
            next.extend(on(number, |node| links(node).clone()));
        }
    }
    found
}

/// Whether the vote finds another owner. A majority stores each claim that is won, so the vote finds those of all voters.
/// It finds a release only on a voter that it reaches.
fn is_taken(key: &str, owner: &str, voters: &BTreeSet<usize>, reachable: &BTreeSet<usize>) -> bool {
    let row = ("claims", key.to_owned());
    let writes_of = |nodes: &BTreeSet<usize>| {
        let logs = nodes.iter().flat_map(|&number| on(number, |node| node.committed().to_vec()));
        Vec::from_iter(logs.filter(|write| write.row == row))
    };
    let replaced = BTreeSet::from_iter(writes_of(reachable).iter().flat_map(|write| write.replaces.clone()));
    writes_of(voters).iter().any(|write| {
        let is_held = write.value.as_deref().is_some_and(|deadline| number(deadline) > now_ms());
        is_held && write.entry != owner && !replaced.contains(&write.number)
    })
}

pub fn owner(key: &str) -> Result<Option<String>> {
    grants::read("claims", key)?;
    stored_owner(key)
}

fn stored_owner(key: &str) -> Result<Option<String>> {
    let owners = Of("claims", key);
    let is_held = |owner: &String| owners.bytes(owner).is_ok_and(|deadline| number(&deadline) > now_ms());
    Ok(owners.names()?.into_iter().find(is_held))
}

pub fn release(key: &str, owner: &str) -> Result<bool> {
    check_owner(key, owner)?;
    let owns = stored_owner(key)?.is_some_and(|known| known == owner);
    if owns {
        Of("claims", key).remove(owner)?;
    }
    Ok(owns)
}
