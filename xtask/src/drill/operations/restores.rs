//! The recovery guide and the snapshot guide: restoring one node, a past moment, or a lost cluster.

use super::{backups, members};
use crate::drill::Drill;
use crate::drill::model::{Point, RELEASE, now_ms};
use crate::drill::nodes::{BACKUPS, Node};
use anyhow::{Context, Result, ensure};
use numax_harness::retry;

/// Restores one node from a snapshot. Its peers send it the later writes.
pub fn restore_node(drill: &mut Drill) -> Result<()> {
    let source = drill.pick_running()?;
    let node = drill.pick_running()?;
    let snapshot = backups::snapshot_of(drill, source)?;
    let tries_latest = drill.one_in(2);
    restore_one_with(drill, node, &format!("${snapshot}"), tries_latest)
}

/// Writes more, and then restores a running node from the snapshot `which`.
pub fn restore_one(drill: &mut Drill, node: Node, which: &str) -> Result<()> {
    restore_one_with(drill, node, which, false)
}

/// With `tries_latest`, the operator names the snapshot only if the command refuses `latest`.
fn restore_one_with(drill: &mut Drill, node: Node, which: &str, tries_latest: bool) -> Result<()> {
    drill.require_writes()?;
    drill.settle()?;
    drill.under_writes(node, |drill| drill.cluster.stop(node))?;
    drill.model.data.lose_disk(node);
    drill.model.caught_up_ms.remove(&node);
    drill.write()?;
    if !tries_latest || !restore_latest(drill, node)? {
        restore(drill, node, which)?;
    }
    drill.cluster.start(node)
}

/// Returns false if the command asks for an id, because another backup has writes that the newest snapshot lacks.
fn restore_latest(drill: &mut Drill, node: Node) -> Result<bool> {
    let command = format!("numax snapshot restore latest --snapshots backups --data {node}");
    let outcome = drill.cluster.script.attempt(&command)?;
    if !outcome.succeeded && outcome.stderr.to_lowercase().contains("give the id") {
        return Ok(false);
    }
    outcome.require(&command).map(|_| true)
}

/// Takes the whole cluster back to a snapshot or a time, in its own datastores or in new ones.
pub fn restore_past(drill: &mut Drill) -> Result<()> {
    let wants_snapshot = drill.one_in(2);
    let points =
        Vec::from_iter(drill.model.points.iter().filter(|it| it.is_snapshot == wants_snapshot).cloned());
    let point = drill.pick(&points).or_else(|| drill.model.points.last().cloned());
    let point = point.context("there is no point to go back to")?;
    restore_all(drill, &point)
}

/// Stops all nodes, and restores them or their replacements to a point.
pub fn restore_all(drill: &mut Drill, point: &Point) -> Result<()> {
    stop_all(drill)?;
    if drill.one_in(2) {
        drill.model.go_back(point);
        return rebuild(drill, &source(point), false);
    }
    let versions = drill.model.data.allowed(RELEASE).into_iter().flatten().map(str::to_owned);
    let versions = Vec::from_iter(versions);
    drill.model.go_back(point);
    for node in drill.cluster.members.clone() {
        restore(drill, node, &source(point))?;
        // A datastore remembers the highest release that it has run, so the later one may stay.
        versions.iter().for_each(|version| drill.model.data.record(RELEASE, Some(version), node, false));
    }
    drill.model.rebuilt_ms = now_ms();
    drill.cluster.start_all()?;
    // The command fails unless the node's jobs are paused. The other nodes resume once they have caught up with it.
    let first = drill.cluster.running().first().copied().context("no node is running")?;
    drill.run_command(&format!("numax jobs resume --node {first}"))?;
    members::check_revoked_stay_out(drill)
}

/// All disks are lost, in a crash or after a shutdown. The cluster is restored from the end of its archives.
pub fn lose_all(drill: &mut Drill) -> Result<()> {
    let is_crash = drill.one_in(3);
    if is_crash {
        wait_for_archive(drill)?;
        drill.write()?;
        drill.cluster.running().into_iter().try_for_each(|node| drill.cluster.kill(node))?;
        drill.model.lose_unarchived();
    } else {
        stop_all(drill)?;
    }
    let empty = if drill.one_in(3) { Some(start_empty_replacement(drill)?) } else { None };
    rebuild(drill, "--at latest", !is_crash)?;
    drill.model.retired.extend(empty);
    retire_if_known(drill, empty.as_slice())
}

