//! WASI for guests: always linked, because a program of any language imports more than it uses, over a context that has
//! nothing to give but what the policy grants.
//!
//! | interface | without a grant |
//! |---|---|
//! | environment, arguments | what the policy and the node's options give, nothing of the process |
//! | filesystem | no preopened folders |
//! | sockets, name lookup | refused with the interface's own `access-denied` |
//! | outgoing HTTP | `HTTP-request-denied` |
//! | random | the secure generator traps (it has no error, and a weak number in its place would be worse); the insecure one and the seed for hash tables need no grant |
//! | clocks | stand still at zero; waiting for one traps. Standard libraries read clocks without being asked to, so reading must work; a wait that never ends must not |
//! | standard input | a read stops the guest |
//! | standard output and error | granted: to the log |

mod async_writer;
mod clocks;
pub(crate) mod disk;
mod file_reader;
mod folder_share;
pub(crate) mod folders;
mod hooks;
mod pipe;
mod protected_paths;
mod stdin;
mod stdio;
mod throttle;

pub(crate) use disk::{DiskReserve, DiskUsage};
pub(crate) use file_reader::FileReader;
pub(crate) use folder_share::{FilesInUse, Growth};
pub(crate) use hooks::{Hooks, WAITING};
pub(crate) use protected_paths::ProtectedPaths;
pub use protected_paths::{Guarded, Paths};
pub use stdin::Stdin;
pub(crate) use stdio::LineLog;

use crate::backend::Backend;
use crate::deterministic::Deterministic;
use crate::grant::ModuleGrant;
use bytes::Bytes;
use clocks::{ClusterClock, Stopped};
use pipe::Pipe;
use std::sync::Arc;
use throttle::Throttled;
use tokio::sync::mpsc::Sender;
use wasmtime_wasi::WasiCtxBuilder;

/// Random bytes that one call may ask for: enough for a key or a buffer, too few to hold a thread.
const MAX_RANDOM: u64 = 1 << 20;

/// Where standard output and error of an instance go.
#[derive(Debug)]
pub(crate) enum Stdio {
    /// To the log, line by line, under the module's name.
    Log,
    /// To this process's own: a command's output is its result.
    Inherit,
    /// The same where that is the log of other modules too, and may lie on their disk.
    Shared,
    /// To somebody elsewhere: standard output, and error.
    To([Sender<Bytes>; 2]),
}

/// A context for one instance of a module; in a run that repeats, with that run's time and randomness.
pub(crate) fn context(
    grant: &Arc<ModuleGrant>,
    backend: &Arc<dyn Backend>,
    stdio: Stdio,
    errors: &LineLog,
    deterministic: Option<&Arc<Deterministic>>,
) -> WasiCtxBuilder {
    let mut b = WasiCtxBuilder::new();
    b.max_random_size(MAX_RANDOM);
    b.wall_clock(ClusterClock(backend.clone()));
    if let Some(world) = deterministic {
        world.rule(&mut b, grant.policy().time());
    }
    if !grant.policy().time() {
        b.wall_clock(Stopped(grant.clone())).monotonic_clock(Stopped(grant.clone()));
    }
    match stdio {
        Stdio::Log => {
            b.stdout(LineLog::new(grant.clone(), "stdout")).stderr(errors.clone());
        }
        Stdio::To([out, err]) => {
            b.stdout(Pipe::new(out)).stderr(Pipe::new(err));
        }
        Stdio::Inherit if deterministic.is_none() => {
            b.inherit_stdout().stderr(Throttled::new(std::io::stderr()));
        }
        Stdio::Shared if deterministic.is_none() => {
            b.stdout(Throttled::new(std::io::stdout()).among_modules(grant));
            b.stderr(Throttled::new(std::io::stderr()).among_modules(grant));
        }
        // A guest can tell whether it has to wait, so that would differ from run to run.
        Stdio::Inherit | Stdio::Shared => {
            b.inherit_stdout().inherit_stderr();
        }
    }
    b
}
