//! Kills, lost disks, partitions and wrong clocks. A side of a partition is a node that runs while the others are down.

use std::process::Command;

use super::{App, Node, has_jobs, run, run_when_possible, stop, until};
use crate::program::Running;

const VOTERS: &str = "--voter a --voter b --voter c";

#[test]
fn a_job_that_keeps_killing_its_node_runs_out_of_attempts() {
    let app = App::new("attempts = 2");
    let mut node = app.alone("a", "");
    run(&node, &app.mail(""));
    for attempt in 1..=2 {
        app.receiver.reaches(attempt);
        drop(node);
        node = app.alone("a", "");
    }
    node.process.line("the node stopped or was cut off during the attempt");
    has_jobs(&node, [0, 0, 1]);
    assert_eq!(app.receiver.count(), 2);
}

#[test]
fn a_peer_takes_over_from_a_dead_home_which_does_not_repeat_the_job_when_it_returns() {
    let app = App::new("");
    let a = app.member("a", None, "");
    let b = app.member("b", Some(&a), "");
    run(&a, &app.mail(""));
    app.receiver.reaches(1);
    has_jobs(&b, [0, 1, 0]);
    drop(a);
    app.receiver.set_responding(true);
    app.ends_with((&b, "b"), 1);
    let a = app.member("a", Some(&b), "");
    app.ends_with((&a, "a"), 1);
    assert_eq!(app.receiver.count(), 2);
}

#[test]
fn a_job_with_two_copies_survives_a_lost_disk_and_starts_only_while_it_has_them() {
    let app = App::new("[storage]\ncopies = 2");
    let a = app.member("a", None, "");
    let mut b = app.member("b", Some(&a), "--copies-wait 1s");
    run_when_possible(&a, &app.mail("k"));
    app.receiver.reaches(1);
    app.ok("jobs pause mail --data b");
    has_jobs(&b, [0, 1, 0]);
    drop((a, b));
    std::fs::remove_dir_all(app.site.path().join("a")).unwrap();

    b = app.member("b", None, "--copies-wait 1s");
    app.receiver.set_responding(true);
    app.ok("jobs resume mail --data b");
    b.process.line("not confirmed by enough nodes");
    assert_eq!(app.receiver.count(), 1);
    let _c = app.member("c", Some(&b), "");
    app.ends_with((&b, "b"), 1);
}

#[test]
fn with_voters_a_minority_runs_only_new_jobs_and_a_majority_runs_old_and_locked_ones() {
    let app = App::new("");
    let a = app.member("a", None, VOTERS);
    let others = ["b", "c"].map(|name| app.member(name, Some(&a), VOTERS));
    // A majority is not enough. If b were killed before it votes, it could join only with both others running.
    until("all vote", || {
        a.get("node")["voters"].as_array().unwrap().iter().all(|it| it["state"] == "voting")
    });
    until("a can lock", || run(&a, "lock=x").is_empty());
    run_when_possible(&a, &format!("{};lock=x", app.mail("k")));
    app.receiver.reaches(1);
    has_jobs(&a, [0, 1, 0]);
    drop((a, others));

    app.receiver.set_responding(true);
    let a = app.member("a", None, VOTERS);
    run(&a, "enqueue=mail,new,0,incr=new");
    until("the new job has run", || run(&a, "count=new") == "1");
    has_jobs(&a, [0, 1, 0]);
    assert_eq!(app.receiver.count(), 1);
    let _b = app.member("b", Some(&a), VOTERS);
    app.ends_with((&a, "a"), 1);
}

#[test]
fn without_voters_both_sides_run_an_old_job_and_one_key_and_no_row_remains() {
    let app = App::new("");
    let a = app.member("a", None, "");
    let b = app.member("b", Some(&a), "");
    run(&a, &app.mail(""));
    app.receiver.reaches(1);
    has_jobs(&b, [0, 1, 0]);
    drop((a, b));
    app.receiver.set_responding(true);
    let side = |name| {
        let node = app.member(name, None, "");
        assert_ne!(run(&node, &app.mail("k")), "none");
        app.ends_with((&node, name), 2);
        node
    };
    drop(side("a"));
    let b = side("b");
    let a = app.member("a", Some(&b), "");
    app.ends_with((&a, "a"), 4);
    assert_eq!((run(&a, &app.mail("k")), app.receiver.count()), ("none".to_owned(), 5));
}

#[test]
fn with_clocks_two_hours_apart_jobs_run_once_and_only_delayed_ones_move() {
    if std::env::consts::OS != "linux" || !numax_testing::has_tool("cc") {
        return numax_testing::skip("shifting a clock needs Linux and a C compiler");
    }
    let app = App::new("");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../xtask/src/soak/clock.c");
    let compiler = Command::new("cc")
        .args(["-shared", "-fPIC", "-o", "clock.so", source])
        .current_dir(app.site.path())
        .status();
    assert!(compiler.unwrap().success());
    app.site.write("offset", (2 * 3_600_000_000_000_i64).to_ne_bytes());
    let slow = app.member("a", None, "");
    let line = format!(
        "serve jobs.wasm --data b --listen 127.0.0.1:0 --http 127.0.0.1:0 --api-listen 127.0.0.1:0 --api-token-file token --peer {}",
        slow.listener("cluster")
    );
    let variables = [("LD_PRELOAD", "./clock.so"), ("NUMAX_TEST_CLOCK", "offset")];
    let mut process = Running::with(app.site.path(), "b", &Vec::from_iter(line.split(' ')), &variables);
    let url = process.line("API on ").trim_start_matches("API on ").trim_end_matches("/api/v1").to_owned();
    process.line("listening on http");
    let fast = Node { process, url };
    until("the clocks are seen to differ", || app.site.numax("status --data a").out.contains("clock"));

    app.receiver.set_responding(true);
    for (name, node) in [("slow", &slow), ("fast", &fast)] {
        run_when_possible(
            node,
            &Vec::from_iter((0..10).map(|key| app.mail(&format!("{name}{key}")))).join(";"),
        );
    }
    app.ends_with((&slow, "a"), 20);
    assert_eq!(app.receiver.count(), 20);

    // The fast node leaves this job alone while its home runs, and then runs it an hour early.
    run(&slow, "enqueue=mail,,3600000,incr=sent");
    has_jobs(&fast, [1, 0, 0]);
    stop(slow);
    app.ends_with((&fast, "b"), 21);
}