/// Stops one member after another. Each confirms a record first, so the archives end at different writes.
fn stop_all(drill: &mut Drill) -> Result<()> {
    drill.settle()?;
    let settled_ms = now_ms();
    while let Ok(node) = drill.pick_running() {
        drill.write_record(node)?;
        drill.cluster.stop(node)?;
    }
    drill.model.archived_ms = settled_ms;
    Ok(())
}

/// Waits until a member has archived the cluster as it was last rebuilt. That takes at most 30 s.
fn wait_for_archive(drill: &mut Drill) -> Result<()> {
    let start_ms = now_ms();
    retry(drill.cluster.script.timeout(), || {
        drill.cluster.running().into_iter().try_for_each(|node| drill.read_status(node).map(drop))?;
        ensure!(drill.model.archived_ms >= drill.model.rebuilt_ms, "no node has archived its log");
        Ok(())
    })?;
    drill.cluster.script.record(&format!("sleep {}", (now_ms() - start_ms).div_ceil(1000)));
    Ok(())
}

/// A replacement starts with the usual settings before anybody has restored. It leaves the newest archive, an empty one.
fn start_empty_replacement(drill: &mut Drill) -> Result<Node> {
    let lost = drill.cluster.members.first().copied().context("the cluster has no members")?;
    let node = drill.cluster.create(lost.name)?;
    drill.cluster.members.remove(&node);
    drill.cluster.launch(node)?;
    drill.cluster.wait_for_status(node, r#""state": *"(catching-up|ready)""#)?;
    drill.run_command("sleep 3")?;
    drill.cluster.stop(node)?;
    drill.run_command(&format!("rm -r {node}"))?;
    Ok(node)
}

/// "A lost cluster" in the recovery guide. `is_current` says that the backup has the present settings of the cluster.
fn rebuild(drill: &mut Drill, source: &str, is_current: bool) -> Result<()> {
    let lost = std::mem::take(&mut drill.cluster.members);
    for node in &lost {
        drill.run_command(&format!("rm -r {node}"))?;
        drill.cluster.create(node.name)?;
    }
    let first = drill.pick(&Vec::from_iter(drill.cluster.members.clone())).context("there are no members")?;
    restore(drill, first, source)?;
    drill.model.rebuilt_ms = now_ms();
    if drill.one_in(2) && is_current {
        drill.cluster.launch_with(first, BACKUPS)?;
    }
    drill.cluster.start_all()?;
    // If the backup has no job, empty nodes that have found each other first have ended the pause already.
    drill.cluster.script.attempt(&format!("numax jobs resume --node {first}"))?;
    drill.write_record(first)?;
    if is_current {
        lost.iter().try_for_each(|node| members::try_retire_by_name(drill, *node))?;
    } else {
        // The backup can be older than a retirement, so the operator repeats those.
        retire_if_known(drill, &drill.model.retired.clone())?;
    }
    lost.into_iter().try_for_each(|node| members::retire_lost(drill, node))?;
    members::check_revoked_stay_out(drill)
}

/// Retires former nodes that the restored cluster may never have heard of.
fn retire_if_known(drill: &mut Drill, nodes: &[Node]) -> Result<()> {
    let peer = drill.pick_running()?;
    for node in nodes {
        drill.cluster.script.attempt(&format!("numax retire $id_{node} --node {peer}"))?;
    }
    Ok(())
}

fn source(point: &Point) -> String {
    format!("{}${}", if point.is_snapshot { "" } else { "--at " }, point.variable)
}

/// Restores a stopped datastore. It adds `--other-cluster` only if the CA was replaced and the command asks for it.
fn restore(drill: &mut Drill, node: Node, source: &str) -> Result<()> {
    let command = format!("numax snapshot restore {source} --snapshots backups --data {node}");
    let outcome = drill.cluster.script.attempt(&command)?;
    if !outcome.succeeded && drill.model.has_earlier_ca && outcome.stderr.contains("--other-cluster") {
        return drill.run_command(&format!("{command} --other-cluster")).map(drop);
    }
    outcome.require(&command).map(drop)
}
