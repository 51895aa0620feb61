//! `turn.once` and its receipts. The tests of `numax-expiry` cover their removal.

use super::{finish, run, server, start};
use crate::client::get;
use crate::guests::Guest;
use crate::node::{Node, policy, soon};
use numax_runtime::{Artifact, ModuleOptions};

#[tokio::test]
async fn a_key_is_true_for_one_committed_turn_of_its_module() {
    let (node, cluster) = Node::clustered();
    let (server, other) = (server(&node, "once-first").await, server(&node, "once-other").await);
    assert_eq!(run(&server, "once=k;once=k;rollback").await, "true|false");
    assert_eq!(cluster.take(), ["share __nx/once/k", "finish __nx/once/k"]);
    assert_eq!(get(server.addr(), "/500?once=k").await.text(), "true");
    assert_eq!(get(server.addr(), "/200?once=k;trap").await.status(), 500);
    let mut firsts = 0;
    for request in Vec::from_iter((0..10).map(|_| start(&server, "/200?once=k"))) {
        firsts += u32::from(finish(request).await.text().parse::<bool>().unwrap());
    }
    assert_eq!(firsts, 1);
    assert_eq!(run(&other, "once=k").await, "true");
}

/// The module `shop` could otherwise reach the key `k` of `shop/pay` as its own key `pay/k`.
#[test]
fn a_module_whose_keys_another_could_name_is_refused() {
    let check = |name: &str, grants: &str| {
        let options = ModuleOptions { name: name.to_owned(), ..ModuleOptions::default() };
        Artifact::read(&Guest::Locks.path(), policy(grants), options).unwrap().check()
    };
    let error = check("shop/pay", &super::policy()).unwrap_err().to_string();
    assert!(error.contains("its name has a `/`"), "{error}");
    check("shop-pay", &super::policy()).unwrap();
    check("shop/pay", "").unwrap();
}

#[tokio::test]
async fn a_key_is_apart_from_the_names_of_lock() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "once-apart").await;
    cluster.set(|state| state.refused = Some("k"));
    assert_eq!(run(&server, "once=k").await, "true");
}

#[tokio::test]
async fn a_receipt_expires() {
    let node = Node::new();
    let server = server(&node, "once-expires").await;
    assert_eq!(run(&server, "once=k,1").await, "true");
    soon("the expiry", async { while run(&server, "once=k,1").await != "true" {} }).await;
}

#[tokio::test]
async fn a_receipt_lasts_its_time_on_both_of_two_clocks_that_differ() {
    const HOUR: i64 = 3_600_000;
    let (node, cluster) = Node::clustered();
    let server = server(&node, "once-disputed").await;
    cluster.set(|state| state.peer_clock_offset_ms = HOUR);
    assert_eq!(run(&server, "once=ahead,1").await, "true");
    cluster.set(|state| state.peer_clock_offset_ms = 0);
    assert_eq!(run(&server, "once=ahead").await, "false");
    cluster.set(|state| state.peer_clock_offset_ms = -HOUR);
    assert_eq!(run(&server, "once=behind,1").await, "true");
    assert_eq!(run(&server, "once=behind").await, "false");
}

#[tokio::test]
async fn bad_arguments_leave_no_lock_and_no_receipt() {
    let (mut node, cluster) = Node::clustered();
    let server = server(&node, "once-refused").await;
    let long = format!("once={}", "k".repeat(1025));
    for (step, words) in [
        ("once=", "invalid: the key of `once` is empty"),
        (&long, "1024"),
        ("once=k,0", "from 1 ms to"),
        ("once=k,18446744073709551615", "3,650 days"),
    ] {
        // The sleep would stop a guest that holds a lock.
        let said = run(&server, &format!("{step};sleep")).await;
        assert!(said.contains(words), "{said}");
    }
    assert!(cluster.take().is_empty());
    assert!(node.pending().await.is_empty());
}
