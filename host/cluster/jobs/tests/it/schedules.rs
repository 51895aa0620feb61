//! Each occurrence of a schedule runs at most once, and the next one is always stored.

use numax_cron::{Schedule, Zone};
use numax_jobs::{Attempt, Event, QueueConfig, State, cancel, set_paused};

use super::node::{HOUR, Node, START, queue};

fn config(expression: &str) -> QueueConfig {
    let schedule = Some(Schedule::parse(expression, Zone::default()).unwrap());
    QueueConfig { schedule, remember_ms: 0, ..QueueConfig::default() }
}

/// Finishes the attempts that start within this time, and returns their occurrences in minutes since the start.
fn minutes_after(node: &mut Node, ms: u64) -> Vec<u64> {
    let started = node.after(ms);
    let finish = |attempt: Attempt| {
        let time: u64 = std::str::from_utf8(&attempt.payload).unwrap().parse().unwrap();
        node.finish(attempt);
        (time - START) / 60_000
    };
    started.into_iter().map(finish).collect()
}

#[test]
fn occurrences_that_were_missed_or_paused_run_once() {
    let mut node = Node::new(1, config("0 * * * *"));
    assert_eq!(minutes_after(&mut node, HOUR), [60]);
    node.now.wall_ms += 5 * HOUR + 1;
    node.restart();
    assert_eq!((minutes_after(&mut node, 0), minutes_after(&mut node, HOUR)), (vec![120], vec![420]));
    node.turn(|draft, _| set_paused(draft, &queue(), true));
    assert!((0..4).all(|_| node.after(HOUR).is_empty()));
    node.turn(|draft, _| set_paused(draft, &queue(), false));
    assert_eq!((minutes_after(&mut node, 0), node.counts()), (vec![480], [1, 0, 0]));
}

#[test]
fn a_changed_schedule_replaces_its_occurrence_unless_that_is_due() {
    let mut node = Node::new(1, config("0 * * * *"));
    node.config = config("30 * * * *");
    node.declare();
    assert_eq!((node.counts(), minutes_after(&mut node, HOUR)), ([1, 0, 0], vec![30]));
    let next = node.scheduler.ids(&queue(), Some(State::Waiting), None, 9);
    node.turn(|draft, _| cancel(draft, &queue().job(next[0])));
    node.after(0);
    assert!(node.after(60_000).is_empty() && node.counts() == [1, 0, 0]);
    node.now.wall_ms += HOUR;
    node.config = QueueConfig::default();
    node.restart();
    assert_eq!(minutes_after(&mut node, 0), [90]);
    assert!(!node.has_maps());
}

#[test]
fn a_queue_that_every_node_has_dropped_loses_only_its_occurrence() {
    let dropped = || Event::Module("shop".to_owned(), Default::default());
    let mut home = Node::new(1, config("0 * * * *"));
    let mut peer = Node::new(2, QueueConfig::default());
    home.enqueue("", HOUR, "{}");
    home.step(Event::Stopped("shop".to_owned()));
    assert_eq!(home.counts(), [2, 0, 0]);
    home.meet(&peer);
    home.step(dropped());
    assert_eq!(home.counts(), [2, 0, 0]);
    peer.step(dropped());
    home.meet(&peer);
    assert_eq!(home.counts(), [1, 0, 0]);
    home.declare();
    assert_eq!(home.counts(), [2, 0, 0]);
}

#[test]
fn clocks_two_hours_apart_repeat_no_occurrence() {
    let mut slow = Node::new(1, config("0 * * * *"));
    let mut fast = Node::new(2, config("0 * * * *"));
    fast.now.wall_ms += 2 * HOUR;
    slow.meet(&fast);
    fast.meet(&slow);
    let mut runs = Vec::new();
    for _ in 0..48 {
        slow.pull(&fast);
        runs.extend(minutes_after(&mut slow, HOUR / 2));
        fast.pull(&slow);
        runs.extend(minutes_after(&mut fast, HOUR / 2));
    }
    runs.sort_unstable();
    assert!(runs.len() >= 12 && runs.is_sorted_by(|a, b| a < b), "{runs:?}");
}

