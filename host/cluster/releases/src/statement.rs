//! What the signer of a release states.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Hash;

/// The signed part of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Statement {
    /// The id of the only cluster that may follow it.
    pub cluster: Hash,
    /// The module name.
    pub module: String,
    /// Higher than the number of every release of the module that the signer knew.
    pub number: u64,
    /// When it was signed, in Unix milliseconds. It decides only between equal numbers.
    pub created_ms: u64,
    /// The ids of the latest releases that the signer knew. They show which releases were concurrent.
    pub supersedes: BTreeSet<Hash>,
    /// What the nodes do.
    pub action: Action,
}

/// What a record tells the nodes to do with its module.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Action {
    /// Run a new version.
    Release(Content),
    /// Run the version of an earlier release again.
    Rollback {
        /// The number of that release.
        restores: u64,
        /// Its content. The earlier record may be deleted before this one.
        content: Content,
    },
    /// Remove the module.
    Removal,
}

/// One version of a module.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Content {
    /// The WebAssembly component.
    pub component: Hash,
    /// The policy file.
    pub policy: Hash,
    /// The signature file of the policy, if there is one.
    pub policy_signature: Option<Hash>,
    /// Static files, by their relative path with `/` as the separator.
    pub files: BTreeMap<String, Hash>,
    /// The names of the environment variables that each node supplies.
    pub variables: BTreeSet<String>,
}

impl Action {
    /// The version to run. A removal has none.
    #[must_use]
    pub fn content(&self) -> Option<&Content> {
        match self {
            Self::Release(content) | Self::Rollback { content, .. } => Some(content),
            Self::Removal => None,
        }
    }

    /// `release`, `rollback` or `removal`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Release(_) => "release",
            Self::Rollback { .. } => "rollback",
            Self::Removal => "removal",
        }
    }
}

impl Content {
    /// The hashes of all its files.
    #[must_use]
    pub fn hashes(&self) -> BTreeSet<Hash> {
        let statics = self.files.values().copied();
        statics.chain([self.component, self.policy]).chain(self.policy_signature).collect()
    }

    /// Names the file with this hash, for a message.
    #[must_use]
    pub fn describe(&self, hash: Hash) -> String {
        match self.files.iter().find(|(_, file)| **file == hash) {
            _ if hash == self.component => "the component".to_owned(),
            _ if hash == self.policy => "the policy".to_owned(),
            Some((path, _)) => format!("the static file {path:?}"),
            None => "the policy signature".to_owned(),
        }
    }
}
