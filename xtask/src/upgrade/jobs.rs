//! Jobs in a cluster of two versions, and across a rollback.

use crate::job_runs::app::{self, App};
use crate::job_runs::tally;
use crate::setup;
use anyhow::Result;
use numax_harness::Node;
use std::path::Path;

/// The jobs of one request.
const JOBS: u64 = 40;

/// Each node in turn gets waiting jobs, and the other program starts on its datastore. Every job must then run.
pub fn run([old, new]: [&Path; 2], home: &Path) -> Result<()> {
    let component = setup::component(old, setup::JOB_RUNS_GUEST)?;
    let mut app = App::install(&component, &home.join("jobs-app"), "jobs.wasm".as_ref())?;
    let module = app.module.clone();
    let mut nodes = Vec::<Node>::new();
    for name in ["jobs-a", "jobs-b", "jobs-c"] {
        nodes.push(start(old, home, name, &module, &nodes)?);
    }
    for program in [new, old] {
        for index in 0..nodes.len() {
            app.receiver.set_closed(true);
            app.enqueue(&nodes[index], JOBS)?;
            restart(&mut nodes[index], program)?;
            app.receiver.set_closed(false);
            app.check(&app.drain(&nodes)?)?;
        }
    }
    let jobs = app.finish(&mut nodes)?.commits.len();
    let repeats = tally::repeats(&app.receiver.runs());
    eprintln!("   {jobs} jobs ran while their nodes were upgraded and rolled back, with {repeats} repeats");
    Ok(())
}

fn start(program: &Path, home: &Path, name: &str, module: &Path, peers: &[Node]) -> Result<Node> {
    let mut node = Node::new(program, home, name, module)?;
    node.join(&Vec::from_iter(peers.iter().map(|peer| peer.cluster)));
    node.launch()?;
    Ok(node)
}

fn restart(node: &mut Node, program: &Path) -> Result<()> {
    app::stop(node)?;
    node.numax = program.into();
    node.launch()
}
