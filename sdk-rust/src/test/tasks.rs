//! Concurrent calls. Each task has a thread, and the test host lets one of them run at a time.

use crate::test_host::client::TASK;
use crate::test_host::exclusive::join_call;
#[cfg(feature = "http")]
use crate::test_host::fetch::{Relay, set_server};
use crate::test_host::node::{TestNode, World};
use crate::test_host::session::Session;
use serde_json::json;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

static NEXT_TASK: AtomicU64 = AtomicU64::new(1);

/// Runs `f(0)` to `f(count - 1)` as tasks, each in a session of the test on this node.
pub(super) fn fork<T: Send>(node: &Arc<TestNode>, count: usize, f: &(impl Fn(usize) -> T + Sync)) -> Vec<T> {
    let parent = TASK.get();
    let tasks: Vec<u64> = (0..count).map(|_| NEXT_TASK.fetch_add(1, Relaxed)).collect();
    let results = catch_unwind(AssertUnwindSafe(|| {
        std::thread::scope(|scope| {
            #[cfg(feature = "http")]
            let relay = Relay::new();
            let mut threads = Vec::new();
            for (index, &task) in tasks.iter().enumerate() {
                let world = World::current();
                #[cfg(feature = "http")]
                let server = relay.server();
                threads.push(scope.spawn(move || {
                    world.enter();
                    #[cfg(feature = "http")]
                    set_server(server);
                    run_task(node, task, || f(index))
                }));
            }
            node.client.send(&json!({ "op": "fork", "tasks": tasks }));
            #[cfg(feature = "http")]
            relay.run();
            threads
                .into_iter()
                .map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
                .collect()
        })
    }));
    TASK.set(parent);
    node.client.receive();
    results.unwrap_or_else(|panic| resume_unwind(panic))
}

/// The task exits also after a panic, so that the others can finish.
fn run_task<T>(node: &Arc<TestNode>, task: u64, f: impl FnOnce() -> T) -> T {
    TASK.set(task);
    join_call();
    node.client.receive();
    let result = catch_unwind(AssertUnwindSafe(|| Session::begin(node, "test").run(f)));
    node.client.send(&json!({ "op": "exit" }));
    result.unwrap_or_else(|panic| resume_unwind(panic))
}
