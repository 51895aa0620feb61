//! Which names a call takes, how it fails, and when a turn gives them up.

use super::{finish, increment, logged, module, policy, run, server, start};
use crate::client::{Client, get};
use crate::guests::Guest;
use crate::node::{Node, engine, load, load_with, new_engine, soon};
use crate::server::{serve, serve_on, serve_with};
use numax_runtime::ModuleOptions;
use std::collections::BTreeSet;

#[tokio::test]
async fn a_call_takes_each_name_once_in_sorted_order_and_leaves_the_turn_open() {
    let (mut node, cluster) = Node::clustered();
    let module = module("locks-sorted");
    let server = serve(&node, module.clone()).await;
    assert_eq!(run(&server, "incr=x;lock=b,a,b;lock=a;lock-many=0;incr=y").await, "");
    assert_eq!(node.batches(1).await, [["x+1", "y+1"]]);
    let keys = ["a", "b"].map(|name| format!("__nx/locks/{}/{name}", module.name()));
    assert_eq!(cluster.get(|state| state.keys.clone()), keys);
    let events = BTreeSet::from_iter(cluster.take());
    assert_eq!(Vec::from_iter(events), ["finish+batch a", "finish+batch b", "share a", "share b"]);
    let metrics = module.grant().lock_metrics();
    assert_eq!([metrics.acquired.get(), metrics.waits.count(), metrics.holds.count()], [1; 3]);
}

#[tokio::test]
async fn turns_on_one_name_never_repeat_a_number() {
    // In a cluster, a turn that calls `lockHere` first takes the two locks in the other order, and can time out.
    for (node, both) in [(Node::new(), "here=n;lock=n;next=n"), (Node::clustered().0, "lock=n;here=n;next=n")]
    {
        let server =
            serve_with(&node, vec![module("locks-numbers")], |config| config.workers = 2.try_into().ok())
                .await;
        let steps = ["lock=n;next=n", "here=n;next=n", both];
        let requests = Vec::from_iter((0..30).map(|n| start(&server, &format!("/200?{}", steps[n % 3]))));
        let mut numbers = BTreeSet::new();
        for request in requests {
            numbers.insert(finish(request).await.text().parse::<u32>().unwrap());
        }
        assert_eq!(numbers, BTreeSet::from_iter(1..=30));
    }
}

#[tokio::test]
async fn lock_here_waits_for_the_same_name_of_the_same_module() {
    let (node, _cluster) = Node::clustered();
    let (server, other) = (server(&node, "locks-private").await, server(&node, "locks-neighbour").await);
    let holder = start(&server, "/200?lock=a;print=holds;until=go;incr=n");
    logged("locks-private", "holds").await;
    let waiter = start(&server, "/200?print=waits;here=a;count=n");
    logged("locks-private", "waits").await;
    assert_eq!(run(&other, "lock=a;count=n").await, "0");
    increment(&node, "go").await;
    assert_eq!((finish(holder).await.status(), finish(waiter).await.text()), (200, "1".to_owned()));
}

#[tokio::test]
async fn lock_here_waits_for_an_undecided_turn_of_an_earlier_process() {
    let (node, cluster) = Node::clustered();
    // Two servers share no local locks, like two processes on one datastore.
    let earlier = server(&node, "locks-guarded").await;
    let later = server(&node, "locks-guarded").await;
    cluster.set(|state| state.delays_confirmations = true);
    let writer = start(&earlier, "/200?here=h;lock=a;incr=n");
    cluster.seen("finish+batch a", 1).await;
    let waiter = start(&later, "/200?print=waits;here=h;count=n");
    logged("locks-guarded", "waits").await;
    assert_eq!(run(&later, "here=other;count=n").await, "0");
    cluster.set(|state| state.delays_confirmations = false);
    assert_eq!(finish(writer).await.status(), 200);
    assert_eq!(finish(waiter).await.text(), "1");
}

