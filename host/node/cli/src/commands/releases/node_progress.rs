//! Tells from a node's report how far it is with a release, or why it does not follow.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use numax_api_types::format::printable;
use numax_api_types::views::{ClusterFacts, ClusterNode, ModuleVersion};
use numax_releases::Record;

/// How long a node may send no report, receive nothing, or show no sign of the release. Records replicate within a second or two.
const SILENCE_LIMIT: Duration = Duration::from_secs(15);

/// The round trips to a live node that are added to that limit. The first node waits as many for a report.
const EXTRA_ROUND_TRIPS: u32 = 4;

/// How long a node may fetch, compile and start. Its own limit for a start is 2 minutes.
const ROLLOUT_LIMIT: Duration = Duration::from_secs(600);

pub(super) const NO_LINK: &str = "it has no direct link with the first node, so check `numax releases` there";
pub(super) const NO_REPORT: &str = "it is connected but sends no report, so it may be overloaded";

/// How far one node is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Progress {
    /// With a word for the step.
    Working(String),
    Done,
    /// The node has switched, but an operator has stopped the module there.
    Stopped,
    /// With the reason.
    Failed(String),
    /// The node is alive, but its progress is unknown. With the reason.
    Silent(&'static str),
    Unreachable,
}

impl Progress {
    pub(super) fn text(&self) -> String {
        match self {
            Self::Working(step) => step.clone(),
            Self::Done => "switched".to_owned(),
            Self::Stopped => "switched, but the module is stopped".to_owned(),
            Self::Failed(why) => format!("failed: {why}"),
            Self::Silent(why) => format!("unreachable: {why}"),
            Self::Unreachable => "unreachable".to_owned(),
        }
    }
}

/// Remembers what one report cannot show: whether a node that lacks the release is still receiving batches.
pub(super) struct Tracker<'a> {
    record: &'a Record,
    began: Instant,
    /// The id of the first node, and the number of batches that it had written once the release was stored.
    written: Option<(String, u64)>,
    /// By node id: the batches that the node has of its peers while it lacks the release, and when that last changed.
    received: BTreeMap<String, (Option<u64>, Instant)>,
}

/// What the tracker knows about a node.
#[derive(Clone, Copy)]
struct Waited {
    total: Duration,
    /// The time since the node last received a batch on its way to the release, less the allowance for a long link.
    idle: Duration,
    lacks_release: bool,
}

impl<'a> Tracker<'a> {
    pub(super) fn new(record: &'a Record) -> Self {
        Self { record, began: Instant::now(), written: None, received: BTreeMap::new() }
    }

    pub(super) fn observe(&mut self, cluster: &ClusterFacts) {
        if self.written.is_none() {
            let first = cluster.nodes.iter().find(|node| node.is_self);
            self.written = first.and_then(|it| Some((it.id.clone(), *it.vector.as_ref()?.get(&it.id)?)));
        }
        let Some((first, written)) = &self.written else { return };
        for (node, vector) in cluster.nodes.iter().filter_map(|node| Some((node, node.vector.as_ref()?))) {
            let of_peers = vector.iter().filter(|(writer, _)| **writer != node.id);
            let total = of_peers.fold(0, |sum: u64, (_, batches)| sum.saturating_add(*batches));
            let received = (vector.get(first).unwrap_or(&0) < written).then_some(total);
            if self.received.get(&node.id).is_none_or(|(old, _)| *old != received) {
                self.received.insert(node.id.clone(), (received, Instant::now()));
            }
        }
    }

    /// Whether a node lacked the release in its last report, or has a link and has not reported yet.
    pub(super) fn may_lack_release(&self, node: &ClusterNode) -> bool {
        match self.received.get(&node.id) {
            Some((received, _)) => received.is_some(),
            None => node.transport.is_some(),
        }
    }

    pub(super) fn progress(&self, node: &ClusterNode) -> Progress {
        let (received, changed) = self.received.get(&node.id).copied().unwrap_or((None, self.began));
        let round_trip = Duration::from_micros(node.rtt_us.filter(|_| node.state == "alive").unwrap_or(0));
        let waited = Waited {
            total: self.began.elapsed(),
            idle: changed.elapsed().saturating_sub(round_trip * EXTRA_ROUND_TRIPS),
            lacks_release: received.is_some(),
        };
        progress(node, self.record, waited)
    }
}

impl Waited {
    fn waiting_or(self, late: Progress) -> Progress {
        match self.idle < SILENCE_LIMIT && self.total < ROLLOUT_LIMIT {
            true => Progress::Working("waiting".to_owned()),
            false => late,
        }
    }
}

fn failed(why: &str) -> Progress {
    Progress::Failed(printable(&Vec::from_iter(why.lines().map(str::trim)).join(" ")))
}

