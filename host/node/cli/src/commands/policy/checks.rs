//! Compiles the schema and the `[checks]` of a policy.

use std::path::Path;

use numax_policy::toml_report::{Issue, TomlError};
use numax_policy::{Policy, PolicyError};
use numax_runtime::{SqlError, SqlLayout, sql_dry_run};

/// Runs each check on empty tables. Returns a warning for each one that already fails there. `file` is the policy's file.
pub(crate) fn compile_checks(policy: &Policy, file: &Path) -> Result<Vec<String>, PolicyError> {
    let invalid =
        |issues| PolicyError::Invalid(TomlError::new(&file.display().to_string(), policy.text(), issues));
    let layout = SqlLayout::of(policy).map_err(|error| {
        let span = policy.text().find("[database]").map_or(0..0, |start| start..start + "[database]".len());
        invalid(vec![Issue::new(span, error.to_string())])
    })?;
    let mut warnings = Vec::new();
    let mut issues = Vec::new();
    for check in policy.checks() {
        let key = check.key();
        let issue = |message| Issue::new(check.span.clone(), message);
        match sql_dry_run(&layout, &check.statement) {
            Ok(answer) if answer.rows.is_empty() => {}
            Ok(_) => warnings.push(format!(
                "`{key}` fails while the tables are empty; a check must select only the rows that break its rule"
            )),
            Err(SqlError::Interrupted) => issues.push(
                issue(format!("`{key}` is too slow, even on empty tables"))
                    .help("give its recursion an end, or generate fewer rows"),
            ),
            Err(error) => issues.push(
                issue(format!("`{key}` cannot run: {error}"))
                    .help("a check is one SELECT statement on the policy's tables, without parameters"),
            ),
        }
    }
    if issues.is_empty() {
        return Ok(warnings);
    }
    Err(invalid(issues))
}
