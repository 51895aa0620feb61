//! Enqueues numbered jobs, and counts their runs. `cargo xtask jobs`, the drill and the upgrade test run it.
//!
//! | Path | Action |
//! |---|---|
//! | `/enqueue/FIRST/COUNT/DELAY_MS[/ADDRESS]` | Enqueues the jobs from `FIRST` on, and adds `COUNT` to the counter `enqueued:FIRST` |
//! | Any other | As in the guest `locks`, for the drill |
//!
//! A job first reports its number to the address, if it has one. Its last turn adds 1 to the counter `commits:NUMBER`.

#[path = "../../locks/src/counts.rs"]
mod counts;

use numax::Counter;
use numax::http::{Request, Result, fetch};
use numax::jobs::{self, Job, Queue};
use std::time::Duration;

/// A payload is the job's number, and the address of the receiver.
const WORK: Queue<(u64, Option<String>)> = Queue::new("work");

/// A job has a key if its number is a multiple of this. Such a job's home is chosen by hash.
const KEYED: u64 = 4;

numax::on!(http => handle, job(WORK) => run);

fn handle(request: Request) -> Result<(u16, String)> {
    let Some(path) = request.uri().path().strip_prefix("/enqueue/") else { return counts::handle(request) };
    let mut parts = path.split('/');
    let mut number = || parts.next().unwrap_or_default().parse::<u64>();
    let first = number()?;
    let count = number()?;
    let delay = Duration::from_millis(number()?);
    let receiver = parts.next().map(str::to_owned);
    for number in first..first + count {
        let job = WORK.delay(delay);
        let job = if number.is_multiple_of(KEYED) { job.key(number.to_string()) } else { job };
        job.enqueue(&(number, receiver.clone()))?;
    }
    Counter(&format!("enqueued:{first}")).increment(count)?;
    Ok((200, "enqueued".to_owned()))
}

fn run((number, receiver): (u64, Option<String>), job: &Job) -> jobs::Result {
    if let Some(receiver) = receiver
        && !fetch(format!("http://{receiver}/{number}")).send()?.status().is_success()
    {
        return job.later(Duration::from_secs(1));
    }
    Ok(Counter(&format!("commits:{number}")).increment(1)?)
}
