//! Nothing leaves after a locked turn until its hold is confirmed.

use super::{finish, logged, module, run, server, start};
use crate::client::{Client, Cut, get};
use crate::node::{Node, soon};
use crate::server::serve;

#[tokio::test]
async fn responses_wait_for_the_confirmation_while_later_turns_run() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-gate").await;
    cluster.set(|state| state.delays_confirmations = true);
    let writer = start(&server, "/200?lock=a;incr=n");
    cluster.seen("finish+batch a", 1).await;
    let others = ["/200?lock=a;count=n", "/409?lock=a;count=n;rollback", "/500?lock=a;count=n"];
    let others = others.map(|target| start(&server, target));
    cluster.seen("finish a", 3).await;
    assert_eq!(run(&server, "count=n").await, "0");
    let local = start(&server, "/200?print=waits;here=a;count=n");
    logged("locks-gate", "waits").await;
    assert!(!writer.is_finished() && !others.iter().any(|it| it.is_finished()));
    cluster.set(|state| state.delays_confirmations = false);
    assert_eq!(finish(writer).await.status(), 200);
    assert_eq!(finish(local).await.text(), "1");
    for (request, status) in others.into_iter().zip([200, 409, 500]) {
        let answer = finish(request).await;
        assert_eq!((answer.status(), answer.text().as_str()), (status, "1"));
    }
}

#[tokio::test]
async fn without_a_confirmation_the_client_gets_504_or_no_body() {
    let (node, cluster) = Node::clustered();
    let module = module("locks-unconfirmed");
    let server = serve(&node, module.clone()).await;
    cluster.set(|state| state.fails_confirmations = true);
    let targets = [
        "/200?lock=a;incr=n",
        "/200?once=k;commit",
        "/409?lock=a",
        "/500?lock=a",
        "/200?lock=a;rollback;claim=c",
    ];
    for target in targets {
        let answer = get(server.addr(), target).await;
        assert_eq!(answer.status(), 504, "{target}");
        assert!(answer.text().contains("may or may not") && !answer.text().contains("voters"));
    }
    assert_eq!(node.counter("n"), 1);
    assert_eq!(module.grant().lock_metrics().unconfirmed.get(), 5);
    assert!(crate::logs::of("locks-unconfirmed").concat().contains("the voters did not answer"));

    let mut client = Client::connect(server.addr()).await;
    client.request("GET", "/stream?sleep;lock=a;count=n;commit").await;
    assert_eq!(client.head().await.unwrap().status, 200);
    assert_eq!(client.chunks().await, (vec![], Err(Cut)));
}

#[tokio::test]
async fn messages_leave_only_after_the_confirmation() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-messages").await;
    let mut sent = node.bus.outgoing();
    cluster.set(|state| state.fails_confirmations = true);
    assert_eq!(get(server.addr(), "/200?lock=a;publish=lost").await.status(), 504);
    cluster.set(|state| state.fails_confirmations = false);
    run(&server, "lock=a;publish=kept").await;
    assert_eq!(soon("a message", sent.recv()).await.unwrap().topic, "kept");
}

#[tokio::test]
async fn a_turn_whose_locks_were_taken_over_has_no_effect() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-released").await;
    let mut sent = node.bus.outgoing();
    cluster.set(|state| state.is_taken_over = true);
    for end in ["", ";commit;incr=n", ";rollback;incr=n;claim=c"] {
        let target = format!("/200?lock=a,b;incr=n;publish=lost{end}");
        assert_eq!(get(server.addr(), &target).await.status(), 503, "{target}");
    }
    logged("locks-released", "rolled back: the locks were taken over").await;
    cluster.set(|state| state.is_taken_over = false);
    assert_eq!(run(&server, "lock=a,b;incr=n;count=n;publish=kept").await, "1");
    assert_eq!(soon("a message", sent.recv()).await.unwrap().topic, "kept");
}

crate::wasi3::with_wasi_03! {
    a_turn_whose_locks_were_taken_over_has_no_effect
    responses_wait_for_the_confirmation_while_later_turns_run
    without_a_confirmation_the_client_gets_504_or_no_body
}
