//! Reloads and shutdowns.

use super::{App, has_jobs, run, stop, until};

#[test]
fn an_attempt_outlives_a_reload_and_the_jobs_of_a_dropped_queue_wait() {
    let app = App::new("concurrency = 1\nattempts = 1");
    let node = app.alone("a", "--shutdown-timeout 10m");
    run(&node, &[app.mail(""), app.mail("")].join(";"));
    app.receiver.reaches(1);
    app.write_policy("");
    app.ok("reload jobs --data a");
    app.receiver.set_responding(true);
    has_jobs(&node, [1, 0, 0]);
    assert_eq!((run(&node, "count=sent"), app.receiver.count()), ("1".to_owned(), 1));

    // A node without any queue still finds them.
    stop(node);
    let node = app.alone("a", "");
    until("the status warns", || app.site.numax("status --data a").out.contains("the queue mail"));
    app.write_policy("[queues.mail]");
    app.ok("reload jobs --data a");
    app.ends_with((&node, "a"), 2);
}

#[test]
fn an_attempt_that_a_reload_or_a_shutdown_interrupts_does_not_count() {
    let app = App::new("attempts = 1");
    let node = app.alone("a", "");
    run(&node, &app.mail(""));
    app.receiver.reaches(1);
    app.ok("reload jobs --data a");
    app.receiver.reaches(2);
    stop(node);
    app.receiver.set_responding(true);
    app.ends_with((&app.alone("a", ""), "a"), 1);
    assert_eq!(app.receiver.count(), 3);
}

#[test]
fn a_module_with_only_a_job_handler_stays_and_runs_its_schedule() {
    let app = App::new("schedule = '0 3 * * *'\ntimezone = 'Europe/Berlin'");
    app.site.write("jobs.wasm", super::guest("examples/worker"));
    let node = app.alone("a", "");
    has_jobs(&node, [1, 0, 0]);
    assert!(app.ok("modules --json --data a").contains("\"running\""));
}

#[test]
fn a_dropped_queue_leaves_no_occurrence_after_a_reload_or_a_restart() {
    // Its occurrence is far away, so it does not become due during the test.
    const SCHEDULED: &str = "[queues.mail]\nschedule = '0 3 29 2 *'";
    let app = App::new("");
    app.write_policy(SCHEDULED);
    let node = app.alone("a", "");
    has_jobs(&node, [1, 0, 0]);
    app.write_policy("");
    app.ok("reload jobs --data a");
    app.ends_with((&node, "a"), 0);

    app.write_policy(SCHEDULED);
    app.ok("reload jobs --data a");
    has_jobs(&node, [1, 0, 0]);
    stop(node);
    app.write_policy("");
    let node = app.alone("a", "");
    until("no queue is listed", || node.get("queues")["queues"].as_array().unwrap().is_empty());
    app.ends_with((&node, "a"), 0);
}
