//! Why a module does not run.

use numax_policy::PolicyError;
use numax_runtime::{LoadError, RunError, StartError};

use crate::NodeError;
use crate::config::Source;

/// Why a module does not run.
#[derive(Debug, thiserror::Error)]
pub enum ModuleError {
    /// Its policy.
    #[error(transparent)]
    Policy(#[from] PolicyError),
    /// The signature of its policy.
    #[error(transparent)]
    Signature(#[from] crate::signing::SignatureError),
    /// Its component.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The engine, or its routes.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The address for HTTP that somebody asked for.
    #[error("{error}; choose another address with --http (it came from {setting})")]
    Listen {
        /// What is wrong with it.
        error: StartError,
        /// Who asked for it.
        setting: Source,
    },
    /// The datastore, without which it cannot do what it is for.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A call to it.
    #[error("{name}: {source}")]
    Run {
        /// The module's name.
        name: String,
        /// How the call ended.
        source: RunError,
    },
    /// Another runs under its name.
    #[error("a module called {name} runs already; give this one a name of its own")]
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
    #[error("{name} is only a command now, and would end what runs; `numax run` runs commands")]
    Command {
        /// The module's name.
        name: String,
    },
    /// A later version took its place while it started.
    #[error("the `init` of this version of {name} had not ended when a later one came")]
    Overtaken {
        /// The module's name.
        name: String,
    },
    /// It did not start under a policy that takes something away, and has ended for that.
    #[error(
        "{why}; the new policy takes something away from the same code, so the old version has ended, and this one is tried again"
    )]
    Revoked {
        /// What became of its `init`.
        why: String,
    },
    /// Other code did not start under such a policy, so the old version goes on under its own.
    #[error(
        "{why}; the old version still has what the new policy takes away, until a reload succeeds or its own code gets that policy"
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
