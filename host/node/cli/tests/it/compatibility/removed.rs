//! Components, policy keys, settings and flags that are no longer supported fail with advice. See `tests/fixtures/prerelease-apps`.

use std::fs;

use super::{RELEASES, fixture, site_with, unpack};
use crate::api::support::until;
use crate::files::command;
use crate::program::run_with;

const APPS: &str = "prerelease-apps";

#[test]
fn a_prerelease_component_must_be_rebuilt() {
    let folder = unpack(APPS, &["components"]);
    let at = folder.path();
    fs::write(at.join("empty.toml"), "version = 1\n").unwrap();
    // `ticker` imports nothing of numax, and differs only in the type of its handler.
    for (name, code) in [("command", 1), ("ticker", 4)] {
        command(at, &format!("run {name}.wasm --policy empty.toml --data data"))
            .expect(code, &["rebuild it"]);
    }
}

#[test]
fn a_removed_policy_key_is_named() {
    let folder = unpack(APPS, &["components"]);
    for (file, key) in [("ticker", "`events`"), ("web", "`capabilities.config`")] {
        command(folder.path(), &format!("policy validate {file}.policy.toml"))
            .expect(1, &[key, "no longer supported", "rebuild it"]);
    }
}

#[test]
fn a_datastore_with_a_prerelease_upload_opens_and_can_switch_to_another_version() {
    let apps = unpack(APPS, &["components"]);
    for file in ["web.wasm", "web.policy.toml"] {
        let site = site_with(RELEASES[1], &["uploads"]);
        let module = site.path().join("uploads/uploaded-modules/web");
        let record = fs::read(module.join("module.json")).unwrap();
        let record: serde_json::Value = serde_json::from_slice(&record).unwrap();
        let active = module.join(record["active"].as_str().unwrap());
        fs::copy(apps.path().join(file), active.join(file)).unwrap();

        let node = site.serve("uploads", "");
        until("the module fails", || node.call("GET modules/web", "").body.contains("rebuild it"));
        let previous = serde_json::json!({ "version": record["previous"] }).to_string();
        node.call("POST modules/web/activate", previous).expect(200, "");
        node.page("/version.txt").expect(200, "version 1");
    }
}

#[test]
fn a_setting_of_0_1_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    run_with(at, &["config", "validate"], &[("NX_PEER", "a:1")]).expect(2, &["did you mean NX_PEERS"]);
    // Ignoring these would open a new datastore, and admit every peer.
    fs::copy(fixture(APPS, "numax-0.1.toml"), at.join("numax.toml")).unwrap();
    let ended = command(at, "config validate").expect(2, &["rename it to `path`", "move it to [network]"]);
    assert!(!ended.err.contains("unknown key"), "{}", ended.err);
    fs::write(at.join("numax.toml"), "[log]\nlevel = 'info'\n").unwrap();
    command(at, "config validate").expect(2, &["`log_level` and `log_format` under [observability]"]);
}

#[test]
fn the_error_for_a_removed_flag_says_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    for (line, advice) in [
        ("keys --kind counters", "now call it '--family'"),
        ("get a --kind=counters", "now call it '--family'"),
        ("run --tls-insecure", "peers always verify certificates"),
        ("repair --new-epoch", "no flag replaces it"),
    ] {
        command(folder.path(), line).expect(2, &[advice]);
    }
}
