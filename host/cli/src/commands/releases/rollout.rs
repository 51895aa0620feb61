//! Follows a published release across the cluster. Only the first node is asked: it collects its peers' reports.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use numax_introspect::format::{counted, printable};
use numax_introspect::views::{ClusterFacts, ClusterNode};
use numax_releases::Record;
use serde_json::{Value, json};

use super::publisher::{Published, Publisher};
use crate::commands::{print, print_json};
use crate::exit::Failure;
use crate::progress::note;
use crate::target::reason;

/// A node asks its peers once a second, so more frequent polls would only show its own state sooner.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long a node may send no report, or show no sign of the release. Records replicate within a second or two.
const SILENCE_LIMIT: Duration = Duration::from_secs(15);

/// How long a node may fetch, compile and start. Its own limit for a start is 2 minutes.
const ROLLOUT_LIMIT: Duration = Duration::from_secs(600);

/// How far one node is.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Progress {
    /// With a word for the step.
    Working(String),
    Done,
    /// With the reason. The node keeps its old version.
    Failed(String),
    Unreachable,
}

/// The progress of all nodes with one release.
pub(crate) struct Rollout<'a> {
    publisher: &'a Publisher,
    published: &'a Published,
    began: Instant,
    /// Names and progress, by node id.
    nodes: BTreeMap<String, (String, Progress)>,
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
        Self { publisher, published, began: Instant::now(), nodes: BTreeMap::new() }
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
        for node in &cluster.nodes {
            let old = before.remove(&node.id).map(|(_, progress)| progress);
            let (name, new) =
                (printable(&node.name), progress(node, &self.published.record, self.began.elapsed()));
            if old.as_ref() != Some(&new) {
                note(&format!("{name}: {}", new.text()));
            }
            self.nodes.insert(node.id.clone(), (name, new));
        }
        Ok(cluster)
    }

    pub(crate) fn is_over(&self) -> bool {
        !self.nodes.values().any(|(_, progress)| matches!(progress, Progress::Working(_)))
    }

    pub(crate) fn json(&self) -> Value {
        let node = |(id, (name, progress)): (&String, &(String, Progress))| {
            let (state, trouble) = match progress {
                Progress::Working(_) => ("pending", None),
                Progress::Done => ("done", None),
                Progress::Failed(why) => ("failed", Some(why.clone())),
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
        let (title, done) = (self.published.title(), self.names(&Progress::Done).len() as u64);
        let unreachable = self.names(&Progress::Unreachable).join(", ");
        if as_json {
            print_json(&self.json());
        } else if self.published.dry_run {
            print(&format!("{title} can be published"));
        } else {
            print(&format!(
                "{title} is active on {done} of {}",
                counted(self.nodes.len() as u64, "node", "nodes")
            ));
            if !unreachable.is_empty() {
                print(&format!(
                    "unreachable: {unreachable}; a node switches by itself once it has the release"
                ));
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
        let mut names = Vec::from_iter(nodes.map(|(name, _)| name.as_str()));
        names.sort_unstable();
        names
    }
}

impl Progress {
    fn text(&self) -> String {
        match self {
            Self::Working(step) => step.clone(),
            Self::Done => "switched".to_owned(),
            Self::Failed(why) => format!("failed: {why}"),
            Self::Unreachable => "unreachable".to_owned(),
        }
    }
}

fn progress(node: &ClusterNode, record: &Record, elapsed: Duration) -> Progress {
    let waiting_or =
        |late| if elapsed < SILENCE_LIMIT { Progress::Working("waiting".to_owned()) } else { late };
    let versions = match &node.versions {
        _ if matches!(node.state.as_str(), "dead" | "left") => return Progress::Unreachable,
        None if node.version.is_some() => {
            return Progress::Failed("its numax is too old to follow releases; upgrade it".to_owned());
        }
        None => return waiting_or(Progress::Unreachable),
        Some(versions) => versions,
    };
    let (number, version) = (record.statement().number, versions.get(&record.statement().module));
    let pending =
        version.and_then(|version| version.pending.as_ref()).filter(|pending| pending.release >= number);
    let newest = pending.map(|pending| pending.release).or(version.and_then(|version| version.release));
    let is_done = match record.content() {
        Some(_) => version.is_some_and(|version| version.version == Some(record.id().to_string())),
        None => version.is_none_or(|version| version.release.is_none() && version.pending.is_none()),
    };
    match pending {
        _ if newest > Some(number) => Progress::Failed("it follows a later release".to_owned()),
        None if is_done => Progress::Done,
        None if newest == Some(number) => {
            waiting_or(Progress::Failed("it follows a concurrent release with the same number".to_owned()))
        }
        None => waiting_or(Progress::Failed(
            "it has not accepted the release; check its `trusted_keys`, and run `numax status` there"
                .to_owned(),
        )),
        Some(pending) if pending.has_failed() => {
            Progress::Failed(printable(pending.trouble.as_deref().unwrap_or("see `numax status` there")))
        }
        Some(pending) if elapsed < ROLLOUT_LIMIT => Progress::Working(printable(&pending.state)),
        Some(pending) => Progress::Failed(printable(&format!(
            "it is still {} after {ROLLOUT_LIMIT:?}; see `numax status` there",
            pending.state
        ))),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use numax_releases::{Action, Content, Hash, Statement};

    use super::*;

    #[test]
    fn a_node_that_does_not_follow_ends_the_wait_with_a_reason() {
        let (hash, files, variables) = (Hash([0; 32]), BTreeMap::new(), BTreeSet::new());
        let action = Action::Release(Content {
            component: hash,
            policy: hash,
            policy_signature: None,
            files,
            variables,
        });
        let (module, supersedes) = ("app".to_owned(), BTreeSet::new());
        let statement = Statement { cluster: hash, module, number: 2, created_ms: 0, supersedes, action };
        let record = statement.sign(Vec::new(), |_| Ok::<_, ()>(Vec::new())).unwrap();
        let compiling = json!({ "app": { "pending": { "release": 2, "state": "compiling" } } });
        for (version, versions, at_first, at_last) in [
            (None, json!(null), "waiting", "unreachable"),
            (Some("0.2.0"), json!(null), "too old", "too old"),
            (Some("0.2.0"), json!({}), "waiting", "trusted_keys"),
            (Some("0.2.0"), json!({ "app": { "release": 2, "version": "other" } }), "waiting", "concurrent"),
            (Some("0.2.0"), json!({ "app": { "release": 3 } }), "later release", "later release"),
            (Some("0.2.0"), compiling, "compiling", "failed: it is still compiling"),
            (
                Some("0.2.0"),
                json!({ "app": { "release": 2, "version": record.id() } }),
                "switched",
                "switched",
            ),
        ] {
            let (version, versions) = (version.map(str::to_owned), serde_json::from_value(versions).unwrap());
            let node = ClusterNode { state: "alive".to_owned(), version, versions, ..ClusterNode::default() };
            let [first, last] =
                [Duration::ZERO, ROLLOUT_LIMIT].map(|time| progress(&node, &record, time).text());
            assert!(first.contains(at_first) && last.contains(at_last), "{first}; {last}");
        }
    }
}
