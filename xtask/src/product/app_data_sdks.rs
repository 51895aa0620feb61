//! Files and live queries through the SDKs of all languages. `wit/calls.json` covers the calls that need no HTTP.

use super::Bench;
use super::families::{guests, policy_with, tell};
use crate::setup::Language;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{AGREE, Node, http};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};

/// Runs each check on a node of each language.
pub fn every_language(bench: &Bench) -> Result<()> {
    let policy = policy_with(bench, "\n[tables.views]\ncounters = 'views:*'\n")?;
    let agent = http::client(AGREE);
    for (language, wasm) in guests(bench)? {
        let mut node = Node::new(&bench.numax, &bench.home, &language, &wasm)?;
        node.flag("--policy", policy.display());
        node.launch()?;
        let checked = file(&agent, &node).and_then(|()| live_query(&agent, &node));
        checked.with_context(|| format!("{language}; its log:\n{}", node.tail()))?;
    }
    only_what_is_used(bench)
}

fn file(agent: &ureq::Agent, node: &Node) -> Result<()> {
    let url = format!("http://{}/blob/a", node.http);
    ensure!(agent.get(&url).call()?.status() == 404, "a missing file is not a 404");
    // It is larger than the part of a body that an SDK reads first, and no two pieces are equal.
    let content = Vec::from_iter((0..400_000_u32).flat_map(u32::to_le_bytes));
    let size = agent.put(&url).content_type("image/png").send(&content)?.body_mut().read_to_string()?;
    ensure!(size == content.len().to_string(), "the upload gave {size:?}");

    let mut whole = agent.get(&url).call()?;
    ensure!(whole.body_mut().read_to_vec()? == content, "the download differs: {whole:?}");
    let header = |name| whole.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let described = [header("content-type"), header("content-disposition"), header("numax-blob")];
    ensure!(described == ["image/png", "attachment", ""], "the download has the headers {described:?}");

    let mut part = agent.get(format!("{url}?inline")).header("range", "bytes=1000000-1000009").call()?;
    let is_inline = part.headers().get("content-disposition").is_some_and(|value| value == "inline");
    let is_part = part.status() == 206 && part.body_mut().read_to_vec()? == content[1_000_000..1_000_010];
    ensure!(is_inline && is_part, "a range gave {part:?}");
    let cached = agent.get(&url).header("if-none-match", header("etag")).call()?;
    ensure!(cached.status() == 304, "a known ETag gave {cached:?}");
    let head = agent.head(&url).call()?;
    ensure!(head.headers().get("content-length").is_some_and(|length| *length == size), "HEAD gave {head:?}");
    Ok(())
}

fn live_query(agent: &ureq::Agent, node: &Node) -> Result<()> {
    let follow = |query: &str| {
        let request =
            agent.get(format!("http://{}/live/sql", node.http)).query("q", query).query("key", "id");
        request.header("accept", "text/event-stream").call()
    };
    let refused = follow("DELETE FROM views")?;
    ensure!(refused.status() == 500, "a live query that writes gave {refused:?}");

    let mut lines = BufReader::new(follow("SELECT id, value FROM views")?.into_body().into_reader()).lines();
    let mut expect = |wanted: Value| {
        for line in lines.by_ref() {
            let event: Option<Value> = line?.strip_prefix("data:").map(serde_json::from_str).transpose()?;
            if let Some(result) = event.as_ref().and_then(|event| event.get("result")) {
                ensure!(event.as_ref().is_some_and(|event| event["key"] == "id"), "a result lacks its key");
                ensure!(*result == wanted, "the live query sent {result}, not {wanted}");
                return Ok(());
            }
        }
        bail!("the live query ended before it sent {wanted}")
    };
    expect(json!([]))?;
    tell(node, &json!([["counters.increment", "views:a", 2]]))?;
    expect(json!([{ "id": "a", "value": 2 }]))
}

/// A compiled guest that uses none of these interfaces imports none, so it still runs on older nodes.
fn only_what_is_used(bench: &Bench) -> Result<()> {
    for (language, wasm) in bench.guests.iter().filter(|(it, _)| [Language::Rust, Language::Go].contains(it))
    {
        let component = String::from_utf8_lossy(&std::fs::read(wasm)?).into_owned();
        let interfaces = ["counters", "sql", "expiring", "claims", "blobs", "jobs", "job-handler"];
        let imported = Vec::from_iter(
            interfaces.iter().filter(|it| component.contains(&format!("numax:runtime/{it}@"))),
        );
        ensure!(imported == [&"counters"], "the example in {} imports {imported:?}", language.name());
    }
    Ok(())
}
