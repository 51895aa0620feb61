//! Looks for what is wrong on the nodes: traps, checks that return rows, and rows that differ.

use std::time::{Duration, Instant};

use numax_admin::Client;
use numax_api_types::format::counted;
use numax_api_types::views::Convergence;
use numax_api_types::{CheckOutcome, CheckResult, ChecksQuery, ModuleFacts};
use tokio::time::{sleep, timeout};

use super::exceptions::LOG_DELAY;
use super::{REPORT_BUG, Test, history};
use crate::cluster::node_name;
use crate::report::{Failure, FailureKind};

/// The pause between two rounds of checks on a node.
const INTERVAL: Duration = Duration::from_millis(500);
/// How long the app's timers and event handlers get to repair a settled check, after the nodes have converged.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a healed node may be unable to run its checks, such as while it rebuilds its tables.
const UNAVAILABLE_TIMEOUT: Duration = Duration::from_secs(60);
/// A node limits each check to 10 s. This limit is for a node that does not respond.
const CHECK_TIMEOUT: Duration = Duration::from_secs(15);

/// How a round of checks on one node ended.
enum Round {
    Passed,
    /// The node could not run them, for this reason.
    Unavailable(String),
    NotPassed(Client, Box<CheckResult>),
}

impl Test<'_> {
    /// Watches one node until something is wrong.
    pub(super) async fn watch(&self, node: usize) -> Result<(), Failure> {
        let has_checks = self.options.policy.checks().iter().any(|check| !check.settled);
        loop {
            self.check_module(node).await?;
            self.look_for_rows(node).await;
            if has_checks {
                let before = self.cluster.disturbances(node);
                match self.round(node, ChecksQuery { skip_settled: true }).await {
                    Round::Passed => self.report.borrow_mut().checks.rounds += 1,
                    // A pause counts towards a check's time limit.
                    Round::NotPassed(client, check)
                        if check.outcome == CheckOutcome::Failed
                            || before == self.cluster.disturbances(node) =>
                    {
                        return Err(self.check_failure(node, &client, *check).await);
                    }
                    _ => self.report.borrow_mut().checks.skipped_rounds += 1,
                }
            }
            sleep(INTERVAL).await;
        }
    }

    /// Fails if the node has exited or its module has trapped or thrown. Returns whether the node has responded.
    pub(super) async fn check_module(&self, node: usize) -> Result<bool, Failure> {
        self.cluster.check_alive(node).map_err(|why| self.node_failure(FailureKind::Cluster, node, why))?;
        self.check_exceptions(node).await?;
        let Some(client) = self.cluster.client(node) else { return Ok(false) };
        let Ok(modules) = client.fetch::<Vec<ModuleFacts>>(&["modules"], ()).await else { return Ok(false) };
        if modules.iter().any(|module| module.commits > 0) {
            self.has_written.set(true);
        }
        if modules.iter().all(|module| module.traps == 0) {
            return Ok(self.count_jobs(node, &client).await.is_some());
        }
        // The node counts a trap before it logs it.
        sleep(LOG_DELAY).await;
        let error = self.logged_error(node, |line| line.contains("trapped"));
        let error = error.or_else(|| self.logged_error(node, |_| true)).unwrap_or_default();
        let lines = Vec::from_iter(error.split("; at ").take(12)).join("\n  at ");
        Err(Failure::new(FailureKind::Trap, format!("the module trapped on {}", node_name(node)))
            .on(node)
            .output(&lines))
    }

    /// A trap or an exception often makes the command fail first, and says more about the bug.
    pub(super) async fn with_cause(&self, failure: Failure) -> Failure {
        if matches!(failure.kind, FailureKind::Command | FailureKind::NoRequests) {
            for node in self.cluster.indexes() {
                if let Err(cause) = self.check_module(node).await {
                    return cause;
                }
            }
        }
        failure
    }

    /// Compares the surviving nodes, and runs all checks on each. Nothing may be skipped here.
    pub(super) async fn final_checks(&self) -> Result<(), Failure> {
        let began = Instant::now();
        let mut compared = self.compare().await?;
        // A comparison skips the rows whose writes are still on their way.
        while compared.1 > 0 && began.elapsed() < SETTLE_TIMEOUT {
            sleep(INTERVAL).await;
            compared = self.compare().await?;
        }
        let (rows, skipped) = compared;
        self.report.borrow_mut().equal_rows = Some(rows);
        if skipped > 0 {
            let skipped = counted(skipped, "row", "rows");
            self.report
                .borrow_mut()
                .notes
                .push(format!("the app kept writing, so the comparison skipped {skipped}."));
        }
        let converged = Instant::now();
        for node in self.cluster.survivors() {
            while let Some(reason) = self.final_round(node, converged).await? {
                if converged.elapsed() > UNAVAILABLE_TIMEOUT {
                    let message =
                        format!("{} cannot run the checks after healing: {reason}", node_name(node));
                    return Err(self.node_failure(FailureKind::Cluster, node, message));
                }
                sleep(INTERVAL).await;
            }
        }
        Ok(())
    }

    /// Returns a reason if the round must be repeated.
    async fn final_round(&self, node: usize, converged: Instant) -> Result<Option<String>, Failure> {
        if !self.check_module(node).await? {
            return Ok(Some("it does not respond".to_owned()));
        }
        match self.round(node, ChecksQuery { skip_settled: false }).await {
            Round::Passed if self.look_for_rows(node).await => Ok(None),
            Round::Passed => Ok(Some("its tables cannot be read".to_owned())),
            Round::Unavailable(reason) => Ok(Some(reason)),
            Round::NotPassed(_, check)
                if check.settled
                    && check.outcome == CheckOutcome::Failed
                    && converged.elapsed() < SETTLE_TIMEOUT =>
            {
                Ok(Some(format!("`{}` has not settled", check.name)))
            }
            Round::NotPassed(client, check) => Err(self.check_failure(node, &client, *check).await),
        }
    }

    /// Waits until the cluster has recovered, and returns the numbers of equal and of skipped rows.
    pub(super) async fn compare(&self) -> Result<(u64, u64), Failure> {
        let found = self.cluster.recover().await.map_err(|why| Failure::new(FailureKind::Cluster, why))?;
        let mut by_node = self.cluster.survivors().zip(&found);
        if let Some((node, found)) = by_node.find(|(_, found)| found.differing_values() > 0) {
            return Err(Failure::new(
                FailureKind::NodesDiffer,
                "the nodes have different rows after healing",
            )
            .on(node)
            .output(&found.to_string())
            .hint(REPORT_BUG));
        }
        let comparisons = || found.iter().filter_map(|found: &Convergence| found.last.as_ref());
        let rows = comparisons().map(|last| last.rows).min().unwrap_or(0);
        Ok((rows, comparisons().map(|last| last.skipped_rows).max().unwrap_or(0)))
    }

    async fn round(&self, node: usize, query: ChecksQuery) -> Round {
        let Some(client) = self.cluster.client(node) else {
            return Round::Unavailable("it is down".to_owned());
        };
        let wanted = self
            .options
            .policy
            .checks()
            .iter()
            .filter(|check| !(check.settled && query.skip_settled))
            .count();
        let limit = CHECK_TIMEOUT * u32::try_from(wanted + 1).unwrap_or(1);
        let results = match timeout(limit, client.checks(&self.options.module, query)).await {
            Ok(Ok(results)) if results.checks.len() == wanted => results,
            Ok(Ok(_)) => return Round::Unavailable("its policy has changed during the test".to_owned()),
            Ok(Err(error)) => return Round::Unavailable(error.to_string()),
            Err(_) => return Round::Unavailable("it does not respond".to_owned()),
        };
        // Rows prove a bug, even if another check has an error.
        match results.not_passed().min_by_key(|check| check.outcome != CheckOutcome::Failed) {
            Some(check) => Round::NotPassed(client, Box::new(check.clone())),
            None => Round::Passed,
        }
    }

    async fn check_failure(&self, node: usize, client: &Client, check: CheckResult) -> Failure {
        let name = &check.name;
        let on = node_name(node);
        let failure = if check.outcome == CheckOutcome::Error {
            let error = check.error.as_deref().unwrap_or_default();
            Failure::new(FailureKind::CheckError, format!("the check `{name}` cannot run on {on}: {error}"))
        } else {
            let rows = counted(check.result.rows.len() as u64, "row", "rows");
            let over = if check.truncated { "over " } else { "" };
            let when = if check.settled { " after the nodes had converged" } else { "" };
            let failure = Failure::new(
                FailureKind::Check,
                format!("the check `{name}` returned {over}{rows} on {on}{when}"),
            );
            match history::of_rows(client, self.options.policy.tables(), &check).await {
                history if history.is_empty() => failure
                    .hint("To see the writes behind a row here, let the check select its table's `id`."),
                history => Failure { history, ..failure },
            }
        };
        Failure { check: Some(check), ..failure.on(node) }
    }
}
