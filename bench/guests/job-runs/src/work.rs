//! The route that enqueues, and the job. The guest `drill` has them too.

use numax::Counter;
use numax::http::{Request, Result, fetch};
use numax::jobs::{self, Job, Queue};
use std::time::Duration;

/// A payload is the job's number, and the address of the receiver.
pub const WORK: Queue<(u64, Option<String>)> = Queue::new("work");

/// A job has a key if its number is a multiple of this. Such a job's home is chosen by hash.
const KEYED: u64 = 4;

pub fn handle(request: Request) -> Result<(u16, String)> {
    let Some(path) = request.uri().path().strip_prefix("/enqueue/") else { return Ok((200, "ready".to_owned())) };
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

pub fn run((number, receiver): (u64, Option<String>), job: &Job) -> jobs::Result {
    if let Some(receiver) = receiver
        && !fetch(format!("http://{receiver}/{number}")).send()?.status().is_success()
    {
        return job.later(Duration::from_secs(1));
    }
    Ok(Counter(&format!("commits:{number}")).increment(1)?)
}
