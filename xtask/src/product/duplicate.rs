//! Two processes with the key of one node, because a datastore was copied behind the program's back.

use super::Bench;
use anyhow::{Context, Result, ensure};
use numax_harness::{Node, State, agree};
use std::fs;
use std::path::Path;

/// Original and copy go on from one state and both take writes. Nothing that either acknowledged is lost or counted
/// twice, and a third node's operator hears that two run with one key.
pub fn datastore(bench: &Bench) -> Result<()> {
    let node = |name: &str| Node::new(&bench.numax, &bench.home, name, bench.rust()?);
    let mut original = node("original")?;
    let mut copied = node("copied")?;
    let mut third = node("third")?;
    third.join(&[]);
    original.join(&[third.cluster]);
    copied.join(&[third.cluster]);
    third.launch()?;
    original.launch()?;
    original.visit(1)?;
    original.stop()?;
    copy(&original.data, &copied.data).context("copying the datastore")?;

    for node in [&mut original, &mut copied] {
        node.launch()?;
    }
    let mut wanted = State { visits: 1, languages: vec!["rust".into()] };
    for _ in 0..20 {
        original.visit(10)?;
        copied.visit(1000)?;
        wanted.visits += 1010;
    }
    agree(&[&original, &copied, &third], &wanted)?;
    ensure!(
        third.log().contains("the key of one node"),
        "nobody is told of two with one key:\n{}",
        third.tail()
    );
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
