//! numax removes and overwrites only what it wrote.

use std::fs;

use crate::files::{assert_kept, command, ok, put, start, tree, with_datastore};

#[test]
fn a_snapshot_keeps_other_files_in_its_folder() {
    let folder = with_datastore();
    let at = folder.path();
    let backups = &folder.path().join("backups");
    let foreign = [
        ".new-1/draft",
        ".numax-tmp-mine/lock",
        ".numax-tmp-mine/content/draft",
        "website/manifest.json",
        "20200101T000000.000Z-00000000/rows.redb",
        "20200101T000000.000Z-00000000/manifest.removing.json",
    ];
    put(backups, &foreign);
    ok(at, "snapshot create --data data --snapshots backups");
    assert_kept(backups, &foreign);
    assert_eq!(ok(at, "snapshot list --snapshots backups").lines().count(), 1);
}

#[test]
fn pruning_keeps_added_files_and_renamed_snapshots() {
    let folder = with_datastore();
    let at = folder.path();
    let snapshots = folder.path().join("data/snapshots");
    let create = || snapshots.join(ok(at, "snapshot create --data data").trim());
    for name in ["1-keep", "before-upgrade"] {
        fs::rename(create(), snapshots.join(name)).unwrap();
    }
    let pruned = create();
    put(&pruned, &["notes.txt"]);
    let mut node =
        start(at, "node", "run --data data --listen 127.0.0.1:0 --snapshot-interval 1s --snapshot-keep 1");
    node.line("an old snapshot was removed");
    node.signal("TERM");
    node.end().expect(0, &[]);
    assert_kept(&pruned, &["notes.txt"]);
    assert_eq!(tree(&pruned).len(), 1);
    let listed = ok(at, "snapshot list --verify --data data");
    assert!(listed.contains("1-keep") && listed.contains("before-upgrade"), "{listed}");
    let latest = ok(at, "snapshot restore latest --data data");
    assert!(snapshots.join(latest.trim()) > pruned, "a renamed copy was taken for the latest: {latest}");
}

#[test]
fn a_folder_whose_files_have_a_datastores_names_is_refused() {
    let folder = with_datastore();
    let at = folder.path();
    let project = &folder.path().join("project");
    ok(at, "snapshot create --data data");
    for name in ["rows/2024/table.csv", "log/app.log", "log/app.tmp", "meta.json", "control.json", "ballast"]
    {
        put(project, &[name]);
        let before = tree(project);
        for line in [
            "snapshot restore data/snapshots/latest",
            "run --print-gcounter k",
            "repair --accept-loss",
            "migrate --to fjall",
        ] {
            let ended = command(at, &format!("{line} --data project"));
            assert_kept(project, &[name]);
            assert_eq!(tree(project), before, "{line}");
            ended.expect(1, &["project"]);
        }
        fs::remove_dir_all(project).unwrap();
    }
}

#[test]
fn restore_migrate_and_repair_keep_other_files_in_a_datastore() {
    let folder = with_datastore();
    let at = folder.path();
    let data = &folder.path().join("data");
    ok(at, "snapshot create --data data");
    fs::remove_dir_all(data.join("log")).unwrap();
    let foreign =
        ["notes.txt", "repair.new/notes.txt", "rows/notes.txt", "rows/old/rows.redb", "log/notes.tmp"];
    put(data, &foreign);
    for line in ["repair --accept-loss", "migrate --to fjall", "snapshot restore latest"] {
        ok(at, &format!("{line} --data data"));
        ok(at, "run --data data --print-gcounter k");
        assert_kept(data, &foreign);
    }
}

#[test]
fn a_snapshot_export_overwrites_nothing() {
    let folder = with_datastore();
    let at = folder.path();
    let foreign = ["taken", "backup.part"];
    put(at, &foreign);
    ok(at, "snapshot create --data data");
    command(at, "snapshot export latest taken --data data").expect(1, &["exists"]);
    ok(at, "snapshot export latest backup --data data");
    assert_kept(at, &foreign);
}

#[test]
fn a_log_export_replaces_only_an_earlier_export() {
    let folder = with_datastore();
    let at = folder.path();
    put(at, &["notes.txt"]);
    command(at, "log export --data data --out notes.txt").expect(1, &["not a numax log export"]);
    assert_kept(at, &["notes.txt"]);
    for _ in 0..2 {
        ok(at, "log export --data data --out log.jsonl");
    }
    command(at, "log export --data typo --out log.jsonl").expect(1, &["typo"]);
    assert_eq!(fs::read_to_string(at.join("log.jsonl")).unwrap(), ok(at, "log export --data data"));
}

#[test]
fn a_failed_replay_keeps_the_users_folder() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let foreign = ["not-a-log", "full/notes.txt"];
    put(at, &foreign);
    fs::create_dir(at.join("empty")).unwrap();
    let before = tree(at);
    for target in ["full", "empty", "new"] {
        command(at, &format!("replay not-a-log {target}")).expect(1, &[]);
        assert_eq!(tree(at), before, "{target}");
    }
}

#[test]
fn init_commands_overwrite_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let foreign = ["numax.toml", "app.policy.toml", "ca/ca.pem"];
    put(at, &foreign);
    fs::write(at.join("app.wasm"), wat::parse_str("(component)").unwrap()).unwrap();
    for (line, file) in ["config init", "policy init app.wasm", "ca init"].into_iter().zip(foreign) {
        command(at, line).expect(1, &[file]);
    }
    assert_kept(at, &foreign);
}

#[test]
fn issuing_keeps_other_certificates() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let foreign = ["web/cert.pem", "node/cert.pem.new"];
    put(at, &foreign);
    ok(at, "ca init");
    command(at, "ca issue --out web").expect(1, &["web/cert.pem exists"]);
    for line in ["ca issue --out node", "ca issue --out node", "ca renew --cert node/cert.pem"] {
        ok(at, line);
    }
    assert_kept(at, &foreign);
}

#[test]
fn dev_keeps_a_folder_with_the_name_of_its_second_datastore() {
    if !crate::new::there("go") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let foreign = ["data/notes.txt", "data-2/log/app.tmp", "data-2/control.json"];
    crate::new::numax(at, "new shop --lang go").expect(0, &[]);
    put(at, &foreign);
    let mut dev = crate::program::numax(at);
    dev.args("dev shop --http 127.0.0.1:0 --nodes 2".split(' '))
        .env("NX_DATASTORE_PATH", "data")
        .envs(crate::new::home());
    crate::program::Running::of(at, "dev", dev).line("is not part of a numax datastore");
    assert_kept(at, &foreign);
}
