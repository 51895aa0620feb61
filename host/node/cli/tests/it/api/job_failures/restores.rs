//! The pause after a restore.

use super::{App, Node, has_jobs, run, stop, until};

const PAUSED: &str = "numax jobs resume";

/// Makes a backup in which one job runs, and lets that job end.
fn back_up(app: &App, node: &Node) {
    run(node, &app.mail(""));
    app.receiver.reaches(1);
    app.ok("snapshot create --data a");
    app.receiver.set_responding(true);
    app.ends_with((node, "a"), 1);
}

fn is_paused(app: &App, data: &str) -> bool {
    app.site.numax(&format!("status --data {data}")).out.contains(PAUSED)
}

#[test]
fn a_restored_node_and_those_that_join_it_run_no_job_until_one_is_resumed() {
    let app = App::new("");
    let original = app.alone("a", "--snapshot-dir backups");
    back_up(&app, &original);
    app.site.numax("snapshot restore latest --snapshots backups --data copy").expect(0, &[PAUSED]);
    stop(app.alone("copy", ""));

    let mut copy = app.member("copy", None, "");
    copy.process.line(PAUSED);
    let joiner = app.member("joiner", Some(&copy), "");
    run(&joiner, &app.mail(""));
    has_jobs(&copy, [1, 1, 0]);
    stop(joiner);
    let joiner = app.member("joiner", Some(&copy), "");
    assert!(is_paused(&app, "copy") && is_paused(&app, "joiner") && app.receiver.count() == 1);

    app.ok("jobs resume --data copy");
    until("both have resumed", || !is_paused(&app, "copy") && !is_paused(&app, "joiner"));
    until("both jobs have run", || app.receiver.count() >= 3);
    has_jobs(&joiner, [0, 0, 0]);
    stop(copy);
    let _copy = app.alone("copy", "");
    assert!(!is_paused(&app, "copy"));
}

#[test]
fn a_restore_from_the_archive_pauses_too() {
    let app = App::new("");
    let original = app.alone("a", "--history 30d --snapshot-dir backups");
    back_up(&app, &original);
    stop(original);
    app.ok("snapshot restore --at latest --snapshots backups --data copy");
    let _copy = app.alone("copy", "");
    assert!(is_paused(&app, "copy"));
}

#[test]
fn a_restored_member_resumes_by_itself_and_repeats_no_job() {
    let app = App::new("");
    let a = app.member("a", None, "--snapshot-dir backups");
    let b = app.member("b", Some(&a), "");
    back_up(&app, &a);
    stop(a);
    app.ok("snapshot restore latest --snapshots backups --data a");
    let mut a = app.member("a", Some(&b), "");
    a.process.line("may run jobs again");
    run(&a, &app.mail(""));
    app.ends_with((&a, "a"), 2);
    assert_eq!(app.receiver.count(), 2);
}

#[test]
fn nodes_that_are_new_to_jobs_take_the_pause_on_in_any_order() {
    let app = App::new("schedule = '0 0 29 2 *'");
    let original = app.alone("a", "--snapshot-dir backups");
    run(&original, &app.mail(""));
    app.receiver.reaches(1);
    app.ok("snapshot create --data a");
    drop(original);
    app.receiver.set_responding(true);
    app.ok("snapshot restore latest --snapshots backups --data copy");

    // This node runs before the restored one, and stores its schedule's occurrence.
    let early = app.member("early", None, "");
    has_jobs(&early, [1, 0, 0]);
    let copy = app.member("copy", Some(&early), "");
    until("the early node has paused", || is_paused(&app, "early"));

    // An upgraded node has the restored rows, and neither of the two files.
    stop(early);
    std::fs::remove_file(app.site.path().join("early/jobs-paused")).unwrap();
    let upgraded = app.member("early", Some(&copy), "");
    until("the upgraded node has paused", || is_paused(&app, "early"));
    assert!(is_paused(&app, "copy") && app.receiver.count() == 1);

    app.ok("jobs resume --data early");
    until("both have resumed", || !is_paused(&app, "copy") && !is_paused(&app, "early"));
    until("the job has run", || run(&upgraded, "count=sent") != "0");
}
