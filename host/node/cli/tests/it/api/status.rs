//! What `numax status` and the overview say about modules on other nodes, snapshots and the certificate.

use serde_json::json;

use super::support::{EMPTY, EMPTY_SHA256, Site, until};

#[test]
fn the_status_the_peers_and_the_metrics_name_the_build() {
    let site = Site::new();
    let a = site.serve("a", "--listen 127.0.0.1:0");
    let _b = site.serve("b", &format!("--listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    let commit = env!("BUILD_COMMIT");
    let date = env!("BUILD_COMMIT_DATE");
    until("b reports its commit", || a.get("peers")[0]["commit"] == commit);
    for facts in [&a.get("node"), &a.get("peers")[0]] {
        assert_eq!([&facts["version"], &facts["commit"]], [env!("CARGO_PKG_VERSION"), commit]);
        assert_eq!(facts["commit_date"].as_str().unwrap_or_default(), date);
    }
    for command in ["status", "peers"] {
        let out = site.numax(&format!("{command} --data a")).expect(0, &[]).out;
        assert!(out.contains(env!("BUILD_VERSION")), "{out}");
    }
    a.call("GET metrics", "").expect(200, &format!(r#",commit="{commit}",date="{date}"}} 1"#));
}

#[test]
fn a_missed_deployment_is_reported_on_both_nodes_until_it_is_made_up() {
    let site = Site::new();
    let a = site.serve("a", "--node-name a --listen 127.0.0.1:0");
    let b = site.serve("b", &format!("--node-name b --listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    let status = |data: &str| site.numax(&format!("status --data {data}")).expect(0, &[]).out;
    let is_reported = |data| status(data).contains("\n! app runs in different versions: ");

    site.write_app(EMPTY, "1");
    site.numax("deploy app.wasm --node a").expect(0, &[]);
    until("b knows the module of a", || b.get("cluster")["nodes"].to_string().contains(EMPTY_SHA256));
    assert!(!is_reported("b"), "a module need not run on every node");

    // A custom section changes the hash.
    site.write_app(&[EMPTY, b"\0\x03\x02v2"].concat(), "2");
    site.numax("deploy app.wasm --node b").expect(0, &[]);
    let old = format!("{} on a", &EMPTY_SHA256[..12]);
    for (data, node) in [("a", &a), ("b", &b)] {
        until("the status warns", || is_reported(data));
        until("the overview warns", || node.get("overview")["problems"].to_string().contains(&old));
    }

    site.numax("stop app --node a").expect(0, &[]);
    assert!(!is_reported("a"), "a stopped module does not run");
    site.numax("deploy app.wasm --node a").expect(0, &[]);
    site.numax("start app --node a").expect(0, &[]);
    until("both run the new version", || {
        let nodes = b.get("cluster")["nodes"].clone();
        nodes[0]["modules"]["app"].is_string() && nodes[0]["modules"] == nodes[1]["modules"]
    });
    assert!(!is_reported("b"));
    let nodes = b.get("cluster")["nodes"].clone();
    assert!(nodes[0]["clock_offset_ms"].is_i64() && !status("b").contains("clock"), "{nodes}");
}

#[test]
fn the_status_shows_copies_the_last_snapshot_and_the_certificate() {
    let site = Site::new();
    site.numax("ca init").expect(0, &[]);
    site.numax("ca issue --data a --valid-for 90d").expect(0, &[]);
    let node = site.serve("a", "--listen 127.0.0.1:0");
    let status = || site.numax("status --data a").expect(0, &[]).out;
    for fact in [
        "copies     only one copy of each write\n",
        "snapshot   none found\n",
        "certificate expires in 90 days\n",
    ] {
        assert!(status().contains(fact), "{}", status());
    }

    // A file is in the way of the snapshot folder.
    site.write("a/snapshots", "");
    assert_ne!(site.numax("snapshot create --data a").code, Some(0));
    assert!(status().contains("! its last snapshot failed"), "{}", status());

    std::fs::remove_file(site.path().join("a/snapshots")).unwrap();
    site.numax("snapshot create --data a").expect(0, &[]);
    let facts = node.get("node");
    assert_eq!(facts["troubles"], json!([]));
    assert_eq!(facts["last_snapshot_ms"], node.get("snapshots")[0]["created_ms"]);
    assert!(node.get("overview")["safeguards"][1].as_str().unwrap().ends_with(" ago"));
}

#[test]
fn a_direction_override_in_a_key_is_printed_as_an_escape() {
    let site = Site::new();
    let node = site.serve("a", "");
    let key = "bill\u{202e}fdp.exe";
    let escaped = r"bill\xe2\x80\xaefdp.exe";
    site.numax(&format!("set {key} 1 --data a")).expect(0, &[]);
    for command in ["keys".to_owned(), format!("get {escaped}"), format!("inspect {key}")] {
        let out = site.numax(&format!("{command} --data a")).expect(0, &[]).out;
        assert!(out.contains(escaped) && !out.contains('\u{202e}'), "{out:?}");
    }
    assert!(site.numax("keys --json --data a").out.contains(key), "JSON keeps the key as it is");

    node.get("operations");
    site.numax(&format!("set {}:42 1 --data a", "x".repeat(300))).expect(0, &[]);
    let end = format!("{}:42", "x".repeat(37));
    until("the end of a long key is listed", || node.get("operations")["operations"][0]["key_end"] == end);
}
