//! Waits until the cluster has settled, and compares it with the model.

use super::Drill;
use super::jobs::COMMITS;
use super::model::{RELEASE, Values, now_ms};
use super::nodes::Node;
use super::writes::parse_export;
use anyhow::{Context, Result, ensure};
use numax_harness::retry;
use serde_json::Value;
use std::collections::BTreeSet;

impl Drill {
    /// Waits until every member passes every check, and all have the same data. All members must be running.
    pub(super) fn settle(&mut self) -> Result<()> {
        let members = Vec::from_iter(self.cluster.members.iter().copied());
        let names = Vec::from_iter(members.iter().map(Node::to_string));
        self.cluster.script.record(&format!("settle {}", names.join(" ")));
        let values = retry(self.cluster.script.timeout(), || self.check_all(&members));
        self.cluster.check_processes()?;
        self.model.data.settle(&values?, now_ms());
        for node in members {
            self.model.caught_up_ms.entry(node).or_insert_with(now_ms);
        }
        Ok(())
    }

    /// Reads a node's status, and notes how far its log is archived.
    pub(super) fn read_status(&mut self, node: Node) -> Result<Value> {
        let status = self.cluster.status(node)?;
        let archived_ms = status["history"]["archived_ms"].as_u64().unwrap_or(0);
        if self.model.caught_up_ms.get(&node).is_some_and(|since_ms| *since_ms <= archived_ms) {
            self.model.archived_ms = self.model.archived_ms.max(archived_ms);
        }
        Ok(status)
    }

    /// Returns the values that all members have. The cheapest checks come first.
    fn check_all(&mut self, members: &[Node]) -> Result<Values> {
        let mut statuses = Vec::new();
        for node in members {
            statuses.push(self.check_status(*node).with_context(|| format!("on {node}"))?);
        }
        let mut agreed = None;
        let mut versions = BTreeSet::new();
        for (node, status) in members.iter().zip(&statuses) {
            let context = || format!("on {node}");
            self.check_no_holds(*node).with_context(context)?;
            let values = self.check_data(*node).with_context(context)?;
            ensure!(*agreed.get_or_insert_with(|| values.clone()) == values, "the data of {node} differs");
            versions.extend(self.check_release(*node, status).with_context(context)?);
        }
        ensure!(versions.len() <= 1, "the nodes serve different versions: {versions:?}");
        let mut values = agreed.unwrap_or_default();
        values.extend(versions.pop_first().flatten().map(|version| (RELEASE.to_owned(), version)));
        Ok(values)
    }

    /// The node has the cluster's name, reaches every voter, reports no unexpected problem, and has links with exactly the members.
    fn check_status(&mut self, node: Node) -> Result<Value> {
        let status = self.read_status(node)?;
        let is_ready = status["state"] == "ready" || self.excuses_release(&status);
        ensure!(is_ready, "the state is {}: {}", status["state"], status["troubles"]);
        let has_name = self.cluster.name.is_none_or(|name| status["cluster"] == name);
        ensure!(has_name, "the cluster's name is {}", status["cluster"]);
        let voters = status["voters"].as_array().into_iter().flatten();
        let voting = voters.filter(|voter| voter["state"] == "voting").filter_map(|it| it["name"].as_str());
        let voting = BTreeSet::from_iter(voting.flat_map(str::chars));
        let wanted = &self.cluster.voters;
        ensure!(voting == *wanted, "not all of {wanted:?} vote: {} {}", status["voters"], status["troubles"]);

        let problem = problems(&status).find(|problem| !self.model.expects_problem(problem));
        ensure!(problem.is_none(), "the status has a problem: {}", problem.unwrap_or_default());

        let links = self.cluster.links(node)?;
        let peers = self.cluster.members.iter().filter(|peer| **peer != node);
        let peers = BTreeSet::from_iter(peers.map(|peer| self.cluster.id(*peer).to_owned()));
        ensure!(links == peers, "the node has links with {links:?}, but its peers are {peers:?}");
        Ok(status)
    }

    /// The node has the model's values, and no key has two owners.
    fn check_data(&mut self, node: Node) -> Result<Values> {
        let line = format!("numax export --node {node}");
        let mut values = parse_export(&self.cluster.script.query(&line)?.require(&line)?)?;
        // The next increment shows whether the database's rows agree with their count, which the model has.
        values.retain(|key, _| !key.starts_with(COMMITS) && !key.starts_with("sql:"));
        self.model.data.check(&values)?;
        let claims = self.cluster.script.query_json(&format!("numax claims --json --node {node}"))?;
        let won = claims.as_array().into_iter().flatten().filter(|claim| claim["won"] == true);
        for (key, owner) in won.filter_map(|claim| claim["key"].as_str().zip(claim["owner"].as_str())) {
            ensure!(values.get(key).is_some_and(|first| first == owner), "{key} has a second owner, {owner}");
        }
        Ok(values)
    }

    /// The node serves the newest release, or its status says why not. Returns what it serves in the first case.
    fn check_release(&mut self, node: Node, status: &Value) -> Result<Option<Option<String>>> {
        if self.excuses_release(status) {
            return Ok(None);
        }
        let url = format!("http://{}", self.cluster.address(node, "http"));
        let line =
            format!("curl -fsS --noproxy '*' -o /dev/null {url}/ && curl -fsS --noproxy '*' {url}/version");
        let response = self.cluster.script.query(&line)?;
        let version = response.succeeded.then_some(response.stdout);
        let values = Values::from_iter(version.clone().map(|version| (RELEASE.to_owned(), version)));
        let checked = self.model.data.check_key(RELEASE, &values);
        checked.with_context(|| format!("the status has the problems {}", status["troubles"]))?;
        Ok(Some(version))
    }

    /// Whether the node may ignore the newest release, and has a problem about a release in its status.
    fn excuses_release(&self, status: &Value) -> bool {
        self.model.release_may_be_ignored
            && matches!(status["state"].as_str(), Some("ready" | "unavailable"))
            && problems(status).any(|problem| problem.contains("release"))
    }
}

fn problems(status: &Value) -> impl Iterator<Item = &str> {
    status["troubles"].as_array().into_iter().flatten().filter_map(|problem| problem["what"].as_str())
}
