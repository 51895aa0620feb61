//! `remote-op-handler`, through the Rust SDK's `on_remote_op!`.

use crate::guests::Guest;
use crate::handlers::{notes, start};
use crate::node::{Elsewhere, Node, OPEN, engine, key, load, soon};
use bytes::Bytes;
use numax_replica::{Draft, Place};
use numax_runtime::{Module, Reactive, Runtime};
use std::time::Duration;

const X: Bytes = Bytes::from_static(b"x");

fn operations(name: &str) -> Module {
    load(Guest::Operations, name, &format!("{OPEN}lists = ['*']\ndocs = ['*']\n"))
}

#[tokio::test]
async fn a_handler_learns_the_kinds_of_remote_operations_and_no_local_one() {
    let mut node = Node::new();
    let mut other = Elsewhere::new();
    let module = start(&node, operations("remote-ops-kinds")).await.unwrap();
    let w = key("w:");
    node.write(|d| d.counter_increment(&w, 1).unwrap()).await;
    other.write(&node, |d| d.counter_increment(&key("w:fail"), 1).unwrap()).await;
    let first = |d: &mut Draft| d.list_entries(&w, None, None, false, 1).unwrap().items[0].0.clone();
    type Write<'a> = &'a dyn Fn(&mut Draft);
    let table: [(&str, &[&str], Write<'_>); 11] = [
        ("counters", &["Increment"], &|d| d.counter_increment(&w, 1).unwrap()),
        ("pn-counters", &["Decrement"], &|d| d.pn_counter_decrement(&w, 1).unwrap()),
        ("registers", &["Set"], &|d| d.register_set(&w, X).unwrap()),
        ("registers", &["Remove"], &|d| d.register_clear(&w).unwrap()),
        ("maps", &["Set"], &|d| d.map_set(&w, b"field", X).unwrap()),
        ("sets", &["Add"], &|d| d.set_add(&w, X).unwrap()),
        ("sets", &["Remove", "Add"], &|d| d.set_add(&w, "a".into()).and(d.set_remove(&w, b"x")).unwrap()),
        ("lists", &["Insert"], &|d| (0..2).for_each(|_| drop(d.list_insert(&w, &Place::Last, X).unwrap()))),
        ("lists", &["Insert"], &|d| {
            let id = first(d);
            d.list_move(&w, &id, &Place::Last).unwrap();
        }),
        ("lists", &["Remove"], &|d| {
            let moved = d.list_entries(&w, None, None, true, 1).unwrap().items[0].0.clone();
            d.list_remove(&w, &moved).unwrap();
        }),
        ("lists", &["Set"], &|d| {
            let id = first(d);
            d.list_set(&w, &id, "y".into()).unwrap();
        }),
    ];
    let mut expected = Vec::new();
    for (family, kinds, write) in table {
        other.write(&node, write).await;
        expected.extend(kinds.iter().map(|kind| format!("{family} w: {kind}, writer known")));
        assert_eq!(notes(&mut node, expected.len()).await, expected);
    }
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn a_handler_that_has_missed_operations_gets_the_kind_unknown() {
    let mut node = Node::new();
    let mut other = Elsewhere::new();
    let mut reactive = Reactive::new(Runtime::new(engine(), node.backend()), Duration::from_secs(600));
    let prepared = reactive.prepare(&operations("remote-ops-missed")).await.unwrap();
    reactive.turn_to(Some(prepared)).await;
    other.write(&node, |d| d.set_add(&key("w:missed"), X).unwrap()).await;
    // The handler is not called yet, so its queue overflows.
    for batch in 0..3 {
        let bulk = |n| key(&format!("w:bulk {batch} {n}"));
        node.write(|d| (0..5001).for_each(|n| d.counter_increment(&bulk(n), 1).unwrap())).await;
    }
    let notes = reactive.serve(notes(&mut node, 1)).await.unwrap();
    assert_eq!(notes, ["sets w:missed Unknown, writer unknown"]);
}
