//! Data of commit 57b55d5 has the released version numbers but another format. It is recognised and left alone.

use std::fs;

use super::{RELEASES, fixture, unpack};
use crate::files::{command, put, tree};

const MESSAGE: &[&str] = &["pre-release", "57b55d5", "nothing was changed"];

#[test]
fn a_datastore_is_recognised_and_untouched() {
    let folder = unpack(RELEASES[0], &["components", "backups"]);
    let at = folder.path();
    put(at, &["old/rows/rows.redb", "old/log/0000000000000000.seg"]);
    fs::write(at.join("old/rows/numax-rows"), "numax rows 1 redb\n").unwrap();
    fs::copy(fixture("prerelease", "meta.json"), at.join("old/meta.json")).unwrap();
    let before = tree(&at.join("old"));
    for line in [
        "run --listen 127.0.0.1:0 --settle-for 0s --data old",
        "run guest.wasm --storage redb --data old",
        "run web.wasm --http 127.0.0.1:0 --data old",
        "repair --accept-loss --data old",
        "migrate --to fjall --data old",
        "keys --data old",
        "log export --data old",
        "replay old replayed",
        "snapshot create --data old",
        "snapshot restore snapshots/redb/latest --storage redb --data old",
    ] {
        command(at, line).expect(1, MESSAGE);
        assert_eq!(tree(&at.join("old")), before, "{line}");
    }
}

#[test]
fn a_snapshot_and_an_export_are_recognised_and_untouched() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let export = fs::read(fixture("prerelease", "export.numaxpak")).unwrap();
    fs::write(at.join("old.numaxpak"), &export).unwrap();
    // An export begins with its snapshot's manifest.
    let length = u32::from_le_bytes(export[12..16].try_into().unwrap()) as usize;
    let snapshot = at.join("backups/20231114T221320.123Z-00000000");
    put(&snapshot, &["rows.redb"]);
    fs::write(snapshot.join("manifest.json"), &export[16..16 + length]).unwrap();
    let before = tree(at);
    for line in ["import old.numaxpak", "list", "restore latest", "export latest new.numaxpak"] {
        command(at, &format!("snapshot {line} --snapshots backups --data new")).expect(1, MESSAGE);
        assert_eq!(tree(at), before, "{line}");
    }
}
