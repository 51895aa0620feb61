//! Jobs with real guests. The tests take the scheduler's place: they read the stored jobs, and start each attempt.

mod attempts;
mod enqueuing;
mod limits;
mod loading;

use crate::client::get;
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, engine, load, soon};
use crate::server::{Server, serve};
use numax_crdt::{Kind, Range};
use numax_harness::nonblocking::until;
use numax_jobs::{Attempt, JobId, JobName, NewJob, Outcome, QueueName, Stored};
use numax_runtime::{JobRunner, Module, Runtime};
use std::sync::Arc;

const GRANTS: &str = "locks = true\n";
const SECTIONS: &str = "[tables.notes]\nmaps = 'note:*'\ncolumns = { title = 'text' }\n\
                        [queues.mail]\n[queues.hasty]\ntimeout = '50ms'\n";

/// The policy ends within `[quotas]`. The step `until` spins, so the CPU quota is a minute.
fn policy(lines: &str) -> String {
    format!("{OPEN}{GRANTS}{SECTIONS}[quotas]\ncpu_ms_per_run = 60000\n{lines}")
}

/// A module that serves requests and runs jobs.
async fn app(node: &Node, name: &str, lines: &str) -> (Server, Arc<JobRunner>) {
    let module = load(Guest::Jobs, name, &policy(lines));
    let server = serve(node, module.clone()).await;
    let runner = JobRunner::new(&server.runtime, &module);
    (server, runner)
}

/// A module that only runs jobs.
struct Worker<'a> {
    node: &'a Node,
    module: Module,
    runtime: Runtime,
    runner: Arc<JobRunner>,
}

impl<'a> Worker<'a> {
    fn new(node: &'a Node, name: &str, policy: &str) -> Self {
        let module = load(Guest::Worker, name, policy);
        let runtime = Runtime::new(engine(), node.backend());
        Worker { node, runner: JobRunner::new(&runtime, &module), module, runtime }
    }

    /// Stores a job of the queue `mail` with these steps, and runs it.
    async fn run(&self, steps: &str) -> Outcome {
        self.run_in("mail", steps).await
    }

    async fn run_in(&self, queue: &str, steps: &str) -> Outcome {
        soon(steps, self.runner.run(&store(self.node, &self.module, queue, steps).await)).await
    }
}

/// Stores a job without a key, and returns its first attempt.
async fn store(node: &Node, module: &Module, queue: &str, steps: &str) -> Attempt {
    let now_ms = node.replica.now_ms();
    let job = NewJob {
        name: QueueName::new(module.name(), queue).job(JobId::generate(now_ms, rand::random())),
        key: None,
        payload: steps.to_owned().into(),
        delay_ms: 0,
        home: node.replica.node(),
        token: 1,
        trace: None,
    };
    node.write(|draft| assert!(numax_jobs::enqueue(draft, &job, now_ms).unwrap())).await;
    attempt(node, &job.name)
}

/// The next attempt of a stored job.
fn attempt(node: &Node, name: &JobName) -> Attempt {
    let Stored { job, progress, .. } = Stored::read(&mut node.draft(), name).unwrap().unwrap();
    Attempt {
        name: name.clone(),
        id: job.public_id.unwrap_or(name.id),
        remember_ms: if job.key.is_some() { 3_600_000 } else { 0 },
        payload: job.payload,
        number: progress.attempt + 1,
        trace: job.trace,
        node: node.replica.node(),
        token: job.token,
        round: progress.round,
    }
}

/// The jobs of all modules.
fn stored(node: &Node) -> Vec<(JobName, Stored)> {
    let mut draft = node.draft();
    let keys = draft.keys_with_reserved(Kind::Map, &Range::default(), 1000).unwrap().items;
    let names = keys.iter().filter_map(|key| JobName::stored_in(Kind::Map, key));
    names.map(|name| (name.clone(), Stored::read(&mut draft, &name).unwrap().unwrap())).collect()
}

/// The only stored job.
fn only(node: &Node) -> (JobName, Stored) {
    let [job] = stored(node).try_into().unwrap();
    job
}

/// Runs steps in a request that responds with 200, and returns what they said.
async fn request(server: &Server, steps: &str) -> String {
    let answer = soon(steps, get(server.addr(), &format!("/200?{steps}"))).await;
    assert_eq!(answer.status(), 200, "{steps}: {}", answer.text());
    answer.text()
}

/// The reason of an attempt that will be retried.
#[track_caller]
fn reason(outcome: Outcome) -> String {
    let Outcome::Retry(reason) = outcome else { panic!("{outcome:?}") };
    reason
}

/// Waits until a module has logged a text so many times.
async fn logged(module: &str, text: &str, times: usize) {
    until(text, || logs::of(module).iter().filter(|line| line.contains(text)).count() >= times).await;
}

async fn increment(node: &Node, counter: &str) {
    node.write(|draft| draft.counter_increment(&crate::node::key(counter), 1).unwrap()).await;
}
