//! Why a module does not run.

use numax_config::Source;
use numax_policy::PolicyError;
use numax_runtime::{LoadError, RunError, StartError};

use crate::host::HostError;

/// Why a module does not run.
#[derive(Debug, thiserror::Error)]
pub enum ModuleError {
    /// Its policy.
    #[error(transparent)]
    Policy(#[from] PolicyError),
    /// The signature of its policy.
    #[error(transparent)]
    Signature(#[from] crate::signing::SignatureError),
    /// A variable that it names.
    #[error(transparent)]
    Variable(#[from] crate::variables::VariableError),
    /// It is given a variable that its code has already read during the build.
    #[error(
        "{name} would ignore {variable}, because {location} read the environment during the build; grant \
         {variable} by name under `env` in the project's policy.toml, and run `numax build` again"
    )]
    Frozen {
        /// The module's name.
        name: String,
        /// The variable's name.
        variable: String,
        /// The line of the module that read it.
        location: String,
    },
    /// A command is given something that its policy does not grant.
    #[error(
        "{name} was given {what}, which its policy does not grant; add {key} = true under [capabilities]"
    )]
    Input {
        /// The module's name.
        name: String,
        /// What it was given.
        what: &'static str,
        /// The key of the grant.
        key: &'static str,
    },
    /// Its component.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The engine, or its routes.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The address for HTTP that somebody asked for.
    #[error("{error}; choose another address with --http (this one is set by {setting})")]
    Listen {
        /// What is wrong with it.
        error: StartError,
        /// Who asked for it.
        setting: Source,
    },
    /// The datastore, without which it cannot do what it is for.
    #[error(transparent)]
    Node(#[from] HostError),
    /// A call to it.
    #[error("{name}: {source}")]
    Run {
        /// The module's name.
        name: String,
        /// How the call ended.
        source: RunError,
    },
    /// Another runs under its name.
    #[error("a module called {name} is already running; give this one another name")]
    Taken {
        /// The name.
        name: String,
    },
    /// None runs under this name.
    #[error("no module is called {name}; `numax modules` lists them, and `numax deploy` adds one")]
    Unknown {
        /// The name.
        name: String,
    },
    /// It would take the place of one that stays.
    #[error(
        "the new version of {name} is a command, so it cannot replace the running module; run it with `numax run`"
    )]
    Command {
        /// The module's name.
        name: String,
    },
    /// A later version took its place while it started.
    #[error("a later version of {name} replaced this one before its `init` returned")]
    Overtaken {
        /// The module's name.
        name: String,
    },
    /// It did not start under a policy that takes something away, and has ended for that.
    #[error(
        "{why}; the new policy removes a grant from the same code, so the old version was stopped; retrying the new one"
    )]
    Revoked {
        /// What became of its `init`.
        why: String,
    },
    /// Other code did not start under such a policy, so the old version goes on under its own.
    #[error(
        "{why}; the old version keeps the grants that the new policy removes, until a reload succeeds or the \
         policy is applied to the old code"
    )]
    NotRevoked {
        /// What became of its `init`.
        why: String,
    },
    /// An uploaded version did not start in time.
    #[error("{name} did not start within {limit:?}; `numax logs` may show what its `init` waits for")]
    Timeout {
        /// The module's name.
        name: String,
        /// The time limit.
        limit: std::time::Duration,
    },
    /// It was stopped before it ran.
    #[error("{name} was stopped before it ran")]
    Stopped {
        /// The module's name.
        name: String,
    },
}
