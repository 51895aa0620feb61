//! Finding a node by its name, and removing it from the cluster.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Problem;
use crate::format::{ago, printable};

/// The shortest prefix of an id that stands for a node. Logs show this many digits.
const SHORT_ID: usize = 8;

/// The number of nodes that the error for an ambiguous name lists.
const MAX_LISTED: usize = 10;

/// This node, a member of its cluster, or a former member.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct KnownNode {
    /// The node id.
    pub id: String,
    /// The node name, or empty.
    pub name: String,
    /// `alive`, `suspect`, `dead`, `left`, `revoked` or `retired`. It is `absent` for a node that is no longer in the member list.
    pub state: String,
    /// The certificate authority that can retire the node. Null without a cluster.
    pub authority: Option<AuthorityKind>,
}

/// A node that was looked up, with what tells it from another of the same name.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct FoundNode {
    /// Its id, name and state.
    #[serde(flatten)]
    pub node: KnownNode,
    /// The address that it last advertised, if that is known.
    pub address: Option<String>,
    /// When membership last had news of it, in Unix milliseconds. Null for a node that is alive, and if that is unknown.
    pub last_seen_ms: Option<u64>,
    /// What it means for claims if the node is removed, and what to do then. Null if they do not depend on it.
    pub vote_warning: Option<String>,
    /// Whether `vote_warning` was checked.
    #[serde(default)]
    pub vote_checked: bool,
}

impl From<KnownNode> for FoundNode {
    fn from(node: KnownNode) -> Self {
        Self { node, address: None, last_seen_ms: None, vote_warning: None, vote_checked: false }
    }
}

/// Which certificate authority a cluster uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum AuthorityKind {
    /// One that the operator has created.
    Operator,
    /// The user's development authority, for loopback addresses.
    Development,
}

/// A request to retire a node.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RetireRequest {
    /// The retirement that the certificate authority has signed, in the format of `revoked.txt`.
    pub signed: String,
    /// How long a running node waits for a peer to store its writes, in milliseconds.
    pub timeout_ms: u64,
    /// Retires a running voter even if claims then lack a majority.
    #[serde(default)]
    pub ignore_voters: bool,
}

impl RetireRequest {
    /// A longer timeout is cut to this, because the node refuses writes while it waits.
    pub const MAX_TIMEOUT: Duration = Duration::from_secs(3_600);
}

/// A node that is retired.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RetiredNode {
    /// The node id.
    pub id: String,
    /// The node name, or empty.
    pub name: String,
    /// What became of its writes.
    pub outcome: RetireOutcome,
    /// What its removal means for claims, and what to do. Null if they do not depend on it.
    pub vote_warning: Option<String>,
}

/// How a node was retired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RetireOutcome {
    /// The node was running, and a peer stores all its replicated writes.
    HandedOver,
    /// The node was unreachable or revoked. The cluster keeps the writes that it had received.
    Lost,
    /// The node was retired before, and nothing has changed.
    AlreadyRetired,
}

impl FoundNode {
    /// The node that a name, an id, or the first eight or more digits of an id stand for. A retired node is
    /// chosen only if no other matches.
    ///
    /// # Errors
    /// 404 if no node matches, and 409 if several do.
    pub fn find(nodes: impl IntoIterator<Item = Self>, text: &str) -> Result<Self, Problem> {
        let digits = text.to_ascii_lowercase();
        let has_id = |Self { node, .. }: &Self| digits.len() >= SHORT_ID && node.id.starts_with(&digits);
        let has_name = |Self { node, .. }: &Self| !text.is_empty() && node.name == text;
        let mut found: Vec<_> = nodes.into_iter().filter(|node| has_id(node) || has_name(node)).collect();
        // Nodes choose their own names, so a name must not be able to hide an id.
        if found.iter().any(has_id) {
            found.retain(has_id);
        } else if found.iter().any(|it| it.node.state != "retired") {
            found.retain(|it| it.node.state != "retired");
        }
        match found.as_slice() {
            [] => Err(Problem::absent(format!(
                "no node has the name or id {text:?}; `numax peers` lists the members"
            ))),
            [node] => Ok(node.clone()),
            several => Err(Self::ambiguous(several, text)),
        }
    }

    /// The error for a name that several nodes have.
    #[must_use]
    pub fn ambiguous(nodes: &[Self], text: &str) -> Problem {
        let describe = |Self { node, address, last_seen_ms, .. }: &Self| {
            let seen = last_seen_ms.map(|ms| format!("last seen {} ago", ago(ms)));
            let facts = Vec::from_iter(
                seen.into_iter().chain(address.as_ref().map(|it| format!("at {}", printable(it)))),
            );
            let facts = if facts.is_empty() { String::new() } else { format!("\n    {}", facts.join(" ")) };
            format!("\n  {}  {}{facts}", node.id, node.state)
        };
        let list: String = nodes.iter().take(MAX_LISTED).map(describe).collect();
        Problem::conflict(format!(
            "{text:?} matches {} nodes; use the id of the one that you mean:{list}",
            nodes.len()
        ))
    }
}

/// The name, or else the start of the id.
impl Display for KnownNode {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.name.as_str() {
            "" => write!(f, "node {:.SHORT_ID$}", self.id),
            name => f.write_str(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_found_by_its_name_or_id_unless_that_is_ambiguous() {
        let nodes = [
            ("a", "one", "retired"),
            ("b", "one", "alive"),
            ("c", "two", "dead"),
            ("d", "two", "alive"),
            ("e", "aaaaaaaa", "alive"),
            ("f", "", "alive"),
        ];
        let nodes = nodes.map(|(digit, name, state)| KnownNode {
            id: digit.repeat(64),
            name: name.to_owned(),
            state: state.to_owned(),
            authority: None,
        });
        let find =
            |text| FoundNode::find(nodes.clone().map(Into::into), text).map(|it| it.node.id[..1].to_owned());
        for (text, digit) in [("one", "b"), ("aaaaaaaa", "a"), ("CCCCCCCCC", "c")] {
            assert_eq!(find(text).unwrap(), digit, "{text}");
        }
        for unknown in ["", "fffffff", "three"] {
            assert_eq!(find(unknown).unwrap_err().status, 404, "{unknown}");
        }
        let Problem { status, detail } = find("two").unwrap_err();
        assert!(status == 409 && detail.contains("cc  dead") && detail.contains("dd  alive"), "{detail}");
    }
}
