//! Every family from guests of all languages, and documents from Yjs editors.

use super::Bench;
use super::convergence::mesh;
use crate::setup::{self, Language};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{AGREE, Node, wait_for};
use serde_json::{Value, json};
use std::process::Command;

#[path = "../../../sdk-rust/tests/play/table.rs"]
#[allow(clippy::expect_used, reason = "the table is part of this program")]
mod table;

/// What a turn answers, each call a function of `wit/` with its arguments: what it gives, or an object with the error.
pub fn tell(node: &Node, turn: &Value) -> Result<Vec<Value>> {
    let calls = turn.as_array().into_iter().flatten().filter_map(Value::as_array);
    let calls = calls.map(|call| json!({ "call": call.first(), "args": call.get(1..) }));
    let answers = ask(node, &calls.collect())?;
    Ok(answers.into_iter().map(|answer| answer.get("gives").cloned().unwrap_or(answer)).collect())
}

fn ask(node: &Node, calls: &Value) -> Result<Vec<Value>> {
    let answer = node.post("/", &calls.to_string())?;
    ensure!(answer.status == 200, "{}: {calls} gave {answer:?}; its log:\n{}", node.name, node.tail());
    Ok(serde_json::from_str(&answer.body)?)
}

/// Waits until all nodes answer with the same bytes, and gives them.
fn alike(nodes: &[Node], turn: &Value, good: impl Fn(&[Value]) -> bool) -> Result<Vec<Value>> {
    let mut answers = Vec::new();
    let agreed = wait_for("the nodes agree", AGREE, || {
        answers = nodes.iter().map(|node| tell(node, turn)).collect::<Result<Vec<_>>>()?;
        let first = answers.first().filter(|first| answers.iter().all(|answer| answer == *first));
        Ok(first.filter(|first| good(first)).cloned())
    });
    agreed.map_err(|error| anyhow::anyhow!("{turn}: {error:#}: {answers:#?}"))
}

/// The guests of all languages that this machine can build.
pub fn guests(bench: &Bench) -> Result<Vec<(String, std::path::PathBuf)>> {
    let languages = bench.guests.iter().map(|(language, _)| *language);
    languages
        .map(|language| Ok((language.name().into(), setup::component(&bench.numax, language.families())?)))
        .collect()
}

/// Writes a policy that serves the guests of all languages, and has these tables. Returns its file.
pub fn policy_with(bench: &Bench, tables: &str) -> Result<std::path::PathBuf> {
    // Go's runtime needs the most grants.
    let grants = std::fs::read_to_string(shell::root().join(Language::Go.families()).join("policy.toml"))?;
    let file = bench.home.join("policy.toml");
    std::fs::write(&file, grants + tables)?;
    Ok(file)
}

