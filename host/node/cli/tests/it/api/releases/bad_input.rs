//! Each bad input gets an error, and the old version keeps serving.

use std::fs;

use numax_net::NodeKey;
use numax_releases::{Action, Statement};

use super::super::checks::TYPO;
use super::super::support::{EMPTY, Site, form, guest, policy, until};
use super::{DEPLOY, ROLLBACK, parse, releases, site, start, versions};

#[test]
fn keygen_never_replaces_a_key_and_wrong_flags_are_explained() {
    let site = Site::new();
    let id = site.numax("policy keygen k").expect(0, &[]).out;
    site.numax("policy keygen k").expect(1, &["k exists"]);
    assert_eq!(parse(&site.numax("policy keygen k --show --json").expect(0, &[]).out)["id"], id.trim());
    site.write_app(EMPTY, "1");
    site.numax("policy sign app.wasm --key k --data d").expect(0, &[id.trim()]);
    for (flags, words) in [
        ("--cluster", "--key"),
        ("--key k", "--cluster"),
        ("--cluster --key absent", "numax policy keygen"),
        ("--cluster --key k --node a --node b", "give --node once"),
        ("--cluster --key k --env TOKEN=hunter2", "write --env TOKEN,"),
        ("--cluster --key k --env a-b", "letters, digits"),
        ("--env NOT_SET", "no such variable"),
        ("--check health", "such as /health"),
    ] {
        assert!(!site.numax(&format!("deploy app.wasm {flags}")).expect(2, &[words]).err.contains("hunter2"));
    }
}

