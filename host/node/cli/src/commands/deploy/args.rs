//! The arguments of `numax deploy`.

use std::path::PathBuf;

use clap::{Args, value_parser};
use numax_api_types::Check;

use crate::registry::RegistryArgs;
use crate::target::TargetsArgs;

#[derive(Debug, Args)]
pub(crate) struct DeployArgs {
    /// Component to deploy, or an oci:// reference; the policy, signature and static files next to it are uploaded too
    #[arg(value_name = "APP.wasm")]
    pub module: PathBuf,
    /// Module name [default: the file name without .wasm]
    #[arg(long)]
    pub name: Option<String>,
    /// Policy file [default: the file next to the component]
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Set an environment variable; those of the old version are not kept (repeatable)
    ///
    /// NAME alone takes the value from your environment. With --cluster, give only NAME: each node supplies the value.
    #[arg(long, value_name = "NAME[=VALUE]")]
    pub env: Vec<String>,
    /// Publish a signed release through one node; every node of the cluster follows it
    #[arg(long, requires = "key")]
    pub cluster: bool,
    /// Signing key for --cluster; its id must be in the nodes' `trusted_keys`
    #[arg(long, value_name = "FILE", requires = "cluster")]
    pub key: Option<PathBuf>,
    /// With --cluster, also roll back to a release that the key with this id has signed (repeatable)
    #[arg(long, value_name = "KEY_ID", requires = "cluster")]
    pub signed_by: Vec<String>,
    /// With --cluster, also roll back to a release that was signed for another cluster id
    #[arg(long, requires = "cluster")]
    pub other_cluster: bool,
    /// Send a request to the new version before it takes traffic, and require 2xx or 3xx (repeatable)
    ///
    /// Give a path such as /health, or a request such as 'POST /orders {"test":true}'. Its writes are committed.
    #[arg(long, value_name = "PATH")]
    pub check: Vec<Check>,
    /// Roll back if 5xx responses or denials rise within this time; 0 turns that off [default: 5 with --cluster or --check, if the module has served requests]
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(..=3600))]
    pub watch: Option<u64>,
    /// Check and compile on the given nodes and show what would change, but switch nothing
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub targets: TargetsArgs,
    #[command(flatten)]
    pub registry: RegistryArgs,
    /// Print the result for each node as JSON
    #[arg(long)]
    pub json: bool,
}
