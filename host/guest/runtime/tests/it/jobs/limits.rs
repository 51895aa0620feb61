//! Jobs under the limits of their module.

use super::*;
use crate::node::{load_with, new_engine};
use numax_jobs::MAX_STORED_JOBS;
use numax_runtime::{ModuleOptions, Quota};
use tokio::task::JoinHandle;

fn start(runner: &Arc<JobRunner>, attempt: Attempt) -> JoinHandle<Outcome> {
    let runner = runner.clone();
    tokio::spawn(async move { runner.run(&attempt).await })
}

#[tokio::test]
async fn slow_jobs_hold_up_no_other_job_and_no_request() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-slow", "").await;
    request(&server, "enqueue=mail,,0,print=began+hang;enqueue=mail,,0,incr=no+print=began+until=never")
        .await;
    let slow = Vec::from_iter(stored(&node).iter().map(|(name, _)| start(&runner, attempt(&node, name))));
    logged("jobs-slow", "began", 2).await;
    request(&server, "enqueue=mail,k,0,incr=n").await;
    let quick = attempt(&node, &QueueName::new("jobs-slow", "mail").job(JobId::of_key("mail", "k")));
    assert_eq!(soon("the quick job", runner.run(&quick)).await, Outcome::Done);
    assert!(!slow.iter().any(JoinHandle::is_finished));

    // A shutdown drops the attempts.
    slow.iter().for_each(JoinHandle::abort);
    server.idle().await;
    assert_eq!((node.counter("n"), node.counter("no"), stored(&node).len()), (1, 0, 2));
}

#[tokio::test]
async fn a_job_of_a_full_module_waits_for_an_instance_and_does_not_fail() {
    let node = Node::new();
    let engine = new_engine(1);
    let module = load_with(&engine, Guest::Worker, "jobs-full", &policy(""), ModuleOptions::default());
    let runner = JobRunner::new(&Runtime::new(engine, node.backend()), &module);
    let first = start(&runner, store(&node, &module, "mail", "print=began;hang").await);
    logged("jobs-full", "began", 1).await;
    let mut waiting = Vec::new();
    for _ in 0..3 {
        waiting.push(start(&runner, store(&node, &module, "mail", "incr=n").await));
    }
    // By now a request would have got 503.
    logged("jobs-full", "jobs wait because", 1).await;
    assert!(module.quotas().iter().any(|it| it.quota == Quota::Instances && it.exceeded > 0));
    assert!(!waiting.iter().any(JoinHandle::is_finished));
    first.abort();
    for job in waiting {
        assert_eq!(soon("a waiting job", job).await.unwrap(), Outcome::Done);
    }
    assert_eq!(node.counter("n"), 3);
}

#[tokio::test]
async fn a_module_with_a_million_jobs_gets_no_more() {
    let (node, cluster) = Node::clustered();
    let (server, _) = app(&node, "jobs-million", "").await;
    cluster.set(|state| state.stored_jobs = MAX_STORED_JOBS - 1);
    let said = request(&server, "enqueue=mail,k,0,;enqueue=mail,,0,").await;
    assert!(said.contains("|quota: the module has 1000000 stored jobs"), "{said}");
    assert_eq!(stored(&node).len(), 1);
    cluster.set(|state| state.stored_jobs = MAX_STORED_JOBS);
    assert_eq!(request(&server, "cancel-key=mail,k").await, "true");
}

#[tokio::test]
async fn jobs_fill_the_storage_quota_of_their_module_alone_and_can_still_finish() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-quota", "storage_max_mb = 1").await;
    let (neighbour, _) = app(&node, "jobs-quota-2", "storage_max_mb = 1").await;
    request(&server, "enqueue=mail,k,0,count=a;enqueue=mail,l,0,later=1").await;
    let mut said = String::new();
    for _ in 0..30 {
        said = request(&server, "enqueue-bytes=mail,65536").await;
    }
    assert!(said.starts_with("quota: storage_max_mb = 1"), "{said}");
    assert!((15..=20).contains(&stored(&node).len()), "{}", stored(&node).len());
    assert_eq!(request(&neighbour, "enqueue-bytes=mail,65536").await, "");

    let keyed = |key| attempt(&node, &QueueName::new("jobs-quota", "mail").job(JobId::of_key("mail", key)));
    assert_eq!(runner.run(&keyed("k")).await, Outcome::Done);
    assert_eq!(runner.run(&keyed("l")).await, Outcome::Later);
    assert_eq!(request(&server, "enqueue=mail,k,0,").await, "none");
}

#[tokio::test]
async fn enqueuing_counts_towards_the_rate_of_writes() {
    let node = Node::new();
    let (server, _) = app(&node, "jobs-rate", "bytes_written_per_sec = 1").await;
    let said = request(&server, "enqueue-bytes=mail,60000;enqueue-bytes=mail,60000").await;
    assert!(said.contains("quota: bytes_written_per_sec = 1"), "{said}");
}

#[tokio::test]
async fn a_backlog_waits_for_the_rate_of_writes_and_loses_no_attempt() {
    let node = Node::new();
    let worker = Worker::new(&node, "jobs-backlog", &policy("ops_per_sec = 40"));
    for _ in 0..3 {
        assert_eq!(worker.run(&["incr=n"; 20].join(";")).await, Outcome::Done);
    }
    assert_eq!(node.counter("n"), 60);
}

#[tokio::test]
async fn a_job_waits_for_the_rate_of_writes_no_longer_than_its_timeout() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-debt", "bytes_written_per_sec = 1").await;
    // This uses up the rate for many hours.
    request(&server, "enqueue-bytes=mail,60000").await;
    let attempt = store(&node, &load(Guest::Jobs, "jobs-debt", &policy("")), "hasty", "hang").await;
    assert!(reason(soon("the attempt", runner.run(&attempt)).await).contains("`timeout`"));
}
