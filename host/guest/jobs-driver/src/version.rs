//! One version of a module, and the attempts that run on it.

use std::sync::Arc;
use std::time::Duration;

use numax_jobs::{Attempt, Outcome};
use numax_runtime::JobRunner;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub(crate) struct Version {
    runner: Arc<JobRunner>,
    attempts: TaskTracker,
    /// Interrupts its attempts.
    pub stop: CancellationToken,
}

impl Version {
    pub(crate) fn new(runner: Arc<JobRunner>, stop: CancellationToken) -> Arc<Self> {
        Arc::new(Self { runner, attempts: TaskTracker::new(), stop })
    }

    /// Runs an attempt in a task of its own, and reports its end.
    pub(crate) fn start(
        self: Arc<Self>,
        attempt: Attempt,
        ended: impl FnOnce(Attempt, Outcome) + Send + 'static,
    ) {
        let tracked = self.attempts.token();
        tokio::spawn(async move {
            let run = std::panic::AssertUnwindSafe(self.runner.run(&attempt));
            // Without an outcome, the job would keep its place among the running ones until a restart.
            let outcome =
                match self.stop.run_until_cancelled(futures_util::FutureExt::catch_unwind(run)).await {
                    Some(Ok(outcome)) => outcome,
                    Some(Err(_)) => Outcome::Retry(
                        "numax failed during the attempt; this is a bug, see the node's log".to_owned(),
                    ),
                    None => Outcome::Interrupted,
                };
            ended(attempt, outcome);
            drop(tracked);
        });
    }

    /// Gives the running attempts some time, and then interrupts them. No new one may start on this version.
    pub(crate) async fn drain(self: Arc<Self>, module: String, grace: Duration) {
        self.attempts.close();
        if tokio::time::timeout(grace, self.attempts.wait()).await.is_err() {
            let attempts = self.attempts.len();
            tracing::info!(
                module,
                attempts,
                "jobs did not end within {grace:?} and were interrupted; they will run again"
            );
            self.stop.cancel();
            self.attempts.wait().await;
        }
    }
}