/// The table of calls with its answers, each case on an empty node, from every language.
pub fn every_call(bench: &Bench) -> Result<()> {
    let mut wrong = Vec::new();
    for (language, wasm) in guests(bench)? {
        for (at, case) in table::cases().iter().enumerate() {
            // The guests' policies grant everything.
            if case.get("deny").is_some() {
                continue;
            }
            let mut node = Node::new(&bench.numax, &bench.home, &format!("{language}-{at}"), &wasm)?;
            if case.get("tables").or(case.get("queues")).is_some() {
                node.flag("--policy", policy_with(bench, &table::tables(case))?.display());
            }
            node.launch()?;
            let answers = ask(&node, &case["calls"])?;
            wrong
                .extend(table::compare(case, &answers).into_iter().map(|what| format!("{language}: {what}")));
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

/// Go's runtime polls after a collection, which must be no commit point.
pub fn go_collects(bench: &Bench) -> Result<()> {
    if !Language::Go.present() {
        bail!(Unavailable("it needs Go".into()));
    }
    let wasm = setup::component(&bench.numax, Language::Go.families())?;
    let mut node = Node::new(&bench.numax, &bench.home, "go", &wasm)?;
    node.launch()?;
    let answer =
        node.post("/collect", &json!([{ "call": "counters.increment", "args": ["n", 1] }]).to_string())?;
    let left = tell(&node, &json!([["counters.get", "n"]]))?;
    ensure!(answer.status == 409 && left == [0], "{answer:?} has left {left:?}");
    Ok(())
}

/// All languages write to the same values, and then all show the same of what all did.
pub fn every_language(bench: &Bench) -> Result<()> {
    let nodes = mesh(bench, &guests(bench)?)?;
    // Each turn right after the other's and before it has come.
    for round in 0..5 {
        for node in &nodes {
            let name = format!("{} {round} ", node.name);
            let turn = json!([
                ["counters.increment", "all", 1],
                ["pn-counters.decrement", "all", 1],
                ["registers.set", "all", name],
                ["maps.set", "all", node.name, name],
                ["sets.add", "all", name],
                ["lists.insert", "all", "last", name],
                ["docs.insert", "all", "text", 0, name],
            ]);
            let answers = tell(node, &turn)?;
            ensure!(answers.iter().all(|answer| answer.get("fails").is_none()), "{}: {answers:?}", node.name);
        }
    }
    let turns = 5 * nodes.len();
    let shows = json!([
        ["counters.get", "all"],
        ["pn-counters.get", "all"],
        ["registers.get", "all"],
        ["maps.entries", "all", {}],
        ["sets.entries", "all", {}],
        ["lists.entries", "all", {}],
        ["docs.get", "all", "text"],
        ["docs.diff", "all", null],
    ]);
    let shown = alike(&nodes, &shows, |answers| answers[0] == turns && answers[1] == -(turns as i64))?;
    for node in &nodes {
        let last = format!("{} 4 ", node.name);
        ensure!(shown[3].to_string().contains(&last), "the map lacks {last:?}: {}", shown[3]);
        for round in 0..5 {
            let name = format!("{} {round} ", node.name);
            for (what, at) in [("set", 4), ("list", 5), ("document", 6)] {
                let times = shown[at].to_string().matches(&name).count();
                ensure!(times == 1, "the {what} has {name:?} {times} times: {}", shown[at]);
            }
        }
    }
    // What a turn did goes with it when the guest fails in its middle.
    for node in &nodes {
        let calls = json!([
            { "call": "sets.add", "args": ["all", "lost"] },
            { "call": "docs.insert", "args": ["all", "text", 0, "lost"] },
            { "call": "trap" },
        ]);
        let failed = node.post("/", &calls.to_string())?;
        ensure!(failed.status == 500, "{}: a guest that fails gave {failed:?}", node.name);
    }
    ensure!(alike(&nodes, &shows, |_| true)? == shown, "the turns of guests that failed left something");
    refuse(&nodes)
}

/// What cannot cross into the host, or would be something else there, is `invalid` in every language: it neither ends the
/// instance nor changes a value. U+E000 stands for what is in no text, see the guests' README; Rust has no such texts.
fn refuse(nodes: &[Node]) -> Result<()> {
    let far = json!([
        ["docs.insert", "x", "text", 2_147_483_648_u32, "x"],
        ["docs.remove", "x", "text", 0, 2_147_483_649_u32]
    ]);
    let no_texts = json!([
        ["counters.increment", "\u{e000}", 1],
        ["maps.set", "x", "ä\u{e000}", "v"],
        ["sets.add", "x", "\u{e000}"],
        ["lists.get", "x", "\u{e000}"],
        ["docs.insert", "x", "text", 0, "\u{e000}"],
        ["maps.keys", { "prefix": "\u{e000}" }],
    ]);
    for node in nodes {
        for turn in [&far, &no_texts].into_iter().take(if node.name == "rust" { 1 } else { 2 }) {
            let answers = tell(node, turn)?;
            let refused = answers.iter().all(|answer| answer["fails"] == "invalid");
            ensure!(refused, "{}: {turn} gave {answers:?}", node.name);
        }
        let left = tell(node, &json!([["maps.size", "x"], ["sets.size", "x"], ["docs.get", "x", "text"]]))?;
        ensure!(left == [json!(0), json!(0), json!("")], "{}: what was refused left {left:?}", node.name);
    }
    Ok(())
}

/// Two Yjs editors, each with a node of its own, and guests that edit the same document.
pub fn yjs_editors(bench: &Bench) -> Result<()> {
    let wasm = setup::component(&bench.numax, Language::Rust.families())?;
    yjs_script(bench, "editors.mjs", &mesh(bench, &[("a".into(), wasm.clone()), ("b".into(), wasm)])?)
}

/// Random histories of all kinds of Yjs content on two nodes, compared with Yjs.
pub fn rich_documents(bench: &Bench) -> Result<()> {
    let wasm = setup::component(&bench.numax, Language::Rust.families())?;
    yjs_script(bench, "rich.test.mjs", &mesh(bench, &[("a".into(), wasm.clone()), ("b".into(), wasm)])?)
}

/// Feeds and unchanged y-websocket clients, on one node for each language.
pub fn live_connections(bench: &Bench) -> Result<()> {
    yjs_script(bench, "live.test.mjs", &mesh(bench, &guests(bench)?)?)
}

/// `numax run --yjs` with the providers from npm. The script starts its own nodes.
pub fn hocuspocus(bench: &Bench) -> Result<()> {
    yjs_script(bench, "tests/hocuspocus.test.js", &[])?;
    yjs_script(bench, "tests/replaced.test.js", &[])?;
    yjs_script(bench, "tests/presence.test.js", &[])
}

/// Runs a script of `xtask/yjs` with the URLs of the nodes.
fn yjs_script(bench: &Bench, script: &str, nodes: &[Node]) -> Result<()> {
    if !Language::JavaScript.present() {
        bail!(Unavailable("it needs Node.js and npm".into()));
    }
    let folder = shell::root().join("xtask/yjs");
    // Cases run side by side, and only one may install.
    let lock = std::fs::File::open(folder.join("package.json"))?;
    lock.lock()?;
    if !folder.join("node_modules/hocuspocus-provider-2/package.json").is_file() {
        let install = ["--prefix", "xtask/yjs", "ci", "--no-audit", "--no-fund", "--loglevel", "error"];
        shell::run(shell::program("npm").args(install)).context("installing Yjs from npm into xtask/yjs")?;
    }
    drop(lock);
    let urls = nodes.iter().map(|node| format!("http://{}/", node.http));
    let output = Command::new("node")
        .env("NUMAX", &bench.numax)
        .arg("--test-reporter=spec")
        .arg(folder.join(script))
        .args(urls)
        .output()?;
    let said = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        bail!("the editors: {said}{}", String::from_utf8_lossy(&output.stderr));
    }
    eprint!("   {said}");
    Ok(())
}
