//! WebAssembly components on numax: the engine, the interfaces that a guest sees, turns, HTTP and handlers.
//!
//! - [`Artifact`] is a component with its policy, looked at before anything is compiled; [`Engine`] compiles it to a
//!   [`Module`], and places instances.
//! - [`Runtime`] runs commands, [`HttpServer`] answers requests, [`Reactive`] keeps a module with handlers running.
//! - `grant` is the one place where it is decided what a module may do, and `session` is an instance's way to it and to the data.
//! - `api` has a file for each interface of `wit/`,
//!   `wasi` the standard ones, `compat` those of other hosts, `legacy` the functions of core modules, `outbound` the way to other machines.
//! - [`Deterministic`] is what a run takes instead of the machine when it must repeat.
//! - [`turn`] makes a guest's writes one batch, and delays its output until that is durable.

mod api;
mod audit;
mod backend;
mod bindings;
mod bounded_tls;
mod bus;
mod ceiling;
mod compat;
mod cpu;
#[cfg(feature = "experimental-crdts")]
mod crdts;
mod cron;
mod deadlocks;
mod deterministic;
mod engine;
mod error;
mod fair;
mod grant;
mod guarantee;
mod http;
mod in_use;
mod instance;
mod legacy;
mod linker;
mod module;
mod outbound;
mod reactive;
mod runtime;
mod session;
mod shares;
mod sips;
mod stretch;
mod supply;
pub mod turn;
mod wasi;
mod wired;
mod wrap;

pub use audit::AuditLog;
pub use backend::{Backend, PeerState, PeerView};
pub use bus::{Bus, Flow, Message};
pub use deterministic::Deterministic;
pub use engine::{
    Allocation, CountingAllocator, Engine, EngineConfig, Preinit, Preinitialised, compile_for_parent,
};
pub use error::{ImportReport, ImportStatus, LoadError, RunError, StartError};
pub use grant::{ModuleCounters, ModuleGrant, Quota, QuotaUse};
pub use guarantee::Guarantee;
pub use http::{HttpConfig, HttpScript, HttpServer, TlsFiles};
pub use module::{Artifact, Module, ModuleKind, ModuleOptions};
pub use reactive::{Prepared, Reactive};
pub use runtime::Runtime;
pub use wasi::{Guarded, Paths};
