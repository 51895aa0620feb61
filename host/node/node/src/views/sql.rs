//! An operator's queries on a module's tables, and the checks of its policy.

use std::time::Instant;

use numax_api_types::format::printable;
use numax_api_types::{CheckOutcome, CheckResult, CheckResults, ChecksQuery, Problem, SqlQuery, SqlResult};
use numax_policy::Check;
use numax_runtime::{Module, QueryError, SetAside, SqlValue};
use numax_supervisor::Supervisor;
use serde_json::{Number, Value, json};

pub(crate) async fn query(modules: &Supervisor, name: &str, query: SqlQuery) -> Result<SqlResult, Problem> {
    let parameters = query.parameters.as_deref().map_or(Ok(Vec::new()), parameters)?;
    let module = loaded(modules, name)?;
    let began = Instant::now();
    let (columns, rows) = if query.explain {
        let steps = modules.explain(&module, query.statement, parameters).await.map_err(problem)?;
        (vec!["plan".to_owned()], steps.into_iter().map(|step| vec![step.into()]).collect())
    } else {
        let answer = modules.query(&module, query.statement, parameters).await.map_err(problem)?;
        (answer.columns, cells(answer.rows))
    };
    Ok(SqlResult { columns, rows, elapsed_us: micros_since(began) })
}

pub(crate) async fn checks(
    modules: &Supervisor,
    name: &str,
    query: ChecksQuery,
) -> Result<CheckResults, Problem> {
    let module = loaded(modules, name)?;
    let mut checks = Vec::new();
    for check in module.grant().policy().checks().iter().filter(|it| !(it.settled && query.skip_settled)) {
        checks.push(run_check(modules, &module, check).await?);
    }
    if module.grant().policy().database().is_some() {
        checks.extend(set_aside(modules, &module).await?);
    }
    Ok(CheckResults { checks })
}

/// A failed check with the rows that break a rule of the schema, if there are any.
async fn set_aside(modules: &Supervisor, module: &Module) -> Result<Option<CheckResult>, Problem> {
    let began = Instant::now();
    let found = modules.set_aside(module, CheckResult::MAX_ROWS as u32 + 1).await.map_err(problem)?;
    let truncated = found.len() > CheckResult::MAX_ROWS;
    let cells = |row: SetAside| vec![row.table.into(), row.key.into(), row.reason.into()];
    let rows = Vec::from_iter(found.into_iter().take(CheckResult::MAX_ROWS).map(cells));
    let columns = ["table", "key", "reason"].map(str::to_owned).into();
    Ok((!rows.is_empty()).then(|| CheckResult {
        name: "_set_aside".to_owned(),
        settled: false,
        statement: String::new(),
        outcome: CheckOutcome::Failed,
        result: SqlResult { columns, rows, elapsed_us: micros_since(began) },
        truncated,
        error: None,
    }))
}

/// A fault of the statement is part of the result. Tables that cannot be read are a problem, because a retry may succeed.
async fn run_check(modules: &Supervisor, module: &Module, check: &Check) -> Result<CheckResult, Problem> {
    let began = Instant::now();
    let answer = modules.first_rows(module, check.statement.clone(), CheckResult::MAX_ROWS + 1).await;
    let (outcome, columns, mut rows, error) = match answer {
        Ok(answer) if answer.rows.is_empty() => (CheckOutcome::Passed, answer.columns, Vec::new(), None),
        Ok(answer) => (CheckOutcome::Failed, answer.columns, cells(answer.rows), None),
        Err(error @ QueryError::Unavailable(_)) => return Err(problem(error)),
        Err(error) => (CheckOutcome::Error, Vec::new(), Vec::new(), Some(problem(error).detail)),
    };
    let truncated = rows.len() > CheckResult::MAX_ROWS;
    rows.truncate(CheckResult::MAX_ROWS);
    Ok(CheckResult {
        name: check.name.clone(),
        settled: check.settled,
        statement: check.statement.clone(),
        outcome,
        result: SqlResult { columns, rows, elapsed_us: micros_since(began) },
        truncated,
        error,
    })
}

fn micros_since(began: Instant) -> u64 {
    u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX)
}

fn loaded(modules: &Supervisor, name: &str) -> Result<Module, Problem> {
    let Some(status) = modules.all().remove(name) else {
        let command =
            modules.commands().into_iter().filter_map(|status| status.module).find(|it| it.name() == name);
        let absent = || format!("no module is called {}; `numax modules` lists them", printable(name));
        return command.ok_or_else(|| Problem::absent(absent()));
    };
    let state = status.state.name();
    status.module.ok_or_else(|| {
        Problem::unavailable(format!("{name} is {state}, so its tables are not open; see `numax modules`"))
    })
}

/// SQLite's messages can quote stored text.
fn problem(error: QueryError) -> Problem {
    let detail = printable(&error.to_string());
    match error {
        QueryError::NoTables | QueryError::Invalid(_) | QueryError::Timeout => Problem::invalid(detail),
        QueryError::Unavailable(_) => Problem::unavailable(detail),
    }
}

fn parameters(text: &str) -> Result<Vec<SqlValue>, Problem> {
    let values: Vec<Value> = serde_json::from_str(text).map_err(|error| {
        let error = printable(&error.to_string());
        Problem::usage(format!(r#"parameters: {error}; write a JSON array, such as ["ada", 20]"#))
    })?;
    let parameter = |(number, value): (usize, Value)| {
        let converted = match value {
            Value::Null => Some(SqlValue::Null),
            Value::String(text) => Some(SqlValue::Text(text)),
            Value::Number(number) if number.is_f64() => number.as_f64().map(SqlValue::Real),
            Value::Number(number) => number.as_i64().map(SqlValue::Integer),
            _ => None,
        };
        converted.ok_or_else(|| {
            Problem::usage(format!("parameter {number} must be a string, a signed 64-bit number or null"))
        })
    };
    (1..).zip(values).map(parameter).collect()
}

fn cells(rows: Vec<Vec<SqlValue>>) -> Vec<Vec<Value>> {
    rows.into_iter().map(|row| row.into_iter().map(cell).collect()).collect()
}

fn cell(value: SqlValue) -> Value {
    match value {
        SqlValue::Null => Value::Null,
        SqlValue::Integer(number) => number.into(),
        // SQLite has no NaN.
        SqlValue::Real(number) => Number::from_f64(number)
            .map_or_else(|| json!({ "real": if number > 0.0 { "Inf" } else { "-Inf" } }), Value::Number),
        SqlValue::Text(text) => text.into(),
        SqlValue::Blob(bytes) => {
            let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
            json!({ "blob": String::from_iter(digits.filter_map(|digit| char::from_digit(digit.into(), 16))) })
        }
    }
}
