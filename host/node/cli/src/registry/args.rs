//! The arguments for registries.

#![cfg_attr(not(feature = "oci"), allow(dead_code, reason = "they are parsed, and the command then fails"))]

use std::path::PathBuf;

use clap::Args;
use numax_node::config::NodeConfig;

#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct ConnectArgs {
    /// Connect to an oci:// registry without TLS [default: only for localhost]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub plain_http: Option<bool>,
}

#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct RegistryArgs {
    /// Use the policy of an oci:// module even if no trusted key signed it
    #[arg(long)]
    pub accept_policy: bool,
    #[command(flatten)]
    pub connect: ConnectArgs,
}

#[derive(Debug, Args)]
pub(crate) struct PushArgs {
    /// Component to push; the policy, signature and static files next to it are pushed too
    #[arg(value_name = "APP.wasm")]
    pub module: PathBuf,
    /// Where to push it
    #[arg(value_name = "oci://REGISTRY/NAME:TAG")]
    pub reference: String,
    /// Policy file [default: the file next to the component]
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    #[command(flatten)]
    pub connect: ConnectArgs,
}

#[derive(Debug, Args)]
pub(crate) struct PullArgs {
    /// Module to pull, by tag or by digest
    #[arg(value_name = "oci://REGISTRY/NAME:TAG")]
    pub reference: String,
    /// Directory for the files
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub out: PathBuf,
    #[command(flatten)]
    pub registry: RegistryArgs,
}

/// What a pulled module is needed for.
#[derive(Clone, Copy)]
pub(crate) enum Use<'a> {
    /// It runs on the node with this configuration.
    Run(&'a NodeConfig),
    /// It is sent to other nodes, which verify its signature themselves.
    Deploy,
    /// It is only inspected.
    Check,
}
