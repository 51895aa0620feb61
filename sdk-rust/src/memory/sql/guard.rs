//! Refuses the statements that the host refuses. It looks at the compiled program, and is no security boundary.

use super::{Table, refusal};
use crate::memory::Result;
use crate::memory::limits::require;
use crate::sql::Value;
use rusqlite::Connection;

/// The functions that the host allows.
const FUNCTIONS: &str = "
    abs char coalesce concat concat_ws format glob hex if ifnull iif instr length like likelihood likely lower ltrim max min
    nullif octet_length printf quote replace round rtrim sign substr substring trim typeof unicode unlikely upper zeroblob
    acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10 log2 mod pi pow power radians
    sin sinh sqrt tan tanh trunc
    avg count group_concat string_agg sum total
    cume_dist dense_rank first_value lag last_value lead nth_value ntile percent_rank rank row_number
    date datetime julianday strftime time timediff unixepoch
    -> ->> json json_array json_array_length json_extract json_group_array json_group_object json_insert json_object json_quote
    json_remove json_replace json_set json_type json_valid
    bm25 highlight match snippet";

/// The date functions, and which of their arguments are time values.
const DATE_FUNCTIONS: [(&str, &[i64]); 7] = [
    ("date", &[0]),
    ("datetime", &[0]),
    ("julianday", &[0]),
    ("strftime", &[1]),
    ("time", &[0]),
    ("timediff", &[0, 1]),
    ("unixepoch", &[0]),
];

const ONLY_SELECT: &str =
    "only SELECT statements are allowed; to change a row, write the value that it comes from";
const ONLY_DECLARED: &str =
    "a query can read only the tables that the module's policy declares under [tables]";

struct Instruction {
    opcode: String,
    p1: i64,
    p2: i64,
    p4: String,
}

pub(super) fn check(
    database: &Connection,
    tables: &[Table],
    statement: &str,
    parameters: &[Value],
) -> Result {
    require(["select", "with", "values"].contains(&&*first_word(statement).to_lowercase()), ONLY_SELECT)?;
    let compiled = database.prepare(statement).map_err(refusal)?;
    require(compiled.readonly(), ONLY_SELECT)?;
    let expected = compiled.parameter_count();
    let given = parameters.len();
    let why = format!("the query needs one parameter for each placeholder: expected {expected}, got {given}");
    require(expected == given, why)?;

    let mut virtual_tables = Vec::new();
    for name in tables.iter().flat_map(Table::names).chain(["json_each", "json_tree"].map(String::from)) {
        let program = explain(database, &format!("SELECT * FROM [{name}]"))?;
        virtual_tables.extend(program.into_iter().filter(|it| it.opcode == "VOpen").map(|it| it.p4));
    }
    let program = explain(database, statement)?;
    for instruction @ Instruction { opcode, p2, p4, .. } in &program {
        match &**opcode {
            // Page 1 holds SQLite's schema table.
            "OpenRead" => require(*p2 != 1, ONLY_DECLARED)?,
            "VOpen" => require(virtual_tables.contains(p4), ONLY_DECLARED)?,
            "Function" | "PureFunc" | "AggStep" => {
                check_function(instruction, &program, statement, parameters)?
            }
            _ => {}
        }
    }
    Ok(())
}

fn check_function(
    call: &Instruction,
    program: &[Instruction],
    statement: &str,
    parameters: &[Value],
) -> Result {
    let name = call.p4.split('(').next().unwrap_or_default();
    let why =
        format!("a query cannot call {name}(); compute the value in the module and pass it as a parameter");
    require(FUNCTIONS.split_whitespace().any(|allowed| allowed == name), why)?;
    let Some((_, times)) = DATE_FUNCTIONS.iter().find(|(known, _)| *known == name) else { return Ok(()) };
    let loads_now =
        |load: &Instruction| match (&*load.opcode, &load.p4, parameters.get((load.p1 - 1) as usize)) {
            ("String8", text, _) | ("Variable", _, Some(Value::Text(text))) => {
                ["now", "subsec", "subsecond"].contains(&&*text.to_lowercase())
            }
            _ => false,
        };
    // A call's P1 marks its constant arguments, and P2 is the register of its first one.
    let passes_now =
        call.p1 != 0 && program.iter().any(|load| times.contains(&(load.p2 - call.p2)) && loads_now(load));
    let text = String::from_iter(statement.to_lowercase().split_whitespace());
    let has_only_format = |rest: &str| rest.split_once('\'').is_some_and(|(_, after)| after.starts_with(')'));
    let omits_time =
        text.contains(&format!("{name}()")) || text.split("strftime('").skip(1).any(has_only_format);
    let reads_clock = passes_now || omits_time || text.contains("'now'");
    require(!reads_clock, "a query cannot read the clock; pass the current time as a parameter")
}

fn explain(database: &Connection, statement: &str) -> Result<Vec<Instruction>> {
    let mut program = database.prepare(&format!("EXPLAIN {statement}")).map_err(refusal)?;
    let instructions = program.raw_query().mapped(|row| {
        Ok(Instruction {
            opcode: row.get("opcode")?,
            p1: row.get("p1")?,
            p2: row.get("p2")?,
            p4: row.get("p4").unwrap_or_default(),
        })
    });
    instructions.collect::<rusqlite::Result<_>>().map_err(refusal)
}

/// The first word after white space and comments.
fn first_word(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let comment = [("--", "\n"), ("/*", "*/")].into_iter().find(|(start, _)| text.starts_with(start));
        let Some((start, end)) = comment else {
            return text.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
        };
        text = text[start.len()..].split_once(end).map_or("", |(_, rest)| rest);
    }
}
