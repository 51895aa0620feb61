//! Jobs with a key: duplicates run once, and a job that replaces another survives that one's end.

use numax_jobs::{NewJob, QueueConfig, cancel, enqueue};

use super::node::{HOUR, Node, keyed};

fn pair() -> (Node, Node) {
    let mut a = Node::new(1, QueueConfig::default());
    let mut b = Node::new(2, QueueConfig::default());
    a.meet(&b);
    b.meet(&a);
    (a, b)
}

#[test]
fn a_key_is_taken_until_it_is_cancelled_or_forgotten() {
    let (mut node, _) = pair();
    assert!(node.enqueue("k", HOUR, "{}") && !node.enqueue("k", 0, "{}"));
    assert_eq!([(); 2].map(|()| node.turn(|draft, _| cancel(draft, &keyed("k")))), [true, false]);
    assert!(node.enqueue("k", 0, "{}"));
    let attempt = node.one_after(0);
    node.finish(attempt);
    assert!(!node.has_maps() && node.after(24 * HOUR - 1).is_empty() && !node.enqueue("k", 0, "{}"));
    assert!(node.after(1).is_empty() && node.enqueue("k", 0, "{}"));
}

#[test]
fn turns_that_enqueue_one_key_at_once_give_one_run() {
    let (mut a, mut b) = pair();
    let mut late = [a.draft(2), a.draft(3)].map(|mut draft| {
        assert!(enqueue(&mut draft, &a.job("k", 0, "late"), a.now.wall_ms).unwrap());
        Some(draft)
    });
    let remote = NewJob { home: a.replica.node(), ..b.job("k", 0, "remote") };
    assert!(a.enqueue("k", 0, "first") && b.add(&remote));
    let attempt = a.one_after(0);
    a.commit(late[0].take().unwrap()).unwrap();
    a.pull(&b);
    assert!(a.after(0).is_empty());
    a.finish(attempt);
    a.commit(late[1].take().unwrap()).unwrap();
    assert!(a.after(0).is_empty());
    b.pull(&a);
    assert!(b.after(0).is_empty() && !a.has_maps() && !b.has_maps());
}

#[test]
fn a_moved_job_survives_the_end_of_the_old_one() {
    for is_concurrent in [false, true] {
        let (mut a, mut b) = pair();
        a.enqueue("k", 0, "old");
        b.pull(&a);
        let old = a.one_after(0);
        let new = NewJob { home: a.replica.node(), ..b.job("k", HOUR, "new") };
        assert!(b.turn(|draft, now| Ok(cancel(draft, &new.name)? && enqueue(draft, &new, now)?)));
        if !is_concurrent {
            a.pull(&b);
        }
        a.finish(old);
        a.pull(&b);
        assert!(a.after(0).is_empty());
        let attempt = a.one_after(HOUR);
        assert_eq!((&attempt.payload[..], attempt.number), (&b"new"[..], 1));
        a.finish(attempt);
        assert!(!a.has_maps());
    }
}

#[test]
fn the_field_of_a_job_that_was_cancelled_meanwhile_is_removed() {
    let (mut a, mut b) = pair();
    a.enqueue("k", 0, "{}");
    b.pull(&a);
    a.one_after(0);
    b.turn(|draft, _| cancel(draft, &keyed("k")));
    b.pull(&a);
    assert!(b.has_maps() && b.after(0).is_empty() && !b.has_maps());
}
