//! Deleted values leave the log and the checkpoint when those reach their maximum age.

use std::fs;

use numax_crdt::names::time;
use numax_replica::at_rest::now_ms;
use serde_json::Value;

use crate::api::support::{Site, until};
use crate::files::tree;

const SECRET: &str = "ada@example.com";

/// Writes and deletes a value. Returns a time at which it existed.
fn write_and_delete(site: &Site) -> String {
    site.numax(&format!("set user {SECRET} --data d")).expect(0, &[]);
    let existed = time(now_ms());
    site.numax("remove user --data d").expect(0, &[]);
    existed
}

fn log_has_secret(site: &Site) -> bool {
    tree(&site.path().join("d/log")).values().any(|bytes| String::from_utf8_lossy(bytes).contains(SECRET))
}

fn shows_secret(site: &Site, existed: &str) -> bool {
    let reads =
        ["history user".to_owned(), format!("get user --at {existed}"), format!("export --at {existed}")];
    reads.iter().any(|read| site.numax(&format!("{read} --data d")).out.contains(SECRET))
}

#[test]
fn a_busy_node_with_history_forgets_a_deleted_value_and_keeps_the_recent_past() {
    let site = Site::new();
    let _node = site.serve("d", "--history 3s --snapshot-dir backups");
    let existed = write_and_delete(&site);
    until("the value is gone", || {
        site.numax("set tick tock --data d").expect(0, &[]);
        !log_has_secret(&site) && !shows_secret(&site, &existed)
    });
    assert!(site.numax("get tick --at now --data d").expect(0, &[]).out.contains("tock"));
}

#[test]
fn an_idle_node_without_an_archive_continues_the_age_after_a_restart() {
    let site = Site::new();
    let file = site.path().join("d/log-age.json");
    let node = site.serve("d", "");
    let existed = write_and_delete(&site);
    drop(node);
    let node = site.serve("d", "--op-log-max-age 1h");
    until("the node counts the age", || file.exists());
    assert!(log_has_secret(&site) && shows_secret(&site, &existed));
    drop(node);

    // This is version 1 of the file, after an hour.
    let stored: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let position = &stored["marks"][0]["position"];
    fs::write(&file, format!(r#"{{"format":1,"marks":[{{"position":{position},"age_ms":3600000}}]}}"#))
        .unwrap();
    let _node = site.serve("d", "--op-log-max-age 1h");
    until("the log is trimmed", || !log_has_secret(&site));
    assert!(!shows_secret(&site, &existed));
}

#[test]
fn the_log_stays_until_it_is_archived() {
    let site = Site::new();
    site.write("backups", "not a folder");
    let _node = site.serve("d", "--history 1h --op-log-max-age 200ms --snapshot-dir backups");
    write_and_delete(&site);
    until("all of the log has expired", || {
        let stored = fs::read(site.path().join("d/log-age.json")).unwrap_or_default();
        let stored: Value = serde_json::from_slice(&stored).unwrap_or_default();
        stored["marks"].as_array().and_then(|marks| marks.last()?["age_ms"].as_u64()) > Some(2_000)
    });
    assert!(log_has_secret(&site));
    fs::remove_file(site.path().join("backups")).unwrap();
    until("the log is trimmed", || !log_has_secret(&site));
}
