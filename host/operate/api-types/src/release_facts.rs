//! What a node knows about the releases of its cluster.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::views::KnownMember;

/// The releases that a node knows, and what a client needs to sign the next one.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ReleaseList {
    /// The cluster id that a signature must cover, in hexadecimal.
    pub cluster: String,
    /// The ids of the keys whose releases the node follows.
    pub trusted_keys: Vec<String>,
    /// The modules that have a verified or an ignored release, ordered by name.
    pub modules: Vec<ModuleReleases>,
    /// Why each stored record that is not verified has no effect.
    pub ignored: Vec<String>,
    /// The current and former members that the node has recorded. Empty on a node without a cluster.
    #[serde(default)]
    pub members: Vec<KnownMember>,
}

/// The releases of one module.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ModuleReleases {
    /// The module name.
    pub module: String,
    /// The number that the next release must have.
    pub next_number: u64,
    /// The ids that the next release names as `supersedes`.
    pub supersedes: Vec<String>,
    /// The verified releases, with the current one first.
    pub releases: Vec<ReleaseFacts>,
    /// The latest releases that the node ignores because of their key or their cluster id, with the highest first.
    /// Any member can write such a record.
    #[serde(default)]
    pub ignored: Vec<ReleaseFacts>,
    /// The release of the node's active version, which may be an ignored one.
    #[serde(default)]
    pub running: Option<ReleaseRef>,
    /// How far this node has followed them. Null until it has looked at them.
    pub progress: Option<ReleaseProgress>,
}

/// One release.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ReleaseFacts {
    /// Its number. Concurrent releases can have the same number.
    pub number: u64,
    /// The SHA-256 of the signed statement, in hexadecimal.
    pub id: String,
    /// `release`, `rollback` or `removal`.
    pub kind: String,
    /// For a rollback, the number of the release whose files it restores.
    pub restores: Option<u64>,
    /// When it was signed, in Unix milliseconds.
    pub created_ms: u64,
    /// The id of the key that signed it.
    pub signer: String,
    /// The SHA-256 of the component. Null for a removal.
    pub sha256: Option<String>,
    /// The names of its variables.
    pub variables: Vec<String>,
    /// Whether it lost against a release that was signed without knowledge of it.
    pub lost: bool,
    /// The signed record.
    pub record: String,
}

/// Identifies a release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReleaseRef {
    /// Its number.
    pub number: u64,
    /// Its id, in hexadecimal.
    pub id: String,
}

impl std::fmt::Display for ReleaseRef {
    /// The number and the start of the id, as in `7 (3fa94c01)`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({:.8})", self.number, self.id)
    }
}

/// How far one node has followed the releases of one module.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReleaseProgress {
    /// The current release.
    pub wanted: ReleaseRef,
    /// Whether that release removes the module.
    pub is_removal: bool,
    /// The release of the node's active version. Null if it has none, or one from another source.
    pub running: Option<ReleaseRef>,
    /// Whether the node has switched to the current release, or has removed the module.
    pub is_done: bool,
    /// Why the last attempt failed. Null if the node is done, or is in its first attempt.
    pub failure: Option<String>,
    /// The releases that lost against the current one.
    pub lost: Vec<ReleaseRef>,
}

/// A signed record with the files that the node lacks.
#[derive(Debug, Clone, Default)]
pub struct Publication {
    /// The signed record.
    pub record: Bytes,
    /// The contents of files, in any order. The node identifies each one by its hash.
    pub files: Vec<Bytes>,
    /// Verifies and compiles the release, but neither runs nor publishes it.
    pub dry_run: bool,
}
