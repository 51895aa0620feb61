//! Steps that the tests of cluster locks and jobs give to a guest, such as `lock=a,b;incr=n`. The guests of WASI 0.3 share this file.

use numax::bindings::imports::numax::runtime::{
    claims, common::Error, counters, database, docs, jobs, maps, messaging, registers, sets, sql, turn,
};
use std::cell::RefCell;

/// Runs a step that needs nothing of WASI, and returns what it has to say.
///
/// # Errors
/// The kind and the text of a call's error.
pub fn run(step: &str) -> Result<Option<String>, String> {
    call(step).map_err(|error| match error {
        Error::Denied(line) => format!("denied: {line}"),
        Error::Invalid(why) => format!("invalid: {why}"),
        Error::Quota(why) => format!("quota: {why}"),
        Error::Unavailable(why) => format!("unavailable: {why}"),
    })
}

fn call(step: &str) -> Result<Option<String>, Error> {
    let (name, argument) = step.split_once('=').unwrap_or((step, ""));
    let (first, second) = argument.split_once(',').unwrap_or((argument, "60000"));
    let text = |value: Option<Vec<u8>>| String::from_utf8(value.unwrap_or("none".into())).expect("text");
    match name {
        "lock" => turn::lock(&Vec::from_iter(argument.split(',').map(str::to_owned)))?,
        "lock-many" => {
            turn::lock(&Vec::from_iter((0..first.parse().expect("a count")).map(|n: u32| n.to_string())))?
        }
        "here" => turn::lock_here(first)?,
        "once" => return Ok(Some(turn::once(first, second.parse().expect("a duration"))?.to_string())),
        "commit" => turn::commit(),
        "rollback" => turn::rollback(),
        "incr" => counters::increment(first, 1)?,
        "count" => return Ok(Some(counters::get(first)?.to_string())),
        "until" => while counters::get(first)? == 0 {},
        "get" => return Ok(Some(text(registers::get(first)?))),
        "default" => registers::set_default(first, second.as_bytes())?,
        "remove" => registers::remove(first)?,
        "next" => {
            let next = text(registers::get(first)?).parse().unwrap_or(0_u32) + 1;
            registers::set(first, next.to_string().as_bytes())?;
            return Ok(Some(next.to_string()));
        }
        "discard" => sets::remove(first, second)?,
        "has" => return Ok(Some(sets::contains(first, second)?.to_string())),
        "edit" => docs::insert(first, "text", 0, "x")?,
        "text" => return Ok(Some(docs::get(first, "text")?)),
        "note" => maps::set(&format!("note:{first}"), "title", second.as_bytes())?,
        "sql" => return Ok(Some(format!("{:?}", sql::query("SELECT title FROM notes", &[])?))),
        "db" => return execute(&argument.replace('~', " ")),
        "claim" => drop(claims::claim(first, "owner", None)?),
        "publish" => messaging::publish(first, b"")?,
        // `enqueue=QUEUE,KEY,DELAY,PAYLOAD`, where the key can be empty. A `+` in the payload separates the job's steps.
        "enqueue" => {
            let [queue, key, delay, payload] = Vec::from_iter(argument.splitn(4, ','))[..] else {
                panic!("{step}")
            };
            let payload = payload.replace('+', ";");
            let key = Some(key).filter(|key| !key.is_empty());
            let id = jobs::enqueue(queue, payload.as_bytes(), delay.parse().expect("a delay"), key)?;
            return Ok(Some(id.unwrap_or("none".to_owned())));
        }
        "enqueue-bytes" => drop(jobs::enqueue(first, &vec![b'x'; second.parse().expect("a size")], 0, None)?),
        "cancel" => return Ok(Some(jobs::cancel(first, second)?.to_string())),
        "cancel-key" => return Ok(Some(jobs::cancel_key(first, second)?.to_string())),
        "print" => println!("{first}"),
        "trap" => panic!("as asked"),
        other => panic!("there is no step {other}"),
    }
    Ok(None)
}

thread_local! {
    /// The first cell of the last result that had one.
    static LAST: RefCell<Option<sql::Value>> = const { RefCell::new(None) };
}

/// Runs a statement, and returns its rows or its failure. Each `?` gets the first cell of the last result.
fn execute(statement: &str) -> Result<Option<String>, Error> {
    let parameters =
        vec![LAST.with_borrow(Clone::clone).unwrap_or(sql::Value::Null); statement.matches('?').count()];
    let rows = match database::execute(statement, &parameters)? {
        database::Outcome::Done(database::Changed { rows: database::Cells::Values(rows), .. }) => rows,
        database::Outcome::Done(_) => panic!("the rows are packed"),
        database::Outcome::Failed(failure) => {
            return Ok(Some(format!("{}: {}", failure.code, failure.message)));
        }
    };
    let Some(first) = rows.iter().flatten().next() else { return Ok(None) };
    LAST.set(Some(first.clone()));
    let cell = |value: &sql::Value| match value {
        sql::Value::Integer(number) => number.to_string(),
        sql::Value::Text(text) => text.clone(),
        _ => "-".to_owned(),
    };
    Ok(Some(Vec::from_iter(rows.iter().flatten().map(cell)).join(",")))
}
