//! `numax migrate` on data of commit 57b55d5. The migrated data must equal what that program read.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use numax_harness::until;

use super::{fixture, unpack};
use crate::files::{command, ok, start, tree};

const ENGINES: [&str; 3] = ["redb", "fjall", "sled"];
const NODES: [&str; 3] = ["a", "b", "c"];

fn transcript(at: &Path, name: &str) -> String {
    fs::read_to_string(at.join(format!("{name}.txt"))).unwrap()
}

/// The values in the old program's answer to a call, as `numax export` writes them. List ids are left out, because they change.
fn recorded(call: &str, answer: &str) -> Vec<String> {
    let quoted = answer.split('"').skip(1).step_by(2).map(|text| text.replace('%', "\\x"));
    match call.split(' ').next().unwrap() {
        "list.entries" => quoted.skip(1).step_by(2).collect(),
        "register.get" | "map.entries" | "set.elements" | "keys" | "kv.scan" | "kv.get" => quoted.collect(),
        _ => vec![answer.to_owned()],
    }
}

/// The values that answer the same call, from the lines of an export.
fn exported(call: &str, lines: &[Value]) -> Vec<String> {
    let mut words = call.split(' ');
    let function = words.next().unwrap();
    let key = words.next().unwrap();
    let family = match function.split('.').next().unwrap() {
        "counter" => "counters",
        "pn" => "pn-counters",
        "register" | "keys" => "registers",
        "map" => "maps",
        "set" => "sets",
        "list" => "lists",
        "text" => "docs",
        "kv" => "local",
        other => panic!("unknown call {other}"),
    };
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let mut lines = lines.iter().filter(|line| line["family"] == family);
    match function {
        "keys" => return lines.map(|line| text(&line["key"])).collect(),
        "kv.scan" => return lines.flat_map(|line| [text(&line["key"]), text(&line["value"])]).collect(),
        _ => {}
    }
    let Some(line) = lines.find(|line| line["key"] == key) else { return Vec::new() };
    match &line["value"] {
        Value::Object(fields) if function == "map.size" => vec![fields.len().to_string()],
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, value)| [name.clone(), text(value)]).collect()
        }
        Value::Array(items) if function.ends_with(".size") => vec![items.len().to_string()],
        Value::Array(items) => items.iter().map(|item| text(item.get("value").unwrap_or(item))).collect(),
        value => vec![text(value)],
    }
}

