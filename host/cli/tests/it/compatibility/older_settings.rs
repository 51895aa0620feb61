//! Settings, policies and flags of numax 0.1 and of commit 57b55d5.

use std::fs;
use std::path::Path;

use super::{fixture, unpack};
use crate::files::{command, ok, start, with_datastore};
use crate::program::{Ended, run_with};

const APPS: &str = "prerelease-apps";

fn show(at: &Path, file: &str, variables: &[(&str, &str)]) -> Ended {
    fs::write(at.join("numax.toml"), file).unwrap();
    run_with(at, &["config", "show"], variables)
}

#[test]
fn a_node_starts_with_a_configuration_of_0_1() {
    let folder = tempfile::tempdir().unwrap();
    let (at, sample) = (folder.path(), fs::read_to_string(fixture(APPS, "numax-0.1.toml")).unwrap());
    let shown = show(at, &sample, &[]).expect(0, &["numax.toml:15: `storage.datastore_path` is deprecated"]);
    // Each key is either in force or has a warning.
    for (key, _) in sample.lines().filter_map(|line| line.split_once(" = ")) {
        assert_ne!(
            shown.out.contains(&format!("\n{key} = ")),
            shown.err.contains(&format!(".{key}` ")),
            "{key}"
        );
    }
    let warnings = ["`limits.max_peers` has no effect", "`tls.allowed_peers` is empty and restricts nothing"];
    command(at, "config validate").expect(0, &warnings);
    command(at, "run --settle-for 1ms --print-gcounter k").expect(0, &warnings);
    assert!(at.join("shop-data/meta.json").is_file());
    // What it shows is the same configuration in current names.
    assert_eq!(show(at, &shown.out, &[]).expect(0, &[]).err, "");
    show(at, "limits.max_peer = 1", &[]).expect(2, &["unknown key `limits.max_peer`"]);
}

