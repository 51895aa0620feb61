//! The deployment guide: releases and rollbacks.
//!
//! All versions share one component, so the nodes compile it once. They differ in the static file `/version`.

use crate::drill::Drill;
use crate::drill::model::{RELEASE, Release};
use crate::drill::nodes::Node;
use anyhow::{Context, Result, ensure};

const POLICY: &str = include_str!("../../../../bench/guests/drill/policy.toml");
const SCHEMA: &str = include_str!("../../../../bench/guests/drill/schema.sql");

/// Creates the app's files and the signing key, whose id is in the variable `key`.
pub fn create_app(drill: &mut Drill) -> Result<()> {
    drill.run_command(r#"cp "$GUEST" app.wasm && mkdir app.public"#)?;
    drill.run_command(&format!("cat >app.policy.toml <<END\n{POLICY}[http]\nfiles = 'app.public'\nEND"))?;
    drill.run_command(&format!("cat >schema.sql <<END\n{SCHEMA}END"))?;
    drill.cluster.script.capture("key", "numax policy keygen release.key")
}

/// Publishes a release, sometimes while a node is down. The result must count all members, and no former one.
pub fn deploy(drill: &mut Drill) -> Result<()> {
    if drill.one_in(3) {
        let node = drill.pick_running()?;
        drill.cluster.stop(node)?;
    }
    let report = publish(drill)?;
    let members = drill.cluster.members.len();
    ensure!(
        report.contains(&format!(" of {members} nodes")),
        "`deploy` does not count {members} nodes:\n{report}"
    );
    drill.cluster.start_all()
}

/// Publishes a new version through any running node, and returns what the command prints.
pub fn publish(drill: &mut Drill) -> Result<String> {
    let node = drill.pick_running()?;
    let writer = drill.pick_running()?;
    let version = drill.model.next_number();
    drill.run_command(&format!("echo {version} >app.public/version"))?;
    let command = format!("numax deploy app.wasm --cluster --key release.key --watch 0 --node {node}");
    let report = drill.under_writes(writer, |drill| drill.run_command(&command))?;
    note_release(drill, node, &version.to_string(), &report)?;
    Ok(report)
}

/// Settles the cluster with the app on every node. That may need a new release.
pub fn require_app(drill: &mut Drill) -> Result<()> {
    if !drill.has_app() {
        publish(drill)?;
    }
    drill.settle()
}

/// Goes back to the release before the current one.
pub fn rollback(drill: &mut Drill) -> Result<()> {
    while drill.model.releases.len() < 2 {
        publish(drill)?;
    }
    let target = drill.model.releases[drill.model.releases.len() - 2].clone();
    sign_again(drill, &target)
}

/// Publishes an earlier release under a new number. One from before a new CA or key needs the flags that allow it.
pub fn sign_again(drill: &mut Drill, target: &Release) -> Result<()> {
    let node = drill.pick_running()?;
    let writer = drill.pick_running()?;
    let mut command = format!("numax rollback app --to {} --key release.key --node {node}", target.number);
    if target.trust_changes < drill.model.trust_changes {
        command.extend(drill.model.earlier_keys.iter().map(|key| format!(" --signed-by ${key}")));
        command.extend(drill.model.has_earlier_ca.then_some(" --other-cluster"));
    }
    let report = drill.under_writes(writer, |drill| drill.run_command(&command))?;
    note_release(drill, node, &target.version, &report)
}

/// Tells the model about a release. `report` has a line such as `release 2 of app … is active on 3 of 3 nodes`.
fn note_release(drill: &mut Drill, node: Node, version: &str, report: &str) -> Result<()> {
    let number =
        report.lines().find_map(|line| line.strip_prefix("release ")?.split(' ').next()?.parse().ok());
    let number = number.with_context(|| format!("the command names no release:\n{report}"))?;
    let model = &mut drill.model;
    let highest = model.releases.last().map_or(0, |release| release.number);
    ensure!(number > highest, "the new release has the number {number}, after release {highest}");
    model.releases.push(Release { number, version: version.to_owned(), trust_changes: model.trust_changes });
    model.release_may_be_ignored = false;
    model.data.record(RELEASE, Some(version), node, true);
    Ok(())
}
