//! What can go wrong around a module: starting the engine, loading it, running it.

use numax_policy::TRAP_IMPORTS;
use std::path::PathBuf;
use std::time::Duration;

/// The engine or a server could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The engine does not work on this machine.
    #[error("the WebAssembly engine cannot start: {0}")]
    Engine(String),
    /// The HTTP listener could not be opened.
    #[error("cannot listen for HTTP on {addr}: {source}")]
    Listen {
        /// The address that was asked for.
        addr: std::net::SocketAddr,
        /// What the system said.
        source: std::io::Error,
    },
    /// The certificate for HTTP cannot be used.
    #[error("cannot serve HTTPS: {0}")]
    Tls(String),
    /// Two modules want the same path.
    #[error(
        "{first} and {second} both have the route {route:?}; give one of them another under [http] in its policy"
    )]
    Route {
        /// The route, as the policies write it.
        route: String,
        /// One module.
        first: String,
        /// The other.
        second: String,
    },
}

/// A module could not be loaded. Nothing of it has run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LoadError {
    /// The file could not be read.
    #[error("cannot read {path}: {source}")]
    Read {
        /// The file.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// The folder of files that it serves is missing.
    #[error(
        "the policy of {module} serves files under [http], but {} is missing or is a symbolic link; `numax build` \
         creates it beside the component",
        folder.display()
    )]
    Files {
        /// The module's name.
        module: String,
        /// Where they should be.
        folder: PathBuf,
    },
    /// A folder that its policy grants cannot be shown to it.
    #[error("{module} cannot be given the folder {}: {detail}; see `fs` in its policy", folder.display())]
    Folder {
        /// The module's name.
        module: String,
        /// Where the folder should be.
        folder: PathBuf,
        /// Why not.
        detail: String,
    },
    /// Another module could replace its files, or a folder of it.
    #[error(
        "{module} relies on {}, which {other} could replace because it may write {}; move it out of that folder",
        path.display(),
        folder.display()
    )]
    Exposed {
        /// The module's name.
        module: String,
        /// Its file or folder.
        path: PathBuf,
        /// The other module's name.
        other: String,
        /// What that may write.
        folder: PathBuf,
    },
    /// No instance of it fits into its quota.
    #[error(
        "{module} needs at least {needs} MiB of memory to start, and may have {limit}; raise memory_max_mb under [quotas] in its policy"
    )]
    Memory {
        /// The module's name.
        module: String,
        /// In MiB, at least.
        needs: u64,
        /// In MiB.
        limit: u64,
    },
    /// The bytes are no valid component.
    #[error("{module} is not a valid WebAssembly component: {detail}")]
    Corrupt {
        /// The module's name.
        module: String,
        /// Where and what is wrong.
        detail: String,
    },
    /// The bytes are a core module that does not fit the legacy ABI.
    #[error(
        "{module} is a core WebAssembly module that cannot be linked: {detail}
