//! The calls of `jobs`, and the handler of the queue `mail`. The README of `host/guest/runtime/tests/families` describes it.

use super::{Arguments, ok};
use numax::Counter;
use numax::jobs::{self, Job, Queue};
use serde_json::Value;
use std::time::Duration;

pub const MAIL: Queue<String> = Queue::new("mail");

pub(super) fn make(function: &str, a: &Arguments) -> numax::Result<Value> {
    let queue = if a.text(0) == MAIL.name() { MAIL } else { Queue::new("undeclared") };
    match function {
        "enqueue" if a.0[3].is_null() => ok(queue.delay(a.duration(2)).enqueue(&a.text(1).into())),
        "enqueue" => ok(queue.key(a.text(3)).delay(a.duration(2)).enqueue(&a.text(1).into())),
        "cancel" => ok(queue.cancel(a.text(1))),
        "cancel-key" => ok(queue.cancel_key(a.text(1))),
        _ => panic!("there is no function jobs.{function}"),
    }
}

#[allow(dead_code, reason = "only a guest runs jobs")]
pub fn deliver(url: String, job: &Job) -> jobs::Result {
    let body = format!("{} {} {}", job.queue, job.id, job.attempt);
    let status = numax::http::fetch(&url).method("POST").body(body).send()?.status().as_u16();
    Counter(&format!("status:{status}")).increment(1)?;
    match status {
        200 => Ok(()),
        422 => job.fail("refused"),
        429 => job.later(Duration::from_millis(10)),
        _ => Err(format!("status {status}"))?,
    }
}