#[test]
fn the_first_node_publishes_nothing_that_it_cannot_verify_or_run() {
    let site = site();
    let node = start(&site, "a", None, "--secrets-dir secrets");
    site.numax(ROLLBACK).expect(1, &["it has no releases"]);
    site.numax("undeploy app --cluster --key release.key --node a").expect(1, &["leave out --cluster"]);
    site.write_app(EMPTY, "1");
    site.numax(DEPLOY).expect(0, &[]);
    let record = node.get("releases")["modules"][0]["releases"][0]["record"].as_str().unwrap().to_owned();

    let publish = |record: &str| node.call("POST releases/app", form(&[("record", record.as_bytes())]));
    publish(&record).problem(409, "already knows release 1");
    publish(&record.replace("\"number\":1", "\"number\":2")).problem(403, "altered");
    publish(&record.replace(record.lines().nth(2).unwrap(), "")).problem(403, "no signature");
    publish("text").problem(422, "not a valid record");
    node.call("POST releases/other", form(&[("record", record.as_bytes())]))
        .problem(422, "signed for the module");
    node.call("POST releases/app", form(&[])).problem(400, "no `record`");
    node.call("POST releases/app/missing", r#"["x"]"#).problem(422, "hexadecimal");
    site.numax("policy keygen other.key").expect(0, &[]);
    site.numax(&DEPLOY.replace("release.key", "other.key")).expect(3, &["does not trust", "trusted_keys"]);

    let refused = |flags: &str, words: &str| {
        site.numax(&format!("{DEPLOY} {flags}")).expect(1, &[words, "nothing was published"]);
        assert_eq!(
            (releases(&node), node.page("/version").body),
            (vec!["1 release".to_owned()], "1".to_owned())
        );
    };
    site.write_app(b"not a component", "2");
    refused("", "not a valid WebAssembly component");
    site.write_app(&guest("examples/reactor"), "2");
    refused("--env FAIL_INIT", "FAIL_INIT");
    site.write("secrets/FAIL_INIT", "no database");
    refused("--env FAIL_INIT", "no database");
    site.write_app(&guest("examples/web"), "2");
    refused("--check /version --check /absent", "GET /absent failed: the response was 404");
    site.write("app.policy.toml", TYPO);
    refused("--check /unstore?a", "the policy denied a call");
}

#[test]
fn a_node_that_cannot_follow_is_named_and_keeps_its_old_version() {
    let site = site();
    let trust = fs::read_to_string(site.path().join("numax.toml")).unwrap();
    site.write("own/app.wasm", EMPTY);
    site.write("own/app.policy.toml", policy("/*"));
    site.write("own/app.public/version", "own");
    site.write("c.toml", format!("{trust}[[module]]\npath = 'own/app.wasm'\n"));
    site.write("secrets/KEY", "value");
    let a = start(&site, "a", None, "--secrets-dir secrets");
    let b = start(&site, "b", Some(&a), "");
    site.write_app(EMPTY, "1");
    site.numax(DEPLOY).expect(0, &[]);
    let c = start(&site, "c", Some(&a), "--config c.toml --secrets-dir secrets");

    site.write_app(EMPTY, "2");
    let failed = site.numax(&format!("{DEPLOY} --env KEY")).expect(1, &["have not switched"]);
    for (node, reason) in [("b: failed", "KEY"), ("c: failed", "numax.toml")] {
        assert!(
            failed.err.lines().any(|line| line.contains(node) && line.contains(reason)),
            "{}",
            failed.err
        );
    }
    site.numax(&DEPLOY.replace("--node a", "--node c")).expect(1, &["numax.toml", "nothing was published"]);
    assert_eq!(versions(&[a, b, c]), ["2", "1", "own"]);
}

#[test]
fn a_release_keeps_the_variables_that_its_policy_names() {
    let site = site();
    site.write("secrets/KEY", "value");
    let nodes = [start(&site, "a", None, "--secrets-dir secrets")];
    let write = |version: &str, env: &str| {
        site.write_app(EMPTY, version);
        site.write("app.policy.toml", policy("/*").replace("env = ['*']", &format!("env = [{env}]")));
    };
    write("1", "'KEY'");
    site.numax(&format!("{DEPLOY} --env KEY")).expect(0, &[]);
    write("2", "'KEY'");
    site.numax(DEPLOY).expect(1, &["add --env KEY", "nothing was published"]);
    assert_eq!(versions(&nodes), ["1"]);
    write("2", "");
    site.numax(DEPLOY).expect(0, &[]);
    assert_eq!(versions(&nodes), ["2"]);
}

#[test]
fn a_rollback_signs_only_what_a_key_of_the_users_choice_has_signed() {
    let site = Site::new();
    let ids = ["release.key", "other.key"]
        .map(|file| site.numax(&format!("policy keygen {file}")).out.trim().to_owned());
    site.write("numax.toml", format!("[policy]\ntrusted_keys = {ids:?}\n"));
    let node = start(&site, "a", None, "");
    site.write_app(EMPTY, "1");
    site.numax(&DEPLOY.replace("release.key", "other.key")).expect(0, &[]);
    site.write_app(EMPTY, "2");
    site.numax(DEPLOY).expect(0, &["cannot be rolled back automatically"]);
    site.numax(ROLLBACK).expect(3, &[&format!("--signed-by {}", ids[1])]);
    site.numax(&format!("{ROLLBACK} --signed-by {}", ids[1])).expect(0, &[]);
    assert_eq!(node.page("/version").body, "1");
}

#[test]
fn neither_a_node_nor_a_stolen_key_uses_up_the_release_numbers() {
    let site = Site::new();
    let ids = ["release.key", "stolen.key"]
        .map(|file| site.numax(&format!("policy keygen {file}")).out.trim().to_owned());
    site.write("numax.toml", format!("[policy]\ntrusted_keys = {ids:?}\n"));
    let node = start(&site, "a", None, "");
    let stolen = NodeKey::from_owner_only_file(&site.path().join("stolen.key")).unwrap();
    let publish_removal = |number: u64| {
        let statement = Statement {
            cluster: node.get("releases")["cluster"].as_str().unwrap().parse().unwrap(),
            module: "app".to_owned(),
            number,
            created_ms: 0,
            supersedes: Default::default(),
            action: Action::Removal,
        };
        let record = statement.sign(stolen.public_key(), |message| stolen.sign(message)).unwrap();
        node.call("POST releases/app", form(&[("record", record.text().as_bytes())])).expect(200, "");
    };
    site.write_app(EMPTY, "1");
    // After the first of these, the node asks the user's own key for the last number.
    for number in [(1 << 53) - 2, (1 << 53) - 1] {
        publish_removal(number);
        site.numax(DEPLOY).expect(1, &["nothing was signed", "identity/releases/app.json"]);
    }

    site.write("numax.toml", format!("[policy]\ntrusted_keys = [{:?}]\n", ids[0]));
    until("the node has dropped the key", || releases(&node).is_empty());
    site.numax(DEPLOY).expect(1, &["nothing was signed"]);
    fs::remove_file(site.path().join("a/identity/releases/app.json")).unwrap();
    site.numax(DEPLOY).expect(0, &[]);
    assert_eq!((releases(&node), node.page("/version").body), (vec!["1 release".to_owned()], "1".to_owned()));
}
