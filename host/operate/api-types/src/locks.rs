//! The holds on cluster locks.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::format::{ago, printable};
use crate::text::table;
use crate::views::Severity;

/// The names that are locked, as one node knows them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct LockList {
    /// The holds, oldest first.
    pub locks: Vec<LockFacts>,
}

/// One node's hold on one name.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct LockFacts {
    /// The module. Each module has its own names.
    pub module: String,
    /// The name, or the key of `once`. Control characters are written `\xNN`, and a backslash is doubled.
    pub name: String,
    /// The call that took it.
    pub kind: LockKind,
    /// The name of the holder, or the first eight digits of its id.
    pub node: String,
    /// The id of the holder.
    pub node_id: String,
    /// When the holder asked for the name, in Unix milliseconds by its clock.
    pub since_ms: u64,
    /// Whether the hold will end by itself.
    pub state: LockState,
    /// False for a hold that an older version of numax took. Only its holder can release that without a risk.
    #[serde(default)]
    pub can_be_taken_over: bool,
}

/// A takeover of a node's locks.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct LockTakeover {
    /// The name of the node that held them, or the first eight digits of its id.
    pub node: String,
    /// When they became free, in Unix milliseconds.
    pub time_ms: u64,
}

/// The call that took a lock. The names of `lock` and the keys of `once` are separate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LockKind {
    /// `turn.lock`.
    #[default]
    Lock,
    /// `turn.once`.
    Once,
}

/// The state of a hold.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LockState {
    /// The holder is running.
    #[default]
    Held,
    /// The vote has not ended. The name is not locked yet, and another node can remove the attempt.
    Attempt,
    /// The holder is down or cut off. A majority of the voters takes the hold over.
    HolderDown,
    /// This node is taking the hold over.
    Recovering,
    /// An older version of numax has left the hold behind. An operator must release it.
    Abandoned,
}

/// Selects which lock of a name to release.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LockQuery {
    /// `once` for a key of `turn.once`. The default is `lock`.
    #[param(inline, required = false)]
    pub kind: LockKind,
}

impl LockKind {
    /// The word for it, as in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lock => "lock",
            Self::Once => "once",
        }
    }
}

impl LockState {
    /// The word for it, as in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Attempt => "attempt",
            Self::HolderDown => "holder-down",
            Self::Recovering => "recovering",
            Self::Abandoned => "abandoned",
        }
    }

    /// How much attention it needs.
    pub fn severity(self) -> Severity {
        match self {
            Self::Held | Self::Attempt => Severity::Ok,
            Self::HolderDown | Self::Recovering => Severity::Warning,
            Self::Abandoned => Severity::Error,
        }
    }
}

impl fmt::Display for LockTakeover {
    /// Such as `the locks of b, 4 min ago`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the locks of {}, {} ago", printable(&self.node), ago(self.time_ms))
    }
}

impl LockFacts {
    /// The holds as a table. A release needs the whole name, so that comes last and is not shortened.
    pub fn table(locks: &[Self]) -> String {
        let row = |lock: &Self| {
            [
                printable(&lock.module),
                printable(&lock.node),
                ago(lock.since_ms),
                lock.state.name().to_owned(),
                lock.kind.name().to_owned(),
                printable(&lock.name),
            ]
        };
        table(["MODULE", "NODE", "AGE", "STATE", "KIND", "NAME"], locks.iter().map(row).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::now_ms;

    #[test]
    fn a_long_name_widens_only_its_own_row_and_cannot_control_the_terminal() {
        let lock = |name: &str| LockFacts {
            module: "box-office".to_owned(),
            name: name.to_owned(),
            node: "shop-12".to_owned(),
            since_ms: now_ms(),
            state: LockState::HolderDown,
            ..LockFacts::default()
        };
        let long = "x".repeat(1024);
        let text = LockFacts::table(&["event:7\u{202e}", &long].map(lock));
        let lines = Vec::from_iter(text.lines());
        assert!(lines[0].len() <= 80 && lines[1].len() <= 80, "{text}");
        assert!(lines[1].ends_with(r"holder-down  lock  event:7\xe2\x80\xae") && lines[2].ends_with(&long));
    }
}
