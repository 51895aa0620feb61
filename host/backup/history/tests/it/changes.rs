//! The changes of a key.

use numax_history::{ChangeFilter, Searched, quiet};
use numax_store_tools::store::families;

use super::node::{Node, START, key, moment};

/// The changes of `k` as `NODE FAMILY VALUE`, oldest first.
fn changes(node: &Node, from_ms: u64, limit: usize) -> (Vec<String>, Searched) {
    let filter = ChangeFilter { key: key("k"), kinds: families().collect(), from_ms, limit };
    let mut found = Vec::new();
    let searched = node.timeline().changes(&filter, &quiet, &mut |change| {
        let value = change.value.map_or_else(|| "-".to_owned(), |value| value.shown());
        found.push(format!("{} {} {value}", change.batch.origin.node.0[0], change.kind));
    });
    (found, searched.unwrap())
}

#[test]
fn changes_are_in_the_order_of_their_times_with_the_value_after_each() {
    let a = Node::with_clock(1);
    let b = Node::with_clock(2);
    let count = |node: &Node| node.commit(|draft| draft.counter_increment(&key("k"), 1).unwrap());
    a.at(1).set("k", "one");
    a.at(2).set("k2", "another key");
    count(b.at(3));
    count(a.at(4));
    a.at(5).commit(|draft| draft.register_clear(&key("k")).unwrap());
    a.pull(&b);
    let (all, searched) = changes(&a, 0, 20);
    assert_eq!(all, ["1 registers one", "2 counters 1", "1 counters 2", "1 registers -"]);
    assert!(!searched.more && searched.notes.is_empty() && searched.from_ms == START);
    assert_eq!(changes(&a, START + 4, 20).0, all[2..]);
    let (latest, searched) = changes(&a, 0, 1);
    assert!(all.ends_with(&latest) && !latest.is_empty() && searched.more, "{latest:?}");
}

#[test]
fn changes_continue_after_a_gap_and_name_it() {
    let a = Node::new(1);
    let b = Node::new(2);
    a.set("k", "one");
    b.pull(&a);
    b.set("k", "missed");
    moment();
    a.take_state(&b);
    a.set("k", "three");
    let (all, searched) = changes(&a, 0, 20);
    assert_eq!(all, ["1 registers one", "1 registers three"]);
    assert!(searched.notes[0].contains("a gap between"), "{:?}", searched.notes);
}
