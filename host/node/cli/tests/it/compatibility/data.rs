//! Stored data of earlier releases, read by a component of the same release.

use std::fs;
use std::path::Path;

use super::{RELEASES, fixture, unpack};
use crate::files::{command, ok};

fn content(at: &Path, datastore: &str) -> String {
    ok(at, &format!("run guest.wasm --data {datastore}"))
}

fn expected(release: &str) -> String {
    fs::read_to_string(fixture(release, "content.txt")).unwrap()
}

/// A replayed log gives everything but the `local` values.
fn replicated(release: &str) -> String {
    format!("{}local None\n", expected(release).rsplit_once("local ").unwrap().0)
}

#[test]
fn datastores_open_whole_after_an_unclean_stop_and_take_writes() {
    for release in RELEASES {
        let folder = unpack(release, &["components", "redb", "fjall", "sled"]);
        let at = folder.path();
        for engine in ["redb", "fjall", "sled"] {
            assert!(!at.join(engine).join("log/0000000000000000.seg").exists(), "the log is not trimmed");
            let opened =
                command(at, &format!("run guest.wasm --data {engine} --storage {engine}")).expect(0, &[]);
            assert_eq!(opened.out, expected(release), "{release} {engine}");
            assert!(!opened.err.contains("rebuilt"), "the engine's files were not readable: {}", opened.err);
            assert!(ok(at, &format!("repair --data {engine}")).contains("nothing needed repair"));
            ok(at, &format!("run guest.wasm --data {engine} --env MODE=write"));
            assert!(content(at, engine).starts_with("counter 3\npn-counter -9\n"));
        }
    }
}

#[test]
fn snapshots_exports_and_log_exports_restore_whole() {
    for release in RELEASES {
        let folder = unpack(release, &["components", "backups", "redb"]);
        let at = folder.path();
        for engine in ["redb", "fjall", "sled"] {
            assert!(
                ok(at, &format!("snapshot list --verify --snapshots snapshots/{engine}")).contains(engine)
            );
            ok(at, &format!("snapshot restore snapshots/{engine}/latest --data new-{engine}"));
            assert_eq!(content(at, &format!("new-{engine}")), expected(release), "{release} {engine}");
        }

        // The export goes back into the node that made it, after a later write.
        ok(at, "run guest.wasm --data redb --env MODE=write");
        ok(at, "snapshot import export.numaxpak --data redb");
        ok(at, "snapshot restore latest --data redb");
        assert_eq!(content(at, "redb"), expected(release));

        ok(at, "replay log.jsonl replayed");
        assert_eq!(content(at, "replayed"), replicated(release));
    }
}

#[test]
fn rich_documents_of_format_1_are_read() {
    let folder = unpack("segments-1", &["log"]);
    ok(folder.path(), "replay log.jsonl replayed");
    assert_eq!(ok(folder.path(), "get paper --data replayed"), expected("segments-1"));
}

#[test]
fn stored_rich_documents_take_edits_and_lose_their_replaced_content() {
    // The release itself gave a reader of the sheet 44,607 bytes.
    const SHEET_BYTES_IN_YJS: usize = 695;
    let release = RELEASES[1];
    let folder = unpack(release, &["components", "redb"]);
    let run = |mode| ok(folder.path(), &format!("run guest.wasm --data redb --env MODE={mode}"));
    let size: usize = run("size").lines().next().unwrap().parse().unwrap();
    assert!(size <= 2 * SHEET_BYTES_IN_YJS, "a reader loads {size} bytes");

    let edited = expected(release)
        .replace("\"paper 2;", "\"again;paper 2;")
        .replace("\"round\":21}]}", "\"round\":21}]},\"title\":[{\"insert\":\"edited\"}]");
    assert_eq!(run("edit"), edited);
    assert_eq!(content(folder.path(), "redb"), edited);
}
