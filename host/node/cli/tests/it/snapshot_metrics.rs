//! The metrics by which an operator notices missing backups.

use std::fs;
use std::time::{Duration, Instant};

use crate::files::{command, ok, start, with_datastore};
use crate::new::ask;

#[test]
fn the_last_good_snapshot_is_known_after_a_start_and_failures_are_counted() {
    let folder = with_datastore();
    let at = folder.path();
    let create = || {
        let made: serde_json::Value =
            serde_json::from_str(&ok(at, "snapshot create --data data --json")).unwrap();
        made["created_ms"].as_u64().unwrap() / 1000
    };
    let before_start = create();
    let mut node =
        start(at, "node", "run --data data --listen 127.0.0.1:0 --observability-listen 127.0.0.1:0");
    let line = node.line("metrics on http://");
    let metric = |name: &str| -> u64 {
        let page = ask(line.rsplit('/').nth(1).unwrap(), "GET /metrics");
        page.lines()
            .find_map(|line| line.strip_prefix(&format!("numax_snapshot_{name} ")))
            .unwrap()
            .parse()
            .unwrap()
    };
    let deadline = Instant::now() + Duration::from_secs(120);
    while metric("timestamp_seconds") != before_start || !at.join("data/control.json").exists() {
        assert!(Instant::now() < deadline, "the earlier snapshot is not reported");
        node.alive();
    }
    assert_eq!((metric("failures_total"), metric("failure_timestamp_seconds")), (0, 0));

    let while_running = create();
    fs::remove_dir_all(at.join("data/snapshots")).unwrap();
    fs::write(at.join("data/snapshots"), "not a folder").unwrap();
    command(at, "snapshot create --data data").expect(1, &["snapshots"]);
    assert_eq!((metric("failures_total"), metric("timestamp_seconds")), (1, while_running));
    assert!(metric("failure_timestamp_seconds") >= while_running);
}
