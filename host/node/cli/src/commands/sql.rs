//! `numax sql`.

use std::io::{IsTerminal, stdout};

use clap::Args;
use numax_api_types::{ChecksQuery, SqlQuery};
use serde_json::{Number, Value, json};

use super::print_checked;
use crate::exit::{FAILED, Failure};
use crate::progress::with_ticks;
use crate::target::{TargetArgs, failure};

/// The width of the table when the output is not a terminal.
const DEFAULT_COLUMNS: usize = 80;
/// The least width, at which the longest number still fits beside its name.
const MIN_COLUMNS: usize = 40;

#[derive(Debug, Args)]
pub(crate) struct SqlArgs {
    /// Module name, as listed by `numax modules`
    #[arg(value_name = "MODULE")]
    module: String,
    /// One SELECT statement in SQLite's dialect
    #[arg(value_name = "STATEMENT", required_unless_present = "checks")]
    statement: Option<String>,
    /// One value for each ? in the statement; 42 and -1.5 are numbers, and other values, such as 007, are text
    #[arg(value_name = "PARAMETER", allow_negative_numbers = true)]
    parameters: Vec<String>,
    /// Print the query plan, and do not run the statement
    #[arg(long)]
    explain: bool,
    /// Run the [checks] of the module's policy instead of a statement; exit with 1 unless all pass
    #[arg(long, conflicts_with_all = ["statement", "explain"])]
    checks: bool,
    #[command(flatten)]
    target: TargetArgs,
    /// Print JSON, with all values in full
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &SqlArgs) -> Result<(), Failure> {
    let Some(statement) = &args.statement else { return run_checks(args) };
    let parameters = Value::from_iter(args.parameters.iter().map(|text| parameter(text))).to_string();
    let query =
        SqlQuery { statement: statement.clone(), parameters: Some(parameters), explain: args.explain };
    let node = args.target.connect()?;
    let result = node.block_on(async |client| with_ticks("querying", client.sql(&args.module, &query)).await);
    let result = result.map_err(failure)?;
    print_checked(&match (args.json, args.explain) {
        (true, _) => format!("{:#}\n", json!(result)),
        (false, true) => result.plan(),
        (false, false) => result.table(width()),
    })
}

fn run_checks(args: &SqlArgs) -> Result<(), Failure> {
    let node = args.target.connect()?;
    let query = ChecksQuery::default();
    let results =
        node.block_on(async |client| with_ticks("checking", client.checks(&args.module, query)).await);
    let results = results.map_err(failure)?;
    if args.json {
        print_checked(&format!("{:#}\n", json!(results)))?;
    }
    if results.checks.is_empty() {
        let module = &args.module;
        return Err(Failure::failed(format!(
            "{module} has no checks; add them under [checks] in its policy"
        )));
    }
    if !args.json {
        print_checked(&results.text(width()))?;
    }
    if results.not_passed().next().is_some() { Err(Failure::said(FAILED)) } else { Ok(()) }
}

/// An argument is a number only if that number is written in exactly this way. So an id such as `007` or `12e4` stays text.
fn parameter(text: &str) -> Value {
    let is_exact = |number: &Number| number.to_string() == text && (number.is_i64() || text.contains('.'));
    text.parse().ok().filter(is_exact).map_or_else(|| text.into(), Value::Number)
}

pub(super) fn width() -> usize {
    let terminal = numax_os::terminal::columns().filter(|columns| *columns > 0 && stdout().is_terminal());
    terminal.unwrap_or(DEFAULT_COLUMNS).max(MIN_COLUMNS)
}
