//! Runs the [steps](test_guests::steps) in a request's query, responds with the status in its path, and [runs jobs](test_guests::jobs).

use numax::bindings::export_job::exports::numax::runtime::job_handler::{self, Job, Outcome};
use test_guests::{answer, steps, target};
use wasip2::http::types::{IncomingRequest, ResponseOutparam};

struct Jobs;

wasip2::http::proxy::export!(Jobs);
numax::bindings::export_job::__export_job!(Jobs);

impl wasip2::exports::http::incoming_handler::Guest for Jobs {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let (path, query) = target(&request);
        let said = Vec::from_iter(query.split(';').filter_map(|step| steps::run(step).unwrap_or_else(Some)));
        answer(out, path[1..].parse().expect("a status"), &said.join("|"));
    }
}

impl job_handler::Guest for Jobs {
    fn on_job(job: Job) -> Outcome {
        test_guests::jobs::run(&job)
    }
}
