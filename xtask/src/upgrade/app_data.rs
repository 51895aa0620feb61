//! Expiring values, claims and files in a cluster of two versions.

use anyhow::{Result, ensure};
use numax_harness::{AGREE, Node, State, agree, retry};
use serde_json::json;
use std::path::Path;
use std::time::SystemTime;

const DAY_MS: u64 = 86_400_000;

/// The length of a file in base64. It has 18 chunks.
const FILE_CHARACTERS: usize = 3 << 20;

/// A new node writes the data. It reaches a second new node only through old ones: first by state transfer, and then as batches.
/// The old nodes must show it once they are upgraded.
pub fn run([old, new]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    let start = |program: &Path, name: &str, peer: Option<&Node>| {
        let mut node = Node::new(program, home, name, guest)?;
        node.join(&Vec::from_iter(peer.map(|peer| peer.cluster)));
        if program == new {
            node.flag("--voter", "source");
        }
        node.launch().map(|()| node)
    };
    // Delivery is causal, so a node that has a visit has all that was written before it.
    let mut wanted = State { visits: 0, languages: vec!["rust".into()] };
    let mut pass = |from: &Node, to: &Node| {
        from.visit(1)?;
        wanted.visits += 1;
        agree(&[from, to], &wanted).map(drop)
    };
    let mut first = start(old, "relay", None)?;
    let mut source = start(new, "source", Some(&first))?;
    pass(&first, &source)?;
    write(&source, "early")?;
    pass(&source, &first)?;
    pass(&first, &source)?;
    let early = export(&source)?;
    source.stop()?;
    // After a restore no running node has the data in its log, so late nodes need a state transfer.
    first.stop()?;
    first.command(&["snapshot", "create"])?;
    first.command(&["snapshot", "restore", "latest"])?;
    first.launch()?;

    let mut second = start(old, "late-relay", Some(&first))?;
    pass(&first, &second)?;
    first.stop()?;
    let mut target = start(new, "target", Some(&second))?;
    wait_for(&target, &early)?;
    ensure!(target.log().contains("starting a state transfer"), "no state transfer:\n{}", target.tail());
    target.stop()?;

    // Writes and removals, while the target is down. The source is down when it returns.
    first.start()?;
    source.launch()?;
    write(&source, "late")?;
    for family in ["expiring", "blobs"] {
        source.command(&["remove", "early", "--family", family])?;
    }
    first.ready()?;
    pass(&source, &second)?;
    pass(&second, &first)?;
    let late = export(&source)?;
    source.stop()?;
    target.launch()?;
    wait_for(&target, &late)?;
    for node in [&mut target, &mut second, &mut first] {
        ensure!(!node.log().contains("malformed"), "{} refused a batch:\n{}", node.name, node.tail());
        node.stop()?;
    }
    // Each alone, so that it shows what it has stored itself.
    for mut node in [first, second] {
        node.numax = new.into();
        node.launch()?;
        wait_for(&node, &late)?;
        node.kill()?;
    }
    eprintln!("   expiring values, claims and files passed through old nodes, and survived their upgrade");
    Ok(())
}

/// Imports an expiring value with a counter, a claim and a file, all under one key.
fn write(node: &Node, key: &str) -> Result<()> {
    let now_ms = u64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())?;
    let end_ms = (now_ms / DAY_MS + 2) * DAY_MS;
    let counters = [json!({ "window_ms": DAY_MS, "expires_ms": end_ms, "total": 3 })];
    let length = if key == "early" { FILE_CHARACTERS } else { 4 };
    let values = [
        ("expiring", json!({ "value": key, "expires_ms": end_ms, "counters": counters })),
        ("claims", json!({ "owner": key })),
        ("blobs", json!({ "type": "text/plain", "data": "A".repeat(length) })),
    ];
    let lines =
        values.map(|(family, value)| json!({ "family": family, "key": key, "value": value }).to_string());
    let file = node.data.with_file_name("import.jsonl");
    std::fs::write(&file, lines.join("\n"))?;
    node.command(&["import", &file.to_string_lossy()]).map(drop)
}

/// The lines of the three families. None of them may be missing.
fn export(node: &Node) -> Result<String> {
    let mut all = String::new();
    for family in ["expiring", "claims", "blobs"] {
        let lines = node.command(&["export", "--family", family])?;
        ensure!(!lines.trim().is_empty(), "{} has no {family}:\n{}", node.name, node.tail());
        all += &lines;
    }
    Ok(all)
}

fn wait_for(node: &Node, wanted: &str) -> Result<()> {
    let check = || {
        let found = export(node)?;
        ensure!(found == wanted, "it still exports {found:.500}");
        Ok(())
    };
    retry(AGREE, check).map_err(|error| node.explain(&error))
}
