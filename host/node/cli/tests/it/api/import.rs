//! An import stores what the file says, or names the line that it cannot.

use serde_json::{Value, json};

use super::support::Site;
use crate::program::Ended;

/// A paragraph with the text "Quarterly report", in the part `default`.
const RICH: &str = "AQMHAAcBB2RlZmF1bHQDCXBhcmFncmFwaAcABwAGBAAHARBRdWFydGVybHkgcmVwb3J0AA==";

/// The same editor deletes "Quarterly ".
const DELETION: &str = "AAEHAQIK";

fn line(family: &str, key: &str, value: Value) -> String {
    format!("{}\n", json!({ "family": family, "key": key, "value": value }))
}

fn import(site: &Site, text: impl AsRef<[u8]>, flags: &str) -> Ended {
    site.write("keys.jsonl", text);
    site.numax(&format!("import keys.jsonl --data d {flags}"))
}

fn export(site: &Site, arguments: &str) -> String {
    site.numax(&format!("export {arguments} --data d")).expect(0, &[]).out
}

fn value(site: &Site, key: &str) -> Value {
    serde_json::from_str::<Value>(&export(site, key)).unwrap()["value"].take()
}

#[test]
fn a_deleted_or_edited_document_comes_back() {
    let site = Site::new();
    let _node = site.serve("d", "");
    let (seed, edit) =
        [RICH, DELETION].map(|update| line("docs", "rich", json!({ "update": update }))).into();
    import(&site, &edit, "").expect(1, &["line 1:", "nothing was imported"]);
    import(&site, seed.clone() + &line("docs", "plain", json!("a note")), "").expect(0, &[]);
    let backup = export(&site, "");
    let content = value(&site, "rich")["content"].take();
    import(&site, &backup, "").expect(0, &[]);
    assert_eq!(export(&site, ""), backup, "an unchanged document keeps its ids");

    // An update without `content` is merged.
    assert_eq!(import(&site, &edit, "").expect(0, &[]).err, "");
    import(&site, &seed, "").expect(0, &["line 1: `update` is merged"]);
    assert!(!export(&site, "rich").contains("Quarterly"));
    for file in [&backup, &backup, &seed] {
        assert_eq!(import(&site, file, "").expect(0, &[]).err, "");
        assert_eq!(value(&site, "rich")["content"], content);
        assert_eq!(value(&site, "plain"), if *file == seed { "" } else { "a note" });
        for key in ["rich", "plain"] {
            site.numax(&format!("remove {key} --data d")).expect(0, &[]);
        }
    }
    let before = export(&site, "");
    for flags in ["", "--dry-run"] {
        import(&site, backup.replace("Quarterly", "Annual"), flags).expect(1, &["line 2: `content` differs"]);
    }
    assert_eq!(export(&site, ""), before);
}

#[test]
fn an_update_can_build_on_a_line_that_is_far_before_it() {
    let site = Site::new();
    let _node = site.serve("d", "");
    let [seed, edit] = [RICH, DELETION].map(|update| line("docs", "rich", json!({ "update": update })));
    let filler = line("registers", "filler", json!("x".repeat(600_000)));
    import(&site, [seed, filler.clone(), filler, edit].concat(), "").expect(0, &[]);
    let content = value(&site, "rich")["content"].to_string();
    assert!(content.contains("report") && !content.contains("Quarterly"), "{content}");
}

#[test]
fn list_elements_keep_their_ids_in_any_order() {
    let site = Site::new();
    let _node = site.serve("d", "");
    import(&site, line("lists", "todo", json!(["a", "b", "c", "d"])), "").expect(0, &[]);
    let first = value(&site, "todo");
    site.numax("remove todo --data d").expect(0, &[]);
    for order in [&[0, 1, 2, 3][..], &[3, 0, 2], &[3, 2, 1, 0], &[0, 1, 2, 3]] {
        let list = Value::from_iter(order.iter().map(|index| first[index].clone()));
        // The later of two lines for a key counts.
        let lines = line("lists", "todo", json!(["x"])) + &line("lists", "todo", list.clone());
        import(&site, lines, "").expect(0, &[]);
        assert_eq!(value(&site, "todo"), list);
    }
    import(&site, line("lists", "todo", json!([first[1], "new", first[0]])), "").expect(0, &[]);
    let list = value(&site, "todo");
    assert_eq!([&list[0], &list[1]["value"], &list[2]], [&first[1], &json!("new"), &first[0]]);
    for (list, words) in [
        (json!([first[0], first[0]]), "two elements have the id"),
        (json!([{ "id": 7, "value": "a" }]), "not the id"),
        (json!([{ "value": "a", "done": true }]), "\"done\" cannot be stored"),
    ] {
        import(&site, line("lists", "todo", list), "").expect(1, &["line 1:", words]);
    }
}