#[tokio::test]
async fn a_turn_keeps_no_name_while_it_waits_for_a_takeover() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-takeover").await;
    cluster.set(|state| state.down = Some("b"));
    let both = start(&server, "/200?lock=a,b;next=n");
    cluster.seen("ask b", 2).await;
    assert_eq!(run(&server, "lock=a;next=n").await, "1");
    // A later call cannot give up what the turn relies on, so it does not wait.
    let refused = get(server.addr(), "/200?lock=a;lock=b").await.text();
    assert!(refused.contains("cannot wait for the takeover"), "{refused}");
    let retry = start(&server, "/200?once=k;lock=b");
    cluster.seen("ask b", 5).await;
    cluster.set(|state| state.down = None);
    assert_eq!(finish(both).await.text(), "2");
    assert_eq!(finish(retry).await.status(), 200);
}

#[tokio::test]
async fn bad_names_take_no_lock() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-invalid").await;
    let long = format!("lock=a,{}", "x".repeat(1025));
    for (steps, words) in [
        ("lock-many=101", "more than 100 locks"),
        ("lock=a,", "is empty"),
        ("lock=a,__nx/once/k", "reserved"),
        (&long, "1024"),
    ] {
        // The sleep would stop a guest that holds a lock.
        let said = run(&server, &format!("{steps};sleep")).await;
        assert!(said.starts_with("invalid: ") && said.contains(words), "{said}");
    }
    let said = run(&server, "here=x;lock-many=100").await;
    assert!(said.starts_with("invalid: ") && said.contains("more than 100 locks"), "{said}");
    assert!(cluster.get(|state| state.keys.is_empty()));
    assert_eq!(run(&server, "here=7;lock-many=100").await, "");
}

#[tokio::test]
async fn a_failed_call_gives_up_its_new_names_and_keeps_the_earlier_ones() {
    let (node, cluster) = Node::clustered();
    let module = module("locks-failed");
    let server = serve(&node, module.clone()).await;
    cluster.set(|state| state.refused = Some("c"));
    assert!(run(&server, "lock=b,c;sleep").await.starts_with("unavailable: there is no majority"));
    assert_eq!(cluster.take(), ["share b", "drop b"]);
    let holder = start(&server, "/200?lock=a;lock=a,b,c;print=gave-up;until=go");
    logged("locks-failed", "gave-up").await;
    assert_eq!(cluster.take(), ["share a", "share b", "drop b"]);
    assert_eq!(run(&server, "here=b").await, "");
    increment(&node, "go").await;
    finish(holder).await;
    assert_eq!(cluster.take(), ["finish a"]);
    assert_eq!(module.grant().lock_metrics().unavailable.get(), 2);
}

#[tokio::test]
async fn a_name_that_stays_elsewhere_is_unavailable_with_the_nodes_reason() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-timeout").await;
    cluster.set(|state| state.elsewhere = Some("b"));
    let trapping = start(&server, "/200?lock=b;trap");
    let said = run(&server, "lock=a,b").await;
    let wanted = "unavailable: the node \"two\" holds the lock (the call had taken 1 of its 2 names;";
    assert!(said.starts_with(wanted), "{said}");
    let answer = finish(trapping).await;
    assert_eq!((answer.status(), answer.text().trim()), (503, "the node is temporarily unavailable"));
    assert_eq!(cluster.take(), ["share a", "drop a"]);
}

#[tokio::test]
async fn one_of_two_turns_that_wait_for_each_other_is_refused() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-deadlock").await;
    let turns = ["/200?lock=a;until=go;lock=b", "/200?lock=b;until=go;lock=a"].map(|it| start(&server, it));
    cluster.seen("share a", 1).await;
    cluster.seen("share b", 1).await;
    increment(&node, "go").await;
    let mut said = Vec::new();
    for turn in turns {
        said.push(finish(turn).await.text());
    }
    said.sort();
    assert!(
        said[0].is_empty() && said[1].starts_with("unavailable: ") && said[1].contains("deadlock"),
        "{said:?}"
    );
}

