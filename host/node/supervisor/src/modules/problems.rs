//! Converts a module's errors to API problems.

use numax_api_types::Problem;
use numax_policy::PolicyError;
use numax_runtime::{LoadError, RunError, StartError};

use super::ModuleError;

/// For a module whose files are on the node. The command line derives its exit code from the status.
pub fn of_module(error: ModuleError) -> Problem {
    let status = match &error {
        ModuleError::Policy(PolicyError::Missing { .. }) | ModuleError::Signature(_) => 403,
        ModuleError::Run { source: RunError::Denied(_), .. } | ModuleError::Input { .. } => 403,
        ModuleError::Run { source: RunError::Copies(_) | RunError::LockUnconfirmed(_), .. } => 504,
        ModuleError::Run { .. }
        | ModuleError::Frozen { .. }
        | ModuleError::Load(LoadError::CoreModule { .. }) => 422,
        ModuleError::Unknown { .. } => 404,
        _ => 503,
    };
    Problem { status, detail: error.to_string() }
}

/// For an uploaded module, where invalid files are the client's error.
pub(crate) fn of_upload(error: ModuleError) -> Problem {
    let status = match &error {
        ModuleError::Policy(_)
        | ModuleError::Signature(_)
        | ModuleError::Load(_)
        | ModuleError::Frozen { .. } => 422,
        ModuleError::Input { .. } => 403,
        ModuleError::Start(StartError::Route { .. }) => 409,
        ModuleError::Start(_)
        | ModuleError::Listen { .. }
        | ModuleError::Node(_)
        | ModuleError::Stopped { .. } => 503,
        _ => 409,
    };
    Problem { status, detail: error.to_string() }
}
