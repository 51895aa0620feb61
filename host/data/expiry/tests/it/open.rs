//! Totals that include the node's other open turns.

use std::sync::Arc;

use numax_expiry::{OpenIncrements, TurnIncrements};
use numax_replica::Draft;

use crate::node::{HOUR, Node, START, key};

struct Turn(Draft, TurnIncrements);

impl Turn {
    fn add(&mut self, by: u64) -> u64 {
        self.1.increment(&mut self.0, &key("k"), by, HOUR, START).unwrap()
    }
}

fn turns<const N: usize>(node: &Node) -> [Turn; N] {
    let open = Arc::<OpenIncrements>::default();
    std::array::from_fn(|writer| Turn(node.draft(writer as u64), TurnIncrements::new(open.clone())))
}

#[test]
fn an_increment_counts_once_at_each_stage_of_its_commit() {
    let node = Node::new(1);
    let [mut first, mut second] = turns(&node);
    assert_eq!((first.add(2), second.add(1)), (2, 3));
    let submitted = first.1.submit().unwrap();
    assert_eq!(second.add(1), 4);
    node.commit(first.0);
    assert_eq!(second.add(1), 5);
    submitted.committed();
    assert_eq!((second.add(1), second.add(0)), (6, 6));
}

#[test]
fn increments_that_will_not_be_committed_stop_counting() {
    let node = Node::new(1);
    let [mut dropped, mut failed, mut rolled_back, mut reset, mut reader] = turns(&node);
    assert_eq!([dropped.add(1), failed.add(10), rolled_back.add(100), reset.add(1000)], [1, 11, 111, 1111]);
    drop(dropped);
    drop(failed.1.submit());
    rolled_back.1.rollback();
    assert_eq!(reader.add(0), 1000);
    reset.1.remove(&mut reset.0, &key("k"), START).unwrap();
    assert_eq!((reader.add(0), reset.add(u64::MAX), reader.add(u64::MAX)), (0, u64::MAX, u64::MAX));
}
