//! Tests a new version with requests before it takes traffic, and reads how it does afterwards.

use std::time::Duration;

use numax_api_types::{Check, Problem, Traffic};
use numax_runtime::Module;

use super::{Status, Supervisor, problems};

/// The time for one check, to the end of its response. The module's event handlers wait while the checks run.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);

impl Supervisor {
    /// Sends the requests in order, and stops at the first that fails.
    pub(crate) async fn run_checks(&self, module: &Module, checks: &[String]) -> Result<(), Problem> {
        let runtime = self.0.loader.runtime().await.map_err(problems::of_upload)?;
        for check in checks {
            let check = check.parse::<Check>().map_err(Problem::usage)?;
            let (method, target, body) = check.parts();
            let result =
                tokio::time::timeout(CHECK_TIMEOUT, runtime.check(module, method, target, body)).await;
            let result =
                result.unwrap_or_else(|_| Err(format!("the response did not end within {CHECK_TIMEOUT:?}")));
            if let Err(reason) = result {
                tracing::warn!(module = module.name(), %check, reason, "the new version failed a check");
                return Err(Problem::invalid(format!("the check {check} failed: {reason}")));
            }
        }
        Ok(())
    }
}

impl Status {
    /// What the running version has done since it took traffic.
    pub(crate) fn traffic(&self) -> Traffic {
        self.module.as_ref().map(Module::grant).map_or_else(Traffic::default, |grant| Traffic {
            responses: grant.version_responses(),
            errors: grant.version_errors(),
            denials: grant.version_denials(),
            handler_calls: grant.version_handler_calls(),
            handler_failures: grant.version_handler_failures(),
            timers: grant.version_timers(),
        })
    }
}
