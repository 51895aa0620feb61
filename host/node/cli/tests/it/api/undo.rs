//! `numax undo` and its route, on real nodes.

use std::time::Duration;

use numax_api_types::format::now_ms;
use numax_crdt::names::time;
use serde_json::{Value, json};

use super::support::{Node, Site, TOKEN, head, send, until};

/// A moment between the writes before this call and those after it.
fn moment() -> String {
    std::thread::sleep(Duration::from_millis(3));
    let now = time(now_ms());
    std::thread::sleep(Duration::from_millis(3));
    now
}

fn set(node: &Node, key: &str, family: &str, value: Value) {
    let reply =
        node.call(&format!("PUT keys/{key}"), json!({ "family": family, "value": value }).to_string());
    assert!(reply.status < 300, "{}", reply.body);
}

fn export(site: &Site, data: &str) -> String {
    site.numax(&format!("export shop: --data {data}")).expect(0, &[]).out
}

/// The arguments of the command that follows `words` in a message.
fn suggested<'a>(message: &'a str, words: &str) -> &'a str {
    message.lines().find_map(|line| line.split_once(words)).unwrap().1.trim_start_matches("numax ")
}

#[test]
fn a_preview_names_the_command_that_restores_and_that_one_names_its_own_undo() {
    let site = Site::new();
    let node = site.serve("d", "");
    set(&node, "shop:motd", "registers", json!("open"));
    set(&node, "shop:cart", "maps", json!({ "tea": "2", "jam": "1" }));
    set(&node, "shop:queue", "lists", json!(["ada", "bob"]));
    set(&node, "shop:stock", "pn-counters", json!(10));
    site.write(
        "claim.jsonl",
        json!({ "family": "claims", "key": "shop:name", "value": { "owner": "ada" } }).to_string(),
    );
    site.numax("import claim.jsonl --data d").expect(0, &[]);
    let good = export(&site, "d");
    let from = moment();
    for key in ["shop:motd", "shop:queue"] {
        site.numax(&format!("remove {key} --data d")).expect(0, &[]);
    }
    site.numax("claims release shop:name ada --data d").expect(0, &[]);
    set(&node, "shop:cart", "maps", json!({ "tea": "\x1b[2J", "jam": "1" }));
    set(&node, "shop:stock", "pn-counters", json!(-5));
    set(&node, "other", "registers", json!("stays"));
    let bad = export(&site, "d");

    let preview = site
        .numax(&format!("undo --from {from} --prefix shop: --data d"))
        .expect(0, &["nothing was written"]);
    assert!(
        preview.out.contains(r#"restore        maps shop:cart [tea]  "\x1b[2J" -> "2""#),
        "{}",
        preview.out
    );
    assert!(preview.out.ends_with("would restore 6 entries\n"), "{}", preview.out);
    assert_eq!(export(&site, "d"), bad);

    let write = suggested(&preview.err, "to write this, run: ");
    let written = site.numax(write).expect(0, &[]);
    assert_eq!(export(&site, "d"), good);
    assert!(site.numax("get other --data d").out.contains("stays"));
    assert_eq!(site.numax(write).expect(0, &[]).out, "restored 0 entries; 6 already restored\n");

    site.numax(&format!("{} --yes", suggested(&written.err, "to take this undo back: "))).expect(0, &[]);
    assert_eq!(export(&site, "d"), bad);
}

#[test]
fn what_stays_is_listed_and_a_grow_only_counter_is_no_success() {
    let site = Site::new();
    let node = site.serve("d", "");
    let from = moment();
    set(&node, "shop:visits", "counters", json!(7));
    set(&node, "shop:motd", "registers", json!("bad"));
    let to = moment();
    set(&node, "shop:motd", "registers", json!("fixed by hand"));

    let undo = format!("undo --from {from} --to {to} --prefix shop: --yes --data d");
    let listed = site.numax(&undo).expect(1, &["1 entry could not be restored"]).out;
    assert!(listed.contains("not restored   counters shop:visits  a counter can only grow"), "{listed}");
    assert!(
        listed.contains("changed again  registers shop:motd  stays \"fixed by hand\", was absent"),
        "{listed}"
    );
    let report: Value =
        serde_json::from_str(&site.numax(&format!("{undo} --json")).expect(1, &[]).out).unwrap();
    assert_eq!((&report["to"], &report["entries"][1]["outcome"]), (&json!(to), &json!("changed_again")));
    assert_eq!(
        (&report["summary"]["not_restored"], &report["summary"]["written_from"]),
        (&json!(1), &Value::Null)
    );
    let nothing =
        site.numax(&format!("undo --from {from} --prefix none: --json --data d")).expect(0, &[]).out;
    assert_eq!(serde_json::from_str::<Value>(&nothing).unwrap()["entries"], json!([]));
}

#[test]
fn bad_requests_are_refused_before_anything_is_written() {
    let site = Site::new();
    site.write("read", "read-token-for-tests");
    let node = site.serve("d", "--api-read-token-file read");
    set(&node, "shop:motd", "registers", json!("open"));
    let before = export(&site, "d");
    site.numax("undo --from now --yes --data d").expect(2, &["--prefix"]);
    site.numax("undo --from now --prefix= --yes --data d").expect(2, &["the prefix is empty"]);
    site.numax("undo --from now --prefix shop: --data stopped").expect(1, &["no running node"]);
    for (from, to, prefix, words) in [
        ("yesterday", "now", "shop:", "is not a time"),
        ("2999-01-01T00:00:00Z", "now", "shop:", "in the future"),
        ("now", "2999-01-01T00:00:00Z", "shop:", "in the future"),
        ("now", "1s ago", "shop:", "after its end"),
        ("now", "now", "__nx/", "belong to the system"),
    ] {
        let body = json!({ "from": from, "to": to, "prefix": prefix, "write": true });
        node.call("POST undo", body.to_string()).problem(400, words);
    }
    let body = json!({ "from": "1h ago", "prefix": "shop:", "write": true }).to_string();
    node.call("POST undo", &body).problem(409, "before the history");
    node.call("POST undo?dry_run=true", &body).problem(400, "dry_run");
    let as_reader = head("POST undo", body.len()).replace(TOKEN, "read-token-for-tests");
    send(&node.url, &as_reader, body.as_bytes()).problem(403, "read-only");
    assert_eq!(export(&site, "d"), before);
}

#[test]
fn an_unreachable_node_is_named_and_holds_counters_back() {
    let site = Site::new();
    let a = site.serve("a", "--node-name a --listen 127.0.0.1:0");
    let b = site.serve("b", &format!("--node-name b --listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    until("both are ready", || [&a, &b].iter().all(|node| node.call("GET ready", "").status == 200));
    let from = moment();
    set(&b, "shop:motd", "registers", json!("bad"));
    set(&b, "shop:stock", "pn-counters", json!(-5));
    until("a has the writes", || export(&site, "a").contains("shop:stock"));
    drop(b);

    let undo = format!("undo --from {from} --to {} --prefix shop: --yes --data a", moment());
    let held = site.numax(&undo).expect(1, &["cannot catch up with node b"]).out;
    assert!(held.contains("--ignore-unreachable") && held.contains("restored 1 entry"), "{held}");
    let report = site.numax(&format!("{undo} --ignore-unreachable --json")).expect(0, &[]).out;
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!((&report["unreachable"], &report["summary"]["restored"]), (&json!(["b"]), &json!(1)));
    assert_eq!(serde_json::from_str::<Value>(&export(&site, "a")).unwrap()["value"], 0);
}

fn claim(site: &Site, key: &str, owner: &str) -> bool {
    site.write(
        "claim.jsonl",
        json!({ "family": "claims", "key": key, "value": { "owner": owner } }).to_string(),
    );
    site.numax("import claim.jsonl --data a").code == Some(0)
}

#[test]
fn a_record_and_its_claim_come_back_together_or_the_claim_stays_with_its_owner() {
    let site = Site::new();
    let flags = "--listen 127.0.0.1:0 --voter a --voter b";
    let a = site.serve("a", &format!("--node-name a {flags}"));
    let start_b = || site.serve("b", &format!("--node-name b {flags} --peer {}", a.listener("cluster")));
    let b = start_b();
    until("the key is claimed", || claim(&site, "name:k", "ada"));
    set(&a, "user:ada", "registers", json!("k"));
    let from = moment();
    site.numax("remove user:ada --data a").expect(0, &[]);
    site.numax("claims release name:k ada --data a").expect(0, &[]);
    until("the key has changed hands", || claim(&site, "name:k", "bob"));
    drop(b);
    let owners =
        || Vec::from_iter(a.get("claims")["claims"].as_array().unwrap().iter().map(|it| it["owner"].clone()));

    let undo = format!("undo --from {from} --prefix user: --prefix name: --prefix user:a --data a");
    until("b is missed", || a.get("node")["majority_reachable"] == false);
    let preview = site.numax(&undo).expect(0, &["--prefix user: --prefix name: --prefix user:a"]);
    assert!(preview.out.contains("not restored   claims name:k  it stays with \"bob\""), "{}", preview.out);
    assert!(preview.out.ends_with("would restore 1 entry; 1 cannot be restored\n"), "{}", preview.out);
    let write = suggested(&preview.err, "to write this, run: ");
    site.numax(write).expect(1, &["1 entry could not be restored"]);
    assert_eq!(owners(), ["bob"]);

    let _b = start_b();
    until("the claim is restored", || site.numax(write).code == Some(0));
    assert_eq!(owners(), ["ada"]);
    let report: Value = serde_json::from_str(&site.numax(&format!("{write} --json")).out).unwrap();
    assert_eq!((&report["prefix"], &report["prefixes"][1]), (&json!("user:"), &json!("name:")));
    assert_eq!(report["summary"]["already_restored"], 2);
    site.numax("get __nx/undo --data a").expect(1, &[]);
}

#[test]
fn a_counters_note_holds_no_key_even_while_a_node_is_down() {
    let site = Site::new();
    let a = site.serve("a", "--node-name a --listen 127.0.0.1:0");
    let b = site.serve("b", &format!("--node-name b --listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    until("both are ready", || [&a, &b].iter().all(|node| node.call("GET ready", "").status == 200));
    let from = moment();
    for key in ["shop:ada", "shop:bob"] {
        set(&a, key, "pn-counters", json!(5));
    }
    let undo = format!("undo --from {from} --to {} --yes", moment());
    let notes = || site.numax("get __nx/undo --data a").expect(0, &[]).out;
    site.numax(&format!("{undo} --prefix shop:ada --data a")).expect(0, &[]);
    assert!(!notes().contains("shop:"));

    drop(b);
    site.numax(&format!("{undo} --prefix shop:bob --ignore-unreachable --data a")).expect(0, &[]);
    assert!(!notes().contains("shop:"));
    let again =
        site.numax(&format!("{undo} --prefix shop: --ignore-unreachable --data a")).expect(0, &[]).out;
    assert!(again.contains("restored 0 entries; 2 already restored"), "{again}");
}

#[test]
fn a_note_is_removed_once_the_history_starts_after_it() {
    let site = Site::new();
    let node = site.serve("d", "--op-log-budget 128KiB");
    let from = moment();
    set(&node, "shop:stock", "pn-counters", json!(5));
    site.numax(&format!("undo --from {from} --prefix shop: --yes --data d")).expect(0, &[]);
    site.numax("get __nx/undo --data d").expect(0, &[]);
    until("the log is trimmed and the note is gone", || {
        set(&node, "filler", "registers", json!(moment().repeat(4000)));
        site.numax("get __nx/undo --data d").code == Some(1)
    });
    site.numax(&format!("undo --from {from} --prefix shop: --data d")).expect(1, &["history"]);
}
