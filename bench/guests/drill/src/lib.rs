//! The app of `cargo xtask drill`. It has the routes of the guests `job-runs` and `locks`.
//!
//! `/lock/tickets` counts in the database instead of under a named lock. It also copies the count to the register `count:tickets`.

#[path = "../../locks/src/counts.rs"]
mod counts;
#[path = "../../job-runs/src/work.rs"]
mod work;

use numax::http::{Request, Result};
use numax::{Register, sql};

numax::on!(http => handle, job(work::WORK) => work::run);

fn handle(request: Request) -> Result<(u16, String)> {
    match request.uri().path() {
        "/lock/tickets" => Ok((200, add_ticket()?.to_string())),
        path if path.starts_with("/enqueue/") => work::handle(request),
        _ => counts::handle(request),
    }
}

/// A lost row, or a query that is out of date, repeats a number.
fn add_ticket() -> numax::Result<i64> {
    let counts: Vec<(i64,)> = sql::execute("SELECT count(*) FROM tickets", ())?.decode()?;
    let next = counts[0].0 + 1;
    sql::execute("INSERT INTO tickets VALUES (?)", [next])?;
    Register("count:tickets").set(next.to_string())?;
    Ok(next)
}
