//! The checks at the end of a run, when all faults have been repaired.

use super::client::Shared;
use super::history::Verdict;
use super::nemesis::Victim;
use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::{State, retry};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// How long the nodes may take to converge.
const CONVERGE: Duration = Duration::from_secs(90);

/// Compares the state on which the nodes converge with the responses that the clients got.
pub fn writes(shared: &Shared, victims: &[Victim]) -> Result<Verdict> {
    let state = retry(CONVERGE, || {
        let state = common_state(victims)?;
        sleep(Duration::from_millis(200));
        ensure!(common_state(victims)? == state, "the state still changes");
        Ok(state)
    })?;
    // The guest adds its own language with each increment.
    let elements = state.languages.into_iter().filter(|name| name != "rust").collect();
    let history = shared.history();
    let verdict = history.check(state.visits, &elements);
    println!("{verdict}");
    ensure!(verdict.broken() == 0, "the final state contradicts the responses: {verdict:?}");
    let examples: Vec<_> = history.wrong.iter().take(5).collect();
    ensure!(examples.is_empty(), "{} responses were wrong, such as {examples:?}", history.wrong.len());
    ensure!(history.acknowledged() > 0, "no increment was acknowledged");
    Ok(verdict)
}

fn common_state(victims: &[Victim]) -> Result<State> {
    let mut states = Vec::new();
    for Victim { node, .. } in victims {
        states.push(node.state().map_err(|error| node.explain(&error))?);
    }
    let sizes = Vec::from_iter(states.iter().map(|state| (state.visits, state.languages.len())));
    states.dedup();
    ensure!(states.len() == 1, "the nodes do not agree; their counters and set sizes are {sizes:?}");
    states.pop().context("there are no nodes")
}

/// Stops the nodes and compares all their rows, including those that no client reads.
pub fn rows(numax: &Path, victims: &mut [Victim]) -> Result<()> {
    // Batches that change no response, such as an element added again, may still be on their way.
    sleep(Duration::from_secs(3));
    victims.iter_mut().try_for_each(Victim::stop)?;
    victims.windows(2).try_for_each(|pair| {
        shell::run(shell::program(numax).arg("diff").args(pair.iter().map(|victim| &victim.node.data)))
    })
}
