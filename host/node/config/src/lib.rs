//! The configuration of a node: flags, `NX_` variables, `numax.toml` and defaults, in this order of precedence, each
//! value with its source.
//!
//! Every setting is one row of the table in `settings.rs`. A value is text wherever it stands, and one parser for each type
//! reads it, so that it means the same everywhere and a wrong one is reported where it stands.
//!
//! [`load`] turns [`Inputs`] into a [`NodeConfig`], which is plain data. [`follow`] then reads the file again every second, and
//! applies the few settings that may change while a node runs. The crate does not know the node.

#![forbid(unsafe_code)]

mod file;
mod layers;
mod limits;
mod live;
mod network;
mod settings;
mod snapshots;
mod values;
mod variables;
mod written;

use std::collections::BTreeMap;
use std::path::PathBuf;

use numax_api_types::CommandInput;
use numax_policy::toml_report::TomlError;
use numax_policy::{Policy, PolicyError, path_for};
use numax_runtime::Guarantee;
use numax_runtime::Stdin;

pub use layers::{Inputs, load};
pub use live::{entry_warning, follow};
pub use settings::{KEYS, Key, Layers, NodeConfig, Said};
pub use values::{
    Address, ByteSize, CongestionControl, CopiesShort, CopyCount, DiscoveryMode, Durability, Engine,
    HeadSize, HeaderCount, LogFormat, LogLevel, Timeout, Transport, is_variable_name,
};
pub use variables::{API_READ_TOKEN_VARIABLE, API_TOKEN_VARIABLE, own_variables, unknown_variables};
pub use written::{Show, template};

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// Nobody said anything.
    Default,
    /// An environment variable that replaces the default, and that `numax.toml` overrides.
    DefaultVariable(&'static str),
    /// `numax.toml`, with the line.
    File {
        /// The file as it was named.
        path: PathBuf,
        /// From 1.
        line: usize,
    },
    /// An environment variable.
    Variable(&'static str),
    /// A flag.
    Flag(&'static str),
}

impl std::fmt::Display for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File { path, line } => write!(f, "{}:{line}", path.display()),
            Self::DefaultVariable(name) | Self::Variable(name) | Self::Flag(name) => f.write_str(name),
        }
    }
}

/// A value that knows its source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting<T> {
    /// The value.
    pub value: T,
    /// Who set it.
    pub source: Source,
}

impl<T> Setting<T> {
    /// True if somebody set it, so that it must not be changed silently.
    #[must_use]
    pub fn explicit(&self) -> bool {
        self.source != Source::Default
    }
}

/// One `[[module]]` of `numax.toml`, or one file of the command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleConfig {
    /// The component.
    pub path: PathBuf,
    /// Its policy; without it, the file beside the component.
    pub policy: Option<PathBuf>,
    /// What it is called in logs; without it, the file's stem.
    pub name: Option<String>,
    /// The guest project that makes the component. It is built when the component is not there.
    pub build: Option<PathBuf>,
    /// The names under which it answers HTTP; without any, all that no module has.
    pub hosts: Vec<String>,
    /// Its [`Guarantee`], if that is not the default.
    pub guarantee_percent: Option<u64>,
    /// Variables of this module alone.
    pub env: Vec<(String, String)>,
    /// The names of variables whose values the node supplies when it loads the module.
    pub variables: Vec<String>,
    /// A command's arguments, without its name.
    pub args: Vec<String>,
    /// What a command is offered as standard input.
    pub stdin: Stdin,
    /// The number of the release, for a module that came from one.
    pub release: Option<u64>,
    /// The id of the upload, for a module that came through the API.
    pub version: Option<String>,
    /// True for the module of `http.yjs`, which has no files.
    pub is_built_in: bool,
}

impl ModuleConfig {
    /// A module that is only a file.
    #[must_use]
    pub fn file(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            policy: None,
            name: None,
            build: None,
            hosts: Vec::new(),
            guarantee_percent: None,
            env: Vec::new(),
            variables: Vec::new(),
            args: Vec::new(),
            stdin: Stdin::Empty,
            release: None,
            version: None,
            is_built_in: false,
        }
    }

    /// The same module as a command with the input that came through the API.
    #[must_use]
    pub fn with_input(self, CommandInput { args, stdin }: CommandInput) -> Self {
        let stdin = if stdin.is_empty() { Stdin::Empty } else { Stdin::Given(stdin) };
        Self { args, stdin, ..self }
    }

    /// The guarantees of modules that run together, by their names.
    #[must_use]
    pub fn guarantees(all: &[Self]) -> BTreeMap<String, Guarantee> {
        let chosen = Vec::from_iter(all.iter().map(|module| module.guarantee_percent));
        all.iter().map(Self::name).zip(Guarantee::of_all(&chosen)).collect()
    }

    /// Where its policy is.
    #[must_use]
    pub fn policy_path(&self) -> PathBuf {
        self.policy.clone().unwrap_or_else(|| path_for(&self.path))
    }

    /// Reads its policy. Blocking.
    ///
    /// # Errors
    /// If that is missing or wrong.
    pub fn read_policy(&self) -> Result<Policy, PolicyError> {
        self.policy.as_deref().map_or_else(|| Policy::load_beside(&self.path), Policy::load_regular)
    }

    /// What to tell somebody who has edited its project's policy, and takes that for the one that counts. Blocking.
    #[must_use]
    pub fn policy_warning(&self) -> Option<String> {
        let source = Policy::newer_source(&self.path).filter(|_| self.policy.is_none())?;
        let source = std::fs::canonicalize(&source).unwrap_or(source);
        Some(format!(
            "{} differs from the copy beside the module, which is the one in use: update the copy with `numax \
             build`, or name this file with `--policy`",
            source.display()
        ))
    }

    /// What the module is called.
    #[must_use]
    pub fn name(&self) -> String {
        let stem = || Some(self.path.file_stem()?.to_string_lossy().into_owned());
        self.name.clone().or_else(stem).unwrap_or_default()
    }
}

/// Why there is no configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file that was named cannot be read.
    #[error("cannot read the configuration {path}: {source}")]
    Read {
        /// The file.
        path: String,
        /// Why.
        source: std::io::Error,
    },
    /// The file is wrong.
    #[error("{0}")]
    File(TomlError),
    /// A flag or a variable is wrong.
    #[error("{origin}: {wrong}")]
    Value {
        /// The flag or the variable.
        origin: String,
        /// What is wrong and what to write.
        wrong: String,
    },
}
