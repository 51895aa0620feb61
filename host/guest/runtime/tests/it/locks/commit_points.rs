//! What may end a turn that holds a lock.

use super::{module, policy, run, server};
use crate::client::{Client, get};
use crate::node::{Elsewhere, Node, key, soon};
use crate::server::serve;
use crate::{commands, handlers, logs};
use numax_runtime::RunError;

const STOPPED: &str = "while it held a lock";

#[tokio::test]
async fn any_other_commit_point_stops_the_guest_also_on_a_single_node() {
    let mut node = Node::new();
    let module = module("locks-stopped");
    let server = serve(&node, module.clone()).await;
    let mut steps = vec![
        ("sleep", "waited for a timer"),
        ("fetch", "sent an HTTP request"),
        ("claim=c", "claimed a key"),
    ];
    match logs::IS_WASI_03.get() {
        true => steps.push(("read", "an await of WASI 0.3")),
        false => steps.extend([("read", "read a body"), ("upload", "wrote to a request")]),
    }
    for (step, action) in &steps {
        for lock in ["lock=a", "once=k", "lock=a;rollback;lock=a", "here=a", "here=a;rollback;here=a"] {
            let mut client = Client::connect(server.addr()).await;
            client.begin("POST", &format!("/200?{lock};incr=n;{step};incr=n")).await;
            assert_eq!(soon(step, client.head()).await.unwrap().status, 500, "{lock};{step}");
        }
        let line = logs::of("locks-stopped").pop().unwrap();
        assert!([action, STOPPED, "body first"].iter().all(|words| line.contains(*words)), "{line}");
    }
    assert!(node.pending().await.is_empty());
    assert_eq!(module.grant().lock_metrics().interrupted.get(), 5 * steps.len() as u64);
    assert_eq!(run(&server, "lock=a;once=k").await, "true");
}

#[tokio::test]
async fn a_guest_may_wait_before_the_lock_and_after_commit_or_rollback() {
    let (mut node, cluster) = Node::clustered();
    let server = server(&node, "locks-allowed").await;
    let steps = "read;lock=a;incr=x;print=logs;sql;commit;sleep;lock=a;incr=y;rollback;fetch;lock=a;incr=z";
    run(&server, steps).await;
    assert_eq!(node.batches(2).await, [["x+1"], ["z+1"]]);
    assert_eq!(
        cluster.take(),
        ["share a", "finish+batch a", "share a", "finish a", "share a", "finish+batch a"]
    );
    run(&server, "read;here=a;incr=x;commit;sleep;here=a;incr=y;rollback;fetch;here=a;incr=z").await;
    assert_eq!(node.batches(2).await, [["x+1"], ["z+1"]]);
}

#[tokio::test]
async fn a_part_of_a_streamed_response_ends_the_turn() {
    let (mut node, cluster) = Node::clustered();
    let server = server(&node, "locks-stream").await;
    // A guest of WASI 0.3 cannot say what it waits for, so it commits first.
    let commit = if logs::IS_WASI_03.get() { ";commit" } else { "" };
    assert_eq!(get(server.addr(), &format!("/stream?sleep;lock=a;next=n{commit}")).await.text(), "1");
    assert_eq!(node.batches(1).await, [["n=1"]]);
    assert_eq!(cluster.take(), ["share a", "finish+batch a"]);
}

#[test]
fn another_task_cannot_commit_for_one_that_waits_under_a_lock() {
    #[tokio::main(flavor = "current_thread")]
    async fn test() {
        let mut node = Node::new();
        let server = server(&node, "locks-tasks").await;
        for step in ["sleep", "fetch"] {
            assert_eq!(
                get(server.addr(), &format!("/two-tasks?lock=a;incr=n;{step};incr=n")).await.status(),
                500
            );
        }
        assert_eq!(logs::of("locks-tasks").concat().matches(STOPPED).count(), 2);
        assert!(node.pending().await.is_empty());
        assert_eq!(run(&server, "lock=a;incr=n;yield;count=n").await, "1");
    }
    let test = std::thread::spawn(|| {
        logs::IS_WASI_03.set(true);
        test();
    });
    test.join().unwrap();
}

#[tokio::test]
async fn a_command_is_stopped_too_and_its_exit_waits_for_the_confirmation() {
    let (mut node, cluster) = Node::clustered();
    let run = async |node: &Node, end: &str| commands::run(node, &policy(), &["locked", end]).await;
    let stopped = run(&node, "sleep").await;
    assert!(matches!(stopped, Err(RunError::LockInterrupted { .. })), "{stopped:?}");
    assert_eq!(cluster.take(), ["share a", "drop a"]);
    assert!(node.pending().await.is_empty());
    for (end, code, event) in
        [("return", 0, "finish+batch a"), ("exit", 0, "finish+batch a"), ("fail", 1, "finish a")]
    {
        cluster.set(|state| state.fails_confirmations = false);
        assert_eq!(run(&node, end).await.unwrap(), code);
        assert_eq!(cluster.take(), ["share a", event]);
        cluster.set(|state| state.fails_confirmations = true);
        let unconfirmed = run(&node, end).await;
        assert!(matches!(unconfirmed, Err(RunError::LockUnconfirmed(_))), "{end}: {unconfirmed:?}");
        cluster.take();
    }
}

#[tokio::test]
async fn a_lock_ends_with_the_event_handler_that_took_it() {
    let (node, cluster) = Node::clustered();
    let mut other = Elsewhere::new();
    let module = handlers::start(&node, module("locks-handler")).await.unwrap();
    // These two calls would share a turn.
    let keys = ["run:lock=a;incr=n", "run:sleep;lock=b"];
    other.write(&node, |d| keys.iter().for_each(|it| d.counter_increment(&key(it), 1).unwrap())).await;
    cluster.seen("finish b", 1).await;
    assert_eq!(cluster.take(), ["share a", "finish+batch a", "share b", "finish b"]);
    other.write(&node, |d| d.counter_increment(&key("run:lock=c;incr=n;sleep"), 1).unwrap()).await;
    cluster.seen("drop c", 1).await;
    assert_eq!(node.counter("n"), 1);
    soon("the end", module.shutdown()).await;
}

crate::wasi3::with_wasi_03! {
    any_other_commit_point_stops_the_guest_also_on_a_single_node
    a_guest_may_wait_before_the_lock_and_after_commit_or_rollback
    a_part_of_a_streamed_response_ends_the_turn
    a_command_is_stopped_too_and_its_exit_waits_for_the_confirmation
}
