//! Queries on a module's tables.

use numax_api_types::{CheckResults, ChecksQuery, SqlQuery, SqlResult};

use super::error::ApiResult;
use super::extract::{Format, Node, Params, Segment};

/// The width of a table in `text/plain`.
const COLUMNS: usize = 80;

/// Query a module's tables
///
/// Runs one SELECT statement with the limits of the module's own queries. An invalid statement, or one that exceeds a limit, gets 422.
#[utoipa::path(get, path = "/api/v1/modules/{name}/sql", tag = "modules", params(("name" = String, Path), SqlQuery),
    responses((status = 200, description = "The rows, or the query plan", body = SqlResult)))]
pub(super) async fn query_tables(
    node: Node,
    Segment(name): Segment,
    Params(query): Params<SqlQuery>,
    format: Format,
) -> ApiResult {
    let explain = query.explain;
    format.respond(&node.sql(name, query).await?, |result| match explain {
        true => result.plan(),
        false => result.table(COLUMNS),
    })
}

/// Run a module's checks
///
/// Runs the queries under `[checks]` and `[checks.settled]` in the module's policy, each for at most 10 s. The status is 200 even if
/// a check fails.
#[utoipa::path(get, path = "/api/v1/modules/{name}/checks", tag = "modules", params(("name" = String, Path), ChecksQuery),
    responses((status = 200, description = "The result of each check", body = CheckResults)))]
pub(super) async fn run_checks(
    node: Node,
    Segment(name): Segment,
    Params(query): Params<ChecksQuery>,
    format: Format,
) -> ApiResult {
    format.respond(&node.checks(name, query).await?, |results| results.text(COLUMNS))
}
