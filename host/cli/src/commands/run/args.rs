//! What `numax run` takes.

use std::path::PathBuf;

use clap::{ArgAction, Args};

use super::print::PrintArgs;
use crate::settings::SettingsArgs;

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// Components to run; without any, the modules of numax.toml
    #[arg(value_name = "APP.wasm")]
    pub modules: Vec<PathBuf>,
    /// Policy of the one module on the command line, instead of the file beside it
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Variable for the modules, seen by those whose policy grants it (repeat)
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    #[command(flatten)]
    pub settings: SettingsArgs,
    #[command(flatten)]
    pub print: PrintArgs,
    /// Reloads a module when its component or its policy changes
    #[arg(long, conflicts_with = "deterministic")]
    pub watch: bool,
    /// Runs commands so that another run with the same seed writes the same bytes to the log
    ///
    /// Identity, ids, clocks and randomness come from the seed; there is no listener and no peer.
    #[arg(long, requires = "seed")]
    pub deterministic: bool,
    /// What a deterministic run is made of
    #[arg(long, value_name = "N", requires = "deterministic")]
    pub seed: Option<u64>,
    /// Requests of a deterministic run with their times, one JSON object a line: at_ms, method, path, headers, body
    #[arg(long, value_name = "FILE", requires = "deterministic")]
    pub input: Option<PathBuf>,
    /// Says more: -v debug, -vv trace
    #[arg(short, long, action = ArgAction::Count)]
    pub verbose: u8,
}
