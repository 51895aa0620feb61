//! Refuses a pass that would prove nothing, because the checks saw no rows or the module handled no request.

use std::time::Duration;

use numax_api_types::SqlQuery;
use tokio::time::timeout;

use super::Test;
use crate::report::{Failure, FailureKind};

/// The limit for reading one row. A fault may stop the node meanwhile.
const TIMEOUT: Duration = Duration::from_secs(5);

impl Test<'_> {
    /// Looks for a row in each table that has had none so far. Returns whether the node has answered every query.
    pub(super) async fn look_for_rows(&self, node: usize) -> bool {
        let Some(client) = self.cluster.client(node) else { return false };
        let tables = self.empty_tables.borrow().clone();
        for table in tables {
            let statement = format!("SELECT 1 FROM \"{table}\" LIMIT 1");
            let query = SqlQuery { statement, parameters: None, explain: false };
            let Ok(Ok(result)) = timeout(TIMEOUT, client.sql(&self.options.module, &query)).await else {
                return false;
            };
            if !result.rows.is_empty() {
                self.empty_tables.borrow_mut().remove(&table);
            }
        }
        true
    }

    /// Records the checks and tables that never had a row. Fails if that is true of all checks.
    #[expect(clippy::result_large_err, reason = "it runs once, at the end")]
    pub(super) fn require_rows(&self) -> Result<(), Failure> {
        let empty = self.empty_tables.borrow();
        let mut report = self.report.borrow_mut();
        let checks = &mut report.checks;
        for check in self.options.policy.checks() {
            let mut tables = self.options.check_tables.get(&check.name).into_iter().flatten();
            if tables.all(|table| empty.contains(table)) {
                checks.empty.push(check.name.clone());
            }
        }
        checks.empty_tables = Vec::from_iter(empty.iter().cloned());
        checks.held = checks.declared - checks.empty.len();
        if checks.declared == 0 || checks.held > 0 {
            return Ok(());
        }
        let cause = if self.has_written.get() { "" } else { "the app wrote no data, so " };
        let tables = match empty.is_empty() {
            true => "the checks read no table".to_owned(),
            false => format!("these tables were always empty: {}", checks.empty_tables.join(", ")),
        };
        Err(Failure::new(FailureKind::NoData, format!("{cause}no check ever saw a row; {tables}")).hint(
            "Send requests that write the data of the checks. Compare the key pattern of each table in the policy \
             with the keys that the app writes.",
        ))
    }

    /// The failure of a phase in which the module has handled no request successfully.
    pub(super) fn no_success(&self, when: &str) -> Failure {
        let failure =
            Failure::new(FailureKind::NoRequests, format!("no request to the module succeeded {when}"));
        let rule =
            "A test needs a response of the module with a status below 400. Static files do not count.";
        if self.proxy.requests().server_errors() == 0 {
            return failure
                .hint(format!("{rule} Check the paths of the requests."))
                .output(&self.output.borrow());
        }
        let logged = self.cluster.indexes().find_map(|node| self.logged_error(node, |_| true));
        failure
            .hint(format!("{rule} The logs may say why there were responses with 5xx."))
            .output(&logged.unwrap_or_else(|| self.output.borrow().clone()))
    }
}
