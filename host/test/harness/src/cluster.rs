//! Several nodes, and the state on which the example guests `visits-*` agree.

use crate::http::Reply;
use crate::{AGREE, Node, retry};
use anyhow::{Context, Result, ensure};
use std::time::{Duration, Instant};

/// Gives each node the addresses of all others.
pub fn connect<'a>(nodes: impl IntoIterator<Item = &'a mut Node>) {
    let nodes = Vec::from_iter(nodes);
    let addresses = Vec::from_iter(nodes.iter().map(|node| node.cluster));
    for node in nodes {
        let others: Vec<_> = addresses.iter().copied().filter(|address| *address != node.cluster).collect();
        node.join(&others);
    }
}

/// Starts all nodes at once, and waits until each is ready. An empty node needs a running peer for that.
pub fn launch_all(nodes: &mut [Node]) -> Result<()> {
    nodes.iter_mut().try_for_each(Node::start)?;
    nodes.iter_mut().try_for_each(Node::ready)
}

/// What the example guests respond with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// The counter.
    pub visits: u64,
    /// The set, sorted.
    pub languages: Vec<String>,
}

impl State {
    /// Parses a guest's response. An error status is an error.
    pub fn of(reply: &Reply) -> Result<Self> {
        let text = &reply.body;
        ensure!(reply.status < 400, "the status is {}: {text:?}", reply.status);
        let json: serde_json::Value =
            serde_json::from_str(text).with_context(|| format!("not JSON: {text:?}"))?;
        let visits = json["visits"].as_u64().with_context(|| format!("no visits in {text:?}"))?;
        let languages = json["languages"].as_array().with_context(|| format!("no languages in {text:?}"))?;
        let languages = languages.iter().filter_map(|name| name.as_str()).map(str::to_owned).collect();
        Ok(Self { visits, languages })
    }

    /// The same for a response whose body has not been read.
    pub fn read(response: ureq::http::Response<ureq::Body>) -> Result<Self> {
        Self::of(&Reply::read(response)?)
    }
}

impl Node {
    /// Increments the example's counter, and returns the state in the response.
    pub fn visit(&self, by: u64) -> Result<State> {
        State::of(&self.post(&format!("/visits?by={by}"), "")?)
    }

    /// The example's state on this node.
    pub fn state(&self) -> Result<State> {
        State::of(&self.ask("GET", "/")?)
    }
}

/// Waits until every node has the state `wanted`. Returns how long that took.
pub fn agree(nodes: &[&Node], wanted: &State) -> Result<Duration> {
    let start = Instant::now();
    let check = |node: &Node| {
        let state = node.state().map_err(|error| node.explain(&error))?;
        ensure!(state == *wanted, "node {} has {state:?}, not {wanted:?}", node.name);
        Ok(())
    };
    retry(AGREE, || nodes.iter().copied().try_for_each(check))?;
    Ok(start.elapsed())
}
