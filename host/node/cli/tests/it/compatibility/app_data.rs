//! Claims, files, expiring values, releases, undo's notes and the log archive of earlier releases.

use std::fs;

use super::{RELEASES, site_with};
use crate::api::support::{Site, until};

/// A working directory with the unpacked archives, for each release that has these formats.
fn sites(archives: &[&str]) -> impl Iterator<Item = Site> {
    RELEASES[2..].iter().map(move |release| site_with(release, archives))
}

fn read(site: &Site, name: &str) -> String {
    fs::read_to_string(site.path().join(name)).unwrap()
}

#[track_caller]
fn assert_whole(site: &Site, data: &str) {
    let exported = site.numax(&format!("export --data {data}")).expect(0, &[]).out;
    assert!(exported == read(site, "values.jsonl"), "{data} exports {exported:.2000}");
}

#[test]
fn a_killed_node_keeps_its_values_its_claims_its_undo_notes_and_its_releases() {
    for site in sites(&["app-data"]) {
        let flags = format!("--node-name one --voter one --trusted-keys {}", read(&site, "release.id"));
        let node = site.serve("node", &flags);
        until("the release runs", || node.get("modules/app")["state"] == "running");
        node.page("/version.txt").expect(200, "version 2");
        assert_whole(&site, "node");

        // Without the notes, the counters would be taken back a second time.
        let again = site.numax(&format!("{} --data node", read(&site, "undo.txt"))).expect(0, &[]);
        assert!(again.out.contains("3 already restored"), "{}", again.out);
        site.write("claim.jsonl", r#"{"family":"claims","key":"shop:name","value":{"owner":"bob"}}"#);
        site.numax("import claim.jsonl --data node").expect(1, &["1 claim was refused"]);
        assert_whole(&site, "node");

        site.numax("rollback app --key release.key --data node").expect(0, &[]);
        node.page("/version.txt").expect(200, "version 1");
    }
}

#[test]
fn the_snapshot_the_export_and_the_log_archive_restore_whole() {
    for site in sites(&["app-data"]) {
        for line in [
            "snapshot restore latest --snapshots backups --data from-snapshot",
            "snapshot import export.numaxpak --data from-export",
            "snapshot restore latest --data from-export",
            "snapshot restore --at latest --snapshots backups --data from-archive",
        ] {
            site.numax(line).expect(0, &[]);
        }
        for data in ["from-snapshot", "from-export", "from-archive"] {
            assert_whole(&site, data);
        }
    }
}

#[test]
fn a_component_serves_requests() {
    for site in sites(&["components"]) {
        let node = site.serve("data", "visits-rust.wasm");
        until("the module responds", || node.page("/").body.contains(r#""visits":0"#));
    }
}
