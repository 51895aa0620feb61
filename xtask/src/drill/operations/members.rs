//! The cluster guide and the claims guide: nodes come and go, and the voters change.

use super::releases;
use crate::drill::Drill;
use crate::drill::jobs::DELAY_MS;
use crate::drill::model::now_ms;
use crate::drill::nodes::{BACKUPS, NAMES, Node};
use anyhow::{Context, Result, ensure};
use numax_harness::retry;

/// Starts two or three nodes, some of them voters, and publishes the first release.
pub fn start_cluster(drill: &mut Drill) -> Result<()> {
    let size = 2 + drill.random.up_to(1) as usize;
    drill.cluster.voters.extend(&NAMES[..1 + drill.random.up_to(size as u64 - 1) as usize]);
    drill.cluster.name = drill.one_in(2).then_some("shop");
    drill.create_templates()?;
    releases::create_app(drill)?;
    drill.run_command("numax ca init")?;
    drill.model.rebuilt_ms = now_ms();
    for name in &NAMES[..size] {
        drill.cluster.create(*name)?;
    }
    drill.cluster.start_all()?;
    releases::publish(drill).map(drop)
}

/// A name for a new member. A full cluster retires one first.
pub fn free_name(drill: &mut Drill) -> Result<char> {
    if drill.cluster.members.len() == NAMES.len() {
        retire(drill)?;
    }
    let is_free = |name: &char| drill.cluster.members.iter().all(|node| node.name != *name);
    NAMES.into_iter().find(is_free).context("all names are in use")
}

pub fn add(drill: &mut Drill) -> Result<()> {
    let name = free_name(drill)?;
    add_named(drill, name)
}

pub fn add_named(drill: &mut Drill, name: char) -> Result<()> {
    let peer = drill.pick_running()?;
    let node = drill.cluster.create(name)?;
    drill.cluster.launch(node)?;
    drill.write_record(peer)?;
    drill.cluster.wait_until_started(node)
}

/// Retires a running node. If the voters would lose their majority, that must be refused until the list is changed.
pub fn retire(drill: &mut Drill) -> Result<()> {
    if drill.cluster.members.len() == 2 {
        add(drill)?;
        drill.settle()?;
    }
    let node = drill.pick_running()?;
    let peer = drill.pick_peer(node)?;
    let command = format!("numax retire {} --timeout 2m --node {peer}", node.name);
    let voters = drill.cluster.voters.clone();
    if voters.contains(&node.name) && voters.len() <= 2 {
        let outcome = drill.cluster.script.attempt(&command)?;
        ensure!(!outcome.succeeded, "`retire` took {node}, so the voters {voters:?} have no majority");
        if voters.len() == 1 {
            toggle_voter(drill, peer.name)?;
        }
        toggle_voter(drill, node.name)?;
    }
    drill.under_writes(node, |drill| drill.run_command(&command))?;
    drill.cluster.kill(node)?;
    drill.cluster.members.remove(&node);
    drill.model.retired.push(node);
    if drill.cluster.voters.contains(&node.name) {
        drill.write()?;
        toggle_voter(drill, node.name)?;
    }
    Ok(())
}

/// A machine is lost. A new node gets its name, before or after the lost one is retired.
pub fn lose_disk(drill: &mut Drill) -> Result<()> {
    let node = crash_one(drill)?;
    drill.run_command(&format!("rm -r {node}"))?;
    drill.write()?;
    if drill.one_in(2) {
        retire_lost(drill, node)?;
        add_named(drill, node.name)
    } else {
        add_named(drill, node.name)?;
        try_retire_by_name(drill, node)?;
        retire_lost(drill, node)
    }
}

/// Kills a member for good, just after it has confirmed a record and jobs.
fn crash_one(drill: &mut Drill) -> Result<Node> {
    drill.settle()?;
    let node = drill.pick_running()?;
    drill.write_record(node)?;
    drill.enqueue(node, DELAY_MS)?;
    // A claim is on a majority of the voters' disks, so it survives unless this node is the only voter.
    let is_sole_voter = drill.cluster.voters == [node.name].into();
    if is_sole_voter {
        drill.claim_names(node)?;
    }
    drill.model.data.lose_disk(node);
    if !is_sole_voter {
        drill.claim_names(node)?;
    }
    drill.cluster.kill(node)?;
    drill.cluster.members.remove(&node);
    Ok(node)
}

