//! `numax history`, `--at`, and the replay of a log up to a time.

use serde_json::{Value, json};

use super::support::{Site, until};
use crate::program::run;

/// The changes of a key, once the clock has left the millisecond of the last one.
fn history(site: &Site, key: &str) -> Vec<Value> {
    let mut found: Value =
        serde_json::from_str(&site.numax(&format!("history {key} --data d --json")).expect(0, &[]).out)
            .unwrap();
    let changes: Vec<Value> = serde_json::from_value(found["changes"].take()).unwrap();
    until("the clock has advanced", || {
        numax_replica::at_rest::now_ms() > changes[0]["time_ms"].as_u64().unwrap()
    });
    changes
}

#[test]
fn a_removed_key_is_found_in_the_past() {
    let site = Site::new();
    let node = site.serve("d", "--node-name shop-1");
    let lines = (0..1500).map(|number| {
        format!("{}\n", json!({ "family": "registers", "key": format!("p/{number}"), "value": "old" }))
    });
    node.call("POST import", lines.collect::<String>()).expect(200, "");
    site.numax("set k private --family local --data d").expect(0, &[]);
    site.numax("set k \x1b[31mprecious --data d").expect(0, &[]);
    let time = history(&site, "k")[0]["time"].as_str().unwrap().to_owned();
    site.numax("remove k --family registers --data d").expect(0, &[]);
    site.numax("remove p/7 --data d").expect(0, &[]);

    let changes = history(&site, "k");
    assert_eq!([&changes[0]["value"], &changes[1]["value"]], [&json!(null), &json!("\\x1b[31mprecious")]);
    let listed = site.numax("history k --data d").expect(0, &["these are all changes since"]).out;
    assert!(
        listed.ends_with(&format!("<removed>\n{time}  shop-1  registers  \\x1b[31mprecious\n")),
        "{listed}"
    );
    assert_eq!(
        site.numax("history k --limit 1 --data d").expect(0, &["raise --limit"]).out.lines().count(),
        1
    );

    let at = |line: &str| site.numax(&format!("{line} --at {time} --data d")).expect(0, &[]).out;
    assert_eq!(at("get k"), "registers k = \\x1b[31mprecious\n");
    assert_eq!([at("keys p/").lines().count(), at("export").lines().count()], [1500, 1501]);
    assert_eq!(node.get(&format!("keys/p%2F7?at={time}"))[0]["at"], time);
    run(site.path(), &["get", "k", "--at", "0s ago", "--data", "d"]).expect(1, &["there was nothing under"]);
    let unzoned = site
        .numax(&format!("get k --at {} --data d", time.trim_end_matches('Z')))
        .expect(0, &["read as UTC"]);
    assert_eq!(unzoned.out, at("get k"));

    site.numax(&format!("log export --data d --until {time} --out earlier.jsonl")).expect(0, &["left out"]);
    site.numax("replay earlier.jsonl earlier").expect(0, &[]);
    assert_eq!(site.numax("export --data earlier").expect(0, &[]).out, at("export"));
    let log = site.numax(&format!("log export --data d --until {time}")).out;
    let end = &serde_json::from_str::<Value>(log.lines().last().unwrap()).unwrap()["end"];
    assert_eq!(site.numax(&format!("log export --data d --until {end}")).out, log);
    site.numax("log export --data d --key k --until now --out some.jsonl").expect(0, &[]);
    site.numax("replay some.jsonl some").expect(1, &["a filter other than --until"]);
}

#[test]
fn bad_times_are_refused_with_a_reason() {
    let site = Site::new();
    let mut node = site.serve("d", "");
    site.numax("set k v --data d").expect(0, &[]);
    for (time, status, code, words) in [
        ("yesterday", 400, 2, "is not a time"),
        ("9999-01-01T00:00:00Z", 400, 2, "is in the future"),
        ("2001-01-01T00:00:00Z", 409, 1, "is before the"),
    ] {
        node.call(&format!("GET keys?at={time}"), "").problem(status, words);
        for command in ["get k --at", "export --at", "log export --until"] {
            assert_eq!(site.numax(&format!("{command} {time} --data d")).expect(code, &[words]).out, "");
        }
    }
    for (request, words) in [
        ("keys?at=now&family=local", "no history"),
        ("keys?at=now&cursor=registers+k", "cursor"),
        ("keys/k?at=now&rows=true", "cannot be combined"),
        ("history?key=k&limit=0", "from 1 to 1000"),
        ("history?key=k&family=trees", "not a family"),
        ("history?key=k&from=soon", "is not a time"),
    ] {
        node.call(&format!("GET {request}"), "").problem(400, words);
    }
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
    site.numax("get k --at now --data d").expect(1, &["--at needs a running node"]);
}

#[test]
fn a_restored_node_does_not_show_its_snapshot_for_the_time_before_the_restore() {
    let site = Site::new();
    let mut node = site.serve("d", "");
    for line in ["set k one", "snapshot create", "set k two"] {
        site.numax(&format!("{line} --data d")).expect(0, &[]);
    }
    let time = history(&site, "k")[0]["time"].as_str().unwrap().to_owned();
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
    site.numax("snapshot restore latest --data d").expect(0, &[]);
    let _node = site.serve("d", "");
    until("the restored rows have a checkpoint", || {
        site.numax("get k --at now --data d").out.contains("one")
    });
    site.numax(&format!("get k --at {time} --data d")).expect(1, &["is before the history"]);
}
