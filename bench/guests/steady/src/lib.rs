//! Uses locks, receipts, jobs and SQL on a fixed set of data. `/N` counts a visit of the account N, and responds with its visits so far.

use numax::http::{Request, Result};
use numax::jobs::{self, Job, Queue};
use numax::{Counter, sql, turn};
use std::time::Duration;

const VISITS: Queue<i64> = Queue::new("visits");

numax::on!(http => handle, job(VISITS) => count);

fn handle(request: Request) -> Result<String> {
    let account: i64 = request.uri().path()[1..].parse().unwrap_or(0);
    turn::lock(format!("account:{account}").as_str())?;
    turn::once_for(numax::id(), Duration::from_secs(10))?;
    Counter("requests").increment(1)?;
    VISITS.enqueue(&account)?;
    let visits = sql::rows("SELECT visits FROM accounts WHERE id = ?", [account])?;
    Ok(format!("{:?}", visits.get(0, "visits")))
}

fn count(account: i64, _: &Job) -> jobs::Result {
    sql::execute("INSERT INTO accounts VALUES (?, 1) ON CONFLICT DO UPDATE SET visits = visits + 1", [account])?;
    Ok(())
}