/// Sometimes tries to retire a lost node by a name that a member also has. That must not take the member.
pub fn try_retire_by_name(drill: &mut Drill, lost: Node) -> Result<()> {
    let peer = drill.pick_running()?;
    let namesake = drill.cluster.members.iter().copied().find(|node| node.name == lost.name);
    let Some(namesake) = namesake.filter(|_| drill.one_in(2)) else { return Ok(()) };
    let outcome =
        drill.cluster.script.attempt(&format!("numax retire {} --json --node {peer}", lost.name))?;
    let took_namesake = outcome.succeeded && outcome.stdout.contains(drill.cluster.id(namesake));
    ensure!(!took_namesake, "`retire {}` took the new {namesake}, not the lost {lost}", lost.name);
    Ok(())
}

/// Retires a node that is gone, by its id. The command fails until the peer has found the node dead.
pub fn retire_lost(drill: &mut Drill, lost: Node) -> Result<()> {
    let peer = drill.pick_running()?;
    drill.cluster.script.wait_until(&format!("numax retire $id_{lost} --timeout 2s --node {peer}"))?;
    drill.model.retired.push(lost);
    Ok(())
}

/// A machine is in other hands. It is revoked, retired and replaced, and then it starts again.
pub fn revoke(drill: &mut Drill) -> Result<()> {
    let node = crash_one(drill)?;
    let peer = drill.pick_running()?;
    drill.under_writes(peer, |drill| {
        drill.run_command(&format!("numax ca revoke $id_{node} --data {peer}"))
    })?;
    drill.cluster.script.wait_until(&format!("numax retire $id_{node} --timeout 2s --node {peer}"))?;
    drill.model.revoked.push(node);
    add_named(drill, node.name)?;
    drill.settle()?;
    // The node remembers its revocation once it learns of it. Each return therefore starts from this copy.
    drill.run_command(&format!("cp -a {node} {node}.copy"))?;
    return_revoked(drill, node, BACKUPS)
}

/// The node that was revoked last, if any, tries to join a restored cluster.
pub fn check_revoked_stay_out(drill: &mut Drill) -> Result<()> {
    let Some(node) = drill.model.revoked.last().copied() else { return Ok(()) };
    drill.run_command(&format!("rm -r {node} && cp -a {node}.copy {node}"))?;
    return_revoked(drill, node, "")
}

/// Starts a revoked node that has a new write. The model does not know that write, so no member may ever have it.
fn return_revoked(drill: &mut Drill, node: Node, flags: &str) -> Result<()> {
    let line = r#"{"family":"registers","key":"revoked","value":"written"}"#;
    drill.run_command(&format!("echo '{line}' | numax import - --data {node}"))?;
    drill.cluster.launch_with(node, &format!("{flags} {}", drill.cluster.settings()))?;
    drill.cluster.script.record("sleep 5");
    let links = retry(drill.cluster.script.timeout(), || {
        let is_refused = drill.cluster.status(node)?["state"] == "revoked";
        let peer = drill.cluster.running().first().copied().context("no node is running")?;
        let links = drill.cluster.links(peer)?;
        ensure!(
            is_refused || links.contains(drill.cluster.id(node)),
            "{node} has not learnt of its revocation"
        );
        Ok(links)
    })?;
    ensure!(!links.contains(drill.cluster.id(node)), "the revoked {node} has joined the cluster");
    drill.cluster.stop(node)
}

pub fn change_voters(drill: &mut Drill) -> Result<()> {
    let node = drill.pick_running()?;
    let is_sole_voter = drill.cluster.voters == [node.name].into();
    let node = if is_sole_voter { drill.pick_peer(node)? } else { node };
    toggle_voter(drill, node.name)
}

/// Adds a name to the voters or removes it, and waits until all voters vote.
fn toggle_voter(drill: &mut Drill, name: char) -> Result<()> {
    if !drill.cluster.voters.remove(&name) {
        drill.cluster.voters.insert(name);
    }
    restart_each(drill)?;
    drill.settle()
}

/// Restarts one member after another, with the present settings.
pub fn restart_each(drill: &mut Drill) -> Result<()> {
    for node in drill.cluster.running() {
        drill.under_writes(node, |drill| drill.cluster.stop(node))?;
        drill.cluster.start(node)?;
        drill.claim_names(node)?;
    }
    Ok(())
}
