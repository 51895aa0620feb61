//! `numax claims`, its routes and the voters' status, on real nodes.

use serde_json::{Value, json};

use super::support::{Node, Site, TOKEN, head, send, until};

fn write_claims(site: &Site, claims: &[(&str, &str)]) {
    let line = |(key, owner): &(&str, &str)| {
        format!("{}\n", json!({ "family": "claims", "key": key, "value": { "owner": owner } }))
    };
    site.write("claims.jsonl", claims.iter().map(line).collect::<String>());
}

/// The key, the owner and `won` of each entry that `numax claims` lists.
fn listed(site: &Site, arguments: &str) -> Value {
    let out = site.numax(&format!("claims {arguments} --json")).expect(0, &[]).out;
    let claims: Vec<Value> = serde_json::from_str(&out).unwrap();
    claims.iter().map(|claim| json!([claim["key"], claim["owner"], claim["won"]])).collect()
}

fn metrics(node: &Node) -> String {
    node.call("GET metrics", "").body
}

#[test]
fn claims_are_listed_in_pages_and_only_the_admin_releases_the_named_owner() {
    let site = Site::new();
    site.write("read", "read-token-for-tests");
    let node = site.serve("d", "--node-name one --api-read-token-file read");
    write_claims(&site, &[("name:a/b", "ada"), ("name:bob", "\x1b[2J\u{202e}"), ("slug:x", "ada")]);
    site.numax("import claims.jsonl --data d").expect(0, &[]);

    let hostile = r"\x1b[2J\xe2\x80\xae";
    let table = site.numax("claims name: --data d").expect(0, &[]).out;
    let lines = Vec::from_iter(table.lines().map(|line| Vec::from_iter(line.split_whitespace().take(4))));
    assert_eq!(lines[1..], [["name:a/b", "ada", "won", "one"], ["name:bob", hostile, "won", "one"]]);
    assert_eq!(listed(&site, "list --attempts --data d"), json!([]));
    let first = node.get("claims?limit=2");
    let second = node.get(&format!("claims?limit=2&cursor={}", first["next"].as_str().unwrap()));
    assert_eq!((&second["claims"][0]["key"], &second["next"]), (&json!("slug:x"), &Value::Null));
    node.call("GET claims?limit=0", "").problem(400, "limit");
    node.call("GET claims?prefix=name&cursor=other", "").problem(400, "cursor");
    until("the values list them", || node.get("values?family=claims")["values"][2]["key"] == "slug:x");
    until("the keys are counted", || metrics(&node).contains("numax_store_keys{family=\"claims\"} 3\n"));
    assert!(metrics(&node).contains("numax_claims_total{result=\"won\"} 3\n"));

    let as_reader = |request| send(&node.url, &head(request, 0).replace(TOKEN, "read-token-for-tests"), &[]);
    as_reader("GET claims").expect(200, "slug:x");
    as_reader("DELETE claims/slug:x?owner=ada").problem(403, "read-only");
    node.call("DELETE claims/slug:x", "").problem(400, "owner");
    site.numax("claims release slug:x bob --data d").expect(1, &["bob has no claim"]);
    site.numax("claims release slug:x ada --attempts --data d").expect(1, &["no unmarked attempt"]);
    let released = site.numax(&format!("claims release name:a/b ada --node {}", node.url)).expect(0, &[]);
    assert_eq!(released.out, "released the claim of ada on name:a/b\n");
    site.numax(&format!("claims release name:bob {hostile} --data d")).expect(0, &[]);
    assert_eq!(listed(&site, "--data d"), json!([["slug:x", "ada", true]]));

    write_claims(&site, &[("name:a/b", "bob")]);
    site.numax("import claims.jsonl --data d").expect(0, &[]);
    assert_eq!(listed(&site, "name: --data d"), json!([["name:a/b", "bob", true]]));
    assert!(site.numax("status --data d").out.contains("voters     this node alone\n"));
}

#[test]
fn the_status_shows_the_voters_and_when_their_majority_is_lost() {
    let site = Site::new();
    let flags = "--listen 127.0.0.1:0 --voter a --voter b";
    let a = site.serve("a", &format!("--node-name a {flags}"));
    let peer = format!("--peer {}", a.listener("cluster"));
    let b = site.serve("b", &format!("--node-name b {flags} {peer}"));
    let unlisted = site.serve("c", &format!("--node-name c --listen 127.0.0.1:0 {peer}"));
    let status = |data: &str| site.numax(&format!("status --data {data}")).expect(0, &[]).out;

    until("both vote", || status("a").contains("voters     a, b; a majority is reachable\n"));
    assert!(metrics(&a).contains("\nnumax_majority_reachable 1\n"));
    assert!(status("c").contains("voters     none set"), "{}", status("c"));
    assert!(!metrics(&unlisted).contains("\nnumax_majority_reachable "));

    drop(b);
    until("b is missed", || {
        status("a").contains("voters     a, b (unreachable); no majority is reachable\n")
    });
    assert!(status("a").contains("! it cannot reach a majority"), "{}", status("a"));
    assert_eq!(a.get("node")["voters"][1], json!({ "name": "b", "state": "unreachable" }));
    for line in ["numax_voters 2", "numax_voters_reachable 1", "numax_majority_reachable 0"] {
        assert!(metrics(&a).lines().any(|exported| exported == line), "{line}");
    }
}

#[test]
fn the_status_and_a_metric_report_a_key_with_two_owners_until_one_is_released() {
    let site = Site::new();
    for (data, owner) in [("a", "ada"), ("b", "bob")] {
        let _alone = site.serve(data, "");
        write_claims(&site, &[("name:k", owner), ("name:same", "eve")]);
        site.numax(&format!("import claims.jsonl --data {data}")).expect(0, &[]);
    }
    let a = site.serve("a", "--listen 127.0.0.1:0");
    let b = site.serve("b", &format!("--listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    let reports =
        |node: &Node, keys: u8| metrics(node).contains(&format!("\nnumax_claim_conflicts {keys}\n"));
    until("both report the key", || reports(&a, 1) && reports(&b, 1));
    drop(b);
    let b = site.serve("b", &format!("--listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    until("a restarted node finds it again", || reports(&b, 1));
    let status = site.numax("status --data a").out;
    assert!(
        status.contains("name:k has two owners: ada, bob") && status.contains("claims release"),
        "{status}"
    );

    site.numax("claims release name:k bob --data a").expect(0, &[]);
    until("it is resolved", || reports(&a, 0) && reports(&b, 0));
    assert!(!site.numax("status --data a").out.contains("owners"));
}
