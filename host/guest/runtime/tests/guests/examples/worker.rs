//! Has only a [job handler](test_guests::jobs).

use numax::bindings::export_job::exports::numax::runtime::job_handler::{Guest, Job, Outcome};

struct Worker;

numax::bindings::export_job::__export_job!(Worker);

impl Guest for Worker {
    fn on_job(job: Job) -> Outcome {
        test_guests::jobs::run(&job)
    }
}