#[test]
fn a_dry_run_lists_the_effect_of_each_line_on_a_running_or_stopped_node() {
    let site = Site::new();
    let mut node = Some(site.serve("d", ""));
    let values = [
        ("counters", json!(1), json!(2)),
        ("pn-counters", json!(-1), json!(0)),
        ("registers", json!(""), json!("b")),
        ("maps", json!({ "a": "1" }), json!({ "a": "2" })),
        ("sets", json!(["a"]), json!(["a", "b"])),
        ("lists", json!(["a"]), json!(["b"])),
        ("docs", json!({ "update": RICH }), json!("b")),
        ("local", json!("a"), json!("b")),
    ];
    for key in ["running", "stopped"] {
        let first = String::from_iter(values.iter().map(|it| line(it.0, key, it.1.clone())));
        let second = String::from_iter(values.iter().map(|it| line(it.0, key, it.2.clone())));
        let shown = import(&site, format!("{{\n{first}[]\n"), "--dry-run").expect(1, &["line 1:"]).out;
        assert!(shown.contains(&format!("line 5: would be added: maps {key}\n")), "{shown}");
        assert!(shown.contains("line 10: would be refused: "), "{shown}");
        assert!(shown.ends_with("8 would be added, 0 overwritten, 0 unchanged, 2 refused\n"), "{shown}");
        assert_eq!(export(&site, key), "");
        import(&site, first, "").expect(0, &[]);
        for (file, counts) in [
            (export(&site, key), "0 overwritten, 8 unchanged"),
            (second.clone(), "8 overwritten, 0 unchanged"),
        ] {
            let shown = import(&site, file, "--dry-run").expect(0, &[]).out;
            assert!(shown.contains(counts), "{shown}");
        }
        import(&site, second, "").expect(0, &[]);
        let copy = export(&site, key).replace(key, &format!("copy-{}", key.to_uppercase()));
        import(&site, &copy, "").expect(0, &[]);
        assert_eq!(export(&site, &format!("copy-{}", key.to_uppercase())).lines().count(), values.len());
        drop(node.take());
    }
    site.numax("import keys.jsonl --data typo").expect(1, &["holds no datastore"]);
}

#[test]
fn plain_strings_are_stored_as_json_defines_them() {
    let site = Site::new();
    let _node = site.serve("d", "");
    let text = "{\"path\":\"C:\\\\tmp\"}\n\\x41";
    let plain = [
        line("registers", r"k\new", json!(text)),
        line("maps", "m", json!({ text: text })),
        line("sets", "s", json!([text])),
        line("local", "l", json!(text)),
    ]
    .concat();
    assert_eq!(import(&site, &plain, "--plain-strings").expect(0, &[]).err, "");
    assert_eq!(value(&site, "l"), r#"{"path":"C:\\\\tmp"}\x0a\\x41"#);
    assert_eq!(import(&site, line("docs", "text", json!(text)), "").expect(0, &[]).err, "");
    import(&site, line("registers", "binary", json!(r"\xff\\")), "--escaped").expect(0, &[]);
    assert_eq!(value(&site, "binary"), r"\xff\\");

    // An export states the form of its lines, so no flag changes what it means.
    let escaped = export(&site, "");
    let unescaped = site.numax("export --plain-strings --data d").expect(0, &["not UTF-8"]).out;
    assert!(unescaped.contains(&json!(text).to_string()), "{unescaped}");
    for file in [&escaped, &unescaped] {
        for flags in ["", "--escaped", "--plain-strings"] {
            assert_eq!(import(&site, file, flags).expect(0, &[]).err, "");
            assert_eq!(export(&site, ""), escaped, "{flags}");
        }
    }
}

#[test]
fn a_line_with_backslashes_is_stored_as_typed_or_refused_as_ambiguous() {
    let site = Site::new();
    let node = site.serve("d", "");
    let path = r"\\files\x64";
    for ambiguous in [
        line("registers", "k", json!(path)),
        line("registers", path, json!("v")),
        line("maps", "k", json!({ path: "v" })),
        line("lists", "k", json!([path])),
    ] {
        import(&site, &ambiguous, "").expect(1, &["line 1:", "ambiguous", "--escaped", "--plain-strings"]);
        node.call("POST import", &ambiguous).problem(422, "ambiguous");
    }
    assert_eq!(export(&site, ""), "");
    // No export has such an escape.
    import(&site, line("registers", "typed", json!(r"C:\tmp")), "").expect(0, &[]);
    assert_eq!(value(&site, "typed --plain-strings"), r"C:\tmp");
    import(&site, line("registers", "older", json!(r"C:\\tmp\x0a")), "--escaped").expect(0, &[]);
    assert_eq!(value(&site, "older --plain-strings"), "C:\\tmp\n");
}

#[test]
fn a_wrong_encoding_or_character_is_named() {
    let site = Site::new();
    let _node = site.serve("d", "");
    let good = line("registers", "k", json!("a\u{a0}b"));
    for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        let utf16 = |text: &str| text.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        import(&site, utf16(&good), "").expect(1, &["line 1 is not UTF-8"]);
        import(&site, utf16(&format!("\u{feff}{good}{good}")), "").expect(0, &[]);
        assert_eq!(value(&site, "k"), "a\u{a0}b");
    }
    for (bad, words) in [
        (format!("\u{a0}{good}"), "column 1 has a no-break space"),
        ("\u{a0}".to_owned(), "no-break space"),
        (good.replace(':', ":\u{a0}"), "column 11 has a no-break space"),
        (good.replace(':', "\u{202f}:"), "no-break space"),
        (good.replace('}', "}\u{a0}"), "no-break space"),
        (good.replace("key", "key\u{a0}"), "no-break space"),
        (good.replace("registers", "registers\u{a0}"), "no-break space"),
        (good.replace('"', "\u{201c}"), "typographic quote"),
    ] {
        import(&site, format!("{good}{bad}"), "").expect(1, &["line 2:", words]);
    }
    import(&site, b"{\"family\":\xa0\"registers\"}", "").expect(1, &["line 1 is not UTF-8"]);
    import(&site, format!("{good}\u{feff}{good}"), "").expect(0, &[]);
    assert_eq!(value(&site, "k"), "a\u{a0}b");
}
