//! One node: when attempts start, and what their ends leave behind.

use numax_crdt::{CopyCount, Key};
use numax_jobs::{
    Changes, Event, JOBS, Job, MAX_DELAY_MS, MAX_PAYLOAD_BYTES, Need, NewJob, Outcome, QueueConfig, State,
    Stored, retry_pause_ms,
};

use super::node::{HOUR, Node, keyed, queue};

fn node(attempts: u32) -> Node {
    Node::new(1, QueueConfig { attempts, ..QueueConfig::default() })
}

#[test]
fn a_job_is_retried_after_growing_pauses_and_then_kept_as_failed() {
    let mut node = node(3);
    node.enqueue("k", 0, "{}");
    for (number, early, rest) in [(1, 0, 0), (2, 1599, 401), (3, 3199, 801)] {
        assert!(early == 0 || node.after(early).is_empty());
        let attempt = node.one_after(rest);
        assert_eq!((attempt.number, node.counts()), (number, [0, 1, 0]));
        node.step(Event::Ended(attempt, Outcome::Retry("€".repeat(1000))));
    }
    let stored = Stored::read(&mut node.draft(1), &keyed("k")).unwrap().unwrap().progress;
    assert_eq!((stored.state, stored.attempt, stored.error.len()), (State::Failed, 3, 1023));
    assert!(node.after(node.config.keep_failed_ms - 1).is_empty() && !node.enqueue("k", 0, "{}"));
    assert!(node.after(1).is_empty() && !node.has_maps());
    assert!([15, 1000].iter().all(|attempt| (4 * HOUR..=6 * HOUR).contains(&retry_pause_ms(*attempt, 7))));
}

#[test]
fn a_lost_attempt_counts_but_an_interrupted_or_postponed_one_does_not() {
    let mut node = node(2);
    node.enqueue("k", 0, "{}");
    let attempt = node.one_after(0);
    node.step(Event::Ended(attempt, Outcome::Interrupted));
    let attempt = node.one_after(1000);
    node.turn(|draft, now| attempt.later(draft, HOUR, now));
    // The module was stopped while that turn was being committed.
    node.step(Event::Ended(attempt, Outcome::Interrupted));
    assert!(node.after(HOUR - 1).is_empty());
    assert_eq!(node.one_after(1).number, 1);
    node.restart();
    assert_eq!(node.one_after(0).number, 2);
    node.restart();
    assert_eq!((node.after(0), node.counts()), (vec![], [0, 0, 1]));
    assert_eq!(
        node.turn(|draft, now| numax_jobs::retry(draft, &keyed("k"), node.replica.node(), now)),
        Some(State::Failed)
    );
    assert_eq!(node.one_after(0).number, 1);
}

#[test]
fn delayed_jobs_cause_no_work_and_due_ones_start_in_one_batch() {
    let mut node = node(1);
    let jobs = Vec::from_iter((0..3000).map(|number| node.job("", HOUR + number / 4, "{}")));
    node.turn(|draft, now| jobs.iter().try_for_each(|job| numax_jobs::enqueue(draft, job, now).map(drop)));
    node.restart();
    let works = node.works;
    let peer = Node::new(2, QueueConfig::default());
    node.meet(&peer);
    node.set_facts(|facts| facts.peers.clear());
    assert_eq!((node.scheduler.wake(), node.counts()), (HOUR - 60_000, [3000, 0, 0]));
    assert!(node.after(HOUR - 1).is_empty() && node.works == works);
    let started = node.after(HOUR);
    assert_eq!((started.len(), node.works), (4, works + 1));
    assert!(started.iter().all(|attempt| jobs[..4].iter().any(|job| job.name == attempt.name)));
}

#[test]
fn a_scan_finds_jobs_in_every_state_and_lists_near_and_distant_ones_in_order() {
    let mut node = node(1);
    node.enqueue("", 0, "fails");
    let attempt = node.one_after(0);
    node.step(Event::Ended(attempt, Outcome::Fail("no".to_owned())));
    let jobs: Vec<_> = (0..40)
        .map(|number| NewJob {
            payload: vec![0; 60_000].into(),
            ..node.job("", 1000 + number % 2 * HOUR, "")
        })
        .collect();
    jobs.iter().for_each(|job| assert!(node.add(job)));
    node.restart();
    assert_eq!(node.counts(), [40, 0, 1]);
    let mut ids: Vec<_> = jobs.iter().map(|job| job.name.id).collect();
    ids.sort();
    assert_eq!(node.scheduler.ids(&queue(), Some(State::Waiting), Some(ids[9]), 20), ids[10..30]);
    node.turn(|draft, _| numax_jobs::cancel(draft, &jobs[1].name));
    node.after(0);
    assert_eq!(node.counts(), [39, 0, 1]);
}

