//! Rich documents in a cluster of two versions.

use crate::setup;
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node};
use serde_json::{Value, json};
use std::path::Path;

/// A Yjs update that sets `done` to true in the map `meta`.
const MAP_UPDATE: &str = "\x01\x01\x07\0\x28\x01\x04meta\x04done\x01\x78\0";

/// Enough edits for several compactions.
const EDITS: usize = 40;

/// An old node edits a document while a new one makes it rich. The old nodes alone must then pass all of it on, and show it
/// once they are upgraded.
pub fn run([old, new]: [&Path; 2], home: &Path) -> Result<()> {
    let guest = setup::component(old, "xtask/tests/documents")?;
    let start = |program: &Path, name: &str, peer: Option<&Node>| {
        let mut node = Node::new(program, home, name, &guest)?;
        node.join(&Vec::from_iter(peer.map(|peer| peer.cluster)));
        // Less than is written, so that late nodes need a state transfer.
        node.flag("--op-log-budget", "256KiB");
        node.launch().map(|()| node)
    };
    let mut first = start(old, "old", None)?;
    post(&first, "/text", "plain")?;
    let mut writer = start(new, "writer", Some(&first))?;
    wait_for(&writer, "/text/0/insert", &json!("plain"))?;
    post(&writer, "/update", MAP_UPDATE)?;
    let chunk = "t".repeat(15_000);
    for _ in 0..EDITS {
        post(&writer, "/title", &chunk)?;
        post(&first, "/text", "o")?;
    }
    let text = "o".repeat(EDITS) + "plain";
    let wanted = json!({ "meta": { "done": true }, "text": [{ "insert": text }], "title": [{ "insert": chunk.repeat(EDITS) }] });
    wait_for(&writer, "", &wanted)?;
    // Delivery is causal, so a node that has this write has all earlier ones.
    post(&writer, "/text?marker", "sent")?;
    wait_for_marker(&first)?;
    for node in [&first, &writer] {
        ensure!(!node.log().contains("malformed"), "{} refused a batch:\n{}", node.name, node.tail());
    }
    writer.kill()?;
    restart(&mut first)?;

    let mut second = start(old, "late-old", Some(&first))?;
    wait_for_marker(&second)?;
    wait_for(&second, "/text/0/insert", &json!(text))?;
    first.kill()?;
    wait_for(&start(new, "late-new", Some(&second))?, "", &wanted)?;
    second.kill()?;
    // Each alone, so that it shows what it has stored itself.
    for mut node in [first, second, writer] {
        for program in [new, old, new] {
            node.kill()?;
            node.numax = program.into();
            node.launch()?;
        }
        wait_for(&node, "", &wanted)?;
        node.kill()?;
    }
    eprintln!("   a rich document passed through old nodes, and survived their upgrade and rollback");
    Ok(())
}

/// A clean shutdown trims the log.
fn restart(node: &mut Node) -> Result<()> {
    node.stop()?;
    node.launch()
}

fn post(node: &Node, path: &str, body: &str) -> Result<()> {
    let status = node.post(path, body)?.status;
    ensure!(status == 200, "{} responded to {path} with {status}:\n{}", node.name, node.tail());
    Ok(())
}

fn wait_for_marker(node: &Node) -> Result<()> {
    wait(node, "/?marker", |document| document["text"][0]["insert"] == "sent")
}

fn wait_for(node: &Node, pointer: &str, wanted: &Value) -> Result<()> {
    wait(node, "/", |document| document.pointer(pointer) == Some(wanted))
}

fn wait(node: &Node, path: &str, is_done: impl Fn(&Value) -> bool) -> Result<()> {
    let mut body = String::new();
    let waited = node.until("it shows the document", AGREE, || {
        body = node.ask("GET", path)?.body;
        Ok(serde_json::from_str(&body).is_ok_and(|document| is_done(&document)))
    });
    waited.with_context(|| format!("the last response was {body:.200}"))
}