docs/guides/legacy.md says what core modules \
         can use; for anything else build a component, e.g. for the target wasm32-wasip2"
    )]
    CoreModule {
        /// The module's name.
        module: String,
        /// What does not fit.
        detail: String,
    },
    /// The bytes are machine code that somebody compiled before; only the node's own cache may hold such.
    #[error("{module} is precompiled code, which numax does not load; load the original .wasm file")]
    Precompiled {
        /// The module's name.
        module: String,
    },
    /// It imports what this node does not have. Every import is in the list, with what becomes of it.
    #[error("{module} needs what this node does not offer:\n{}{}", list(.imports), advice(*.can_trap))]
    Imports {
        /// The module's name.
        module: String,
        /// Every import of the component.
        imports: Vec<ImportReport>,
        /// Whether the policy line [`TRAP_IMPORTS`] would link all of them.
        can_trap: bool,
    },
    /// It is a valid component, with more in it than an instance of this node has room for.
    #[error(
        "{module} is too large for this node's instances: {detail}; reduce its size, or split it into several modules"
    )]
    TooLarge {
        /// The module's name.
        module: String,
        /// wasmtime's description of it.
        detail: String,
    },
    /// Imports and exports have the right names, but one of them another type than it should.
    #[error(
        "{module} does not match this node's interfaces: {detail}; it was built against other interfaces of the \
         same name: rebuild it with the WIT files, or with an SDK, of numax {}",
        env!("CARGO_PKG_VERSION")
    )]
    Mismatch {
        /// The module's name.
        module: String,
        /// wasmtime's description of it.
        detail: String,
    },
    /// The type that it defines would not converge.
    #[cfg(feature = "experimental-crdts")]
    #[error(
        "the type that {module} defines fails its check: {detail}; see docs/design/user-defined-crdts.md"
    )]
    Laws {
        /// The module's name.
        module: String,
        /// The law with a counterexample, or why none could be tried.
        detail: String,
    },
    /// The component exports nothing that numax calls.
    #[error(
        "{module} exports nothing that numax can run: it needs wasi:cli/run, wasi:http/incoming-handler, \
         wasi:http/handler or a handler of numax:runtime. It exports: {}",
        if .exports.is_empty() { "no exports".to_owned() } else { .exports.join(", ") }
    )]
    Nothing {
        /// The module's name.
        module: String,
        /// What it exports.
        exports: Vec<String>,
    },
    /// The policy declares a queue whose jobs nothing would run.
    #[error(
        "the policy of {module} declares [queues.{queue}], but the component has no job handler; give the queue a handler \
         with the SDK's `queue` and build again, or remove the section"
    )]
    NoJobHandler {
        /// The module's name.
        module: String,
        /// The first of its queues.
        queue: String,
    },
    /// The component has a job handler that nothing would call.
    #[error(
        "{module} has a job handler, but its policy declares no queue; add a section [queues.NAME] for each queue that it uses"
    )]
    NoQueue {
        /// The module's name.
        module: String,
    },
    /// A slash ends the module's name in the key of a lock, so another module could name its locks.
    #[error(
        "{module} cannot use `locks = true`, because its name has a `/`; give it another `name` in numax.toml"
    )]
    LocksWithSlash {
        /// The module's name.
        module: String,
    },
    /// The component or its policy wants WASI 0.3, and cannot have it.
    #[error("{module} cannot run as a WASI 0.3 component: {reason}")]
    AsyncWasi {
        /// The module's name.
        module: String,
        /// Why not, and what to do.
        reason: String,
    },
}

/// An import of a component and what becomes of it on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportReport {
    /// The import's name in the component.
    pub name: String,
    /// What there is for it.
    pub status: ImportStatus,
}

/// What there is for an import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImportStatus {
    /// It is linked.
    Provided,
    /// It is linked, and the policy grants nothing of it: every call will be denied.
    Denied {
        /// A policy line that would grant it.
        line: String,
    },
    /// It is not supported, and the policy links it to functions that trap.
    Trapped {
        /// The missing functions of an interface that is otherwise provided. Empty if all of it is missing.
        only: Vec<String>,
    },
    /// The interface is there, without these functions.
    Functions {
        /// Their names.
        missing: Vec<String>,
    },
    /// The interface is known here in another version.
    Version {
        /// The nearest one on offer.
        offered: String,
    },
    /// Nobody here has heard of it.
    Unknown {
        /// What may have been meant.
        meant: Option<&'static str>,
    },
}

impl ImportReport {
    /// Whether the component can be linked in spite of it.
    pub fn links(&self) -> bool {
        self.traps() || matches!(self.status, ImportStatus::Provided | ImportStatus::Denied { .. })
    }

    /// Whether some or all of its functions trap because they are not supported.
    pub fn traps(&self) -> bool {
        matches!(self.status, ImportStatus::Trapped { .. })
    }
}

