//! Reading, writing, exporting and importing keys.

use serde_json::{Value, json};

use super::support::{Site, head, send};

fn line(family: &str, key: &str, value: Value) -> String {
    format!("{}\n", json!({ "family": family, "key": key, "value": value }))
}

/// The same line as an export writes it if it has escapes.
fn escaped(line: String) -> String {
    let mut line: Value = serde_json::from_str(&line).unwrap();
    line["escaped"] = true.into();
    format!("{line}\n")
}

/// List elements that are written without an id get one.
fn without_ids(mut value: Value) -> Value {
    for element in value.as_array_mut().into_iter().flatten().filter(|element| element.is_object()) {
        *element = element["value"].take();
    }
    value
}

#[test]
fn every_family_is_set_replaced_and_deleted() {
    let site = Site::new();
    let node = site.serve("d", "");
    let set = |key: &str, family: &str, value: &Value| {
        node.call(&format!("PUT keys/{key}"), json!({ "family": family, "value": value }).to_string())
    };
    for (family, values) in [
        ("counters", [json!(3), json!(u64::MAX)]),
        ("pn-counters", [json!(3), json!(-4)]),
        ("registers", [json!("größe \\xff"), json!("")]),
        ("local", [json!("a"), json!("b")]),
        ("maps", [json!({ "a": "1", "b": "2" }), json!({ "b": "3" })]),
        ("sets", [json!(["a", "b"]), json!(["b", "c"])]),
        ("lists", [json!(["b", "a", "b"]), json!(["c"])]),
        ("docs", [json!("one\ntwo"), json!("😀".repeat(250_000))]),
    ] {
        let path = format!("keys/{family}");
        for value in values {
            set(family, family, &value).expect(204, "");
            set(family, family, &json!(true)).problem(422, "must be");
            assert!(without_ids(node.get(&path)[0]["value"].take()) == value, "{family}");
        }
        let statuses = ["DELETE", "GET"].map(|method| node.call(&format!("{method} {path}"), "").status);
        let expected = match family {
            "counters" | "pn-counters" => [422, 200],
            "docs" => [204, 200],
            _ => [204, 404],
        };
        assert_eq!(statuses, expected, "{family}");
    }
    set("docs", "docs", &json!("x".repeat(2 << 20))).problem(422, "limit");
    assert_eq!(node.get("keys/docs")[0]["value"], "");
    set("counters", "counters", &json!(1)).problem(409, "cannot decrease");
    set("k", "register", &json!("v")).problem(422, "registers");
    set("k", "registers", &json!("v".repeat(2 << 20))).problem(422, "limit");
    set("__nx%2Fcron", "registers", &json!("v")).problem(422, "reserved");
    for body in ["", "value=1", r#"{"family":"registers","value":"tr"#] {
        node.call("PUT keys/k", body).problem(400, "JSON");
    }
    send(&node.url, &head("PUT keys/k", 1 << 30), &[]).problem(413, "8 MiB");
    node.call("DELETE keys/k", "").problem(404, "nothing under");
}

