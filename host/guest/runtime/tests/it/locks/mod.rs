//! `turn.lock` and `turn.once` with real guests, over a cluster that records their shares. The node's tests cover the vote.

mod commit_points;
mod database;
mod once;
mod output;
mod reads;
mod taking;

use crate::client::{Answer, get};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, load, soon};
use crate::server::{Server, serve};
use numax_harness::nonblocking::until;
use numax_runtime::Module;
use tokio::task::JoinHandle;

const GRANTS: &str = "locks = true\nclaims = ['*']\ndocs = ['*']\nmessaging.publish = ['>']\n";
const TABLE: &str = "[tables.notes]\nmaps = 'note:*'\ncolumns = { title = 'text' }\n";

/// The step `until` spins, so the CPU quota is a minute.
fn policy() -> String {
    format!("{OPEN}{GRANTS}{TABLE}[quotas]\ncpu_ms_per_run = 60000\n")
}

fn module(name: &str) -> Module {
    load(Guest::Locks, name, &policy())
}

async fn server(node: &Node, name: &str) -> Server {
    serve(node, module(name)).await
}

/// Runs steps in a request that responds with 200, and returns what they said.
async fn run(server: &Server, steps: &str) -> String {
    let answer = soon(steps, get(server.addr(), &format!("/200?{steps}"))).await;
    assert_eq!(answer.status(), 200, "{steps}: {}", answer.text());
    answer.text()
}

/// Starts a request, and does not wait for its response.
fn start(server: &Server, target: &str) -> JoinHandle<Answer> {
    let addr = server.addr();
    let target = target.to_owned();
    tokio::spawn(async move { get(addr, &target).await })
}

async fn finish(request: JoinHandle<Answer>) -> Answer {
    soon("the response", request).await.unwrap()
}

async fn logged(module: &str, text: &str) {
    until(text, || logs::of(module).iter().any(|line| line.contains(text))).await;
}

async fn increment(node: &Node, counter: &str) {
    node.write(|draft| draft.counter_increment(&crate::node::key(counter), 1).unwrap()).await;
}
