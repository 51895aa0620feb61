//! `cargo xtask upgrade`: two builds in one cluster, replaced node by node while clients write.

use crate::cluster::{AGREE, Node, State, agree};
use crate::lan;
use anyhow::{Context, Result, anyhow, ensure};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// Options of `cargo xtask upgrade`.
#[derive(clap::Args)]
pub struct Options {
    /// The program that the cluster begins with, and that builds the guest.
    old: PathBuf,
    /// The program that replaces it [default: that of this checkout].
    new: Option<PathBuf>,
}

/// Builds what is needed and tries it.
pub fn run(options: &Options) -> Result<()> {
    let (new, _) = lan::programs(options.new.as_deref())?;
    let (old, guest) = lan::programs(Some(&options.old))?;
    in_turn([&old, &new], &guest, tempfile::tempdir()?.path())
}

/// A new node joins three old ones; those become new, and then all become old. No request to a running node may fail, and
/// after each step all nodes must have every write.
pub fn in_turn([old, new]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    let mut nodes: Vec<Node> = Vec::new();
    let mut wanted = State { visits: 0, languages: vec!["rust".into()] };
    for (number, program) in [old, old, old, new].into_iter().enumerate() {
        let mut node = Node::new(program, home, &format!("n{number}"), guest)?;
        node.join(&Vec::from_iter(nodes.first().map(|first| first.cluster)));
        wanted.visits += under_load(&nodes, || node.start().and_then(|()| node.ready()))?;
        nodes.push(node);
    }
    for program in [new, new, new, old, old, old, old] {
        let mut node = nodes.remove(0);
        wanted.visits += under_load(&nodes, || {
            node.terminate()?;
            ensure!(node.wait(AGREE)?.success(), "{} did not end in order:\n{}", node.name, node.tail());
            node.numax = program.into();
            node.start()?;
            node.ready()
        })?;
        let step = format!("{} runs {}", node.name, program.display());
        nodes.push(node);
        let took = agree(&Vec::from_iter(&nodes), &wanted).with_context(|| step.clone())?;
        eprintln!("   {step}: {} writes on all nodes after {took:.1?}", wanted.visits);
    }
    Ok(())
}

/// Does something while a client writes to each of these nodes; how many writes were confirmed.
fn under_load(nodes: &[Node], work: impl FnOnce() -> Result<()>) -> Result<u64> {
    let done = AtomicBool::new(false);
    let write = |node: &Node| {
        let mut writes = 0;
        while writes < 10 || !done.load(Ordering::Relaxed) {
            node.visit(1)?;
            writes += 1;
        }
        anyhow::Ok(writes)
    };
    thread::scope(|scope| {
        let clients: Vec<_> = nodes.iter().map(|node| scope.spawn(|| write(node))).collect();
        let worked = work();
        done.store(true, Ordering::Relaxed);
        worked?;
        clients.into_iter().map(|client| client.join().map_err(|_| anyhow!("a client panicked"))?).sum()
    })
}