impl std::fmt::Display for ImportReport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let name = &self.name;
        match &self.status {
            ImportStatus::Provided => write!(f, "{name}: provided"),
            ImportStatus::Denied { line } => write!(f, "{name}: denied; to allow it, add {line}"),
            ImportStatus::Trapped { only } if only.is_empty() => {
                write!(f, "{name}: unsupported; a call traps")
            }
            ImportStatus::Trapped { only } => {
                write!(f, "{name}: partly unsupported; a call of {} traps", only.join(" or "))
            }
            ImportStatus::Functions { missing } if !name.starts_with("numax:") => {
                write!(f, "{name}: has no {} here", missing.join(", "))
            }
            ImportStatus::Functions { missing } => write!(
                f,
                "{name}: has no {} here; the module was made for another numax: rebuild it with the WIT files, or with \
                 an SDK, of numax {}, or upgrade this node",
                missing.join(", "),
                env!("CARGO_PKG_VERSION")
            ),
            ImportStatus::Version { offered } => {
                write!(f, "{name}: wrong version; this node offers {offered}; rebuild it for that")?;
                f.write_str(if name.starts_with("numax:") {
                    ", with this program's `numax build`"
                } else {
                    ""
                })
            }
            ImportStatus::Unknown { meant: Some(meant) } if !name.starts_with("numax:") => {
                write!(f, "{name}: unknown to this node; did you mean {meant}?")
            }
            ImportStatus::Unknown { .. } if name.starts_with("numax:") => write!(
                f,
                "{name}: not in numax {version}; the module was made for another one: rebuild it with the WIT files, or with an \
                 SDK, of numax {version}",
                version = env!("CARGO_PKG_VERSION")
            ),
            ImportStatus::Unknown { .. } => write!(f, "{name}: unknown to this node"),
        }
    }
}

/// What is wrong, one import a line. What is provided is left out: it is most of a list that is read for its errors.
fn list(imports: &[ImportReport]) -> String {
    let wrong = imports.iter().filter(|i| i.status != ImportStatus::Provided && !i.traps());
    let mut lines: Vec<_> = wrong.clone().take(20).map(|i| format!("  {i}")).collect();
    if let more @ 1.. = wrong.count() - lines.len() {
        lines.push(format!("  and {more} more; `numax check` lists them"));
    }
    lines.join("\n")
}

fn advice(can_trap: bool) -> String {
    match can_trap {
        true => {
            format!("\nif it never calls the missing imports, add {TRAP_IMPORTS} at the top of its policy")
        }
        false => String::new(),
    }
}

/// What the next attempt of a call does first, so that it meets no conflict again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Restart {
    /// The locks that the call took before that of its database, in order. Each has whether it is a cluster lock.
    pub(crate) locks: Vec<(String, bool)>,
}

impl Restart {
    /// How often a request or an attempt of a job starts again.
    pub(crate) const LIMIT: usize = 3;
}

