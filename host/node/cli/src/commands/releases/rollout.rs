//! Follows a published release across the cluster. Only the first node is asked: it collects its peers' reports.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use numax_api_types::format::{counted, printable};
use numax_api_types::views::{ClusterFacts, ClusterNode};
use serde_json::{Value, json};

use super::node_progress::{NO_LINK, NO_REPORT, Progress, Tracker};
use super::publisher::{Published, Publisher};
use super::transfer::{PRINT_INTERVAL, received};
use crate::commands::{print, print_json};
use crate::exit::Failure;
use crate::progress::note;
use crate::target::reason;

/// A node asks its peers once a second, so more frequent polls would only show its own state sooner.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A node records up to 1,000 former members, so a summary only counts those beyond this number.
const MAX_NAMED: usize = 10;

/// The progress of all nodes with one release.
pub(crate) struct Rollout<'a> {
    publisher: &'a Publisher,
    published: &'a Published,
    tracker: Tracker<'a>,
    /// Names and progress, by node id.
    nodes: BTreeMap<String, (String, Progress)>,
    /// When it was last due to show what late nodes have received.
    printed: Instant,
}

/// Waits until every node has switched, has failed or is unreachable.
pub(crate) async fn follow<'a>(
    publisher: &'a Publisher,
    published: &'a Published,
) -> Result<Rollout<'a>, Failure> {
    let mut rollout = Rollout::new(publisher, published);
    if !published.dry_run {
        rollout.poll().await?;
    }
    while !rollout.is_over() {
        tokio::time::sleep(POLL_INTERVAL).await;
        rollout.poll().await?;
    }
    Ok(rollout)
}

impl<'a> Rollout<'a> {
    pub(crate) fn new(publisher: &'a Publisher, published: &'a Published) -> Self {
        Self {
            publisher,
            published,
            tracker: Tracker::new(&published.record),
            nodes: BTreeMap::new(),
            printed: Instant::now(),
        }
    }

    /// Reads the reports once, and prints what has changed.
    pub(crate) async fn poll(&mut self) -> Result<ClusterFacts, Failure> {
        let cluster: ClusterFacts = self.publisher.client.fetch(&["cluster"], ()).await.map_err(|error| {
            Failure::failed(format!(
                "{}: {}\n{} is published, but its progress is unknown; run `numax releases` on another node",
                self.publisher.label,
                reason(&error),
                self.published.title()
            ))
        })?;
        let mut before = std::mem::take(&mut self.nodes);
        self.tracker.observe(&cluster);
        let members = &self.published.members;
        let unlisted = members.iter().filter(|member| cluster.nodes.iter().all(|node| node.id != member.id));
        let unlisted = Vec::from_iter(unlisted.map(|member| ClusterNode {
            id: member.id.clone(),
            name: member.name.clone(),
            state: "dead".to_owned(),
            ..ClusterNode::default()
        }));
        let is_revoked = |node: &ClusterNode| members.iter().any(|it| it.revoked && it.id == node.id);
        let is_finished_command =
            |node: &ClusterNode| node.state == "left" && members.iter().all(|it| it.id != node.id);
        let counts = |node: &&ClusterNode| !is_revoked(node) && !is_finished_command(node);
        for node in cluster.nodes.iter().chain(&unlisted).filter(counts) {
            let old = before.remove(&node.id).map(|(_, progress)| progress);
            let name = printable(&node.name);
            let new = self.tracker.progress(node);
            if old.as_ref() != Some(&new) {
                note(&format!("{name}: {}", new.text()));
            }
            self.nodes.insert(node.id.clone(), (name, new));
        }
        if self.printed.elapsed() >= PRINT_INTERVAL {
            self.printed = Instant::now();
            let release = self.published.record.id().to_string();
            let late = cluster.nodes.iter().filter(|node| self.is_receiving(node));
            late.filter_map(|node| received(node, &release)).for_each(|line| note(&line));
        }
        Ok(cluster)
    }

    pub(crate) fn is_over(&self) -> bool {
        !self.nodes.values().any(|(_, progress)| matches!(progress, Progress::Working(_)))
    }

    /// Whether the release is still on its way to a node. The writes of the other nodes then wait behind it.
    pub(crate) fn is_in_transit(&self, cluster: &ClusterFacts) -> bool {
        cluster.nodes.iter().any(|node| self.is_receiving(node))
    }

    fn is_receiving(&self, node: &ClusterNode) -> bool {
        let is_working = matches!(self.nodes.get(&node.id), Some((_, Progress::Working(_))));
        is_working && self.tracker.may_lack_release(node)
    }

    pub(crate) fn json(&self) -> Value {
        let node = |(id, (name, progress)): (&String, &(String, Progress))| {
            let (state, trouble) = match progress {
                Progress::Working(_) => ("pending", None),
                Progress::Done => ("done", None),
                Progress::Stopped => ("done", Some(progress.text())),
                Progress::Failed(why) => ("failed", Some(why.clone())),
                Progress::Silent(why) => ("unreachable", Some((*why).to_owned())),
                Progress::Unreachable => ("unreachable", None),
            };
            json!({ "id": id, "name": name, "state": state, "trouble": trouble })
        };
        let mut json = self.published.json();
        json["nodes"] = self.nodes.iter().map(node).collect();
        json
    }

    /// Prints the result. It is a failure if a reachable node does not follow the release.
    pub(crate) fn report(&self, as_json: bool) -> Result<(), Failure> {
        let title = self.published.title();
        let done = self.names(&Progress::Done).len() as u64;
        if as_json {
            print_json(&self.json());
        } else if self.published.dry_run {
            print(&format!("{title} can be published"));
        } else {
            print(&format!(
                "{title} is active on {done} of {}",
                counted(self.nodes.len() as u64, "node", "nodes")
            ));
            for (progress, label, advice) in [
                (Progress::Stopped, "stopped", "`numax start` there starts the new version"),
                (Progress::Unreachable, "unreachable", "a node switches by itself once it has the release"),
                (Progress::Silent(NO_LINK), "unreachable", NO_LINK),
                (Progress::Silent(NO_REPORT), "unreachable", NO_REPORT),
            ] {
                let names = list_names(self.names(&progress));
                if !names.is_empty() {
                    print(&format!("{label}: {names}; {advice}"));
                }
            }
        }
        self.failures()
    }

    /// Names the reachable nodes that do not follow the release.
    pub(crate) fn failures(&self) -> Result<(), Failure> {
        let title = self.published.title();
        let failures = self.nodes.values().filter_map(|(name, progress)| match progress {
            Progress::Failed(why) => Some(format!("\n  {name}: {why}")),
            _ => None,
        });
        match failures.collect::<String>() {
            failures if failures.is_empty() => Ok(()),
            failures => Err(Failure::failed(format!(
                "{title} is published, but these nodes have not switched to it:{failures}\n\
                 fix the cause on those nodes, or undo the release with `numax rollback`"
            ))),
        }
    }

    fn names(&self, wanted: &Progress) -> Vec<&str> {
        let nodes = self.nodes.values().filter(|(_, progress)| progress == wanted);
        nodes.map(|(name, _)| name.as_str()).collect()
    }
}

/// The first names in alphabetical order, and the number of the others.
pub(crate) fn list_names(mut names: Vec<&str>) -> String {
    names.sort_unstable();
    match names.split_at_checked(MAX_NAMED) {
        Some((first, rest)) if !rest.is_empty() => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
