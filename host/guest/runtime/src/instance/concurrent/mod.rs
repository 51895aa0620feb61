//! Runs a WASI 0.3 guest with turns. docs/guides/turns.md explains the design.
//!
//! Such a guest waits inside wasmtime's event loop, where no wrapper sees it. The [driver](drive) leaves that loop to commit
//! when the instance is idle, and to run [jobs](with_data) that need the session across a wait.

mod driver;
mod hook;
mod jobs;

pub(crate) use driver::drive;
pub(crate) use hook::install_hook;
pub(crate) use jobs::with_data;

/// What a store keeps for a guest of WASI 0.3.
#[derive(Default)]
pub(crate) struct Concurrent {
    jobs: jobs::Jobs,
    /// Pays for wasmtime's table of tasks, streams and futures.
    task_memory: Vec<numax_limits::Reservation>,
    /// The streams that `consume-body` has given out.
    pub(crate) received_bodies: Vec<wasmtime::component::StreamAny>,
}