#[tokio::test]
async fn waiters_for_a_stuck_name_give_way_to_other_requests() {
    let (node, cluster) = Node::clustered();
    let engine = new_engine(4);
    let options = ModuleOptions::default();
    let module = load_with(&engine, Guest::Locks, "locks-full", &policy(), options);
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    cluster.set(|state| state.elsewhere = Some("stuck"));
    let waiters = Vec::from_iter((0..5).map(|_| start(&server, "/200?lock=stuck")));
    cluster.seen("ask stuck", 2).await;
    assert_eq!(run(&server, "lock=free;count=n").await, "0");
    cluster.set(|state| state.elsewhere = None);
    let mut said = String::new();
    for waiter in waiters {
        said += &finish(waiter).await.text();
    }
    assert!(said.contains("other requests wait for an instance"), "{said}");
}

#[tokio::test]
async fn a_holder_that_traps_loops_or_loses_its_client_gives_its_share_up() {
    let (mut node, cluster) = Node::clustered();
    let impatient = load(Guest::Locks, "locks-loop", &policy().replace("60000", "50"));
    let server = server(&node, "locks-gone").await;
    let impatient = serve(&node, impatient).await;
    assert_eq!(get(server.addr(), "/200?lock=a;incr=n;trap").await.status(), 500);
    cluster.seen("drop a", 1).await;
    assert_eq!(get(impatient.addr(), "/200?lock=a;incr=n;until=never").await.status(), 500);
    cluster.seen("drop a", 2).await;
    let mut client = Client::connect(server.addr()).await;
    client.request("GET", "/200?lock=a;incr=n;until=never").await;
    cluster.seen("share a", 3).await;
    drop(client);
    cluster.seen("drop a", 3).await;
    assert_eq!(run(&server, "lock=a;count=n").await, "0");
    assert!(node.pending().await.is_empty());
}

#[tokio::test]
async fn a_lock_holds_across_a_reload_and_ends_with_a_shutdown() {
    let (node, cluster) = Node::clustered();
    let first = module("locks-reload");
    let server = serve(&node, first.clone()).await;
    let holder = start(&server, "/200?lock=a;until=go;incr=n");
    cluster.seen("share a", 1).await;
    let options = ModuleOptions { before: Some(first), ..ModuleOptions::default() };
    server.replace(&load_with(&engine(), Guest::Locks, "locks-reload", &policy(), options));
    let waiter = start(&server, "/200?lock=a;count=n");
    cluster.seen("ask a", 2).await;
    increment(&node, "go").await;
    assert_eq!((finish(holder).await.status(), finish(waiter).await.text()), (200, "1".to_owned()));

    let mut client = Client::connect(server.addr()).await;
    client.request("GET", "/200?lock=a;incr=n;until=never").await;
    cluster.seen("share a", 3).await;
    soon("the shutdown", server.shutdown()).await;
    cluster.seen("drop a", 1).await;
    assert_eq!(node.counter("n"), 1);
}

#[tokio::test]
async fn a_share_outlives_its_client_until_the_commit_is_applied() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-in-flight").await;
    // The committer is stuck in this callback, so the next batch stays in its queue.
    let (resume, paused) = std::sync::mpsc::channel::<()>();
    let (entered, has_entered) = tokio::sync::oneshot::channel();
    let replica = node.replica.clone();
    let mut draft = node.draft();
    draft.counter_increment(&crate::node::key("pause"), 1).unwrap();
    let batch = draft.take();
    tokio::spawn(
        async move { replica.commit_then(batch, move |_| _ = (entered.send(()), paused.recv())).await },
    );
    has_entered.await.unwrap();

    let mut client = Client::connect(server.addr()).await;
    client.request("GET", "/200?lock=a;incr=n;print=commits;commit").await;
    logged("locks-in-flight", "commits").await;
    // The only worker has run the first guest as far as it can when it serves this.
    assert_eq!(run(&server, "print=next").await, "");
    drop(client);
    soon("the end of the guest", async {
        while server.runtime.instances() > 1 {
            tokio::task::yield_now().await;
        }
    })
    .await;
    assert_eq!(cluster.take(), ["share a"]);
    drop(resume);
    cluster.seen("finish+batch a", 1).await;
}
