//! Requests about job queues.

use http::Method;
use numax_api_types::{
    JobAction, JobDetail, JobPage, JobQuery, JobSelection, JobsChanged, QueueFacts, QueueList,
};

use super::{Call, Client, Result};

fn call(method: Method, queue: &QueueFacts, rest: &[&str]) -> Call {
    Call::new(method, &[&["queues", &queue.module, &queue.queue], rest].concat())
}

impl Client {
    /// Gets the queues.
    pub async fn queues(&self) -> Result<QueueList> {
        self.parsed(Call::new(Method::GET, &["queues"])).await
    }

    /// Gets a page of a queue's jobs.
    pub async fn jobs(&self, queue: &QueueFacts, query: &JobQuery) -> Result<JobPage> {
        self.parsed(call(Method::GET, queue, &["jobs"]).query(query)?).await
    }

    /// Gets a job with its payload.
    pub async fn job(&self, queue: &QueueFacts, id: &str) -> Result<JobDetail> {
        self.parsed(call(Method::GET, queue, &["jobs", id])).await
    }

    /// Enqueues a job. `payload` is JSON; without it, the node chooses the payload.
    pub async fn enqueue_job(&self, queue: &QueueFacts, payload: Option<&str>) -> Result<JobDetail> {
        let body = payload.unwrap_or_default().to_owned().into();
        self.parsed(Call { body, ..call(Method::POST, queue, &["jobs"]) }).await
    }

    /// Retries or cancels jobs.
    pub async fn change_jobs(
        &self,
        queue: &QueueFacts,
        action: JobAction,
        selection: &JobSelection,
    ) -> Result<JobsChanged> {
        self.parsed(call(Method::POST, queue, &[action.name()]).json(selection)?).await
    }

    /// Pauses or resumes a queue on all nodes.
    pub async fn set_queue_paused(&self, queue: &QueueFacts, paused: bool) -> Result<QueueFacts> {
        self.parsed(call(Method::POST, queue, &[if paused { "pause" } else { "resume" }])).await
    }

    /// Lets a restored node run jobs.
    pub async fn resume_jobs_after_restore(&self) -> Result<QueueList> {
        self.parsed(Call::new(Method::POST, &["queues", "resume"])).await
    }
}
