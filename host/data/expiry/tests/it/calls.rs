//! What reads return.

use numax_expiry::{MAX_DURATION_MS, MAX_VALUE_BYTES, count, increment, remove, set};
use numax_replica::DraftError;

use crate::node::{HOUR, Node, START, key};

#[test]
fn a_value_is_visible_until_its_deadline_and_the_later_write_wins_with_its_own() {
    let mut a = Node::new(1);
    let mut b = Node::new(2);
    a.set("k", "long", HOUR);
    b.at(1).set("k", "short", 100);
    a.receive(&b);
    b.receive(&a);
    for node in [&mut a, &mut b] {
        assert_eq!(node.at(100).get("k").as_deref(), Some("short"));
        assert_eq!(node.at(101).get("k"), None);
    }
}

#[test]
fn concurrent_turns_and_nodes_lose_no_increment() {
    let mut a = Node::new(1);
    let b = Node::new(2);
    let mut turns = [a.draft(1), a.draft(2)];
    for turn in &mut turns {
        assert_eq!(increment(turn, &key("k"), 2, 1000, START).unwrap(), 2);
        assert_eq!(increment(turn, &key("k"), 1, 1000, START).unwrap(), 3);
    }
    turns.into_iter().for_each(|turn| a.commit(turn));
    assert_eq!(b.increment("k", 10, 1000), 10);
    a.receive(&b);
    assert_eq!(a.at(999).increment("k", 1, 1000), 17);
    b.receive(&a);
    assert_eq!((b.count("k", 1000), b.count("k", 2000)), (17, 0));
    assert_eq!(a.at(1000).increment("k", u64::MAX, 1000), u64::MAX);
    assert_eq!(a.increment("k", 1, 1000), u64::MAX);
}

#[test]
fn a_removal_resets_the_counts_that_it_has_seen() {
    let a = Node::new(1);
    let b = Node::new(2);
    a.increment("k", 5, HOUR);
    b.increment("k", 7, HOUR);
    a.receive(&b);
    a.set("k", "v", HOUR);
    a.turn(|draft, now| {
        assert_eq!(increment(draft, &key("k"), 100, HOUR, now)?, 112);
        remove(draft, &key("k"), now)?;
        assert_eq!(count(draft, &key("k"), HOUR, now)?, 0);
        increment(draft, &key("k"), 1, HOUR, now)
    });
    b.receive(&a);
    assert_eq!((a.count("k", HOUR), b.count("k", HOUR), b.get("k")), (1, 1, None));
    b.turn(|draft, now| remove(draft, &key("k"), now));
    assert_eq!(b.rows(), 0);
}

#[test]
fn durations_and_values_out_of_range_are_refused_and_write_nothing() {
    let node = Node::new(1);
    let mut draft = node.draft(1);
    let key = key("k");
    for ms in [0, MAX_DURATION_MS + 1, u64::MAX] {
        let errors = [
            set(&mut draft, &key, "v".into(), ms, START).unwrap_err(),
            increment(&mut draft, &key, 1, ms, START).unwrap_err(),
            count(&draft, &key, ms, START).unwrap_err(),
        ];
        assert!(errors.iter().all(|it| matches!(it, DraftError::Invalid(why) if why.contains("3,650 days"))));
    }
    assert!(set(&mut draft, &key, vec![0; MAX_VALUE_BYTES + 1].into(), 1, START).is_err());
    assert!(draft.is_empty());
    set(&mut draft, &key, vec![0; MAX_VALUE_BYTES].into(), MAX_DURATION_MS, START).unwrap();
    node.commit(draft);
}