fn progress(node: &ClusterNode, record: &Record, waited: Waited) -> Progress {
    let versions = match &node.versions {
        _ if matches!(node.state.as_str(), "dead" | "left") => return Progress::Unreachable,
        None if node.state != "alive" => return waited.waiting_or(Progress::Unreachable),
        None if node.transport.is_none() => return waited.waiting_or(Progress::Silent(NO_LINK)),
        None => return waited.waiting_or(Progress::Silent(NO_REPORT)),
        Some(versions) => versions,
    };
    let number = record.statement().number;
    let version = versions.get(&record.statement().module);
    let pending =
        version.and_then(|version| version.pending.as_ref()).filter(|pending| pending.release >= number);
    let newest = pending.map(|pending| pending.release).or(version.and_then(|version| version.release));
    let switched = version.filter(|version| version.version == Some(record.id().to_string()));
    let is_removed = record.content().is_none()
        && version.is_none_or(|version| version.release.is_none() && version.pending.is_none());
    match (pending, switched) {
        // The report can be older than this release, and name one that the node has forgotten since.
        (Some(pending), _) if pending.release > number && pending.has_failed() => {
            let why = format!("it knows the later release {}; see `numax status` there", pending.release);
            waited.waiting_or(failed(&why))
        }
        _ if newest > Some(number) => failed("it follows a later release"),
        (None, Some(version)) => after_switch(version, waited),
        (None, None) if is_removed => Progress::Done,
        (None, None) if newest == Some(number) => {
            waited.waiting_or(failed("it follows a concurrent release with the same number"))
        }
        (None, None) => without_release(node, waited),
        (Some(pending), _) if pending.has_failed() => {
            failed(pending.trouble.as_deref().unwrap_or("see `numax status` there"))
        }
        (Some(pending), _) if waited.total < ROLLOUT_LIMIT => Progress::Working(printable(&pending.state)),
        (Some(pending), _) => failed(&format!(
            "it is still {} after {ROLLOUT_LIMIT:?}; see `numax status` there",
            pending.state
        )),
    }
}

/// The release is the node's active version, but the module may not be running.
fn after_switch(version: &ModuleVersion, waited: Waited) -> Progress {
    match version.state.as_str() {
        "running" => Progress::Done,
        "stopped" => Progress::Stopped,
        "loading" | "starting" if waited.total < ROLLOUT_LIMIT => Progress::Working(version.state.clone()),
        state => {
            let why = version.trouble.as_deref().unwrap_or("see `numax status` there");
            waited.waiting_or(failed(&format!("the new version is {state}: {why}")))
        }
    }
}

/// The node's report does not mention the release.
fn without_release(node: &ClusterNode, waited: Waited) -> Progress {
    match &node.storage_trouble {
        Some(trouble) if waited.lacks_release => failed(&format!("it cannot store the release, because {trouble}")),
        _ if waited.lacks_release => waited.waiting_or(failed(
            "it lags behind, and has not received the release; see `numax status` there",
        )),
        _ => waited.waiting_or(failed(
            "it has received the release, but does not follow it; check its `trusted_keys` and `numax releases` there",
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use numax_releases::{Action, Content, Hash, Statement};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_that_does_not_follow_ends_the_wait_with_a_reason() {
        let hash = Hash([0; 32]);
        let files = BTreeMap::new();
        let variables = BTreeSet::new();
        let action = Action::Release(Content {
            component: hash,
            policy: hash,
            policy_signature: None,
            files,
            variables,
        });
        let module = "app".to_owned();
        let supersedes = BTreeSet::new();
        let statement = Statement { cluster: hash, module, number: 2, created_ms: 0, supersedes, action };
        let record = statement.sign(Vec::new(), |_| Ok::<_, ()>(Vec::new())).unwrap();
        let pending =
            |state| json!({ "app": { "pending": { "release": 2, "state": state, "trouble": "no KEY" } } });
        let switched = |state| json!({ "app": { "release": 2, "version": record.id(), "state": state, "trouble": "trap" } });
        let reporting = |versions| ClusterNode {
            state: "alive".to_owned(),
            versions: serde_json::from_value(versions).unwrap(),
            ..ClusterNode::default()
        };
        let silent = |state: &str, transport: Option<&str>| ClusterNode {
            state: state.to_owned(),
            transport: transport.map(str::to_owned),
            ..ClusterNode::default()
        };
        let full =
            ClusterNode { storage_trouble: Some("its disk is full".to_owned()), ..reporting(json!({})) };
        for (node, lacks_release, at_first, at_last) in [
            (silent("suspect", None), false, "waiting", "unreachable"),
            (silent("alive", None), false, "waiting", "no direct link"),
            (silent("alive", Some("quic")), false, "waiting", "overloaded"),
            (reporting(json!({})), false, "waiting", "trusted_keys"),
            (reporting(json!({})), true, "waiting", "lags behind"),
            (full, true, "disk", "disk"),
            (
                reporting(json!({ "app": { "release": 2, "version": "other" } })),
                false,
                "waiting",
                "concurrent",
            ),
            (reporting(json!({ "app": { "release": 3 } })), false, "later release", "later release"),
            (
                reporting(json!({ "app": { "pending": { "release": 3, "state": "failed" } } })),
                false,
                "waiting",
                "knows the later release 3",
            ),
            (reporting(pending("compiling")), false, "compiling", "failed: it is still compiling"),
            (reporting(pending("failed")), false, "no KEY", "no KEY"),
            (reporting(switched("failing")), false, "waiting", "failed: the new version is failing: trap"),
            (reporting(switched("stopped")), false, "is stopped", "is stopped"),
            (reporting(switched("running")), false, "switched", "switched"),
        ] {
            let [first, last] = [Duration::ZERO, ROLLOUT_LIMIT].map(|time| {
                progress(&node, &record, Waited { total: time, idle: time, lacks_release }).text()
            });
            assert!(first.contains(at_first) && last.contains(at_last), "{first}; {last}");
        }

        let began = Instant::now().checked_sub(SILENCE_LIMIT).unwrap();
        let tracker = Tracker { began, ..Tracker::new(&record) };
        for (state, expected) in [("alive", "waiting"), ("suspect", "unreachable")] {
            let distant = ClusterNode { rtt_us: Some(60_000_000), ..silent(state, Some("quic")) };
            assert_eq!(tracker.progress(&distant).text(), expected);
        }
    }
}
