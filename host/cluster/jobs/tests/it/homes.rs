//! Which node runs a job.

use numax_jobs::{Event, Facts, NewJob, QueueConfig};

use super::node::{HOUR, Node, keyed};

fn node(id: u8) -> Node {
    Node::new(id, QueueConfig::default())
}

#[test]
fn one_node_takes_over_the_due_jobs_of_a_home_that_cannot_run_them() {
    let reasons: [fn(&mut Node); 3] = [
        |home| home.set_facts(|facts| facts.cannot_write = true),
        |home| home.set_facts(|facts| facts.is_restored = true),
        |home| home.step(Event::Module("shop".to_owned(), Default::default())),
    ];
    for reason in reasons {
        let mut home = node(1);
        let mut b = node(2);
        let mut c = node(3);
        b.meet(&c);
        c.meet(&b);
        home.enqueue("", 1, "due");
        home.enqueue("", 2 * HOUR, "delayed");
        for other in [&mut b, &mut c] {
            other.meet(&home);
            other.pull(&home);
            assert!(other.after(0).is_empty() && other.after(HOUR).is_empty());
        }
        reason(&mut home);
        assert!(home.after(HOUR).is_empty());
        let taken = [&mut b, &mut c].map(|other| {
            other.meet(&home);
            assert!(other.after(1999).is_empty());
            other.after(1)
        });
        assert_eq!(Vec::from_iter(taken.concat().into_iter().map(|attempt| attempt.payload)), ["due"]);
        assert_eq!(b.scheduler.first_home(&keyed("k")), c.scheduler.first_home(&keyed("k")));
    }
}

#[test]
fn a_node_without_a_majority_runs_only_its_new_jobs_until_it_has_caught_up() {
    let mut a = node(1);
    let b = node(2);
    a.meet(&b);
    a.set_facts(|facts| facts.majority = Some(true));
    // This job is new while the node catches up for the first time, and old afterwards.
    a.enqueue("", HOUR, "old");
    a.after(0);
    a.step(Event::CaughtUp(true));
    a.set_facts(|facts| facts.majority = Some(false));
    assert!((0..20).all(|key| a.scheduler.first_home(&keyed(&key.to_string())) == a.replica.node()));
    a.enqueue("", 0, "new");
    assert_eq!(a.one_after(HOUR).payload, "new");
    a.set_facts(|facts| facts.majority = Some(true));
    assert!(a.after(HOUR).is_empty() && a.catch_ups == 2);
    a.step(Event::CaughtUp(true));
    assert_eq!(a.one_after(0).payload, "old");
}

#[test]
fn a_restarted_node_waits_for_its_peers_for_ten_seconds() {
    let mut a = node(1);
    a.enqueue("", 0, "{}");
    a.facts = Facts { is_behind: true, ..Facts::default() };
    a.restart();
    assert!(a.after(9999).is_empty());
    a.one_after(1);
}

#[test]
fn a_clock_that_is_two_hours_behind_delays_only_delayed_jobs() {
    let mut slow = node(1);
    let mut fast = node(2);
    fast.now.wall_ms += 2 * HOUR;
    slow.meet(&fast);
    for (delay_ms, payload) in [(0, "now"), (1, "delayed")] {
        let job = NewJob { home: slow.replica.node(), ..fast.job("", delay_ms, payload) };
        fast.add(&job);
    }
    fast.enqueue("", 0, "running");
    fast.meet(&slow);
    fast.one_after(0);
    slow.pull(&fast);
    assert_eq!(slow.one_after(0).payload, "now");
    slow.set_facts(|facts| facts.peers.clear());
    assert_eq!(slow.one_after(2000).payload, "running");
    assert_eq!(slow.one_after(2 * HOUR).payload, "delayed");
}

#[test]
fn a_node_that_can_write_again_runs_only_its_new_jobs_until_it_has_caught_up() {
    let mut home = node(1);
    let mut heir = node(2);
    // The node is behind while it enqueues the jobs, so they count as new until its disk is full.
    home.facts.is_behind = true;
    home.restart();
    home.meet(&heir);
    home.enqueue("", HOUR, "taken");
    home.enqueue("", 2 * HOUR, "kept");
    home.after(0);
    home.set_facts(|facts| facts.is_behind = false);
    heir.pull(&home);
    home.set_facts(|facts| facts.cannot_write = true);
    heir.meet(&home);
    assert!(heir.after(HOUR - 60_000).is_empty());
    let taken = heir.one_after(60_000);
    heir.finish(taken);

    assert!(home.after(2 * HOUR).is_empty());
    home.set_facts(|facts| facts.cannot_write = false);
    home.enqueue("", 0, "new");
    assert_eq!(home.one_after(0).payload, "new");
    assert!(home.announced.is_behind && home.peer_catch_ups == 1);

    // A catch-up does not count if the disk was full again meanwhile.
    [true, false].into_iter().for_each(|is_full| home.set_facts(|facts| facts.cannot_write = is_full));
    home.step(Event::CaughtUpWithPeers);
    assert!(home.after(0).is_empty() && home.peer_catch_ups == 2);
    home.pull(&heir);
    home.step(Event::CaughtUpWithPeers);
    assert_eq!(home.one_after(0).payload, "kept");
}

#[test]
fn a_node_that_is_new_to_jobs_neither_runs_restored_jobs_nor_ends_their_pause() {
    let mut restored = node(1);
    let mut new = node(2);
    let mut other = node(3);
    restored.set_facts(|facts| facts.is_restored = true);
    restored.enqueue("", 0, "{}");
    for node in [&mut new, &mut other] {
        node.set_facts(|facts| facts.is_new = true);
        restored.meet(node);
    }
    assert_eq!([true, false].map(|has_jobs| restored.facts.witnesses(has_jobs).count()), [0, 2]);
    new.meet(&restored);
    new.pull(&restored);
    assert!(new.after(0).is_empty() && new.after(HOUR).is_empty());
    new.set_facts(|facts| facts.is_new = false);
    new.one_after(2000);
}
