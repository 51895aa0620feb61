//! Claims while three voters are upgraded one by one, and then rolled back.

use crate::shell;
use anyhow::{Result, ensure};
use numax_harness::{AGREE, Node};
use serde_json::json;
use std::path::Path;

const VOTERS: [&str; 3] = ["voter-a", "voter-b", "voter-c"];

/// After each step, every node wins a new key, refuses a key that another node has won, and exports all claims so far.
pub fn run([old, new]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    let mut nodes = Vec::<Node>::new();
    for name in VOTERS {
        let mut node = Node::new(old, home, name, guest)?;
        node.join(&Vec::from_iter(nodes.iter().map(|peer| peer.cluster)));
        VOTERS.iter().for_each(|voter| node.flag("--voter", voter));
        node.launch()?;
        nodes.push(node);
    }
    let mut won = Vec::new();
    claim_on_each(&nodes, &mut won)?;
    for program in [new, new, new, old, old, old] {
        let mut node = nodes.remove(0);
        node.stop()?;
        node.numax = program.into();
        node.launch()?;
        nodes.push(node);
        claim_on_each(&nodes, &mut won)?;
    }
    eprintln!("   {} claims kept their owners while the voters were upgraded and rolled back", won.len());
    Ok(())
}

fn claim_on_each(nodes: &[Node], won: &mut Vec<String>) -> Result<()> {
    for (node, other) in nodes.iter().zip(nodes.iter().cycle().skip(1)) {
        let key = format!("key-{:02}", won.len());
        node.until(&format!("it wins {key}"), AGREE, || Ok(claim(node, &key, "ada")?.0))?;
        other.until(&format!("it refuses {key}"), AGREE, || {
            let (has_won, text) = claim(other, &key, "bob")?;
            ensure!(!has_won, "{key} has two owners");
            Ok(text.contains("another owner"))
        })?;
        won.push(key);
    }
    nodes.iter().try_for_each(|node| {
        node.until("it exports all claims", AGREE, || {
            let lines = node.command(&["export", "--family", "claims"])?;
            Ok(won.iter().all(|key| lines.lines().any(|line| line.contains(key) && line.contains("\"ada\""))))
        })
    })
}

/// Returns whether the vote is won, and the output of the import that runs it.
fn claim(node: &Node, key: &str, owner: &str) -> Result<(bool, String)> {
    let file = node.data.with_file_name("claim.jsonl");
    std::fs::write(
        &file,
        json!({ "family": "claims", "key": key, "value": { "owner": owner } }).to_string(),
    )?;
    let output =
        shell::program(&node.numax).arg("import").arg(&file).arg("--data").arg(&node.data).output()?;
    Ok((
        output.status.success(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    ))
}
