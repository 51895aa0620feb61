//! The log archive of running nodes, and `numax snapshot restore --at`.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use numax_crdt::names::time;
use numax_replica::at_rest::now_ms;
use serde_json::Value;

use numax_harness::{PATIENCE, retry};

use crate::files::{command, ok, start};
use crate::new::ask;
use crate::program::Running;

/// Polls a node's status until `is_reached` accepts it.
fn status_when(at: &Path, data: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
    let attempt = || {
        let ended = command(at, &format!("status --json --data {data}"));
        let status: Value = serde_json::from_str(&ended.out).unwrap_or_default();
        if is_reached(&status) { Ok(status) } else { Err(format!("{status:#}\n{}", ended.err)) }
    };
    retry(PATIENCE, attempt).unwrap()
}

/// Waits until the node has archived its log up to now.
fn archived(at: &Path, data: &str) {
    let now = now_ms();
    status_when(at, data, |status| status["history"]["archived_ms"].as_u64() > Some(now));
}

/// A time after the last write and before the next.
fn moment() -> String {
    let now = now_ms();
    std::thread::sleep(Duration::from_millis(3));
    time(now + 1)
}

fn stop(mut node: Running) {
    node.signal("TERM");
    let ended = node.end().expect(0, &[]);
    assert!(!ended.err.contains("lacks the latest writes"), "{}", ended.err);
}

#[test]
fn a_lost_node_is_restored_to_any_time_of_its_archive() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let mut node = start(
        at,
        "node",
        "run --data lost --listen 127.0.0.1:0 --observability-listen 127.0.0.1:0 --snapshot-dir backups --history 30d",
    );
    let metrics = node.line("metrics on http://");
    let status = status_when(at, "lost", |status| status["history"]["archived_ms"].is_u64());
    let earliest = status["history"]["earliest_ms"].as_u64().unwrap() / 1000;
    let page = ask(metrics.rsplit('/').nth(1).unwrap(), "GET /metrics");
    assert!(page.contains(&format!("\nnumax_history_start_timestamp_seconds {earliest}\n")), "{page}");
    assert!(ok(at, "status --data lost").contains("the archive keeps 30 d"));
    ok(at, "set k right --data lost");
    let before = moment();
    ok(at, "set k wrong --data lost");
    // The next regular copy is 30 s away, so the shutdown has to archive these writes.
    stop(node);
    fs::remove_dir_all(at.join("lost")).unwrap();

    let restore =
        |time: &str| command(at, &format!("snapshot restore --at {time} --snapshots backups --data new"));
    restore("2020-01-01T00:00:00Z").expect(1, &["no archive in backups covers", "--at latest"]);
    restore("2020-01-01T00:00:00").expect(2, &["has no time zone"]);
    restore("2999-01-01T00:00:00Z").expect(1, &["in the future"]);
    restore("yesterday").expect(2, &["is not a time"]);
    command(at, "snapshot restore --at latest --data new").expect(1, &["there is no log archive"]);
    assert!(!at.join("new").exists());
    for (time, value) in [(&*before, "right"), ("latest", "wrong")] {
        restore(time).expect(0, &["was restored to this time"]);
        assert_eq!(ok(at, "get k --data new").trim(), format!("registers k = {value}"));
    }
    let _node = start(at, "new", "run --data new --listen 127.0.0.1:0");
    let status = status_when(at, "new", |status| status["history"]["earliest_ms"].is_u64());
    assert_eq!(status["history"]["period_ms"], Value::Null);
    restore("latest").expect(1, &["another process"]);
}

#[test]
fn an_outage_is_reported_and_a_state_transfer_starts_a_new_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let mut first = start(at, "a", "run --data a --listen 127.0.0.1:0 --op-log-budget 64KiB");
    let peer = first.line("cluster listening on");
    let peer = peer
        .split_whitespace()
        .find(|word| word.starts_with("127.0.0.1:"))
        .unwrap()
        .trim_end_matches([',', ';']);
    // With this period the node copies its log every second.
    let run = format!("run --data b --listen 127.0.0.1:0 --peer {peer} --snapshot-dir backups --history 20s");
    // The link changes in one step. If the folder were missing for a moment, the node would create another.
    let link_backups_to = |target: &str| {
        numax_os::files::symlink(Path::new(target), at.join("link")).unwrap();
        fs::rename(at.join("link"), at.join("backups")).unwrap();
    };
    fs::create_dir(at.join("folder")).unwrap();
    fs::write(at.join("file"), "not a folder").unwrap();
    link_backups_to("folder");
    let second = start(at, "b", &run);
    status_when(at, "b", |status| status["state"] == "ready");
    archived(at, "b");

    link_backups_to("file");
    let status = status_when(at, "b", |status| status["history"]["gaps"][0].is_object());
    assert_eq!(status["history"]["gaps"][0]["to_ms"], Value::Null);
    assert!(status["troubles"].to_string().contains("its log archive cannot copy the log"), "{status}");
    ok(at, "set k during --data b");
    link_backups_to("folder");
    archived(at, "b");
    status_when(at, "b", |status| status["history"]["gaps"] == serde_json::json!([]));
    stop(second);

    // The second node needs the segment with this write.
    ok(at, "set k missed --data a");
    let missed = moment();
    let newest = fs::read_dir(at.join("a/log")).unwrap().map(|entry| entry.unwrap().path()).max().unwrap();
    let deadline = Instant::now() + Duration::from_secs(120);
    while newest.exists() {
        assert!(Instant::now() < deadline, "the log is not trimmed");
        ok(at, &format!("set filler {} --data a", "x".repeat(60_000)));
    }
    let second = start(at, "b", &run);
    status_when(at, "b", |_| command(at, "get k --data b").out.contains("missed"));
    let read_missed = || command(at, &format!("get k --at {missed} --data b")).expect(1, &["in a gap"]);
    read_missed();
    status_when(at, "b", |status| status["history"]["gaps"][0]["to_ms"].is_u64());
    read_missed();
    stop(second);
    ok(at, "snapshot restore --at latest --snapshots backups --data new");
    assert_eq!(ok(at, "get k --data new").trim(), "registers k = missed");
}
