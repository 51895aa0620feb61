//! What a handler can do, and how its attempt ends.

use super::*;
use crate::failures::fail_commits;
use crate::wasi3::with_wasi_03;
use numax_jobs::State;
use numax_store::FaultPlan;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

with_wasi_03! {
    only_done_and_later_commit_the_last_turn
    a_handler_can_query_lock_and_enqueue
    a_handler_can_call_a_receiver_and_fails_while_that_is_down
    a_handler_that_never_returns_is_stopped_and_its_job_stays
    a_commit_point_under_a_lock_fails_the_attempt_and_suggests_a_job
}

#[tokio::test]
async fn only_done_and_later_commit_the_last_turn() {
    let node = Node::new();
    let worker = Worker::new(&node, "jobs-outcomes", &policy(""));
    assert_eq!(worker.run("incr=done").await, Outcome::Done);
    assert_eq!(worker.run("incr=later;later=70000").await, Outcome::Later);
    let Stored { job, progress, .. } = only(&node).1;
    assert_eq!((progress.state, progress.attempt), (State::Waiting, 0));
    assert!(progress.time_ms >= job.enqueued_ms + 70_000, "{progress:?}");

    assert_eq!(worker.run("incr=no;count=no;fail").await, Outcome::Fail("1".to_owned()));
    assert_eq!(worker.module.grant().version_handler_failures(), 0);
    let fourth = Attempt { number: 4, ..store(&node, &worker.module, "mail", "incr=no;job;retry").await };
    assert_eq!(reason(worker.runner.run(&fourth).await), format!("mail {} 4", fourth.name.id));
    let trap = reason(worker.run("incr=first;commit;incr=no;trap").await);
    assert!(trap.contains("trapped") && trap.contains("as asked"), "{trap}");
    let too_late = reason(worker.run(&format!("incr=no;later={}", u64::MAX)).await);
    assert!(too_late.contains("366 days"), "{too_late}");

    assert_eq!(["done", "later", "first", "no"].map(|name| node.counter(name)), [1, 1, 1, 0]);
    assert_eq!((stored(&node).len(), worker.runtime.instances()), (5, 0));
    let grant = worker.module.grant();
    assert_eq!((grant.version_handler_calls(), grant.version_handler_failures()), (6, 3));
    assert_eq!(grant.failing_handlers(|_| true), [("queue \"mail\"".to_owned(), 3)]);
    logged("jobs-outcomes", "the job will run again", 3).await;
    logged("jobs-outcomes", "will not run again", 1).await;
}

#[tokio::test]
async fn a_handler_can_query_lock_and_enqueue() {
    let (node, cluster) = Node::clustered();
    let worker = Worker::new(&node, "jobs-calls", &policy(""));
    node.write(|draft| draft.map_set(&crate::node::key("note:1"), b"title", "tea".into()).unwrap()).await;
    let rows = reason(worker.run("sql;retry").await);
    assert!(rows.contains("tea"), "{rows}");
    assert_eq!(reason(worker.run("once=k;retry").await), "true");
    cluster.take();
    assert_eq!(worker.run("once=k;lock=a;incr=n;enqueue=mail,next,0,").await, Outcome::Done);
    assert!(cluster.take().contains(&"finish+batch a".to_owned()));
    assert_eq!(reason(worker.run("once=k;retry").await), "false");
    let keys = Vec::from_iter(stored(&node).into_iter().filter_map(|(_, it)| it.job.key));
    assert_eq!((node.counter("n"), keys), (1, vec!["next".to_owned()]));
}

