//! `cargo xtask upgrade`: two builds in one cluster, replaced node by node while clients write.

mod app_data;
mod claims;
mod documents;
mod history;
mod jobs;
mod locked_writes;
mod locks;
mod releases;

use crate::{lan, setup, shell};
use anyhow::{Context, Result, anyhow, ensure};
use numax_harness::{AGREE, Node, State, agree};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// The commit of the previous release, 0.2.2.
const PREVIOUS_RELEASE: &str = "4f5c306a";

/// Options of `cargo xtask upgrade`.
#[derive(clap::Args)]
pub struct Options {
    /// The program that the cluster begins with, and that builds the guest [default: the previous release, built from the Git history].
    old: Option<PathBuf>,
    /// The program that replaces it [default: that of this checkout].
    new: Option<PathBuf>,
    /// The same as NEW, for use without OLD.
    #[arg(long, value_name = "PATH", conflicts_with = "new")]
    program: Option<PathBuf>,
}

/// Builds what is needed and tries it.
pub fn run(options: &Options) -> Result<()> {
    setup::toolchain()?;
    let new = match options.new.as_ref().or(options.program.as_ref()) {
        Some(path) => std::path::absolute(path)?,
        None => setup::numax()?,
    };
    if let Some(old) = &options.old {
        let (old, guest) = lan::programs(Some(old))?;
        return upgrade([&old, &new], &guest);
    }
    let old = history::program(PREVIOUS_RELEASE)?;
    let example = history::source(PREVIOUS_RELEASE).join("examples/visits-rust");
    let guest = setup::component(&old, &example.to_string_lossy())?;
    shell::step(&format!("upgrade from {PREVIOUS_RELEASE}"), || upgrade([&old, &new], &guest))
}

/// `programs` are the old and the new program.
fn upgrade(programs: [&Path; 2], guest: &Path) -> Result<()> {
    let home = tempfile::tempdir()?;
    documents::run(programs, home.path())?;
    app_data::run(programs, guest, home.path())?;
    claims::run(programs, guest, home.path())?;
    locks::run(programs, home.path())?;
    locked_writes::run(programs, home.path())?;
    jobs::run(programs, home.path())?;
    releases::run(programs, home.path())?;
    in_turn(programs, guest, home.path())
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
            node.launch()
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