#[test]
fn older_names_keep_their_precedence() {
    let folder = tempfile::tempdir().unwrap();
    let (peer, peers) = (("NX_PEER", "127.0.0.1:1"), ("NX_PEERS", "127.0.0.1:2"));
    for (file, variables, expected) in [
        ("log.level = 'debug'", &[][..], r#"log_level="debug""#),
        ("log.format = 'json'", &[], r#"log_format="json""#),
        ("log.level = 'debug'", &[("NX_LOG_LEVEL", "warn")], r#"log_level="warn""#),
        ("network.peers = ['127.0.0.1:3']", &[peer], "peers=[\"127.0.0.1:1\"]#NX_PEER;"),
        ("", &[peer, peers], r#"peers=["127.0.0.1:2","127.0.0.1:1"]"#),
    ] {
        let shown = show(folder.path(), file, variables).expect(0, &["is deprecated"]).out;
        assert!(shown.replace(' ', "").contains(expected), "{shown}");
    }
}

#[test]
fn enumerated_values_ignore_case() {
    let folder = tempfile::tempdir().unwrap();
    let flags = "--storage FJALL --durability Fsync --transport TCP --flow-control False --log-format JSON";
    let line = format!("run --data data --print-gcounter k --debug-protocol {flags}");
    command(folder.path(), &line).expect(0, &[r#""message":"`--debug-protocol` has no effect"#]);
    assert!(ok(folder.path(), "migrate --data data --to Redb").contains("from fjall to redb"));
}

#[test]
fn insecure_tls_is_refused_in_every_layer() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    show(at, "tls.insecure = true", &[]).expect(2, &["numax.toml:1", "numax ca init"]);
    for value in ["1", "TRUE", "yes"] {
        show(at, "", &[("NX_TLS_INSECURE", value)]).expect(2, &["NX_TLS_INSECURE", "numax ca init"]);
    }
    show(at, "", &[("NX_TLS_INSECURE", "off")]).expect(0, &["has no effect"]);
    command(at, "run --tls-insecure").expect(2, &["--tls-insecure", "numax ca init"]);
}

#[test]
fn an_older_list_of_allowed_peers_is_enforced() {
    let folder = tempfile::tempdir().unwrap();
    let (at, list) = (folder.path(), format!("tls.allowed_peers = ['{}']", "a".repeat(64)));
    fs::write(at.join("a.toml"), &list).unwrap();
    let mut node = start(at, "a", "run --config a.toml --data a --listen 127.0.0.1:0");
    let line = node.line("cluster listening on ");
    let address = line.split_once("listening on ").unwrap().1.split(' ').next().unwrap();
    start(at, "b", &format!("run --data b --listen 127.0.0.1:0 --peer {address}"))
        .line("list of allowed peers");
    // Emptying the list does not open a running node.
    fs::write(at.join("a.toml"), "tls.allowed_peers = []").unwrap();
    node.line("that needs a restart");
    assert!(ok(at, "config show --running --data a").contains(&"a".repeat(64)));

    show(at, &format!("{list}\nnetwork.allowed_peers = []"), &[]).expect(2, &["which is also set"]);
    show(at, "tls.allowed_peers = ['0123abcd']", &[]).expect(2, &["is not an id", "numax ca show"]);
    show(at, "tls.allowed_peers = [1]", &[]).expect(2, &["must be a string"]);
}

#[test]
fn config_init_overwrites_only_with_force() {
    let folder = tempfile::tempdir().unwrap();
    let (at, file) = (folder.path(), folder.path().join("node.toml"));
    fs::write(&file, "mine").unwrap();
    command(at, "config init --output node.toml").expect(1, &["--force"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "mine");
    ok(at, "config init --output node.toml --force");
    assert!(fs::read_to_string(&file).unwrap().contains("[storage]") && !at.join("numax.toml").exists());
    command(at, "config init a.toml --output b.toml").expect(2, &[]);
}

#[test]
fn every_prerelease_flag_is_accepted() {
    let folder = with_datastore();
    let at = folder.path();
    for line in fs::read_to_string(fixture(APPS, "flags.txt")).unwrap().lines() {
        let (name, flags) = line.split_once(": ").unwrap();
        // An unknown flag is an error before `--help` is reached.
        for flag in flags.split(' ') {
            ok(at, &format!("{name} {flag} --help"));
        }
    }
    command(at, "repair --unknown --help").expect(2, &[]);
    command(at, "keys --data data --removed --kind text").expect(0, &["--removed has no effect"]);
    command(at, "repair --data data --new-epoch --lift-quarantine --snapshots s")
        .expect(0, &["--new-epoch has no", "--lift-quarantine has no", "--snapshots has no"]);
    command(at, "repair --data data --accept-loss --snapshots s").expect(2, &["restore the snapshot"]);
}

#[test]
fn prerelease_policy_keys_grant_nothing_extra() {
    let folder = unpack(APPS, &["components"]);
    let at = folder.path();
    command(at, "policy validate inventory.policy.toml")
        .expect(0, &["`capabilities.config` has no", "`events.subscribe` has no"]);
    let changed = ok(at, "policy diff web.policy.toml reactive.policy.toml");
    assert_eq!(changed, "~ events.every: [] -> [\"policy\" 20ms]\n~ events.watch: [] -> [docs \"ap*\"]\n");
    let validate = |text: &str| {
        fs::write(at.join("policy.toml"), text).unwrap();
        command(at, "policy validate policy.toml")
    };
    assert_eq!(validate("capabilities = { config = ['*'], crdt.text = ['a'] }").out, "docs = [\"a\"]\n");
    validate("events.cron = [{ name = 'a', expression = '* * * * *' }]").expect(0, &["`events.cron` has no"]);
    validate("events.every = [{ name = 'a', period = '0s' }]").expect(1, &["time = true", "between 1ms"]);
    validate("events.watch = [{ kind = 'rga', prefix = 'a' }]").expect(1, &[r#"lists = { read = ["a*"] }"#]);
}
