//! A module that is sent to a node.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::ModuleFacts;

/// One version of a module. It has no `Debug`, because the environment holds secrets.
#[derive(Clone)]
pub struct Upload {
    /// The WebAssembly component.
    pub component: Bytes,
    /// The policy file.
    pub policy: Bytes,
    /// The signature file, if the policy is signed.
    pub signature: Option<Bytes>,
    /// Environment variables.
    pub env: BTreeMap<String, String>,
    /// Static files, by their relative path with `/` as the separator.
    pub files: BTreeMap<String, Bytes>,
}

/// What a node does with an upload after it has checked and compiled it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UploadMode {
    /// Discard it.
    DryRun,
    /// Keep it for a later [`Activation`].
    Stage,
    /// Switch to it.
    Activate,
}

/// The result of an upload.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Uploaded {
    /// The module name.
    pub name: String,
    /// The SHA-256 of the component, in hexadecimal.
    pub sha256: String,
    /// The id of this upload. Null for a dry run.
    pub version: Option<String>,
    /// The version that was active before the upload. Null for a new module.
    pub previous: Option<String>,
    /// Grants that the new policy adds.
    pub gained: Vec<String>,
    /// Grants that the new policy removes.
    pub lost: Vec<String>,
    /// Changed quotas and settings, and the names of changed environment variables.
    pub changed: Vec<String>,
    /// The module's status after the switch. Null for a dry run or a staged upload.
    #[serde(default)]
    pub module: Option<ModuleFacts>,
}

/// A request to switch to a version that the node has stored.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Activation {
    /// The id of the staged, the active or the previous version.
    pub version: String,
    /// Does not record the serial of the signature, so that an older signed version can still be activated.
    /// Activate the version again without this flag to record it.
    #[serde(default)]
    pub provisional: bool,
    /// Requests that the version must pass after its `init` and before it takes traffic. Each is `PATH`, `METHOD PATH`
    /// or `METHOD PATH JSON`. Their writes are committed.
    #[serde(default)]
    pub checks: Vec<String>,
}