/// A run of a guest ended badly. Its open turn has left nothing behind.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The guest trapped.
    #[error("the guest trapped: {0}")]
    Trap(String),
    /// The guest used up its CPU quota.
    #[error(
        "the guest used up its CPU quota of {quota:?}; raise cpu_ms_per_run under [quotas] in its policy{stack}"
    )]
    CpuQuota {
        /// The burst that a call may burn.
        quota: Duration,
        /// The guest's WebAssembly frames, innermost first, each after `; at `. Empty if no guest code was running.
        stack: String,
    },
    /// The guest used up its CPU quota in a deterministic run, where instructions stand for time.
    #[error(
        "the guest used up the instructions that its CPU quota stands for, a million for each millisecond; raise \
         cpu_ms_per_run under [quotas] in its policy{stack}"
    )]
    Fuel {
        /// The guest's frames, as in [`RunError::CpuQuota`].
        stack: String,
    },
    /// The guest asked for more memory than it may have.
    #[error("the guest's memory would exceed {limit} MiB; raise memory_max_mb under [quotas] in its policy")]
    Memory {
        /// The limit, in MiB.
        limit: u64,
    },
    /// The guest holds too many objects of the host.
    #[error(
        "the guest has reached the limit of {limit} handles (streams, timers, bodies, tasks); it must drop those that it no longer needs"
    )]
    Handles {
        /// How many it may hold.
        limit: usize,
    },
    /// A capability without an error of its own was used without its grant.
    #[error("denied; the policy line is {0}")]
    Denied(String),
    /// What the guest wrote could not be committed. The guest did not run on.
    #[error("the commit failed: {0}")]
    Commit(String),
    /// A commit point would have released a lock in the middle of a handler.
    #[error(
        "the guest {action} while it held a lock ({call}), which would have released the lock; the turn is rolled back. \
         Read the request's body first, and make such calls before the lock or after `turn.commit`. To call another service \
         only if the turn commits, enqueue a job"
    )]
    LockInterrupted {
        /// What the guest did.
        action: &'static str,
        /// The function that it called.
        call: String,
    },
    /// No majority has confirmed a turn under a cluster lock. Its batch is not decided yet.
    #[error("a turn under a cluster lock was not confirmed, and its writes may or may not be kept: {0}")]
    LockUnconfirmed(String),
    /// A turn lost its cluster locks to a takeover before it was confirmed.
    #[error("a turn under a cluster lock is rolled back: {0}")]
    LockLost(String),
    /// A query of the call was out of date when the call wrote to its database. It has what a new start needs, if one is safe.
    #[error(
        "a query's result had changed by the time the guest wrote to the database, so the turn is rolled back; run \
         BEGIN IMMEDIATE before the query, and send no request and wait for nothing until COMMIT"
    )]
    Conflict(Option<Restart>),
    /// A turn ended inside a transaction that had written.
    #[error(
        "the turn ended inside a database transaction, and is rolled back; run COMMIT or ROLLBACK before the guest responds, \
         returns, sends a request or waits for a body or a timer"
    )]
    OpenTransaction,
    /// Too few nodes store a write.
    #[error(transparent)]
    Copies(#[from] TooFewCopies),
    /// The guest ended itself in a call that it has to return from.
    #[error(
        "the guest called exit({code}) in a handler, {}; a handler must return, and only a command may exit",
        if *.code == 0 { "which commits its writes" } else { "which rolls back its turn" }
    )]
    Exit {
        /// What it ended itself with.
        code: i32,
    },
    /// The guest returned without having answered its request.
    #[error("the guest returned without a response")]
    NoAnswer,
    /// The guest did not begin its answer in time, or went on for too long behind the end of it.
    #[error(
        "the guest was stopped after the timeout of {0:?}, which applies until its response begins, and again after the response ends"
    )]
    Late(Duration),
    /// A WASI 0.3 guest has neither continued nor ended the body of its response.
    #[error(
        "the response was aborted because its body stream was silent for {0:?} (the HTTP timeout); close the stream and \
         resolve its trailers, or send data more often"
    )]
    SilentBody(Duration),
    /// An attempt of a job did not end in time.
    #[error(
        "the handler was stopped after {0:?}, the `timeout` of its queue; raise that in the policy, or split the work into several jobs"
    )]
    JobTimeout(Duration),
    /// A handler did not return when its instance was to end.
    #[error("a handler was stopped because it did not return within {0:?} (shutdown_timeout)")]
    Lingers(Duration),
    /// The node, or the module's share of it, is used up.
    #[error(
        "the module has used its share of the node's capacity of {0}; try again. The share is at least its \
         guarantee_percent in numax.toml, and at most the share_percent of its policy"
    )]
    Busy(String),
    /// The module does not export what was to be called.
    #[error("{module} does not export {export}")]
    NoExport {
        /// The module's name.
        module: String,
        /// The export.
        export: &'static str,
    },
    /// The node cannot run it at present.
    #[error("unavailable: {0}")]
    Unavailable(String),
    /// The guest's own `init` said no.
    #[error("the guest's init failed: {0}")]
    Init(String),
    /// The guest's own `shutdown` failed.
    #[error("the guest's shutdown failed: {0}")]
    Shutdown(String),
}

/// A write cannot have the number of copies that it needs. All numbers include this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooFewCopies {
    /// This was known beforehand, and nothing was written.
    #[error(
        "too few nodes for `copies`: {wanted} wanted, {available} available; nothing was written, try again"
    )]
    Refused {
        /// Nodes that must store a write.
        wanted: usize,
        /// Nodes that can.
        available: usize,
    },
    /// The wait for receipts has timed out.
    #[error(
        "only {stored} of {wanted} copies were confirmed in time; the write is stored on this node, and replicates when peers are available"
    )]
    Unconfirmed {
        /// Nodes that must store the write.
        wanted: usize,
        /// Nodes that are known to.
        stored: usize,
    },
}

impl RunError {
    /// The exit code, if the call ended by `exit`.
    pub(crate) fn exit_code(error: &wasmtime::Error) -> Option<i32> {
        error.downcast_ref::<wasmtime_wasi::I32Exit>().map(|exit| exit.0)
    }

    /// The module's share of a memory pool of `total` bytes is used up.
    pub(crate) fn out_of_memory(total: u64) -> RunError {
        RunError::Busy(format!("{} MiB of running guests under guests.max_memory", total >> 20))
    }
}
