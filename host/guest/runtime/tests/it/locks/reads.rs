//! What a turn sees of earlier holders, whose batch arrives while it waits for the lock.

use super::{finish, run, server, start};
use crate::node::{Elsewhere, Node, key};
use numax_replica::Draft;

/// Runs `before`, waits for a lock while another node commits `holder`, and runs `after`. The other node has already written
/// the register `old` and the element `x` of the set `s`.
async fn around(name: &str, before: &str, holder: impl FnOnce(&mut Draft), after: &str) -> (String, Node) {
    let (node, cluster) = Node::clustered();
    let mut other = Elsewhere::new();
    let first = |d: &mut Draft| {
        d.register_set(&key("old"), "1".into()).and(d.set_add(&key("s"), "x".into())).unwrap()
    };
    other.write(&node, first).await;
    let server = server(&node, name).await;
    cluster.set(|state| state.elsewhere = Some("a"));
    let request = start(&server, &format!("/200?{before};lock=a;{after}"));
    cluster.seen("ask a", 1).await;
    other.write(&node, holder).await;
    cluster.set(|state| state.elsewhere = None);
    (finish(request).await.text(), node)
}

#[tokio::test]
async fn rows_tables_and_documents_that_were_read_before_the_lock_are_read_again() {
    let holder = |d: &mut Draft| {
        d.register_set(&key("old"), "2".into()).unwrap();
        d.counter_increment(&key("n"), 5).unwrap();
        d.map_set(&key("note:1"), b"title", "booked".into()).unwrap();
        d.text_insert(&key("d"), 0, "theirs").unwrap();
    };
    let (said, _) =
        around("locks-reread", "get=old;incr=n;sql;text=d", holder, "get=old;count=n;sql;text=d").await;
    let said = Vec::from_iter(said.split('|'));
    assert_eq!([said[0], said[2], said[3], said[4], said[6]], ["1", "", "2", "6", "theirs"]);
    assert!(!said[1].contains("booked") && said[5].contains("booked"), "{said:?}");
}

#[tokio::test]
async fn only_a_query_under_a_lock_sees_an_undecided_turn() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-undecided").await;
    cluster.set(|state| state.delays_confirmations = true);
    let writer = start(&server, "/200?lock=a;note=1,booked");
    cluster.seen("finish+batch a", 1).await;
    let reader = start(&server, "/200?lock=a;sql");
    cluster.seen("finish a", 1).await;
    assert!(!run(&server, "sql").await.contains("booked"));
    cluster.set(|state| state.delays_confirmations = false);
    assert_eq!(finish(writer).await.status(), 200);
    assert!(finish(reader).await.text().contains("booked"));
}

#[tokio::test]
async fn a_default_before_the_lock_does_not_hide_an_earlier_holders_value() {
    let holder = |d: &mut Draft| d.register_set(&key("new"), "41".into()).unwrap();
    let (said, mut node) =
        around("locks-default", "default=new,0;default=mine,7", holder, "next=new;get=mine").await;
    assert_eq!(said, "42|7");
    assert_eq!(node.pending().await.last().unwrap(), &["mine=7", "new=42"]);
}

#[tokio::test]
async fn a_removal_before_the_lock_hides_only_what_it_removes() {
    let holder = |d: &mut Draft| d.set_add(&key("s"), "x".into()).unwrap();
    let (said, node) = around("locks-removal", "remove=old;discard=s,x", holder, "get=old;has=s,x").await;
    assert_eq!(said, "none|true");
    assert_eq!(node.draft().register_get(&key("old")).unwrap(), None);
    assert!(node.draft().set_contains(&key("s"), b"x").unwrap());
}

#[tokio::test]
async fn a_document_must_be_edited_after_the_lock() {
    let (node, cluster) = Node::clustered();
    let server = server(&node, "locks-document").await;
    for call in ["lock=a", "once=k"] {
        let said = run(&server, &format!("edit=d;{call};rollback")).await;
        assert!(said.starts_with("invalid: the turn edited the document \"d\" before the lock"), "{said}");
    }
    assert!(cluster.take().is_empty());
    assert_eq!(run(&server, "lock=a;edit=d;lock=a;text=d").await, "x");
    assert_eq!(cluster.take(), ["share a", "finish+batch a"]);
}
