//! Data of commit 57b55d5 has the released version numbers but another format. Only `numax migrate` touches it.

use std::fs;

use super::{RELEASES, unpack};
use crate::files::{command, tree};

const MESSAGE: &[&str] = &["pre-release", "57b55d5", "nothing was changed", "numax migrate"];

#[test]
fn a_datastore_is_recognised_and_untouched() {
    let folder = unpack(RELEASES[0], &["components", "backups"]);
    let at = folder.path();
    fs::rename(unpack("prerelease", &["redb"]).path().join("redb"), at.join("old")).unwrap();
    let before = tree(&at.join("old"));
    for line in [
        "run --listen 127.0.0.1:0 --settle-for 0s --data old",
        "run guest.wasm --storage redb --data old",
        "run web.wasm --http 127.0.0.1:0 --data old",
        "repair --accept-loss --data old",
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
    let folder = unpack("prerelease", &["backups"]);
    let at = folder.path();
    let before = tree(at);
    for line in ["import export.numaxpak", "list", "restore latest", "export latest new.numaxpak"] {
        command(at, &format!("snapshot {line} --snapshots snapshots/redb --data new")).expect(1, MESSAGE);
        assert_eq!(tree(at), before, "{line}");
    }
}
