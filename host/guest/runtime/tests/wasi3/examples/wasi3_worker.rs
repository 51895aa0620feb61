//! An asynchronous job handler that runs the steps in its payload, like the WASI 0.2 guest `worker`.

mod bindings {
    include!(env!("JOB_BINDINGS"));
}

use bindings::exports::numax::runtime::job_handler::{Guest, Job, Outcome};
use wasi3::steps;
use wasip3::clocks::monotonic_clock::wait_for;
use wasip3::http::client;
use wasip3::http::types::{Fields, Request, Scheme};
use wasip3::wit_future;

struct Worker;

bindings::export!(Worker with_types_in bindings);

impl Guest for Worker {
    async fn on_job(job: Job) -> Outcome {
        let mut said = Vec::new();
        for step in String::from_utf8_lossy(&job.payload).split(';') {
            match step.split_once('=').unwrap_or((step, "")) {
                ("retry", _) => return Outcome::Retry(said.join("|")),
                ("fail", _) => return Outcome::Fail(said.join("|")),
                ("later", delay) => return Outcome::Later(delay.parse().expect("a delay")),
                ("job", _) => said.push(format!("{} {} {}", job.queue, job.id, job.attempt)),
                ("hang", _) => loop {
                    wait_for(1_000_000_000).await;
                },
                ("fetch", authority) => match fetch(authority).await {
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
}

async fn fetch(authority: &str) -> Result<u16, String> {
    let request = Request::new(Fields::new(), None, wit_future::new(|| Ok(None)).1, None).0;
    request.set_scheme(Some(&Scheme::Http)).expect("scheme");
    request.set_authority(Some(authority)).expect("authority");
    request.set_path_with_query(Some("/")).expect("path");
    client::send(request)
        .await
        .map(|response| response.get_status_code())
        .map_err(|error| format!("{error:?}"))
}