#[test]
fn a_schedule_goes_on_after_a_clock_that_was_a_little_ahead_is_corrected() {
    for (lead_ms, is_restarted) in [(HOUR / 6, false), (HOUR / 6, true), (2 * HOUR, false), (2 * HOUR, true)]
    {
        let mut node = Node::new(1, QueueConfig::default());
        node.now.wall_ms += lead_ms;
        node.config = config("*/5 * * * *");
        node.declare();
        node.now.wall_ms = START;
        if is_restarted {
            node.restart();
        }
        assert!(node.after(60_000).is_empty());
        for minute in (5..=150).step_by(5) {
            assert_eq!(minutes_after(&mut node, 5 * 60_000), [minute]);
        }
        assert_eq!(node.counts(), [1, 0, 0]);
    }
}

#[test]
fn a_schedule_goes_on_after_a_clock_that_was_far_ahead_is_corrected() {
    for is_restarted in [false, true] {
        let mut node = Node::new(1, config("0 * * * *"));
        node.now.wall_ms += 1000 * HOUR;
        assert_eq!(minutes_after(&mut node, 0), [60]);
        node.now.wall_ms = START;
        if is_restarted {
            node.restart();
        }
        // The first occurrence has run early, and is not repeated.
        let runs = Vec::from_iter((0..6).flat_map(|_| minutes_after(&mut node, HOUR / 2)));
        assert_eq!((runs, node.counts()), (vec![120, 180], [1, 0, 0]));
    }
}

/// Gives each node the batches of the others, and then moves its clocks. Returns the occurrences that have run.
fn minutes_of_all_after(nodes: &mut [Node], ms: u64) -> Vec<u64> {
    let mut runs = Vec::new();
    for _ in 0..nodes.len() {
        let (node, others) = nodes.split_first_mut().unwrap();
        others.iter().for_each(|other| node.pull(other));
        runs.extend(minutes_after(node, ms));
        nodes.rotate_left(1);
    }
    runs
}

fn meet_all(nodes: &mut [Node]) {
    for _ in 0..nodes.len() {
        let (node, others) = nodes.split_first_mut().unwrap();
        others.iter().for_each(|other| node.meet(other));
        nodes.rotate_left(1);
    }
}

#[test]
fn a_schedule_goes_on_after_a_clock_has_left_occurrences_on_several_homes() {
    for live in [3, 2, 1] {
        let mut nodes = Vec::from_iter((1..=3).map(|id| {
            let mut node = Node::new(id, QueueConfig::default());
            node.now.wall_ms += HOUR + u64::from(id) * 5 * 60_000;
            node.config = config("*/5 * * * *");
            node.declare();
            node.now.wall_ms = START;
            node
        }));
        assert!(minutes_of_all_after(&mut nodes, 0).is_empty());
        nodes.truncate(live);
        meet_all(&mut nodes);
        let runs = Vec::from_iter((0..92).flat_map(|_| minutes_of_all_after(&mut nodes, 60_000)));
        assert_eq!(runs, Vec::from_iter((5..=90).step_by(5)), "{live} nodes are live");
        assert!(nodes.iter().all(|node| node.counts() == [1, 0, 0]));
    }
}

#[test]
fn nodes_do_not_undo_each_others_work_while_a_clock_is_ahead() {
    for lead_ms in [2 * HOUR, 1000 * HOUR] {
        let mut nodes = [1, 2].map(|id| Node::new(id, QueueConfig::default()));
        nodes[1].now.wall_ms += lead_ms;
        meet_all(&mut nodes);
        for node in &mut nodes {
            node.config = config("0 * * * *");
        }
        nodes[0].declare();
        minutes_of_all_after(&mut nodes, 0);
        nodes[1].declare();
        let mut runs = Vec::new();
        for hour in 0..12 {
            runs.extend((0..5).flat_map(|_| minutes_of_all_after(&mut nodes, HOUR / 10)));
            let settled = nodes[0].replica.vector();
            runs.extend((0..4).flat_map(|_| minutes_of_all_after(&mut nodes, HOUR / 10)));
            assert_eq!(nodes[0].replica.vector(), settled, "hour {hour}, with a lead of {lead_ms} ms");
            runs.extend(minutes_of_all_after(&mut nodes, HOUR / 10));
        }
        runs.sort_unstable();
        assert!(runs.len() >= 10 && runs.is_sorted_by(|a, b| a < b), "{runs:?}");
    }
}