#[test]
fn keys_with_reserved_characters_are_listed_in_pages() {
    let site = Site::new();
    let node = site.serve("d", "");
    let numax = |line: String| site.numax(&format!("{line} --node {}", node.url)).expect(0, &[]).out;
    let keys = ["a%", "a%2Fb", "a/../b", "a/b", "a?b#c+"];
    for family in ["registers", "local"] {
        for key in keys.iter().chain(&["..", "b"]) {
            numax(format!("set {key} {key} --family {family}"));
        }
        let mut listed = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(after) = cursor {
            let page = node.get(&format!("keys?prefix=a&family={family}&limit=2&cursor={after}"));
            listed.push(Vec::from_iter(page["keys"].as_array().unwrap().iter().map(|it| it["key"].clone())));
            cursor =
                page["next"].as_str().map(|next| next.bytes().map(|byte| format!("%{byte:02x}")).collect());
        }
        assert_eq!(listed, Vec::from_iter(keys.chunks(2)));
    }
    assert_eq!(node.get("keys/a%2Fb")[0]["value"], "a/b");
    numax("remove a/b".to_owned());
    assert_eq!(numax("get a%2Fb".to_owned()), "registers a%2Fb = a%2Fb\nlocal a%2Fb = a%2Fb\n");
    node.call("GET keys/a%2Fb", "").problem(404, "nothing under");
    node.call("GET keys/a/b", "").problem(404, "%2F");
    node.call("GET keys/a%", "").problem(400, "%25");
    node.call("GET keys?cursor=nonsense", "").problem(400, "cursor");
    node.call("PUT keys/", r#"{"family":"registers","value":"empty key"}"#).expect(204, "");
    assert_eq!(node.get("keys/")[0]["key"], "");
}

#[test]
fn an_import_is_checked_whole_and_equals_its_export() {
    let site = Site::new();
    let node = site.serve("d", "");
    // The register fills the first request, and the set needs more than one batch.
    let lines = [
        line("counters", "visits", json!(7)),
        escaped(line("registers", "raw\\xff", json!("x".repeat(1 << 20)))),
        line("maps", "__nx/kv/default/", json!({ "key": "12345678value" })),
        line("sets", "large", (0..10_500).map(|n| format!("{n:05}")).collect()),
        escaped(line("local", "session", json!("\\x00"))),
    ];
    let export = || site.numax("export --data d").expect(0, &[]).out;
    let import = |text: String| {
        site.write("keys.jsonl", text);
        site.numax(&format!("import keys.jsonl --node {}", node.url))
    };
    for broken in ["{\"family\":".to_owned(), line("sets", "s", json!("no array"))] {
        import(format!("{}\n{broken}", lines.concat())).expect(1, &["line 7:", "nothing was imported"]);
    }
    assert_eq!(export(), "");
    let with_crlf = format!("\u{feff}{}", lines.join(" \n")).replace('\n', "\r\n");
    assert_eq!(import(with_crlf).expect(0, &[]).out, "imported 5 keys\n");
    import(export()).expect(0, &[]);
    drop(node);
    assert!(export() == lines.concat());
    site.numax("set a b --data d").expect(1, &["no running node"]);
}

#[test]
fn backslashes_in_values_are_kept_or_refused() {
    let site = Site::new();
    let node = site.serve("d", "");
    for (family, typed, read) in [
        ("registers", r#"{"a":"\"x\ny\""}"#, json!(r#"{"a":"\\"x\\ny\\""}"#)),
        ("maps", r#"{"a\\b":"C:\\new"}"#, json!({ r"a\\b": r"C:\\new" })),
        ("sets", r#"["\\x41"]"#, json!([r"\\x41"])),
        ("docs", r"C:\new", json!(r"C:\new")),
    ] {
        site.numax(&format!("set {family} {typed} --family {family} --data d")).expect(0, &[]);
        assert_eq!(node.get(&format!("keys/{family}"))[0]["value"], read);
    }
    for value in [r"C:\new", r#"\""#, r"\\\t"] {
        let body = json!({ "family": "registers", "value": value });
        node.call("PUT keys/k", body.to_string()).problem(422, "invalid escape");
    }
}

#[test]
fn a_large_import_commits_between_collections() {
    let site = Site::new();
    let node = site.serve("d", "");
    let commits = || {
        let metrics = node.call("GET metrics", "").expect(200, "").body;
        let prefix = r#"numax_batches_total{source="local",result="applied"} "#;
        metrics.lines().find_map(|line| line.strip_prefix(prefix)).unwrap().parse::<u64>().unwrap()
    };
    let before = commits();
    // Two full batches would hold these, but would split the last set.
    let lines = ["a", "b", "c"].map(|key| line("sets", key, (0..3500).map(|n| n.to_string()).collect()));
    node.call("POST import", lines.concat()).expect(200, "");
    assert_eq!(commits() - before, 3);
}

#[test]
fn all_pages_of_an_export_show_one_moment() {
    let site = Site::new();
    let node = site.serve("d", "");
    let accounts = [("registers", "a"), ("registers", "z"), ("local", "sum")];
    let write = |value: &str| {
        let lines = accounts.map(|(family, key)| line(family, key, json!(value)));
        node.call("POST import", lines.concat()).expect(200, "");
    };
    let page = |cursor: &str| {
        node.call(
            &format!("GET keys?values=true&local=true&limit=1&cursor={}", cursor.replace(' ', "%20")),
            "",
        )
    };
    write("before");
    let mut cursor = String::new();
    for (_, key) in accounts {
        let found = page(&cursor).expect(200, "").json();
        assert_eq!(found["keys"][0]["key"], key);
        assert_eq!(found["keys"][0]["value"], "before");
        write("after");
        if let Some(next) = found["next"].as_str() {
            next.clone_into(&mut cursor);
        }
    }
    // The last page has closed the view, and no other moment takes its place.
    page(&cursor).problem(409, "export again");
}
