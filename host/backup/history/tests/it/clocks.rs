//! Clocks that differ or jump.

use numax_history::HistoryError;

use super::node::{Node, START, moment, register};

const HOUR: u64 = 3_600_000;

#[test]
fn a_batch_is_left_out_until_those_that_it_depends_on_count() {
    let a = Node::with_clock(1);
    let ahead = Node::with_clock(2);
    a.at(10).set("k", "first");
    ahead.at(HOUR).set("cause", "yes");
    a.pull(&ahead);
    a.at(20).set("effect", "yes");

    let past = a.at(30).state_at(START + 30).unwrap();
    assert_eq!(["k", "cause", "effect"].map(|name| register(&past, name).is_some()), [true, false, false]);
    let notes = past.notes().join("\n");
    assert!(notes.contains("dated in the future") && notes.contains("left out (1 batches)"), "{notes}");
    let past = a.at(HOUR).state_at(START + HOUR).unwrap();
    assert_eq!(["k", "cause", "effect"].map(|name| register(&past, name).is_some()), [true; 3]);
    assert!(past.notes().is_empty());
}

#[test]
fn writes_after_a_clock_jumped_back_keep_their_order() {
    let node = Node::with_clock(1);
    node.at(10).set("k", "before");
    node.at(HOUR).set("k", "ahead");
    node.at(20).set("k", "after");
    let past = node.state_at(START + 20).unwrap();
    assert_eq!(register(&past, "k").unwrap(), "before");
    assert!(past.notes()[0].contains("clock"));
    // The time that the node gives to its writes can be read, although the wall clock is behind it.
    assert_eq!(register(&node.state_at(START + HOUR).unwrap(), "k").unwrap(), "after");
    assert!(matches!(node.state_at(START + HOUR + 1), Err(HistoryError::Future { .. })));
}

#[test]
fn a_base_that_holds_a_later_write_is_not_used() {
    let a = Node::new(1);
    let ahead = Node::with_clock(2);
    a.set("own", "write");
    ahead.at(moment() - START + HOUR).set("k", "too early");
    a.pull(&ahead);
    // The checkpoint after a state transfer has that write, and the node's clock has not adopted its time.
    let c = Node::new(3);
    c.set("other", "write");
    a.take_state(&c);
    let past = a.state_at(moment()).unwrap();
    assert_eq!(["own", "k"].map(|name| register(&past, name).is_some()), [true, false]);
}
