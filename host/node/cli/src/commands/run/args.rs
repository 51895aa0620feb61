//! What `numax serve` and `numax run` take.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{ArgAction, ArgGroup, Args};

use super::print::PrintArgs;
use crate::registry::RegistryArgs;
use crate::settings::SettingsArgs;
use crate::target::AuthArgs;

#[derive(Debug, Args)]
pub(crate) struct ServeArgs {
    /// Components to run, as files or oci:// references [default: the modules in numax.toml]
    #[arg(value_name = "APP.wasm")]
    pub modules: Vec<PathBuf>,
    /// Policy file, when running a single component [default: the file next to the component]
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Set an environment variable for the modules whose policy grants it; NAME alone takes the value from your environment (repeatable)
    #[arg(long, value_name = "NAME[=VALUE]")]
    pub env: Vec<String>,
    /// Serve Yjs documents at every path, to y-websocket and hocuspocus clients, without a module
    #[arg(long)]
    pub yjs: bool,
    #[command(flatten)]
    pub registry: RegistryArgs,
    #[command(flatten)]
    pub settings: SettingsArgs,
    /// Reload a module when its component or policy file changes
    #[arg(long)]
    pub watch: bool,
    /// Log more detail: -v for debug, -vv for trace
    #[arg(short, long, action = ArgAction::Count)]
    pub verbose: u8,
}

impl ServeArgs {
    /// Adds the components that directly follow `--api` or `--dashboard` to the modules.
    pub(super) fn claim_modules(&mut self) {
        self.modules.splice(..0, self.settings.take_files(&["wasm", "wat"]));
    }
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("operands").args(["modules", "arguments"]).multiple(true))]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub common: ServeArgs,
    #[command(flatten)]
    pub print: PrintArgs,
    /// Run reproducibly: the same seed always writes the same datastore log
    ///
    /// Ids, clocks and random numbers are derived from the seed. The node has no listener and no peers. Timers
    /// run on a virtual clock, which --input and --settle-for advance.
    #[arg(long, conflicts_with_all = ["watch", "yjs"])]
    pub deterministic: bool,
    /// Seed for a deterministic run [default: 0]
    #[arg(long, value_name = "N", requires = "deterministic")]
    pub seed: Option<u64>,
    /// HTTP requests for a deterministic run, one JSON object per line: at_ms, method, path, headers, body
    #[arg(long, value_name = "FILE", requires = "deterministic")]
    pub input: Option<PathBuf>,
    /// Run commands on a running node: the URL of its API, or its datastore directory
    #[arg(long, value_name = "URL|DIR", requires = "operands", conflicts_with_all = ["deterministic", "watch", "yjs", "--datastore-path"])]
    pub node: Option<PathBuf>,
    #[command(flatten)]
    pub auth: AuthArgs,
    /// Arguments for the command, whose policy needs args = true
    #[arg(last = true, value_name = "ARGUMENT")]
    pub arguments: Vec<OsString>,
}

impl RunArgs {
    /// Finds all modules of the command line. If none stands before `--`, the words after it are modules and no arguments.
    pub(super) fn claim_modules(&mut self) {
        self.common.claim_modules();
        if self.common.modules.is_empty() {
            self.claim_arguments();
        }
    }

    /// Adds the words after `--` to the modules.
    pub(super) fn claim_arguments(&mut self) {
        self.common.modules.extend(self.arguments.drain(..).map(PathBuf::from));
    }
}
