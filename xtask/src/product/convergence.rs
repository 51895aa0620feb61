//! Nodes agree: across languages, after a kill, after a long absence, and when they come late.

use super::Bench;
use crate::setup::Language;
use anyhow::{Result, ensure};
use numax_harness::{Node, State, agree, connect, launch_all};

/// Starts a node of every guest given; all know all.
pub fn mesh(bench: &Bench, guests: &[(String, std::path::PathBuf)]) -> Result<Vec<Node>> {
    let mut nodes = Vec::new();
    for (name, wasm) in guests {
        nodes.push(Node::new(&bench.numax, &bench.home, name, wasm)?);
    }
    connect(&mut nodes);
    launch_all(&mut nodes)?;
    Ok(nodes)
}

/// `count` nodes of the Rust guest; all know all.
pub fn rust_mesh(bench: &Bench, count: usize) -> Result<Vec<Node>> {
    let wasm = bench.rust()?.to_path_buf();
    let guests: Vec<_> = (0..count).map(|at| (format!("n{at}"), wasm.clone())).collect();
    mesh(bench, &guests)
}

pub fn four_languages(bench: &Bench) -> Result<()> {
    let guests: Vec<_> =
        bench.guests.iter().map(|(language, wasm)| (language.name().into(), wasm.clone())).collect();
    let mut nodes = mesh(bench, &guests)?;
    let mut wanted = State { visits: 0, languages: Language::ALL.iter().map(|l| l.name().into()).collect() };
    wanted.languages.retain(|name| nodes.iter().any(|node| &node.name == name));
    wanted.languages.sort();
    for round in 0..20 {
        for node in &nodes {
            node.visit(round)?;
            wanted.visits += round;
        }
    }
    agree(&nodes.iter().collect::<Vec<_>>(), &wanted)?;
    for victim in 0..nodes.len() {
        nodes[victim].visit(1000)?;
        nodes[victim].kill()?;
        wanted.visits += 1000;
        for node in nodes.iter().enumerate().filter(|(at, _)| *at != victim).map(|(_, node)| node) {
            node.visit(7)?;
            wanted.visits += 7;
        }
        nodes[victim].launch()?;
    }
    agree(&nodes.iter().collect::<Vec<_>>(), &wanted)?;
    Ok(())
}

pub fn late_node(bench: &Bench) -> Result<()> {
    let mut nodes = rust_mesh(bench, 3)?;
    let mut wanted = State { visits: 0, languages: vec!["rust".into()] };
    for node in &nodes {
        for _ in 0..100 {
            node.visit(1)?;
            wanted.visits += 1;
        }
    }
    let mut late = Node::new(&bench.numax, &bench.home, "late", bench.rust()?)?;
    late.join(&[nodes[1].cluster]);
    late.launch()?;
    nodes.push(late);
    agree(&nodes.iter().collect::<Vec<_>>(), &wanted)?;
    nodes[3].visit(5)?;
    wanted.visits += 5;
    agree(&nodes.iter().collect::<Vec<_>>(), &wanted)?;
    Ok(())
}

pub fn long_absence(bench: &Bench) -> Result<()> {
    let mut nodes = rust_mesh(bench, 2)?;
    let mut wanted = State { visits: 0, languages: vec!["rust".into()] };
    // An empty node would wait for its peer.
    nodes[1].visit(5)?;
    wanted.visits += 5;
    agree(&nodes.iter().collect::<Vec<_>>(), &wanted)?;
    // Neither side sees the other: both write alone, then meet.
    nodes[1].kill()?;
    for _ in 0..500 {
        wanted.visits += 3;
        nodes[0].visit(3)?;
    }
    nodes[0].kill()?;
    nodes[1].launch()?;
    for _ in 0..500 {
        wanted.visits += 2;
        nodes[1].visit(2)?;
    }
    ensure!(nodes[1].state()?.visits == 1005, "a node alone must see its own writes, and only those");
    nodes[0].launch()?;
    agree(&nodes.iter().collect::<Vec<_>>(), &wanted)?;
    Ok(())
}

/// A name with everything that a JSON writer may treat in its own way, and how it stands in a path.
const ODD: (&str, &str) = (
    "q\"b\\s/\u{8}\u{c}\n\r\t\u{1}\u{1f}\u{7f}<&>ä€\u{1f600} +",
    "q%22b%5Cs%2F%08%0C%0A%0D%09%01%1F%7F%3C%26%3E%C3%A4%E2%82%AC%F0%9F%98%80%20+",
);
/// The same in an answer.
const ODD_JSON: &str = "\"q\\\"b\\\\s/\\b\\f\\n\\r\\t\\u0001\\u001f\u{7f}<&>ä€\u{1f600} +\"";

pub fn same_answers(bench: &Bench) -> Result<()> {
    let guests: Vec<_> =
        bench.guests.iter().map(|(language, wasm)| (language.name().into(), wasm.clone())).collect();
    let nodes = mesh(bench, &guests)?;
    let all: Vec<_> = nodes.iter().collect();
    for node in &nodes {
        // Each takes the name in, and out again; the last one leaves it.
        for (method, languages) in
            [("PUT", vec![ODD.0.to_string()]), ("DELETE", vec![]), ("PUT", vec![ODD.0.into()])]
        {
            let answer = node.ask(method, &format!("/languages/{}", ODD.1))?;
            ensure!(answer.status == 200, "{}: {method} gave {answer:?}", node.name);
            agree(&all, &State { visits: 0, languages })?;
        }
        for other in &nodes {
            let get = other.ask("GET", "/")?;
            let wanted = format!(r#"{{"languages":[{ODD_JSON}],"visits":0}}"#);
            ensure!(get.body == wanted, "{} answers {}, and not {wanted}", other.name, get.body);
            let head = other.ask("HEAD", "/")?;
            ensure!(head.body.is_empty(), "{}: HEAD has the body {:?}", other.name, head.body);
            ensure!(
                head.status == 200 && head.kind() == get.kind() && head.kind() == "application/json",
                "{}: HEAD gave {head:?}, GET {get:?}",
                other.name
            );
            let lost = other.ask("HEAD", "/nowhere")?;
            ensure!(lost.status == 404, "{}: HEAD of nothing gave {lost:?}", other.name);
        }
    }
    Ok(())
}
