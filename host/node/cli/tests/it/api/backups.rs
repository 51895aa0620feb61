//! What makes backups safe by default: a restore destroys nothing, `latest` loses nothing, and only the owner reads them.

use std::fs;
use std::path::Path;

use numax_os::owner::{mode, set_mode};
use serde_json::{Value, json};

use super::support::{Node, Site, until};

#[track_caller]
fn ok(site: &Site, line: &str) -> String {
    site.numax(line).expect(0, &[]).out.trim().to_owned()
}

fn stop(mut node: Node) {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
}

/// Creates an empty datastore.
fn create(site: &Site, data: &str) {
    stop(site.serve(data, ""));
}

/// Writes a key into a stopped datastore.
fn write(site: &Site, data: &str, family: &str, key: &str) {
    site.write("line.jsonl", json!({ "family": family, "key": key, "value": "v" }).to_string());
    ok(site, &format!("import line.jsonl --data {data}"));
}

fn has(site: &Site, data: &str, key: &str) -> bool {
    site.numax(&format!("get {key} --data {data}")).code == Some(0)
}

/// Restores, and returns the folder in which the replaced data was kept.
fn restore(site: &Site, arguments: &str) -> Option<String> {
    let result: Value =
        serde_json::from_str(&ok(site, &format!("snapshot restore {arguments} --json"))).unwrap();
    result["kept"].as_str().map(str::to_owned)
}

#[test]
fn a_restore_keeps_the_data_that_the_backup_lacks() {
    let site = Site::new();
    create(&site, "a");
    write(&site, "a", "registers", "first");
    let id = ok(&site, "snapshot create --data a");
    assert_eq!(restore(&site, "latest --data a"), None, "the snapshot has everything");
    assert!(!site.path().join("a/snapshots/replaced").exists());

    for family in ["registers", "local"] {
        write(&site, "a", family, "second");
        let said = site.numax("snapshot restore latest --data a").expect(0, &["to get it back"]).err;
        assert!(!has(&site, "a", "second"));
        assert_eq!(ok(&site, "snapshot restore latest --data a"), id, "the kept data is not the latest");
        let command = said.lines().find_map(|line| line.strip_prefix("  numax ")).unwrap();
        ok(&site, command);
        assert!(has(&site, "a", "second") && has(&site, "a", "first"));
        ok(&site, &format!("snapshot restore {id} --data a"));
    }

    let kept = || fs::read_dir(site.path().join("a/snapshots/replaced")).unwrap().count();
    let before = kept();
    let mut node = site.serve("a", "--snapshot-interval 1s --snapshot-keep 1");
    node.process.line("an old snapshot was removed");
    stop(node);
    assert_eq!(kept(), before, "no schedule prunes them");
    site.numax("snapshot list --data a").expect(0, &["a/snapshots/replaced"]);
}

#[test]
fn a_restore_keeps_the_files_of_a_damaged_datastore() {
    let site = Site::new();
    create(&site, "a");
    write(&site, "a", "registers", "first");
    ok(&site, "snapshot create --data a");
    write(&site, "a", "registers", "second");
    fs::remove_dir_all(site.path().join("a/log")).unwrap();
    let kept = restore(&site, "latest --data a").unwrap();
    assert!(kept.ends_with("-damaged") && has(&site, "a", "first") && !has(&site, "a", "second"));
    ok(&site, &format!("repair --accept-loss --data {kept}"));
    assert!(has(&site, &kept, "second"));
}

#[test]
fn latest_is_the_snapshot_with_all_writes_or_an_error() {
    let site = Site::new();
    create(&site, "a");
    write(&site, "a", "registers", "first");
    ok(&site, "snapshot create --data a --snapshots backups");
    ok(&site, "snapshot restore backups/latest --data b");
    write(&site, "a", "registers", "second");
    let fullest = ok(&site, "snapshot create --data a --snapshots backups");
    ok(&site, "snapshot create --data b --snapshots backups");
    assert_eq!(ok(&site, "snapshot restore backups/latest --data c"), fullest);
    assert!(ok(&site, "snapshot export backups/latest file --data c --json").contains(&fullest));

    write(&site, "b", "registers", "third");
    let other = ok(&site, "snapshot create --data b --snapshots backups");
    site.numax("snapshot restore backups/latest --data d").expect(1, &["ambiguous", &fullest, &other]);
    fs::write(site.path().join("backups").join(&other).join("facts.json"), "").unwrap();
    site.numax("snapshot restore backups/latest --data d").expect(1, &["is damaged", &other]);
    assert!(!site.path().join("d").exists());
}