#[test]
fn a_refused_commit_starts_nothing_and_is_tried_again() {
    let mut node = node(5);
    node.enqueue("", 0, "{}");
    node.refuses_commits = true;
    assert!(node.after(0).is_empty() && node.after(5000).is_empty());
    node.refuses_commits = false;
    let attempt = node.one_after(1000);
    assert_eq!(attempt.number, 1);
    node.refuses_commits = true;
    node.step(Event::Ended(attempt, Outcome::Fail("no".to_owned())));
    assert_eq!((node.after(5000), node.counts()), (vec![], [0, 1, 0]));
    node.refuses_commits = false;
    assert_eq!((node.after(1000), node.counts()), (vec![], [0, 0, 1]));
}

#[test]
fn a_job_waits_for_its_copies_and_its_majority_without_holding_up_others() {
    let mut node =
        Node::new(1, QueueConfig { copies: CopyCount::Nodes(2), concurrency: 1, ..QueueConfig::default() });
    node.set_facts(|facts| facts.majority = Some(true));
    node.step(Event::CaughtUp(true));
    let locked = node.job("", 0, "locked");
    node.turn(|draft, now| {
        numax_jobs::enqueue(draft, &locked, now)?;
        // As release 0.2.2 stored the job of a turn under a cluster lock.
        draft.as_system(|draft| {
            let key = Key::new(format!("{JOBS}{}", locked.name)).unwrap();
            let job = Job::decode(draft.map_get(&key, b"job")?.unwrap()).unwrap();
            draft.map_set(&key, b"job", Job { needs_majority: true, ..job }.encode())
        })
    });
    assert!(node.after(0).is_empty() && node.enqueue("", 0, "plain") && node.after(0).is_empty());
    let [both, copies] = [true, false].map(|majority| Need { copies: CopyCount::Nodes(2), majority });
    assert_eq!(std::mem::take(&mut node.confirming), [both, copies]);
    node.step(Event::Confirmed(both, false));
    node.step(Event::Confirmed(copies, true));
    let plain = node.one_after(0);
    assert_eq!(plain.payload, "plain");
    node.finish(plain);
    assert!(node.after(1000).is_empty() && node.confirming == [both]);
    node.step(Event::Confirmed(both, true));
    assert_eq!(node.one_after(0).payload, "locked");
}

#[test]
fn a_scan_finds_what_has_changed_without_a_notice() {
    let mut node = node(1);
    node.enqueue("old", HOUR, "{}");
    node.turn(|draft, _| numax_jobs::set_paused(draft, &queue(), true));
    node.after(0);
    node.turn(|draft, _| numax_jobs::cancel(draft, &keyed("old")));
    node.turn(|draft, _| numax_jobs::set_paused(draft, &queue(), false));
    node.enqueue("new", 0, "new");
    node.notices();
    let mut gap = Changes::default();
    gap.note_gap();
    node.step(Event::Changed(gap));
    node.step(Event::Confirmed(Need::DURABLE, true));
    assert_eq!((node.one_after(0).payload, node.counts()), ("new".into(), [0, 1, 0]));
}

#[test]
fn arguments_beyond_the_limits_are_refused() {
    let mut node = node(1);
    let job = node.job("k", 0, "");
    for (bad, words) in [
        (
            NewJob { payload: vec![0; MAX_PAYLOAD_BYTES + 1].into(), ..job.clone() },
            "the payload has 65537 bytes",
        ),
        (NewJob { delay_ms: MAX_DELAY_MS + 1, ..job.clone() }, "366 days"),
        (NewJob { key: Some(String::new()), ..job.clone() }, "is empty"),
        (NewJob { key: Some("k".repeat(1025)), ..job }, "1025 bytes"),
    ] {
        let mut draft = node.draft(1);
        assert!(
            numax_jobs::enqueue(&mut draft, &bad, 0).unwrap_err().to_string().contains(words)
                && draft.is_empty()
        );
    }
}