#[tokio::test]
async fn a_handler_can_call_a_receiver_and_fails_while_that_is_down() {
    let node = Node::new();
    let receiver = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = receiver.local_addr().unwrap();
    let grant = format!("{GRANTS}network.outbound = ['http://{at}']\n");
    let worker = Worker::new(&node, "jobs-fetch", &policy("").replace(GRANTS, &grant));
    tokio::spawn(async move {
        for response in ["", "HTTP/1.1 204 No Content\r\n\r\n"] {
            let mut stream = receiver.accept().await.unwrap().0;
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap());
            }
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    let first = store(&node, &worker.module, "mail", &format!("fetch={at};incr=sent")).await;
    reason(soon("the first attempt", worker.runner.run(&first)).await);
    assert_eq!((node.counter("sent"), stored(&node).len()), (0, 1));
    let second = Attempt { number: 2, ..first };
    assert_eq!(soon("the second attempt", worker.runner.run(&second)).await, Outcome::Done);
    assert_eq!((node.counter("sent"), stored(&node).len()), (1, 0));
}

#[tokio::test]
async fn a_handler_that_never_returns_is_stopped_and_its_job_stays() {
    let node = Node::new();
    let worker = Worker::new(&node, "jobs-timeout", &policy(""));
    for steps in ["hang", "incr=no;until=never"] {
        let error = reason(worker.run_in("hasty", steps).await);
        assert!(error.contains("after 50ms, the `timeout` of its queue"), "{error}");
    }
    let worker = Worker::new(&node, "jobs-cpu", &policy("").replace("60000", "20"));
    let error = reason(worker.run("incr=no;until=never").await);
    assert!(error.contains("cpu_ms_per_run"), "{error}");
    assert_eq!((node.counter("no"), stored(&node).len(), worker.runtime.instances()), (0, 3, 0));
}

#[tokio::test]
async fn a_commit_point_under_a_lock_fails_the_attempt_and_suggests_a_job() {
    let node = Node::new();
    let worker = Worker::new(&node, "jobs-locked", &policy(""));
    let error = reason(worker.run("lock=a;incr=no;hang").await);
    assert!(error.contains("held a lock") && error.contains("enqueue a job"), "{error}");
    assert_eq!(node.counter("no"), 0);
}

#[tokio::test]
async fn a_last_turn_without_a_confirmation_has_ended_its_job() {
    let (node, cluster) = Node::clustered();
    let worker = Worker::new(&node, "jobs-unconfirmed", &policy(""));
    cluster.set(|state| state.fails_confirmations = true);
    assert_eq!(worker.run("lock=a;incr=n").await, Outcome::Done);
    assert_eq!((node.counter("n"), stored(&node).len()), (1, 0));
    // The handler may have given up because of what it read under the lock.
    assert!(reason(worker.run("lock=a;fail").await).contains("not confirmed"));
}

#[tokio::test]
async fn a_full_disk_refuses_new_jobs_and_loses_no_stored_one() {
    let node = Node::new();
    let (server, runner) = app(&node, "jobs-disk", "").await;
    request(&server, "enqueue=mail,,0,incr=n").await;
    fail_commits(&node);
    assert_eq!(get(server.addr(), "/200?enqueue=mail,,0,").await.status(), 503);
    let attempt = attempt(&node, &only(&node).0);
    assert!(reason(runner.run(&attempt).await).contains("the commit failed"));
    assert_eq!((node.counter("n"), stored(&node).len()), (0, 1));
    node.faults.set_plan(FaultPlan::default());
    soon("room", async { while runner.run(&attempt).await != Outcome::Done {} }).await;
    assert_eq!((node.counter("n"), stored(&node).len()), (1, 0));
}

#[tokio::test]
async fn an_instance_is_reused_as_the_policy_says_but_not_after_a_failure() {
    let node = Node::new();
    let fresh = Worker::new(&node, "jobs-fresh", &policy(""));
    let reusing = Worker::new(&node, "jobs-reuse", &policy("[http]\nreuse = { max = 9, idle = '1h' }"));
    for (worker, runs) in [(fresh, "1"), (reusing, "2")] {
        assert_eq!(worker.run("runs").await, Outcome::Done);
        assert_eq!(reason(worker.run("runs;retry").await), runs);
        assert_eq!(reason(worker.run("runs;retry").await), "1");
    }
    let brief = Worker::new(&node, "jobs-idle", &policy("[http]\nreuse = { max = 9, idle = '1ms' }"));
    for _ in 0..2 {
        assert_eq!(brief.run("runs").await, Outcome::Done);
        let expired = async {
            while brief.runtime.instances() > 0 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        soon("the end of the idle instance", expired).await;
    }
}
