//! A job handler that runs the [steps](crate::steps) in its payload.

use crate::steps;
use numax::bindings::export_job::exports::numax::runtime::job_handler::{Job, Outcome};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use wasip2::clocks::monotonic_clock::subscribe_duration;
use wasip2::http::outgoing_handler;
use wasip2::http::types::{Fields, OutgoingRequest, Scheme};

/// The jobs that this instance has begun.
static RUNS: AtomicU32 = AtomicU32::new(0);

/// `retry` and `fail` give what the earlier steps said as their reason. A step's error is a `retry`.
pub fn run(job: &Job) -> Outcome {
    let mut said = Vec::new();
    let runs = RUNS.fetch_add(1, Relaxed) + 1;
    for step in String::from_utf8_lossy(&job.payload).split(';') {
        match step.split_once('=').unwrap_or((step, "")) {
            ("retry", _) => return Outcome::Retry(said.join("|")),
            ("fail", _) => return Outcome::Fail(said.join("|")),
            ("later", delay) => return Outcome::Later(delay.parse().expect("a delay")),
            ("job", _) => said.push(format!("{} {} {}", job.queue, job.id, job.attempt)),
            ("runs", _) => said.push(runs.to_string()),
            ("hang", _) => loop {
                subscribe_duration(1_000_000_000).block();
            },
            ("fetch", authority) => match fetch(authority) {
                Ok(status) => said.push(status.to_string()),
                Err(error) => return Outcome::Retry(error),
            },
            _ => match steps::run(step) {
                Ok(text) => said.extend(text),
                Err(error) => return Outcome::Retry(error),
            },
        }
    }
    Outcome::Done
}

fn fetch(authority: &str) -> Result<u16, String> {
    let request = OutgoingRequest::new(Fields::new());
    request.set_scheme(Some(&Scheme::Http)).expect("scheme");
    request.set_authority(Some(authority)).expect("authority");
    request.set_path_with_query(Some("/")).expect("path");
    let pending = outgoing_handler::handle(request, None).map_err(|error| format!("{error:?}"))?;
    pending.subscribe().block();
    let response = pending.get().expect("a result").expect("the first look");
    response.map(|response| response.status()).map_err(|error| format!("{error:?}"))
}
