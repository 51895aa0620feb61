//! `numax test-host`: the nodes on which the SDKs run unit tests. docs/design/test-host.md defines the protocol.
//!
//! The app runs natively in the test's process, and sends its calls here as lines of JSON. They run on real sessions and replicas,
//! which are kept in memory. This crate replaces only what a test controls: the clock, the links between nodes, and the order in
//! which concurrent calls run.
//!
//! - `tasks` decides which request runs next, and `world` carries it out.
//! - `node` is one node, and `guest` one call of a module's export on it.
//! - `calls` dispatches the functions of `wit/`. `build.rs` generates most of it.

#![forbid(unsafe_code)]

mod backend;
mod calls;
mod claims;
mod clock;
mod exchange;
mod grants;
mod guest;
mod jobs;
mod json;
mod network;
mod node;
mod project;
mod protocol;
mod tasks;
mod world;

use std::io::{self, BufRead, Write};
use tasks::Tasks;

/// Answers each line of `input` with one line of `output`, until the input ends. Blocking.
///
/// # Errors
/// If a thread cannot be started, or a line cannot be read or written. A wrong request only gets a reply that says so.
pub fn serve(input: impl BufRead, mut output: impl Write) -> io::Result<()> {
    // The worker runs what sessions leave to background tasks, also while this thread waits for a line.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_time().build()?;
    let _context = runtime.enter();
    let mut tasks = Tasks::default();
    for line in input.lines() {
        let line = line?;
        // With tokio's budget, a free lock could look like a held one.
        let reply = runtime.block_on(tokio::task::unconstrained(tasks.answer(&line)));
        output.write_all(format!("{reply}\n").as_bytes())?;
        output.flush()?;
    }
    Ok(())
}
