//! What the clean-up removes, and what it must leave.

use numax_crdt::NodeId;
use numax_expiry::Trust::{Confirmed, Disputed, Unconfirmed};
use numax_expiry::{Cleaner, FINISHED_JOBS, Family, GRACE_MS, RECEIPTS, WRITER, WRITER_DELAY_MS};

use crate::node::{HOUR, Node, key};

/// Writes `count` keys. Key `n` expires after `n + 1` seconds.
fn fill(node: &Node, count: u64) {
    node.turn(|draft, now| {
        (0..count).try_for_each(|n| {
            numax_expiry::set(draft, &key(&format!("k{n}")), "v".into(), (n + 1) * 1000, now)
        })
    });
}

#[test]
fn the_writer_removes_first_and_no_row_is_left_on_any_node() {
    let mut a = Node::new(1);
    let mut b = Node::new(2);
    a.set("value", "v", 1000);
    a.increment("counter", 1, 1000);
    b.receive(&a);
    a.at(999 + WRITER_DELAY_MS).clean(Confirmed);
    b.at(999 + GRACE_MS).clean(Confirmed);
    assert_eq!((a.rows(), b.rows()), (4, 4));
    a.at(1000 + WRITER_DELAY_MS).clean(Confirmed);
    b.receive(&a);
    assert_eq!((a.rows(), b.rows()), (0, 0));
}

#[test]
fn another_node_removes_after_the_grace_period_if_peers_confirm_its_clock() {
    let a = Node::new(1);
    let mut b = Node::new(2);
    a.set("k", "v", 1000);
    b.receive(&a);
    b.at(1000 + GRACE_MS).clean(Unconfirmed);
    assert_eq!(b.rows(), 2);
    b.at(1000 + 2 * GRACE_MS).clean(Confirmed);
    assert_eq!(b.rows(), 0);
}

#[test]
fn a_write_that_the_cleaner_has_not_seen_survives() {
    let mut a = Node::new(1);
    let mut b = Node::new(2);
    a.set("local", "old", 1);
    a.set("remote", "old", 1);
    b.receive(&a);
    b.at(HOUR).set("remote", "new", HOUR);
    let mut removals = a.draft(WRITER);
    let now = a.at(HOUR).now(Confirmed);
    assert_eq!(a.cleaner.step(&mut removals, now).unwrap(), 2);
    assert!(!removals.is_empty());
    a.set("local", "new", HOUR);
    a.commit(removals);
    a.receive(&b);
    b.receive(&a);
    for node in [&a, &b] {
        assert_eq!([node.get("local"), node.get("remote")], [Some("new".to_owned()), Some("new".to_owned())]);
    }
}

#[test]
fn a_value_that_lost_does_not_come_back() {
    // The winner's node has the loser, or only the loser's node has both.
    for winner_has_both in [true, false] {
        let mut loser = Node::new(1);
        let mut winner = Node::new(2);
        loser.set("k", "older", HOUR);
        winner.at(1).set("k", "newer", 10_000);
        if winner_has_both {
            winner.receive(&loser);
        } else {
            loser.clean(Confirmed);
            loser.receive(&winner);
            loser.clean(Confirmed);
            assert_eq!(loser.get("k").as_deref(), Some("newer"));
        }
        winner.at(20_000).clean(Confirmed);
        loser.at(20_000).receive(&winner);
        winner.receive(&loser);
        assert_eq!((loser.get("k"), winner.get("k"), loser.rows(), winner.rows()), (None, None, 0, 0));
    }
}

#[test]
fn a_clock_that_is_two_hours_ahead_removes_nothing() {
    let right = Node::new(1);
    let mut ahead = Node::new(2);
    right.set("theirs", "v", HOUR);
    ahead.set("own", "v", HOUR);
    ahead.receive(&right);
    assert_eq!(ahead.at(2 * HOUR).get("theirs"), None);
    ahead.clean(Disputed);
    assert_eq!(ahead.rows(), 4);
    // Cut off from its peers, it cannot know, and still leaves their values.
    ahead.clean(Unconfirmed);
    right.receive(&ahead);
    assert_eq!(right.get("theirs").as_deref(), Some("v"));
}

#[test]
fn after_the_first_scan_only_changed_and_due_keys_are_visited() {
    let mut node = Node::new(1);
    fill(&node, 700);
    assert!(node.clean(Confirmed) >= 700);
    assert_eq!(node.at(1999).clean(Confirmed), 0);
    assert_eq!(node.at(100_000 + WRITER_DELAY_MS).clean(Confirmed), 100);
    node.set("k699", "sooner", 1);
    assert_eq!(node.clean(Confirmed), 1);
    assert_eq!(node.at(200_000 + WRITER_DELAY_MS).clean(Confirmed), 101);
    assert_eq!(node.rows(), 2 * 499);
}

#[test]
fn keys_that_do_not_fit_the_schedule_are_found_by_a_later_scan() {
    let mut node = Node::new(1);
    node.cleaner = Cleaner::with_memory(NodeId([1; 32]), &[Family::EXPIRING], 2100);
    fill(&node, 100);
    node.clean(Confirmed);
    assert_eq!(node.at(59_999).clean(Confirmed), 10, "a scan is followed by a pause");
    node.at(60_000).clean(Confirmed);
    assert_eq!(node.rows(), 2 * 41);
    node.at(120_000).clean(Confirmed);
    assert_eq!(node.rows(), 0);
}

#[test]
fn receipts_and_marks_of_finished_jobs_are_removed_and_other_reserved_keys_stay() {
    // The cleaner learns of them from the applied batches, or from a scan after a restart.
    for restarts in [false, true] {
        let mut node = Node::new(1);
        node.clean(Confirmed);
        for name in
            [format!("{RECEIPTS}shop/order"), format!("{FINISHED_JOBS}shop/mail/1"), "__nx/other".to_owned()]
        {
            node.turn(|draft, now| {
                draft.as_system(|draft| numax_expiry::set(draft, &key(&name), "".into(), 1000, now))
            });
        }
        if restarts {
            node.follow();
            node.cleaner = Cleaner::new(NodeId([1; 32]), &[Family::EXPIRING]);
        }
        node.at(999 + WRITER_DELAY_MS).clean(Confirmed);
        assert_eq!(node.rows(), 6);
        node.at(1000 + WRITER_DELAY_MS).clean(Confirmed);
        assert_eq!(node.rows(), 2);
    }
}