#[test]
fn latest_has_the_local_values_of_a_single_node_that_has_started_empty_since() {
    let site = Site::new();
    create(&site, "lost");
    write(&site, "lost", "local", "draft");
    ok(&site, "snapshot create --data lost --snapshots backups");
    create(&site, "new");
    ok(&site, "snapshot create --data new --snapshots backups");
    ok(&site, "snapshot restore latest --data new --snapshots backups");
    assert!(has(&site, "new", "draft"));
}

#[test]
fn latest_does_not_bring_back_what_was_rolled_back() {
    let site = Site::new();
    create(&site, "a");
    let good = ok(&site, "snapshot create --data a");
    write(&site, "a", "registers", "mistake");
    let bad = ok(&site, "snapshot create --data a");
    ok(&site, &format!("snapshot restore {good} --data a"));
    let after = ok(&site, "snapshot create --data a");
    site.numax("snapshot restore latest --data a").expect(1, &["ambiguous", &bad, &after]);
}

#[test]
fn a_single_node_gets_its_local_values_back_from_every_kind_of_backup() {
    let site = Site::new();
    create(&site, "a");
    write(&site, "a", "local", "setting");
    let node = site.serve("a", "--history 30d --snapshot-dir backups");
    ok(&site, "set first v --data a");
    let id = ok(&site, "snapshot create --data a");
    ok(&site, "set second v --data a");
    stop(node);
    site.numax("snapshot restore backups/latest --data b").expect(1, &["--at latest", &id]);
    ok(&site, &format!("snapshot export backups/{id} file --data a"));
    ok(&site, "snapshot import file --data from-file");
    for (data, source) in [
        ("from-id", &*format!("backups/{id}")),
        ("from-file", "latest"),
        ("from-log", "--at latest --snapshots backups"),
    ] {
        assert_eq!(restore(&site, &format!("{source} --data {data}")), None);
        assert!(has(&site, data, "setting"), "{data}");
    }

    write(&site, "from-log", "registers", "third");
    let kept = restore(&site, "--at latest --snapshots backups --data from-log").unwrap();
    ok(&site, &format!("snapshot restore {kept} --data from-log"));
    assert!(has(&site, "from-log", "third"));
}

#[test]
fn undo_refuses_a_time_without_a_zone() {
    let site = Site::new();
    let node = site.serve("a", "");
    for times in ["--from 2026-03-01T14:30", "--from now --to 2026-03-01"] {
        site.numax(&format!("undo {times} --prefix k --yes --data a")).expect(2, &["has no time zone"]);
    }
    let request = json!({ "from": "2026-03-01 14:30", "prefix": "k" });
    node.call("POST undo", request.to_string()).problem(400, "has no time zone");
}

fn assert_private(path: &Path) {
    assert_eq!(mode(&path.metadata().unwrap()) & 0o077, 0, "{}", path.display());
    fs::read_dir(path).into_iter().flatten().for_each(|entry| assert_private(&entry.unwrap().path()));
}

#[test]
fn only_the_owner_can_read_backups() {
    let site = Site::new();
    let backups = site.path().join("backups");
    fs::create_dir(&backups).unwrap();
    set_mode(&backups, 0o755).unwrap();
    let node = site.serve("a", "--history 30d --snapshot-dir backups");
    ok(&site, "set password secret --data a");
    let id = ok(&site, "snapshot create --data a");
    stop(node);
    ok(&site, "snapshot export backups/latest file --data a");
    ok(&site, "log export --data a --out log.jsonl");
    for name in [&*format!("backups/{id}"), "backups/history", "file", "log.jsonl"] {
        assert_private(&site.path().join(name));
    }
    set_mode(&site.path().join("log.jsonl"), 0o644).unwrap();
    ok(&site, "log export --data a --out log.jsonl");
    assert_private(&site.path().join("log.jsonl"));
}

#[test]
fn status_reports_a_failed_pruning_until_it_works_again() {
    let site = Site::new();
    create(&site, "a");
    let old = site.path().join("a/snapshots").join(ok(&site, "snapshot create --data a"));
    // A removal begins by renaming the manifest to this name.
    let obstacle = old.join("manifest.removing.json");
    fs::create_dir(&obstacle).unwrap();
    let node = site.serve("a", "--snapshot-interval 1s --snapshot-keep 1");
    let is_reported = || node.get("node")["troubles"].to_string().contains("cannot prune");
    until("status reports the failure", is_reported);
    fs::remove_dir(&obstacle).unwrap();
    until("the snapshot is pruned", || !is_reported() && !old.exists());
}
