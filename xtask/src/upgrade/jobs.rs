//! Jobs in a cluster of two versions, and across a rollback.

use super::claims::until;
use crate::cluster::Node;
use crate::job_runs::app::{self, App};
use crate::job_runs::tally;
use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use std::path::Path;

/// The jobs of one request. Ten of them have a key, so a hash that counted the old nodes would choose one of those.
const JOBS: u64 = 40;

/// Runs the test that fits what the old program supports.
pub fn run(programs @ [old, _]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    if shell::program(old).args(["jobs", "--help"]).output()?.status.success() {
        with_jobs_on_both(programs, home)
    } else {
        with_jobs_on_new_only(programs, guest, home)
    }
}

/// Each node in turn gets waiting jobs, and the other program starts on its datastore. Every job must then run.
fn with_jobs_on_both([old, new]: [&Path; 2], home: &Path) -> Result<()> {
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
            restart(&mut nodes[index], program, &module)?;
            app.receiver.set_closed(false);
            app.check(&app.drain(&nodes)?)?;
        }
    }
    let jobs = app.finish(&mut nodes)?.commits.len();
    let repeats = tally::repeats(&app.receiver.runs());
    eprintln!("   {jobs} jobs ran while their nodes were upgraded and rolled back, with {repeats} repeats");
    Ok(())
}

/// Old nodes run `guest`. They must store and forward the rows of jobs, and never be a home. The module with the queue has the same
/// name, as a newer version of it would.
fn with_jobs_on_new_only([old, new]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    let component = setup::component(new, setup::JOB_RUNS_GUEST)?;
    let name = guest.file_name().context("the guest has no file name")?;
    let mut app = App::install(&component, &home.join("jobs-app"), name)?;
    let module = app.module.clone();
    let mut nodes = Vec::<Node>::new();
    for (name, program, module) in [("jobs-a", old, guest), ("jobs-b", old, guest), ("jobs-c", new, &module)]
    {
        nodes.push(start(program, home, name, module, &nodes)?);
    }

    // The only new node runs all jobs.
    app.enqueue(&nodes[2], JOBS)?;
    let counters = app.drain(&nodes[2..])?;
    app.check(&counters)?;

    // It leaves waiting jobs behind, so a node that joins can get them only from the old ones.
    app.receiver.set_closed(true);
    app.enqueue(&nodes[2], JOBS)?;
    await_requests(&nodes, 2)?;
    app::stop(&mut nodes[2])?;
    nodes.pop();
    app.receiver.set_closed(false);
    nodes.push(start(new, home, "jobs-d", &module, &nodes)?);
    await_requests(&nodes, 2)?;
    let counters = app.drain(&nodes[2..])?;
    app.check(&counters)?;

    // All nodes get waiting jobs, are rolled back, serve requests, and are upgraded again.
    nodes[..2].iter_mut().try_for_each(|node| restart(node, new, &module))?;
    app.receiver.set_closed(true);
    nodes.iter().try_for_each(|node| app.enqueue(node, JOBS))?;
    await_requests(&nodes, 5)?;
    nodes.iter_mut().try_for_each(|node| restart(node, old, guest))?;
    nodes.iter().try_for_each(|node| node.visit(1).map(drop))?;
    await_requests(&nodes, 5)?;
    nodes.iter_mut().try_for_each(|node| restart(node, new, &module))?;
    app.receiver.set_closed(false);
    let counters = app.finish(&mut nodes)?;
    ensure!(counters.commits.len() as u64 == 5 * JOBS, "only {} jobs have run", counters.commits.len());
    let repeats = tally::repeats(&app.receiver.runs());
    eprintln!("   {} jobs ran beside old nodes and after a rollback, with {repeats} repeats", 5 * JOBS);
    Ok(())
}

fn start(program: &Path, home: &Path, name: &str, module: &Path, peers: &[Node]) -> Result<Node> {
    let mut node = Node::new(program, home, name, module)?;
    node.join(&Vec::from_iter(peers.iter().map(|peer| peer.cluster)));
    node.start()?;
    node.ready()?;
    Ok(node)
}

fn restart(node: &mut Node, program: &Path, module: &Path) -> Result<()> {
    app::stop(node)?;
    node.numax = program.into();
    node.replace_module(module);
    node.start()?;
    node.ready()
}

/// Waits until each node has the counters of so many requests. A request's jobs are in the same batch as its counter.
fn await_requests(nodes: &[Node], count: usize) -> Result<()> {
    // 3bec7056 has no `numax export`.
    let list = ["keys", "enqueued:", "--family", "counters"];
    let has_all = |node| Ok(app::numax(node, &list)?.lines().count() == count);
    nodes.iter().try_for_each(|node| until(node, "store the jobs", || has_all(node)))
}
