//! Claims, the attempts to win them, and the voters.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::NodeFacts;
use crate::format::{ago, now_ms, printable, span};
use crate::text::table_with_limit;

/// A key or owner that is wider than half a terminal does not pad the other rows.
const MAX_COLUMN: usize = 40;

/// Selects a page of claims.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ClaimQuery {
    /// Only keys with this prefix.
    pub prefix: String,
    /// Only attempts that are not marked as won.
    pub attempts: bool,
    /// The `next` field of the previous page.
    pub cursor: Option<String>,
    /// The number of keys to read, from 1 to 1000. The default is 1000.
    pub limit: Option<usize>,
}

/// A page of claims and attempts, ordered by key.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ClaimPage {
    /// The claims and attempts. A page can be empty although it is not the last.
    pub claims: Vec<ClaimFacts>,
    /// The cursor of the next page. Null on the last page.
    pub next: Option<String>,
}

/// A won claim or an unmarked attempt, as one node knows it.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ClaimFacts {
    /// The key. Control characters and invalid UTF-8 are written `\xNN`, and a backslash is doubled.
    pub key: String,
    /// The owner, escaped like the key.
    pub owner: String,
    /// False for an attempt. Its vote is still running, or its node stopped during the vote.
    pub won: bool,
    /// The name of the node that made it, or the first eight digits of that node's id.
    pub node: String,
    /// When it was made, in Unix milliseconds.
    pub time_ms: u64,
    /// When the nodes will remove it, in Unix milliseconds. Null without a time to live.
    pub expires_ms: Option<u64>,
}

/// Selects what to release under a key.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ReleaseQuery {
    /// The owner, escaped as in the list of claims.
    pub owner: String,
    /// Removes only the owner's unmarked attempts, and keeps a won claim.
    #[serde(default)]
    #[param(required = false)]
    pub attempts: bool,
}

/// What a release removed.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct Released {
    /// Whether it removed a won claim.
    pub claim: bool,
    /// The number of unmarked attempts that it removed.
    pub attempts: u64,
}

/// A node that votes on claims.
#[derive(Debug, Clone, Default, Serialize, ToSchema)]
pub struct VoterFacts {
    /// The node name.
    pub name: String,
    /// `voting`, `catching-up`, `failing`, `other-list`, `replaced` or `unreachable`. Only `voting` counts towards a majority.
    pub state: &'static str,
}

impl VoterFacts {
    /// Whether this node can get its vote.
    pub fn is_voting(&self) -> bool {
        self.state == "voting"
    }
}

impl NodeFacts {
    /// Such as `a, b, c (unreachable); a majority is reachable`.
    pub fn voting(&self) -> String {
        let voter = |voter: &VoterFacts| match voter.is_voting() {
            true => printable(&voter.name),
            false => format!("{} ({})", printable(&voter.name), voter.state),
        };
        let names = Vec::from_iter(self.voters.iter().map(voter)).join(", ");
        match self.majority_reachable {
            None => "none set, so claims are unavailable".to_owned(),
            Some(true) if names.is_empty() => "this node alone".to_owned(),
            Some(true) => format!("{names}; a majority is reachable"),
            Some(false) => format!("{names}; no majority is reachable"),
        }
    }
}

impl ClaimFacts {
    /// The claims as a table. Keys and owners are not shortened, because a release needs them in full.
    pub fn table(claims: &[Self]) -> String {
        let row = |claim: &Self| {
            [
                printable(&claim.key),
                printable(&claim.owner),
                if claim.won { "won" } else { "attempt" }.to_owned(),
                printable(&claim.node),
                ago(claim.time_ms),
                claim.expires_ms.map_or_else(|| "-".to_owned(), |ms| span(ms.saturating_sub(now_ms()))),
            ]
        };
        let head = ["KEY", "OWNER", "STATE", "NODE", "AGE", "TTL"];
        table_with_limit(head, claims.iter().map(row).collect(), MAX_COLUMN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_key_is_printed_in_full_and_pads_no_other_row() {
        let claim =
            |key: &str| ClaimFacts { key: key.to_owned(), owner: "ada".to_owned(), ..ClaimFacts::default() };
        let long = "x".repeat(300);
        let text = ClaimFacts::table(&["a", "名前", &long].map(claim));
        for start in ["KEY   OWNER", "a     ada", "名前  ada", &format!("{long}  ada")] {
            assert!(text.lines().any(|line| line.starts_with(start)), "{text}");
        }
    }
}
