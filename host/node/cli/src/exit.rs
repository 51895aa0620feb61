//! Exit codes and how a failure is shown.

use std::fmt;
use std::io::{IsTerminal, Write};
use std::path::Path;
use std::process::ExitCode;

use numax_node::ModuleError;
use numax_policy::PolicyError;
use numax_policy::toml_report::TomlError;
use numax_runtime::{LoadError, RunError};

/// Something failed.
pub(crate) const FAILED: u8 = 1;
/// The command line, a variable or the configuration is wrong.
pub(crate) const USAGE: u8 = 2;
/// A policy denies it, or there is none.
pub(crate) const DENIED: u8 = 3;
/// The guest failed.
pub(crate) const GUEST: u8 = 4;

/// Whether what goes to stderr may have colours.
pub(crate) fn coloured() -> bool {
    std::io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none()
}

/// Why a command failed: what is said, and the code that it ends with.
#[derive(Debug)]
pub(crate) struct Failure {
    code: u8,
    message: Message,
}

#[derive(Debug)]
enum Message {
    Text(String),
    Toml(TomlError),
    /// Everything was said already.
    Said,
}

impl Failure {
    pub(crate) fn new(code: u8, message: impl fmt::Display) -> Self {
        Self { code, message: Message::Text(message.to_string()) }
    }

    /// Where a datastore was named or taken by default, there is none.
    pub(crate) fn no_datastore(path: &Path) -> Self {
        Self::failed(format!("{} holds no datastore; name one with --data", path.display()))
    }

    pub(crate) fn failed(message: impl fmt::Display) -> Self {
        Self::new(FAILED, message)
    }

    pub(crate) fn usage(message: impl fmt::Display) -> Self {
        Self::new(USAGE, message)
    }

    pub(crate) fn toml(code: u8, error: TomlError) -> Self {
        Self { code, message: Message::Toml(error) }
    }

    pub(crate) fn said(code: u8) -> Self {
        Self { code, message: Message::Said }
    }

    pub(crate) fn policy(error: PolicyError) -> Self {
        match error {
            PolicyError::Missing { .. } => Self::new(DENIED, error),
            PolicyError::Invalid(error) => Self::toml(FAILED, error),
            PolicyError::Folder { .. } | PolicyError::Source { .. } => Self::usage(error),
            PolicyError::Read { .. } | PolicyError::Outdated { .. } => Self::failed(error),
        }
    }

    /// A command ended so.
    pub(crate) fn exit(name: &str, code: i32) -> Self {
        Self::new(GUEST, format!("{name} exited with code {code}"))
    }

    /// Why a module does not run.
    pub(crate) fn module(error: ModuleError) -> Self {
        match error {
            ModuleError::Policy(error) => Self::policy(error),
            ModuleError::Run { source: RunError::Denied(_), .. }
            | ModuleError::Signature(_)
            | ModuleError::Input { .. } => Self::new(DENIED, error),
            ModuleError::Run { .. } | ModuleError::Load(LoadError::CoreModule { .. }) => {
                Self::new(GUEST, error)
            }
            other => Self::failed(other),
        }
    }

    /// Shows it on stderr, in colour if that is a terminal.
    pub(crate) fn report(self) -> ExitCode {
        if !matches!(self.message, Message::Said) {
            // `eprintln!` would panic on a full disk, and end the modules that still run.
            let _ = writeln!(std::io::stderr(), "{}", self.text(coloured()));
        }
        ExitCode::from(self.code)
    }

    /// What is shown.
    pub(crate) fn text(&self, colour: bool) -> String {
        match &self.message {
            Message::Text(text) if colour => format!("\x1b[1;31merror\x1b[0m: {text}"),
            Message::Text(text) => format!("error: {text}"),
            Message::Toml(error) => error.render(colour),
            Message::Said => String::new(),
        }
    }

    /// The same with another code.
    pub(crate) fn with_code(self, code: u8) -> Self {
        Self { code, ..self }
    }

    /// The code that the process ends with.
    pub(crate) fn code(&self) -> u8 {
        self.code
    }
}
