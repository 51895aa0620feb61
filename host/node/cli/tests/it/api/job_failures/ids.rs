//! The id of a job with a key, which handlers send as an idempotency key.

use super::{App, Node, has_jobs, run, stop, until};

/// Enqueues a job that is due tomorrow, and returns its id.
fn enqueue(node: &Node, key: &str) -> String {
    run(node, &format!("enqueue=mail,{key},86400000,job+fail"))
}

/// The id that a key gets, without storing its job.
fn id_for(node: &Node, key: &str) -> String {
    run(node, &format!("enqueue=mail,{key},0,;rollback"))
}

#[test]
fn an_id_differs_between_clusters_and_a_stored_job_keeps_it_in_a_new_one() {
    let app = App::new("");
    let a = app.alone("a", "--snapshot-dir backups");
    let unused = id_for(&a, "unused");
    assert_ne!(id_for(&app.alone("other", ""), "unused"), unused);

    let id = enqueue(&a, "k");
    app.ok("snapshot create --data a");
    stop(a);
    app.ok("snapshot restore latest --snapshots backups --data successor");
    assert_eq!(id_for(&app.alone("successor", ""), "unused"), unused);
    app.ok("snapshot restore latest --snapshots backups --data copy --other-cluster");
    assert_ne!(id_for(&app.alone("copy", ""), "unused"), unused);

    // As a member, the node has another cluster id.
    let a = app.member("a", None, "");
    assert_ne!(id_for(&a, "unused"), unused);
    assert!(app.ok("jobs list mail --data a").contains(&id));
    app.ok(&format!("jobs retry {id} --data a"));
    has_jobs(&a, [0, 0, 1]);
    let shown = app.ok(&format!("jobs show {id} --json --data a"));
    assert!(shown.contains(&format!("mail {id} 1")), "{shown}");
    assert_eq!(run(&a, &format!("cancel=mail,{id}")), "true");

    let cancelled = run(&a, &format!("enqueue=mail,unused,0,;cancel=mail,{}", id_for(&a, "unused")));
    assert!(cancelled.ends_with("|true"), "{cancelled}");
    has_jobs(&a, [0, 0, 0]);
}

#[test]
fn both_sides_of_a_partition_give_a_key_the_same_id() {
    let app = App::new("");
    let a = app.member("a", None, "");
    let b = app.member("b", Some(&a), "");
    until("both nodes know each other", || [&a, &b].iter().all(|node| node.get("peers")[0].is_object()));
    stop(b);
    let id = enqueue(&a, "k");
    stop(a);
    assert_eq!(enqueue(&app.member("b", None, ""), "k"), id);
    assert_ne!(enqueue(&app.member("other", None, ""), "k"), id);
}