fn export(at: &Path, datastore: &str) -> Vec<Value> {
    let lines = ok(at, &format!("export --data {datastore}"));
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn import(at: &Path, datastore: &str, lines: &[Value]) {
    let text: String = lines.iter().map(|line| line.to_string() + "\n").collect();
    fs::write(at.join("import.jsonl"), text).unwrap();
    ok(at, &format!("import import.jsonl --data {datastore}"));
}

/// Compares a datastore with a transcript, whose lines are `CALL => ANSWER`.
#[track_caller]
fn assert_reads(at: &Path, datastore: &str, transcript: &str) {
    let lines = export(at, datastore);
    for line in transcript.lines() {
        let (call, answer) = line.split_once(" => ").unwrap();
        assert_eq!(exported(call, &lines), recorded(call, answer), "{datastore}: {call}");
    }
}

fn json_of(at: &Path, line: &str) -> Value {
    serde_json::from_str(&ok(at, &format!("{line} --json"))).unwrap()
}

#[test]
fn killed_datastores_with_trimmed_logs_keep_every_value_and_take_writes() {
    let folder = unpack("prerelease", &ENGINES);
    let at = folder.path();
    for engine in ENGINES {
        assert!(!at.join(engine).join("log/0000000000000000.seg").exists(), "the log is not trimmed");
        let before = tree(&at.join(engine));
        assert!(ok(at, &format!("migrate --data {engine} --dry-run")).starts_with("would migrate"));
        assert!(tree(&at.join(engine)) == before, "the dry run changed {engine}");

        let done =
            command(at, &format!("migrate --data {engine}")).expect(0, &["verifying", "before-migration"]);
        assert!(done.out.contains(&format!("from schema 0 to 1 ({engine})")), "{}", done.out);
        assert!(ok(at, &format!("migrate --data {engine}")).starts_with("nothing to do"));
        assert!(ok(at, &format!("repair --data {engine}")).contains("nothing needed repair"));
        assert_reads(at, engine, &transcript(at, engine));
        let lines = export(at, engine);
        assert!(exported("set.elements large", &lines).contains(&"x".repeat(70_001)));

        let mut feed = lines.iter().find(|line| line["key"] == "feed").unwrap().clone();
        feed["value"].as_array_mut().unwrap().insert(0, json!("first"));
        let visits = json!({ "family": "counters", "key": "visits", "value": 113 });
        let doc = json!({ "family": "docs", "key": "doc", "value": "new" });
        import(at, engine, &[feed, visits, doc]);
        assert_reads(at, engine, "counter.value visits => 113\nlist.size feed => 7\ntext.read doc => new");
        assert_eq!(exported("list.entries feed", &export(at, engine))[..2], ["first", "n12"]);
    }
}

#[test]
fn the_fixtures_of_that_commit_migrate_to_another_engine() {
    let folder = unpack("prerelease", &["packed"]);
    let at = folder.path();
    for (from, to) in [("redb", "sled"), ("fjall", "redb"), ("sled", "fjall")] {
        let report = json_of(at, &format!("migrate --data packed-{from} --to {to}"));
        let versions = ["schema_before", "schema", "engine_before", "engine"].map(|field| &report[field]);
        assert_eq!(json!(versions), json!([0, 1, from, to]));
        assert!(
            ok(at, &format!("migrate --data packed-{from} --to {from} --dry-run")).starts_with("would move")
        );
        assert_eq!(json_of(at, &format!("migrate --data packed-{from}"))["engine"], to);

        let get = |key: &str| ok(at, &format!("get {key} --data packed-{from}"));
        assert!(get("visits").contains("320") && get("level").contains("180"));
        assert_eq!((get("set").matches("element ").count(), get("list").matches("entry ").count()), (40, 40));
        assert!(get("text").contains(&"x".repeat(60)));
    }
}

#[test]
fn snapshots_and_exports_become_snapshots_that_restore_whole() {
    let folder = unpack("prerelease", &["backups", "redb", "fjall", "sled"]);
    let at = folder.path();
    let snapshot_of = |engine| {
        let mut paths =
            fs::read_dir(at.join("snapshots").join(engine)).unwrap().map(|entry| entry.unwrap().path());
        paths.find(|path| path.join("manifest.json").exists()).unwrap().display().to_string()
    };
    let backups = ENGINES.map(|engine| (engine, snapshot_of(engine)));
    let before = tree(&at.join("snapshots"));
    for (number, (engine, backup)) in
        backups.into_iter().chain([("redb", "export.numaxpak".into())]).enumerate()
    {
        let new = format!("new-{number}");
        ok(at, &format!("migrate {backup} --data {new} --dry-run"));
        assert!(!at.join(&new).exists());
        let report = json_of(at, &format!("migrate {backup} --data {new}"));
        assert!(
            ok(at, &format!("migrate {}", report["snapshot"].as_str().unwrap())).starts_with("nothing to do")
        );
        numax_store::copy_dir(&at.join(engine).join("identity"), &at.join(&new).join("identity")).unwrap();
        ok(at, &format!("snapshot restore latest --data {new}"));
        assert_reads(at, &new, &transcript(at, &format!("{engine}-backup")));
    }
    assert!(tree(&at.join("snapshots")) == before);
}

#[test]
fn unusable_backups_are_refused() {
    let folder = unpack("prerelease", &["backups", "redb"]);
    let at = folder.path();
    let export = fs::read(at.join("export.numaxpak")).unwrap();
    let with_seven_at = |offset: usize| [&export[..offset], &[7], &export[offset + 1..]].concat();
    for (bytes, message) in [
        (with_seven_at(0), "neither a snapshot"),
        (with_seven_at(8), "version 7, and this program reads up to 1"),
        (with_seven_at(export.len() - 100), "checksum"),
        (export[..export.len() - 1].to_vec(), "ends too early"),
        (fs::read(fixture("prerelease", "export.numaxpak")).unwrap(), "damaged"),
    ] {
        fs::write(at.join("bad"), bytes).unwrap();
        command(at, "migrate bad --snapshots new").expect(1, &[message]);
    }
    command(at, "migrate redb --snapshots new").expect(1, &["--data"]);
    command(at, "migrate missing --snapshots new").expect(1, &["reading missing"]);
    assert!(!at.join("new").exists());
}

#[test]
fn nodes_that_had_not_converged_migrate_alone_and_then_merge() {
    let folder = unpack("prerelease", &["cluster"]);
    let at = folder.path();
    for node in NODES {
        ok(at, &format!("migrate --data {node}"));
        assert_reads(at, node, &transcript(at, node));
        import(at, node, &[json!({ "family": "counters", "key": "later", "value": 1 })]);
    }

    let mut first = start(at, "a", "run --data a --listen 127.0.0.1:0");
    let line = first.line("cluster listening on ");
    let address = line.split(' ').find(|word| word.starts_with("127.")).unwrap();
    let mut nodes = vec![first];
    for name in ["b", "c", "empty"] {
        let mut node = start(at, name, &format!("run --data {name} --listen 127.0.0.1:0 --peer {address}"));
        node.line("cluster listening on ");
        nodes.push(node);
    }
    // Each of these increments depends on all old writes of its node.
    for name in ["a", "b", "c", "empty"] {
        until(&format!("{name} has caught up"), || {
            command(at, &format!("get later --data {name}")).out.trim_end().ends_with('3')
        });
    }
    for node in &mut nodes {
        node.signal("TERM");
        node.end().expect(0, &[]);
    }

    // All three appended to `chat` concurrently, so its order may differ from the old program's.
    let expected = transcript(unpack("prerelease", &["converged"]).path(), "converged");
    let (ordered, chat) = expected.split_at(expected.find("list.entries chat").unwrap());
    let (call, answer) = chat.split_once(" => ").unwrap();
    let sorted = |mut values: Vec<String>| {
        values.sort();
        values
    };
    for node in NODES {
        assert_reads(at, node, &format!("{ordered}kv.get owner => Some(\"{node}\")\n"));
        assert_eq!(sorted(exported(call, &export(at, node))), sorted(recorded(call, answer)));
        ok(at, &format!("diff {node} empty"));
    }
}

#[test]
fn converged_nodes_get_equal_data_from_their_rows_or_from_their_logs() {
    let folder = unpack("prerelease", &["converged"]);
    let at = folder.path();
    for node in NODES {
        let from_log = format!("{node}-log");
        numax_store::copy_dir(&at.join(node), &at.join(&from_log)).unwrap();
        fs::remove_dir_all(at.join(&from_log).join("rows")).unwrap();
        for datastore in [node, &from_log] {
            ok(at, &format!("migrate --data {datastore}"));
            assert_reads(at, datastore, &transcript(at, "converged"));
            ok(at, &format!("diff a {datastore}"));
        }
    }
}
