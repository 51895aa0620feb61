//! Runs WebAssembly components: the interfaces that a guest sees, turns, requests and event handlers.
//!
//! - An [`Artifact`] is a component with its policy, before it is compiled. An [`Engine`] loads it as a [`Module`].
//! - [`Runtime`] runs commands, [`HttpServer`] serves requests, [`Reactive`] calls a module's event handlers, and [`JobRunner`] runs its jobs.
//! - [`Deterministic`] replaces the machine's clock and randomness when a run must be repeatable.
//!
//! The modules of this crate are layers, and each imports only those below it. `ARCHITECTURE.md` lists them in order.

mod api;
mod backend;
mod bus;
mod compat;
#[cfg(feature = "experimental-crdts")]
mod crdts;
mod deterministic;
mod error;
mod gate;
mod grant;
pub mod import_table;
mod instance;
mod jobs;
mod legacy;
mod linker;
mod live;
mod module;
pub mod native;
mod opaque;
mod outbound;
mod reactive;
mod runtime;
mod serve;
mod session;
mod tables;
mod wasi;

pub use backend::{Backend, ClusterHold, Confirmation, LockRefusal, LockRequest, Unconfirmed};
pub use bus::{Bus, Copies, CopiesConfig, CopyWait, Flow, Message, PeerState, PeerView};
pub use deterministic::Deterministic;
pub use error::{ImportReport, ImportStatus, LoadError, Restart, RunError, StartError, TooFewCopies};
pub use gate::wait_for_copies;
pub use grant::{AuditLog, LockMetrics, ModuleCounters, ModuleGrant};
pub use jobs::JobRunner;
pub use module::{
    Artifact, DocumentAccess, Engine, EngineConfig, Module, ModuleKind, ModuleOptions, Permission,
    security_warning,
};
pub use numax_engine::{
    Allocation, CountingAllocator, INSTANCE_ADDRESS_SPACE, Preinit, Preinitialised, compile_for_parent,
};
pub use numax_limits::{Guarantee, Quota, QuotaUse};
pub use numax_sql::{
    Answer as SqlAnswer, Error as SqlError, Layout as SqlLayout, Rebuild, SetAside, Status as SqlStatus,
    Value as SqlValue, dry_run as sql_dry_run,
};
pub use reactive::{EventScript, Prepared, Reactive, ScriptError};
pub use runtime::{QueryError, Runtime};
pub use serve::{Embedded, HttpConfig, HttpScript, HttpServer, TlsFiles};
pub use tables::TablesStatus;
pub use wasi::{Guarded, Paths, Stdin};
